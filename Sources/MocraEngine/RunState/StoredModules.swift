// The numbers by which rows of a store name modules and nodes, whatever order they are registered in.

import MocraFastPath

/// Pairs of module and node; a pair's place is its number, which never changes in a store.
///
/// ```
/// meta row "modules": count | per pair: module (text) | node (text)
/// ```
struct StoredModules: Sendable, Equatable {
    struct Pair: Sendable, Hashable {
        var module: String
        var node: String
    }

    private(set) var pairs: [Pair] = []
    private var numbers: [Pair: Int] = [:]

    static let key = Array("modules".utf8)

    init() {}

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        for _ in 0..<(try reader.count()) {
            let module = try reader.text()
            _ = insert(Pair(module: module, node: try reader.text()))
        }
        try reader.finish()
    }

    var bytes: [UInt8] {
        var writer = RowWriter()
        writer.number(pairs.count)
        for pair in pairs {
            writer.text(pair.module)
            writer.text(pair.node)
        }
        return writer.bytes
    }

    /// The pair's number, a new one if it has none. Says nothing of whether it was there: compare the count.
    mutating func insert(_ pair: Pair) -> Int {
        if let known = numbers[pair] { return known }
        pairs.append(pair)
        numbers[pair] = pairs.count - 1
        return pairs.count - 1
    }
}

/// Between the numbers of a store and the positions of the modules that are registered now.
struct ModuleNumbers: Sendable {
    /// By module, by node.
    private let numbers: [[Int]]
    /// By number; nil for what is not registered any more.
    private let positions: [(module: Int, node: Int)?]
    private let pairs: [StoredModules.Pair]
    /// Equal for stores that number their steps alike.
    let digest: UInt64
    /// Of the modules that are registered.
    private let versions: [String: UInt32]

    /// Gives each registered node a number, those that `stored` knows the same as before.
    init(_ modules: [CompiledModule], _ stored: inout StoredModules) {
        var numbers: [[Int]] = []
        for module in modules {
            var row: [Int] = []
            for node in module.nodes {
                row.append(stored.insert(StoredModules.Pair(module: module.name, node: node.key.name)))
            }
            numbers.append(row)
        }
        var positions: [(module: Int, node: Int)?] = Array(repeating: nil, count: stored.pairs.count)
        for (module, row) in numbers.enumerated() {
            for (node, number) in row.enumerated() { positions[number] = (module, node) }
        }
        self.numbers = numbers
        self.positions = positions
        pairs = stored.pairs
        let row = stored.bytes
        digest = URLFingerprint(row.span).high
        versions = Dictionary(modules.map { ($0.name, UInt32(clamping: $0.version)) }) { first, _ in first }
    }

    /// 0: it is not registered.
    func version(of module: String) -> UInt32 { versions[module] ?? 0 }

    func number(module: Int, node: Int) -> Int { numbers[module][node] }

    /// The number of a node by its names; nil for one that the store has never seen.
    func number(module: String, node: String) -> Int? {
        pairs.firstIndex(of: StoredModules.Pair(module: module, node: node))
    }

    /// Every module that the store has seen, each once, in the order of their numbers.
    var moduleNames: [String] {
        var names: [String] = []
        for pair in pairs where !names.contains(pair.module) { names.append(pair.module) }
        return names
    }

    func steps(of module: String) -> [String] { pairs.filter { $0.module == module }.map(\.node) }

    /// The names behind a number; nil for one that no store gave out.
    func names(_ number: Int) -> StoredModules.Pair? { pairs.indices.contains(number) ? pairs[number] : nil }

    /// Nodes of registered modules that are registered no more.
    var lost: [Int] {
        let modules = Set(numbers.compactMap { $0.first.map { pairs[$0].module } })
        return pairs.indices.filter { positions[$0] == nil && modules.contains(pairs[$0].module) }
    }

    func isRegistered(_ number: Int) -> Bool {
        positions.indices.contains(number) && positions[number] != nil
    }

    /// Where a number's node is registered.
    ///
    /// Errors: `RowError` for a number that no store gave out, or a node that is not registered.
    func position(_ number: Int) throws(RowError) -> (module: Int, node: Int) {
        guard positions.indices.contains(number) else {
            throw RowError(reason: "an unnamed step", offset: 0)
        }
        guard let position = positions[number] else {
            throw RowError(
                reason: "work for step \"\(pairs[number].node)\" of module \"\(pairs[number].module)\", which"
                    + " is not registered", offset: 0)
        }
        return position
    }
}

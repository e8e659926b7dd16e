import MocraFastPath

/// Numbers the steps of a store's modules, so that rows do not depend on the order of registration. A step's
/// number is its index in `pairs`, and never changes.
///
/// ```
/// meta row "modules": count | per pair: module (text) | node (text)
/// ```
package struct StoredModules: Sendable, Equatable {
    package struct Pair: Sendable, Hashable {
        package var module: String
        package var node: String
    }

    private(set) var pairs: [Pair] = []
    private var numbers: [Pair: Int] = [:]

    package static let key = Array("modules".utf8)

    package init() {}

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        for _ in 0..<(try reader.count()) {
            let module = try reader.text()
            _ = insert(Pair(module: module, node: try reader.text()))
        }
        try reader.finish()
    }

    package var bytes: [UInt8] {
        var writer = RowWriter()
        writer.number(pairs.count)
        for pair in pairs {
            writer.text(pair.module)
            writer.text(pair.node)
        }
        return writer.bytes
    }

    /// Returns the pair's number, and appends the pair if it is new.
    mutating func insert(_ pair: Pair) -> Int {
        if let known = numbers[pair] { return known }
        pairs.append(pair)
        numbers[pair] = pairs.count - 1
        return pairs.count - 1
    }
}

/// Maps between a store's step numbers and the indices of the currently registered modules and steps.
package struct ModuleNumbers: Sendable {
    /// By module index, then step index.
    private let numbers: [[Int]]
    /// By number; nil for a step that is no longer registered.
    private let positions: [(module: Int, node: Int)?]
    private let pairs: [StoredModules.Pair]
    /// Equal for stores that number their steps alike.
    let digest: UInt64
    /// The versions of the registered modules, by name.
    private let versions: [String: UInt32]

    /// Numbers the registered steps, and adds new ones to `stored`.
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

    /// 0 for an unregistered module.
    func version(of module: String) -> UInt32 { versions[module] ?? 0 }

    func number(module: Int, node: Int) -> Int { numbers[module][node] }

    /// A step's number; nil if the store has never seen it.
    package func number(module: String, node: String) -> Int? {
        pairs.firstIndex(of: StoredModules.Pair(module: module, node: node))
    }

    /// Every module that the store has seen, each once, in the order of their numbers.
    package var moduleNames: [String] {
        var names: [String] = []
        for pair in pairs where !names.contains(pair.module) { names.append(pair.module) }
        return names
    }

    package func steps(of module: String) -> [String] { pairs.filter { $0.module == module }.map(\.node) }

    /// The module and step names for a number; nil if it is unknown.
    package func names(_ number: Int) -> StoredModules.Pair? {
        pairs.indices.contains(number) ? pairs[number] : nil
    }

    /// The numbers of steps that a registered module no longer has.
    var lost: [Int] {
        let modules = Set(numbers.compactMap { $0.first.map { pairs[$0].module } })
        return pairs.indices.filter { positions[$0] == nil && modules.contains(pairs[$0].module) }
    }

    func isRegistered(_ number: Int) -> Bool {
        positions.indices.contains(number) && positions[number] != nil
    }

    /// The module and step indices for a number.
    ///
    /// Errors: `RowError` for an unknown number or an unregistered step.
    package func position(_ number: Int) throws(RowError) -> (module: Int, node: Int) {
        guard positions.indices.contains(number) else {
            throw RowError(reason: "an unnamed step", offset: 0)
        }
        guard let position = positions[number] else {
            throw RowError(
                reason: "work for step \"\(pairs[number].node)\" of module \"\(pairs[number].module)\", which"
                    + " is not registered (if it was removed or renamed, the store is intact: put it back)",
                offset: 0)
        }
        return position
    }
}

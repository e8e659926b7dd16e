import MocraFastPath

/// A value that one step sends to a join.
struct JoinPart: Sendable {
    /// The joining step and the sending step, by their numbers in `StoredModules`.
    var node: Int
    var from: Int
    var rule: JoinRule
    /// For the rule `.all`, the steps that must each send a part.
    var senders: [Int] = []
    var key: String
    /// MessagePack.
    var value: [UInt8]
    var depth: Int
    var parent: WebURL?
    var laps = 0
    var lineage = Lineage.root
}

/// The result of adding a part.
enum JoinStep: Sendable, Equatable {
    /// The join needs more parts.
    case waits
    /// The join starts with this input.
    case opens(StoredStepInput)
    /// The join had started already.
    case late
}

/// What happens to an input that its step has failed on.
enum FallbackStep: Sendable, Equatable {
    /// The page that produced it is refetched.
    case asksAgain
    /// The page was already requeued for another input, and will produce this one again.
    case comesAgain
    /// The page's one refetch is used up.
    case isOver
}

/// The key-value rows that hold a run's workflow state. A read sees all earlier changes.
///
/// ```
/// gate/     | node (4 bytes)                  a step without input has started: no value
/// fallback/ | node | page (16 bytes)          a page was refetched for a step: when (8 bytes)
/// opened/   | node | key (text)               a join has started: no value
/// join/     | node | key                      an open join: depth | laps | parts | count of those that
///                                             sent one, each | parent's URL (text, or empty) |
///                                             sum of the parts' lineages, if not 0
/// part/     | node | place (4 bytes) | key    a part: MessagePack
/// ```
/// Numbers are big-endian in keys, and encoded by `RowWriter` in values.
protocol WorkflowTable {
    /// The table's location, for error messages.
    var path: String { get }
    func row(_ key: [UInt8]) throws(StoreError) -> [UInt8]?
    /// Nil deletes the row.
    mutating func set(_ key: [UInt8], _ value: [UInt8]?)
}

/// A join that has not started yet.
struct OpenJoin: Sendable, Equatable {
    /// Identifies a join by its step and key.
    struct ID: Sendable, Hashable {
        var node: Int
        var key: String

        /// Nil unless the bytes are the key of a `join/` row.
        init?(_ bytes: [UInt8]) {
            guard let node = WorkflowKey.join.number(in: bytes) else { return nil }
            self.node = node
            key = String(decoding: bytes[(WorkflowKey.join.prefix.count + 4)...], as: UTF8.self)
        }
    }

    var depth = 0
    var laps = 0
    var parts = 0
    var senders: [Int] = []
    var parent = ""
    /// The sum of the parts' lineages, under the rule `end`, which can open a key several times.
    var lineages: UInt64 = 0

    /// A join starts when it has this many parts, whatever its rule.
    static let partsMax = 10_000

    init() {}

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        depth = try reader.count()
        laps = try reader.count()
        parts = try reader.count()
        for _ in 0..<(try reader.count()) { senders.append(try reader.count()) }
        parent = try reader.text()
        if !reader.isAtEnd { lineages = try reader.number() }
        try reader.finish()
    }

    var bytes: [UInt8] {
        var writer = RowWriter()
        writer.number(depth)
        writer.number(laps)
        writer.number(parts)
        writer.number(senders.count)
        for sender in senders { writer.number(sender) }
        writer.text(parent)
        if lineages != 0 { writer.number(lineages) }
        return writer.bytes
    }

    /// Whether the rule is met. `expected` are the senders that `.all` needs.
    func isComplete(_ rule: JoinRule, _ expected: [Int]) -> Bool {
        switch rule {
        case .all: expected.allSatisfy(senders.contains)
        case .any: true
        case .count(let count): parts >= count
        case .end: false
        }
    }
}

extension WorkflowTable {
    /// Marks a step without input as started. Returns false if it has already started in this run.
    mutating func start(_ node: Int) throws(StoreError) -> Bool {
        let key = WorkflowKey.bytes(.gate, node)
        guard try row(key) == nil else { return false }
        set(key, [])
        return true
    }

    /// Decides the fallback for a failed input. A page is refetched at most once per step and run.
    ///
    /// - Parameters:
    ///   - order: When the input was created, on any increasing scale.
    ///   - now: The present on the same scale.
    mutating func fallBack(
        _ node: Int, _ page: URLFingerprint, from order: UInt64, now: UInt64
    ) throws(StoreError) -> FallbackStep {
        var writer = RowWriter()
        writer.sortable(page.high)
        writer.sortable(page.low)
        let key = WorkflowKey.bytes(.fallback, node) + writer.bytes
        guard let bytes = try row(key) else {
            var writer = RowWriter()
            writer.sortable(now)
            set(key, writer.bytes)
            return .asksAgain
        }
        let askedAt = bytes.reduce(0 as UInt64) { $0 << 8 | UInt64($1) }
        return order < askedAt ? .comesAgain : .isOver
    }

    /// Adds a part, and starts its join if that completes it.
    mutating func add(_ part: JoinPart) throws(StoreError) -> JoinStep {
        guard try row(WorkflowKey.bytes(.opened, part.node, part.key)) == nil else { return .late }
        var join = try openJoin(part.node, part.key) ?? OpenJoin()
        set(WorkflowKey.bytes(.part, part.node, place: join.parts, part.key), part.value)
        join.parts += 1
        if part.rule == .end { join.lineages &+= part.lineage.value }
        join.depth = max(join.depth, part.depth)
        join.laps = max(join.laps, part.laps)
        join.parent = part.parent?.href ?? ""
        if !join.senders.contains(part.from) { join.senders.append(part.from) }
        let isComplete = join.isComplete(part.rule, part.senders)
        guard isComplete || join.parts == OpenJoin.partsMax else {
            set(WorkflowKey.bytes(.join, part.node, part.key), join.bytes)
            return .waits
        }
        // Under `.end` the key stays open, so further parts form another input.
        if part.rule != .end { set(WorkflowKey.bytes(.opened, part.node, part.key), []) }
        return .opens(try open(join, part.node, part.key, isComplete: isComplete))
    }

    /// Starts a join with the parts that it has, because no other work is left. Nil if it is not open.
    mutating func openRest(_ place: OpenJoin.ID, _ rule: JoinRule) throws(StoreError) -> StoredStepInput? {
        guard let join = try openJoin(place.node, place.key) else { return nil }
        if rule != .end { set(WorkflowKey.bytes(.opened, place.node, place.key), []) }
        return try open(join, place.node, place.key, isComplete: rule == .end)
    }

    private func openJoin(_ node: Int, _ key: String) throws(StoreError) -> OpenJoin? {
        guard let bytes = try row(WorkflowKey.bytes(.join, node, key)) else { return nil }
        do throws(RowError) {
            return unsafe try OpenJoin(bytes.span.bytes)
        } catch {
            throw .corrupt(path: path, reason: "pending join: \(error)")
        }
    }

    private mutating func open(
        _ join: OpenJoin, _ node: Int, _ key: String, isComplete: Bool
    ) throws(StoreError) -> StoredStepInput {
        var parts: [[UInt8]] = []
        for place in 0..<join.parts {
            let partKey = WorkflowKey.bytes(.part, node, place: place, key)
            guard let part = try row(partKey) else {
                throw .corrupt(path: path, reason: "part \(place) of a join is missing")
            }
            parts.append(part)
            set(partKey, nil)
        }
        set(WorkflowKey.bytes(.join, node, key), nil)
        let parent = join.parent.isEmpty ? nil : try? WebURL(join.parent)
        var task = StoredStepInput(
            node: node, depth: join.depth, parent: parent,
            input: Self.joined(parts, key: key, isComplete: isComplete))
        task.laps = join.laps
        task.lineage = .join(key: key, parts: join.lineages)
        return task
    }

    /// Encodes a `Joined` as MessagePack, from parts that are already encoded.
    private static func joined(_ parts: [[UInt8]], key: String, isComplete: Bool) -> [UInt8] {
        let room = parts.reduce(key.utf8.count + 64) { $0 + $1.count }
        var bytes = [UInt8](repeating: 0, count: room)
        var writer = MessagePackWriter(bytes.mutableSpan)
        writer.writeMapHeader(count: 3)
        writer.write("key")
        writer.write(key)
        writer.write("parts")
        writer.writeArrayHeader(count: parts.count)
        for part in parts { writer.append(part.span) }
        writer.write("isComplete")
        writer.write(isComplete)
        let count = writer.count
        bytes.removeSubrange(count...)
        return bytes
    }
}

/// Keys of a `WorkflowTable`.
enum WorkflowKey: String {
    case gate, fallback, opened, join, part, held, heldLast

    static func bytes(_ kind: WorkflowKey, _ node: Int, place: Int? = nil, _ key: String = "") -> [UInt8] {
        var writer = RowWriter(capacity: key.utf8.count + 16)
        for byte in kind.prefix { writer.byte(byte) }
        writer.sortable(UInt32(truncatingIfNeeded: node))
        if let place { writer.sortable(UInt32(truncatingIfNeeded: place)) }
        return writer.bytes + key.utf8
    }

    var prefix: [UInt8] { Array("\(rawValue)/".utf8) }

    /// The number after the key's prefix; nil for a key of another kind.
    func number(in key: [UInt8]) -> Int? {
        let prefix = prefix
        guard key.starts(with: prefix), key.count >= prefix.count + 4 else { return nil }
        return key[prefix.count..<prefix.count + 4].reduce(0) { $0 << 8 | Int($1) }
    }
}

/// The workflow rows of an in-memory run.
struct WorkflowMemory: WorkflowTable {
    let path = "(memory)"
    private var rows: [[UInt8]: [UInt8]] = [:]

    func row(_ key: [UInt8]) -> [UInt8]? { rows[key] }

    mutating func set(_ key: [UInt8], _ value: [UInt8]?) { rows[key] = value }

    /// Complexity: O(rows).
    var openJoins: [OpenJoin.ID] { rows.keys.compactMap { OpenJoin.ID($0) } }

    /// The numbers of the inputs that wait for approval, oldest first. Complexity: O(rows).
    var heldNumbers: [Int] { rows.keys.compactMap(WorkflowKey.held.number).sorted() }
}

/// The workflow rows of a persistent run. Changes in the unwritten batch overlay the store's rows.
struct StoredWorkflow {
    /// The rows during one change.
    struct View: WorkflowTable {
        let store: any Store
        fileprivate var unwritten: [[UInt8]: [UInt8]?]
        fileprivate var changes: [(key: [UInt8], value: [UInt8]?)] = []

        var path: String { store.path }

        func row(_ key: [UInt8]) throws(StoreError) -> [UInt8]? {
            if let value = unwritten[key] { return value }
            return try store.value(.meta, StoredWorkflow.prefix + key)
        }

        mutating func set(_ key: [UInt8], _ value: [UInt8]?) {
            unwritten.updateValue(value, forKey: key)
            changes.append((key, value))
        }
    }

    /// Separates these rows from the others in the table `meta`.
    static let prefix = Array("workflow/".utf8)

    private let store: any Store
    /// Changes that may not be written yet, which a read of the store would miss.
    private var unwritten: [[UInt8]: [UInt8]?] = [:]
    /// The generation of the batch that has them.
    private var unwrittenGeneration: UInt64 = 0

    init(_ store: any Store) { self.store = store }

    /// Reads and changes rows; the changes are part of `batch`.
    mutating func change<Result>(
        _ batch: inout StoreBatch, _ body: (inout View) throws(StoreError) -> Result
    ) throws(StoreError) -> Result {
        if batch.generation != unwrittenGeneration { unwritten.removeAll(keepingCapacity: true) }
        var view = View(store: store, unwritten: unwritten)
        unwritten = [:]
        let result = try body(&view)
        for (key, value) in view.changes {
            if let value {
                batch.put(.meta, Self.prefix + key, value)
            } else {
                batch.delete(.meta, Self.prefix + key)
            }
        }
        unwritten = view.unwritten
        unwrittenGeneration = batch.generation
        return result
    }

    /// The joins that have not started. It ignores unwritten changes, so call it only when there are none.
    /// Complexity: O(open joins).
    func openJoins() throws(StoreError) -> [OpenJoin.ID] {
        try written(.join).compactMap { OpenJoin.ID($0) }
    }

    /// The keys of the `fallback/` rows.
    func fallbacks() throws(StoreError) -> [[UInt8]] { try written(.fallback) }

    /// The numbers of the inputs that wait for approval, oldest first. Complexity: O(waiting inputs).
    func heldNumbers() throws(StoreError) -> [Int] {
        var numbers = Set(try written(.held).compactMap(WorkflowKey.held.number))
        for (key, value) in unwritten {
            guard let number = WorkflowKey.held.number(in: key) else { continue }
            if value == nil { numbers.remove(number) } else { numbers.insert(number) }
        }
        return numbers.sorted()
    }

    /// A waiting input; nil if it no longer waits.
    func held(_ number: Int) throws(StoreError) -> HeldInput? {
        try View(store: store, unwritten: unwritten).held(number)
    }

    /// The stored keys of one kind.
    private func written(_ kind: WorkflowKey) throws(StoreError) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        let lower = Self.prefix + kind.prefix
        // `0` is the byte after the prefix's final slash.
        let upper = lower.dropLast() + [UInt8(ascii: "0")]
        try store.scan(.meta, from: lower, below: Array(upper), reversed: false) { key, _ in
            let bytes = unsafe key.withUnsafeBytes { unsafe Array($0) }
            keys.append(Array(bytes.dropFirst(Self.prefix.count)))
            return true
        }
        return keys
    }
}

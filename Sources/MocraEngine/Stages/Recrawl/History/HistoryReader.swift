import MocraFastPath

/// Reads one module's committed history.
///
/// Isolation: any thread.
struct HistoryReader: Sendable {
    private static let chunkRowsMax = 256
    private static let chunkBytesMax = 1 << 20

    /// The whole database, not a run's view of it.
    let store: any Store
    let keys: HistoryKeys

    func row<Row: HistoryRow>(_ key: [UInt8]) throws(StoreError) -> Row? {
        guard let bytes = try store.value(HistoryKeys.table, key) else { return nil }
        return try Row.read(bytes, in: store)
    }

    func page(_ id: HistoryKeys.ID) throws(StoreError) -> PageRow? { try row(keys.row(.page, id)) }

    func contains(_ key: [UInt8]) throws(StoreError) -> Bool {
        try store.value(HistoryKeys.table, key) != nil
    }

    /// The first or last rows of a range, in bounded memory.
    func chunk(from lower: [UInt8], below upper: [UInt8], isReversed: Bool = false) throws(StoreError) -> [(
        key: [UInt8], value: [UInt8]
    )] {
        var rows: [(key: [UInt8], value: [UInt8])] = []
        var bytes = 0
        try store.scan(HistoryKeys.table, from: lower, below: upper, reversed: isReversed) { key, value in
            let copy: [UInt8] = unsafe key.withUnsafeBytes { unsafe Array($0) }
            rows.append((copy, unsafe value.withUnsafeBytes { unsafe Array($0) }))
            bytes += value.byteCount
            return rows.count < Self.chunkRowsMax && bytes < Self.chunkBytesMax
        }
        return rows
    }

    /// The next host with history, in the order of host keys. Nil starts at the first.
    func host(after previous: UInt64?) throws(StoreError) -> UInt64? { try host(after: previous, .item) }

    func hostWithHeldChanges(after previous: UInt64?) throws(StoreError) -> UInt64? {
        try host(after: previous, .held)
    }

    func hostWithOrphans(after previous: UInt64?) throws(StoreError) -> UInt64? {
        try host(after: previous, .orphan)
    }

    /// - Parameter kind: The last kind of its section.
    func host(after previous: UInt64?, _ kind: HistoryKeys.Kind) throws(StoreError) -> UInt64? {
        let section = keys.section(of: kind)
        let lower = previous.map { HistoryKeys.end(of: keys.rows(kind, of: $0)) } ?? section
        var host: UInt64?
        try store.scan(
            HistoryKeys.table, from: lower, below: HistoryKeys.end(of: section), reversed: false
        ) {
            key, _ in
            let bytes: [UInt8] = unsafe key.withUnsafeBytes { unsafe Array($0) }
            host = HistoryKeys.number(bytes.dropLast(17))
            return false
        }
        return host
    }

    /// Visits a host's pages or items, a chunk at a time.
    ///
    /// Errors: `StoreError`, `CancellationError` and those of `visit`.
    func forEachChunk<Row: HistoryRow>(
        _ kind: HistoryKeys.Kind, of host: UInt64, as type: Row.Type,
        _ visit: ([(id: HistoryKeys.ID, row: Row)]) async throws -> Void
    ) async throws {
        var lower = keys.rows(kind, of: host)
        let upper = HistoryKeys.end(of: lower)
        while case let rows = try chunk(from: lower, below: upper), let last = rows.last {
            try await visit(
                try rows.map {
                    (HistoryKeys.ID(host: host, endOf: $0.key), try Row.read($0.value, in: store))
                })
            lower = last.key + [0]
            await Task.yield()
            try Task.checkCancellation()
        }
    }
}

/// Changes history rows in a partition's write batch, and reads back those that are not written yet.
///
/// Guard of `@unchecked Sendable`: used on the partition's store thread only.
final class HistoryWriter: @unchecked Sendable {
    private let store: any Store
    /// An empty value stands for a deleted row.
    private var unwritten: [[UInt8]: [UInt8]] = [:]
    private var generation: UInt64?
    private var changes = StoreBatch()
    /// What the latest change has added to the schedule or taken from it.
    var shares: [(share: ScheduleTotals.Share, sign: Int)] = []
    /// Whether it has given a feeder something to do at once.
    var hasNewDuePages: Bool = false
    /// Whether it is the first of its batch.
    private(set) var isFirstInBatch: Bool = false

    init(_ store: any Store) { self.store = store }

    /// Adds what `body` changes to the batch, outside the run's key prefix.
    func change<Result>(
        _ batch: inout StoreBatch, _ body: () throws(StoreError) -> Result
    ) throws(StoreError) -> Result {
        isFirstInBatch = generation != batch.generation
        if isFirstInBatch { unwritten.removeAll() }
        shares.removeAll(keepingCapacity: true)
        hasNewDuePages = false
        generation = batch.generation
        changes.removeAll()
        let result = try body()
        batch.append(unprefixed: changes)
        return result
    }

    func row<Row: HistoryRow>(_ key: [UInt8]) throws(StoreError) -> Row? {
        var bytes = unwritten[key]
        if bytes == nil { bytes = try store.value(HistoryKeys.table, key) }
        guard let bytes, !bytes.isEmpty else { return nil }
        return try Row.read(bytes, in: store)
    }

    func contains(_ key: [UInt8]) throws(StoreError) -> Bool {
        if let bytes = unwritten[key] { return !bytes.isEmpty }
        return try store.value(HistoryKeys.table, key) != nil
    }

    func put(_ key: [UInt8], _ row: some HistoryRow) { put(key, encoded: row.bytes) }

    func put(_ key: [UInt8], encoded bytes: [UInt8]) {
        unwritten[key] = bytes
        changes.put(HistoryKeys.table, key, bytes)
    }

    /// Writes a row that is never read through this writer.
    func put(_ key: [UInt8], bytes: [UInt8]) { changes.put(HistoryKeys.table, key, bytes) }

    func delete(_ key: [UInt8]) {
        unwritten[key] = []
        changes.delete(HistoryKeys.table, key)
    }

    /// Deletes a row that is never read through this writer.
    func delete(unread key: [UInt8]) { changes.delete(HistoryKeys.table, key) }
}

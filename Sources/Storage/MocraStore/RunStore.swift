import Synchronization

/// A store that holds the rows of many runs, each under a key prefix.
package protocol RunStoreHost: AnyObject, Sendable {
    var rows: any Store { get }

    /// What the keys of rows that belong to no run start with.
    var ownKeyPrefix: [UInt8] { get }

    /// The store thread with this number. Nil in a read-only store.
    func committer(_ thread: Int) -> GroupCommitter?

    /// The key of the row in table `meta` that stores a run's key prefix.
    func numberKey(_ id: String) -> [UInt8]

    /// Called when a `RunStore` closes, to release its reference to the host.
    func release()
}

/// One run's rows in a `RunStoreHost`. It looks like a store of its own: keys have the run's prefix only in
/// the database.
package final class RunStore: Store {
    /// The `store` entry of the run's directory, or the name of its shard.
    package let path: String
    let prefix: KeyPrefix
    private let id: String
    private let shared: any RunStoreHost
    private let database: any Store
    /// The tables that may have rows. A new run's other tables are not searched, which spares it the range
    /// tombstones of all other runs.
    private let usedTables: Atomic<UInt32>
    private let isClosed = Atomic<Bool>(false)

    package var bytesOnDisk: Int { database.bytesOnDisk }
    package var isStalled: Bool { database.isStalled }
    package var host: any RunStoreHost { shared }

    /// Ownership: takes over one reference to `shared`, which `close` releases.
    package init(id: String, path: String, prefix: KeyPrefix, in shared: any RunStoreHost, isNew: Bool) {
        self.id = id
        self.path = path
        database = shared.rows
        self.prefix = prefix
        self.shared = shared
        usedTables = Atomic(isNew ? 0 : .max)
    }

    deinit { close() }

    /// Nil if the shared store is read-only.
    func committer(_ thread: Int) -> GroupCommitter? { shared.committer(thread) }

    /// Call before a batch with changes to these tables is written.
    func noteChanges(to tables: UInt32) {
        if tables & ~usedTables.load(ordering: .relaxed) != 0 {
            usedTables.bitwiseOr(tables, ordering: .releasing)
        }
    }

    /// Adds the row that maps the run's id to its prefix.
    func putNumber(_ batch: inout StoreBatch) {
        batch.beginChanges(under: nil)
        batch.put(.meta, shared.numberKey(id), prefix.bytes)
    }

    package func write(_ changes: StoreBatch, durably: Bool) throws(StoreError) {
        try checkOpen()
        var batch = StoreBatch()
        putNumber(&batch)
        batch.beginChanges(under: prefix)
        batch.append(contentsOf: changes)
        noteChanges(to: batch.changedTables)
        try database.write(batch, durably: durably)
    }

    package func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        guard try mayHaveRows(table) else { return body(nil) }
        var prefixed: [UInt8] = []
        prefixed.reserveCapacity(KeyPrefix.byteCount + key.byteCount)
        prefix.append(key, to: &prefixed)
        return unsafe try database.read(table, prefixed.span.bytes, body)
    }

    package func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        precondition(keyBytes > 0 && keys.byteCount % keyBytes == 0, "keys of different lengths")
        try checkOpen()
        let (count, prefixedBytes) = (keys.byteCount / keyBytes, KeyPrefix.byteCount + keyBytes)
        var prefixed: [UInt8] = []
        prefixed.reserveCapacity(count * prefixedBytes)
        for index in 0..<count {
            prefix.append(keys.extracting(index * keyBytes..<(index + 1) * keyBytes), to: &prefixed)
        }
        unsafe try database.read(table, keys: prefixed.span.bytes, keyBytes: prefixedBytes, body)
    }

    package func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        guard try mayHaveRows(table) else { return }
        let start = prefix.bytes
        try database.scan(
            table, from: start + lower, below: upper.map { start + $0 } ?? prefix.upperBound,
            reversed: reversed
        ) { key, value throws(StoreError) in
            try visit(key.extracting(droppingFirst: KeyPrefix.byteCount), value)
        }
    }

    package func close() {
        if !isClosed.exchange(true, ordering: .acquiringAndReleasing) { shared.release() }
    }

    private func checkOpen() throws(StoreError) {
        if isClosed.load(ordering: .relaxed) { throw .closed(path: path) }
    }

    private func mayHaveRows(_ table: StoreTable) throws(StoreError) -> Bool {
        try checkOpen()
        return usedTables.load(ordering: .acquiring) & table.mask != 0
    }
}

extension Store {
    /// Deletes all rows of a run.
    package func deleteRows(under prefix: KeyPrefix, _ batch: inout StoreBatch) throws(StoreError) {
        // A table with more rows gets a range tombstone, which slows down its readers.
        let pointDeletesMax = 256
        let (lower, upper) = (prefix.bytes, prefix.upperBound)
        // The outbox is full of range tombstones, which a scan would have to sort first.
        batch.deleteRange(.outbox, from: lower, below: upper)
        for table in StoreTable.allCases where table != .outbox {
            let mark = batch.mark
            var count = 0
            try scan(table, from: lower, below: upper, reversed: false) { key, _ in
                batch.delete(table, key)
                count += 1
                return count <= pointDeletesMax
            }
            guard count > pointDeletesMax else { continue }
            batch.rewind(to: mark)
            batch.deleteRange(table, from: lower, below: upper)
        }
    }

    /// Copies all rows except the format version to another store, syncs it, and returns the row count.
    package func copyRows(to target: any Store) throws(StoreError) -> Int {
        var (batch, count) = (StoreBatch(), 0)
        for table in StoreTable.allCases {
            try scan(table, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
                if table == .meta, unsafe key.withUnsafeBytes({ unsafe $0.elementsEqual(StoreFormat.key) }) {
                    return true
                }
                batch.put(table, key, value)
                count += 1
                guard batch.byteCount >= 4 << 20 else { return true }
                try target.write(batch, durably: false)
                batch.removeAll()
                return true
            }
        }
        try target.write(batch, durably: true)
        return count
    }
}

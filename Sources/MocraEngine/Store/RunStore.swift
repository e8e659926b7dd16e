import Synchronization

/// One run's rows in a `SharedStore`. It looks like a store of its own: keys have the run's prefix only in
/// the database.
final class RunStore: Store {
    /// The `store` entry of the run's directory.
    let path: String
    let prefix: KeyPrefix
    private let id: String
    private let shared: SharedStore
    /// The tables that may have rows. A new run's other tables are not searched, which spares it the range
    /// tombstones of all other runs.
    private let usedTables: Atomic<UInt32>
    private let isClosed = Atomic<Bool>(false)

    var bytesOnDisk: Int { shared.database.bytesOnDisk }

    /// Ownership: takes over one reference to `shared`, which `close` releases.
    init(_ run: RunDirectory, prefix: KeyPrefix, in shared: SharedStore, isNew: Bool) {
        (path, id) = (run.storePath, run.id)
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

    func write(_ changes: StoreBatch, durably: Bool) throws(StoreError) {
        try checkOpen()
        var batch = StoreBatch()
        // This write bypasses the group commit, where the run's number may still be waiting.
        batch.put(.meta, SharedStore.numberKey(id), prefix.bytes)
        batch.beginChanges(under: prefix)
        batch.append(contentsOf: changes)
        noteChanges(to: batch.changedTables)
        try shared.database.write(batch, durably: durably)
    }

    func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        guard try mayHaveRows(table) else { return body(nil) }
        var prefixed: [UInt8] = []
        prefixed.reserveCapacity(KeyPrefix.byteCount + key.byteCount)
        prefix.append(key, to: &prefixed)
        return unsafe try shared.database.read(table, prefixed.span.bytes, body)
    }

    func read(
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
        unsafe try shared.database.read(table, keys: prefixed.span.bytes, keyBytes: prefixedBytes, body)
    }

    func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        guard try mayHaveRows(table) else { return }
        let start = prefix.bytes
        try shared.database.scan(
            table, from: start + lower, below: upper.map { start + $0 } ?? prefix.upperBound,
            reversed: reversed
        ) { key, value throws(StoreError) in
            try visit(key.extracting(droppingFirst: KeyPrefix.byteCount), value)
        }
    }

    func close() {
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
    /// Copies all rows but the format's to another store, syncs it, and returns their number.
    func copyRows(to target: any Store) throws(StoreError) -> Int {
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

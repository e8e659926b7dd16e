/// A store whose writes go through a shard's journal. Reads use the node's copy.
final class JournaledStore: Store {
    let path: String
    private let journal: ShardJournal

    init(_ journal: ShardJournal) {
        self.journal = journal
        path = "shard \(journal.keys.shard)"
    }

    var bytesOnDisk: Int { journal.local.bytesOnDisk }
    var isStalled: Bool { journal.local.isStalled }

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        do throws(JournalError) {
            try journal.commit(batch)
        } catch {
            throw .io(path: path, reason: "\(error)")
        }
    }

    func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        try journal.local.read(table, key, body)
    }

    func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        try journal.local.read(table, keys: keys, keyBytes: keyBytes, body)
    }

    func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try journal.local.scan(table, from: lower, below: upper, reversed: reversed, visit)
    }

    /// Does nothing, because the node owns the local copy and closes it.
    func close() {}
}

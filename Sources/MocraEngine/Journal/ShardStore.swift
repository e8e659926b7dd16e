import Synchronization

/// The rows of all runs in a shard that this node owns. One thread commits them, so the shard has one record
/// in flight, and that record serves every run that waits.
///
/// ```
/// the shard's own row in table meta, "run/ID": the run's key prefix
/// ```
/// Isolation: any thread. At most one view of a run may change its frontier at a time.
package final class ShardStore: RunStoreHost {
    /// In the node's data directory.
    package static let cacheDirectoryName: String = "shard-cache"
    /// A busy shard pauses this long between commits, because each costs a round trip to the broker.
    private static let gatherUs: UInt32 = 100_000

    let rows: any Store
    private let journal: ShardJournal
    private let thread: GroupCommitter
    private let writer: StoreWriter
    private let prefixes: Mutex<(byRun: [String: KeyPrefix], lastNumber: UInt64)>

    /// - Parameter journal: It must have been acquired.
    package init(_ journal: ShardJournal) throws(StoreError) {
        let rows = JournaledStore(journal)
        let start = journal.keys.lowerBound + Array("run/".utf8)
        var found: [String: KeyPrefix] = [:]
        try rows.scan(.meta, from: start, below: start + [0xff], reversed: false) {
            key, value throws(StoreError) in
            let id = unsafe key.withUnsafeBytes { unsafe String(decoding: $0[start.count...], as: UTF8.self) }
            guard let prefix = KeyPrefix(bytes: unsafe value.withUnsafeBytes { unsafe Array($0) }) else {
                throw .corrupt(path: rows.path, reason: "run \(id) has an invalid number")
            }
            found[id] = prefix
            return true
        }
        (self.rows, self.journal) = (rows, journal)
        prefixes = Mutex((found, found.values.map(journal.keys.runNumber).max() ?? 0))
        thread = GroupCommitter(rows, gatherUs: Self.gatherUs)
        writer = StoreWriter(owning: thread)
    }

    /// Opens the database that holds a node's copies of shards.
    package static func openCache(_ configuration: EngineConfiguration) throws(StoreError) -> any Store {
        let path = "\(configuration.node.dataDirectory)/\(cacheDirectoryName)/store"
        var options = StoreOptions()
        options.blockCacheBytes = configuration.store.blockCacheMb << 20
        options.walBytesMax = configuration.store.walBytesMax
        return try RocksDBStore(path: path, options: options)
    }

    /// Writes what was submitted, and refuses what comes later.
    package func close() async { await writer.stop() }

    /// Runs `ShardJournal.snapshotStep` between two commits. Returns its error.
    package func snapshotStep() async -> JournalError? {
        await withCheckedContinuation { continuation in
            let isRunning = writer.perform { [journal] in
                do throws(JournalError) {
                    try journal.snapshotStep()
                    continuation.resume(returning: nil)
                } catch {
                    continuation.resume(returning: error)
                }
            }
            if !isRunning { continuation.resume(returning: nil) }
        }
    }

    // MARK: Runs

    /// The ids of the runs that have rows here.
    package var runs: [String] { prefixes.withLock { Array($0.byRun.keys) } }

    package func contains(run id: String) -> Bool { prefixes.withLock { $0.byRun[id] != nil } }

    /// A view of a run's rows. Nil if it has none.
    package func view(of id: String) -> (any Store)? {
        guard let prefix = prefixes.withLock({ $0.byRun[id] }) else { return nil }
        return RunStore(id: id, path: rows.path, prefix: prefix, in: self, isNew: false)
    }

    /// Gives a run a place for rows, unless it has one.
    package func add(run id: String) throws(StoreError) {
        try prefixes.withLock { prefixes throws(StoreError) in
            guard prefixes.byRun[id] == nil else { return }
            guard let prefix = journal.keys.prefix(ofRun: prefixes.lastNumber + 1) else {
                throw .corrupt(path: rows.path, reason: "the run numbers are used up")
            }
            prefixes.lastNumber += 1
            prefixes.byRun[id] = prefix
            // The run's first commit follows this one, and fails if it does.
            writer.submit { [key = numberKey(id)] in
                $0.put(.meta, key, prefix.bytes)
            } then: { _ in
            }
        }
    }

    /// Deletes a run's rows. No view of the run may be writing.
    package func remove(run id: String) async throws(StoreError) {
        guard let prefix = prefixes.withLock({ $0.byRun.removeValue(forKey: id) }) else { return }
        try await writer.commit { [rows, key = numberKey(id)] batch throws(StoreError) in
            batch.delete(.meta, key)
            try rows.deleteRows(under: prefix, &batch)
        }
    }

    // MARK: RunStoreHost

    func committer(_ thread: Int) -> GroupCommitter? { self.thread }

    func numberKey(_ id: String) -> [UInt8] { journal.keys.lowerBound + Array("run/\(id)".utf8) }

    func release() {}
}

package import MocraFastPath
import Synchronization

/// The rows of all runs in a shard that this node owns. One thread commits them, so the shard has one record
/// in flight, and that record serves every run that waits.
///
/// ```
/// the shard's own rows in table meta
///   "run/ID": the run's key prefix
///   "block/HOST": the end of the host's `Retry-After` or backoff, in decimal milliseconds since 1970
///   "link-base": `linkBase` (8 bytes)
///   "output-writers": `OutputWriters`
/// ```
/// Isolation: any thread. At most one view of a run may change its frontier at a time.
package final class ShardStore: RunStoreHost {
    /// In the node's data directory.
    package static let cacheDirectoryName: String = "shard-cache"
    /// A busy shard pauses this long between commits, because each costs a round trip to the broker.
    private static let gatherUs: UInt32 = 200_000
    /// Three times the rows of a short URL. A journal with less per URL is not worth a snapshot.
    private static let compactBytesPerURL: Int = 384

    package let rows: any Store
    /// Added to the sequence numbers of outgoing links.
    package let linkBase: UInt64
    private let journal: ShardJournal
    private let thread: GroupCommitter
    private let writer: StoreWriter
    private let prefixes: Mutex<(byRun: [String: KeyPrefix], lastNumber: UInt64)>
    private let countURLs: @Sendable (any Store) -> Int
    /// How many URLs the runs had that were deleted since deletions last made the journal shrink.
    private let removedURLs: Atomic<Int> = Atomic(0)

    /// - Parameter countURLs: Returns the number of URLs in the view of a run.
    init(_ journal: ShardJournal, countURLs: @escaping @Sendable (any Store) -> Int) throws(StoreError) {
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
        linkBase = try Self.linkBase(in: journal)
        self.rows = rows
        self.journal = journal
        self.countURLs = countURLs
        prefixes = Mutex((found, found.values.map(journal.keys.runNumber).max() ?? 0))
        // A node has many shards, and no budget for a large idle buffer in each.
        thread = GroupCommitter(rows, keptBytesMax: 256 << 10, gatherUs: Self.gatherUs)
        writer = StoreWriter(owning: thread)
    }

    /// Raises `linkBase` above every number that the last owner may have used. Call it unless that owner
    /// handed the shard over: if the broker has lost its last commits, other shards would skip new links that
    /// reuse their numbers.
    package static func raiseLinkBase(in journal: ShardJournal) throws {
        // The clock covers the loss of the last base too. A shard sends fewer than 2^32 rows a second.
        let byClock = UInt64(WallClockInstant.now().milliseconds / 1_000) << 32
        var (batch, row) = (StoreBatch(), RowWriter(capacity: 8))
        row.sortable(max(byClock, try linkBase(in: journal) + 1 << 32))
        batch.put(.meta, journal.keys.linkBaseKey, row.bytes)
        try journal.commit(batch)
    }

    private static func linkBase(in journal: ShardJournal) throws(StoreError) -> UInt64 {
        try journal.local.value(.meta, journal.keys.linkBaseKey)?.reduce(0) { $0 << 8 | UInt64($1) } ?? 0
    }

    /// Opens the database that holds a node's copies of shards.
    package static func openCache(_ configuration: EngineConfiguration) throws(StoreError) -> any Store {
        let path = "\(configuration.node.dataDirectory)/\(cacheDirectoryName)/store"
        let cache = try RocksDBStore(path: path, options: StoreOptions(configuration))
        // Without a boot id, every crash of the process is treated as a crash of the machine.
        try ShardCopy.beginSession(in: cache, bootID: try? SmallFile.load("/proc/sys/kernel/random/boot_id"))
        return cache
    }

    /// Writes what was submitted, and refuses what comes later.
    package func close() async { await writer.stop() }

    /// Runs `ShardJournal.snapshotStep` between two commits. Returns its error.
    package func snapshotStep() async -> JournalError? {
        await withCheckedContinuation { continuation in
            let isRunning = writer.perform { [self] in
                do throws(JournalError) {
                    try journal.snapshotStep { urlCount * Self.compactBytesPerURL }
                    continuation.resume(returning: nil)
                } catch {
                    continuation.resume(returning: error)
                }
            }
            if !isRunning { continuation.resume(returning: nil) }
        }
    }

    // MARK: Hosts

    /// The politeness state that the shard's runs share. Its blocks are journalled, so that they also hold
    /// for other runs on the next owner. Every host first waits its delay from `idleSince`, until when the
    /// last owner may have sent requests.
    package func makeSharedHosts(idleSince: LoopInstant) throws(StoreError) -> SharedHosts {
        let start = journal.keys.lowerBound + Array("block/".utf8)
        let (now, nowMs) = (LoopInstant.now(), WallClockInstant.now().milliseconds)
        var blocks: [String: LoopInstant] = [:]
        var expired: [[UInt8]] = []
        try rows.scan(.meta, from: start, below: start + [0xff], reversed: false) { key, value in
            let key = unsafe key.withUnsafeBytes { unsafe Array($0) }
            let text = unsafe value.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
            if let untilMs = Int64(text), untilMs > nowMs {
                blocks[String(decoding: key[start.count...], as: UTF8.self)] = now.advanced(
                    byMs: Int(untilMs - nowMs))
            } else {
                expired.append(key)
            }
            return true
        }
        // A failed commit closes the shard.
        if !expired.isEmpty {
            writer.submit { [expired] batch in
                for key in expired { batch.delete(.meta, key) }
            } then: { _ in
            }
        }
        return SharedHosts(restartedAt: idleSince, graceMs: SharedHostMachine.graceMs, blocks: blocks) {
            [writer] host, instant in
            let untilMs =
                WallClockInstant.now().milliseconds + Int64(LoopInstant.now().milliseconds(to: instant)) + 1
            writer.submit {
                $0.put(.meta, start + Array(host.utf8), Array("\(untilMs)".utf8))
            } then: { _ in
            }
        }
    }

    // MARK: Runs

    /// The ids of the runs that have rows here.
    package var runs: [String] { prefixes.withLock { Array($0.byRun.keys) } }

    package func contains(run id: String) -> Bool { prefixes.withLock { $0.byRun[id] != nil } }

    /// A view of a run's rows. Nil if it has none.
    package func view(of id: String, isNew: Bool = false) -> (any Store)? {
        guard let prefix = prefixes.withLock({ $0.byRun[id] }) else { return nil }
        return RunStore(id: id, path: rows.path, prefix: prefix, in: self, isNew: isNew)
    }

    /// Assigns a key prefix to a run, unless it has one. The run's first commit stores the prefix.
    package func add(run id: String) throws(StoreError) {
        try prefixes.withLock { prefixes throws(StoreError) in
            guard prefixes.byRun[id] == nil else { return }
            guard let prefix = journal.keys.prefix(ofRun: prefixes.lastNumber + 1) else {
                throw .corrupt(path: rows.path, reason: "the run numbers are used up")
            }
            prefixes.lastNumber += 1
            prefixes.byRun[id] = prefix
        }
    }

    /// Deletes a run's rows, and returns their prefix. No view of the run may be writing.
    @discardableResult
    package func remove(run id: String) async throws(StoreError) -> KeyPrefix? {
        removedURLs.add(urlCount(of: id), ordering: .relaxed)
        guard let prefix = prefixes.withLock({ $0.byRun.removeValue(forKey: id) }) else { return nil }
        try await writer.commit { [rows, key = numberKey(id)] batch throws(StoreError) in
            batch.delete(.meta, key)
            try rows.deleteRows(under: prefix, &batch)
        }
        return prefix
    }

    /// Requests a snapshot once deleted runs make up most of the journal, whose growth alone may never bring
    /// one. Complexity: O(runs).
    package func shrinkJournal() {
        guard removedURLs.load(ordering: .relaxed) > urlCount else { return }
        removedURLs.store(0, ordering: .relaxed)
        writer.perform { [journal] in journal.shrink() }
    }

    private var urlCount: Int { runs.reduce(0) { $0 + urlCount(of: $1) } }

    private func urlCount(of id: String) -> Int { view(of: id).map(countURLs) ?? 0 }

    // MARK: RunStoreHost

    package var ownKeyPrefix: [UInt8] { journal.keys.lowerBound }

    package func committer(_ thread: Int) -> GroupCommitter? { self.thread }

    package func numberKey(_ id: String) -> [UInt8] { journal.keys.numberKey(ofRun: id) }

    package func release() {}
}

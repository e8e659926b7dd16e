import Synchronization

/// The one database that holds all runs of a node, whose commits share its threads.
///
/// A run's keys start with its `KeyPrefix`. The store's own rows are in table `meta`:
///
/// ```
/// "shared"      1; tells this store from a single run's
/// "record/ID"   the run's record, as in its run.json
/// "number/ID"   the run's key prefix, from its first start
/// "finished/…"  the node's archive of finished runs, whose records are in "finished/run/ID"
/// "last_number" no archived run has a higher key prefix
/// ```
/// Isolation: any thread. At most one view of a run may write at a time.
package final class SharedStore: RunStoreHost {
    private struct State {
        var lastNumber: UInt64
        /// The owner and each open view. The last to release closes the database.
        var references = 1
        /// By thread number. Each starts when a run first needs it.
        var committers: [GroupCommitter] = []
    }

    /// The subdirectory of the node's data directory that holds the store.
    package static let directoryName = "shared"
    static let markKey = Array("shared".utf8)

    let database: RocksDBStore
    /// Nil in a read-only store.
    let reclaimer: SpaceReclaimer?
    /// Uses thread 0. Nil in a read-only store.
    private let writer: StoreWriter?
    private let onFailure: @Sendable (StoreError) -> Void
    private let state: Mutex<State>

    package static func path(in dataDirectory: String) -> String { "\(dataDirectory)/\(directoryName)/store" }

    static func numberKey(_ id: String) -> [UInt8] { Array("number/\(id)".utf8) }
    package static func recordKey(_ id: String) -> [UInt8] { Array("record/\(id)".utf8) }
    package static func finishedKey(_ id: String) -> [UInt8] { Array("finished/run/\(id)".utf8) }
    private static let lastNumberKey: [UInt8] = Array("last_number".utf8)

    /// Opens or creates the store of a node.
    ///
    /// - Parameter onFailure: Called when a write fails. No later write succeeds in this process.
    package init(
        dataDirectory: String, options: StoreOptions = StoreOptions(),
        onFailure: @escaping @Sendable (StoreError) -> Void = { _ in }
    ) throws(StoreError) {
        var options = options
        // Tables are compressed, and hold only the last version of each record.
        options.logBytesLeftMax = min(options.logBytesLeftMax, 1 << 20)
        try DataDirectory.unlock(dataDirectory)
        database = try RocksDBStore(path: Self.path(in: dataDirectory), options: options)
        if try database.value(.meta, Self.markKey) == nil {
            var batch = StoreBatch()
            batch.put(.meta, Self.markKey, [1])
            try database.write(batch, durably: true)
        }
        let lastNumber = try Self.lastNumber(in: database)
        let hasFailed = Atomic(false)
        let reportOnce: @Sendable (StoreError) -> Void = { error in
            if !hasFailed.exchange(true, ordering: .relaxed) { onFailure(error) }
        }
        self.onFailure = reportOnce
        let committer = GroupCommitter(database, onFailure: reportOnce)
        state = Mutex(State(lastNumber: lastNumber, committers: [committer]))
        writer = StoreWriter(owning: committer)
        reclaimer = SpaceReclaimer(database)
    }

    /// The highest run number in use. A number is written and deleted in the same batch as its run's rows, so
    /// that of a deleted run is safe to use again.
    private static func lastNumber(in database: RocksDBStore) throws(StoreError) -> UInt64 {
        var last: UInt64 = 0
        guard let archived = try database.value(.meta, lastNumberKey) else {
            try database.scanMeta("number") { _, value in
                let prefix = unsafe value.withUnsafeBytes { unsafe KeyPrefix(bytes: Array($0)) }
                last = max(last, prefix?.number ?? 0)
                return true
            }
            return last
        }
        last = KeyPrefix(bytes: archived)?.number ?? 0
        for id in try records(in: database, under: "record").keys {
            let row = try database.value(.meta, numberKey(id))
            last = max(last, row.flatMap { KeyPrefix(bytes: $0) }?.number ?? 0)
        }
        return last
    }

    /// Add this to a batch that archives runs, so that opening the store need not read their numbers.
    package func putLastNumber(_ batch: inout StoreBatch) {
        let prefix = KeyPrefix(number: max(1, state.withLock { $0.lastNumber }))
        if let prefix { batch.put(.meta, Self.lastNumberKey, prefix.bytes) }
    }

    /// Opens the store at `path` as it is now, also beside a running node.
    package convenience init(reading path: String) throws(StoreError) {
        self.init(reader: try RocksDBStore.openReadOnly(path: path))
    }

    init(reader: RocksDBStore) {
        database = reader
        writer = nil
        reclaimer = nil
        onFailure = { _ in }
        state = Mutex(State(lastNumber: 0))
    }

    /// Writes what was submitted. The database closes once no view of a run is open.
    package func close() async {
        for committer in state.withLock({ $0.committers.dropFirst() }) {
            await StoreWriter(owning: committer).stop()
        }
        await writer?.stop()
        await reclaimer?.stop()
        release()
    }

    package var rows: any Store { database }
    package var ownKeyPrefix: [UInt8] { [] }

    package func numberKey(_ id: String) -> [UInt8] { Self.numberKey(id) }

    package func committer(_ thread: Int) -> GroupCommitter? {
        guard writer != nil else { return nil }
        return state.withLock { state in
            while state.committers.count <= thread {
                state.committers.append(GroupCommitter(database, onFailure: onFailure))
            }
            return state.committers[thread]
        }
    }

    package func release() {
        let isLast = state.withLock { state in
            state.references -= 1
            return state.references == 0
        }
        if isLast { database.close() }
    }

    // MARK: Runs

    /// Returns a view of a run's rows; nil if the run has never started and `creates` is false.
    func open(_ run: RunDirectory, creates: Bool) throws(StoreError) -> RunStore? {
        try state.withLock { state throws(StoreError) in
            guard state.references > 0 else { throw .closed(path: database.path) }
            state.references += 1
        }
        var view: RunStore?
        defer { if view == nil { release() } }
        let id = run.id
        if let prefix = try prefix(of: id) {
            view = RunStore(id: id, path: run.storePath, prefix: prefix, in: self, isNew: false)
        } else if creates {
            view = RunStore(id: id, path: run.storePath, prefix: try newPrefix(), in: self, isNew: true)
        }
        return view
    }

    func prefix(of id: String) throws(StoreError) -> KeyPrefix? {
        guard let row = try database.value(.meta, Self.numberKey(id)) else { return nil }
        guard let prefix = KeyPrefix(bytes: row) else {
            throw .corrupt(path: database.path, reason: "run \(id) has an invalid number")
        }
        return prefix
    }

    /// Allocates the key prefix of a new run. The run's first commit stores it.
    private func newPrefix() throws(StoreError) -> KeyPrefix {
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        guard let prefix = KeyPrefix(number: number) else {
            throw .corrupt(path: database.path, reason: "the run numbers are used up")
        }
        return prefix
    }

    /// Submits changes to the store's own rows, which are always synced.
    func submit(
        timing: StoreWriter.Timing = .now, _ apply: @escaping StoreWriter.Apply,
        then: @escaping StoreWriter.Then
    ) {
        guard let writer else {
            return then(.readOnly(path: database.path, reason: "it was opened read-only"))
        }
        writer.submit(timing: timing, apply, then: then)
    }

    /// As `submit`, and waits for the outcome.
    func commit(_ apply: @escaping StoreWriter.Apply) async throws(StoreError) {
        let error = await withCheckedContinuation { continuation in
            submit(apply) { continuation.resume(returning: $0) }
        }
        if let error { throw error }
    }

    /// Deletes a run's rows and its number, but not its record. No view of the run may be writing.
    func deleteRows(of id: String, _ batch: inout StoreBatch) throws(StoreError) {
        guard let prefix = try prefix(of: id) else { return }
        batch.delete(.meta, Self.numberKey(id))
        try database.deleteRows(under: prefix, &batch)
    }

    /// Whether the store has a run's record, archived or not.
    func hasRecord(of id: String) throws(StoreError) -> Bool {
        if try database.value(.meta, Self.recordKey(id)) != nil { return true }
        return try database.value(.meta, Self.finishedKey(id)) != nil
    }

    /// The records of the runs that are not archived, by run id.
    func records() throws(StoreError) -> [String: [UInt8]] { try Self.records(in: database, under: "record") }

    func archivedRecords() throws(StoreError) -> [String: [UInt8]] {
        try Self.records(in: database, under: "finished/run")
    }

    private static func records(in database: RocksDBStore, under prefix: String) throws(StoreError)
        -> [String: [UInt8]]
    {
        var records: [String: [UInt8]] = [:]
        try database.scanMeta(prefix) { key, value in
            let id = String(decoding: key.dropFirst(prefix.utf8.count + 1), as: UTF8.self)
            records[id] = unsafe value.withUnsafeBytes { unsafe Array($0) }
            return true
        }
        return records
    }
}

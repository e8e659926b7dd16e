package import MocraFastPath
import Synchronization

/// Keeps a node's copy of one shard equal to a prefix of the shard's journal.
///
/// A change reaches the copy only after the journal has accepted it, so the copy needs no fsync and is valid
/// after any crash. A snapshot is part of the journal: the owner appends copies of all rows between its
/// commits, and then trims everything before the first copy.
///
/// Isolation: any thread. Calls block, and run one at a time. A node has one instance per shard in use.
package final class ShardJournal: Sendable {
    package struct Options: Sendable {
        /// The largest payload of a record. Brokers refuse about 1 MB.
        package var chunkBytes: Int = 512 << 10
        /// A journal that has grown by less than this gets no snapshot.
        package var snapshotBytesMin: Int = 4 << 20
        /// Waits before an append is tried again.
        package var pause: @Sendable () -> Void

        package init(pause: @escaping @Sendable () -> Void) { self.pause = pause }
    }

    private struct State {
        /// Nil before the first `catchUp`.
        var replay: JournalReplayMachine?
        /// Set by `acquire`.
        var epoch: FencingToken?
        /// The position after the last record that counted.
        var counted: JournalPosition?
        var snapshot: ShardScan?
        /// A snapshot is to start, however little the journal has grown.
        var isSnapshotRequested: Bool = false
        /// Up to this size the journal is mostly live rows, which a snapshot would only copy.
        var compactBytes: Int = 0
        /// After a failed write, the journal may or may not have the change.
        var failure: JournalError?

        var position: JournalPosition { replay?.position ?? JournalPosition(offset: 0) }
    }

    /// A record that any node may append, to test its access. It changes no row and fences no owner.
    package static let probeRecord: [UInt8] =
        JournalRecord(kind: .marker, epoch: FencingToken(generation: 0, counter: 0)).bytes

    private static let attemptsMax: Int = 4

    let keys: ShardKeys
    let local: any Store
    let log: any JournalLog
    let cluster: UInt64
    let options: Options
    private let state: Mutex<State> = Mutex(State())
    /// A copy of parts of `state` under its own lock, so that it can be read while a call blocks.
    private let summary: Mutex<(sequence: UInt64, wantsSnapshot: Bool, failure: JournalError?)> = Mutex(
        (0, false, nil))
    private let byteCount: Atomic<Int> = Atomic(0)
    private let isCancelled: Atomic<Bool> = Atomic(false)
    private let writeStart: Mutex<LoopInstant?> = Mutex(nil)

    /// - Parameter cluster: Identifies the cluster, so that a copy from another one is not used.
    package init(shard: Int, cluster: UInt64, log: any JournalLog, local: any Store, options: Options) {
        keys = ShardKeys(shard: shard)
        self.cluster = cluster
        self.log = log
        self.local = local
        self.options = options
    }

    /// The number of records that count.
    package var sequence: UInt64 { summary.withLock { $0.sequence } }

    /// How much a node without a copy has to replay. Units: bytes.
    package var replayBytes: Int { byteCount.load(ordering: .relaxed) }

    /// Whether `snapshotStep` has something to do.
    package var wantsSnapshot: Bool { summary.withLock { $0.wantsSnapshot } }

    /// Why nothing can be written any more. A new instance, with a new epoch, may succeed.
    package var failure: JournalError? { summary.withLock { $0.failure } }

    /// When the append in progress began. Nil if there is none.
    package var waitingSince: LoopInstant? { writeStart.withLock { $0 } }

    package func copy(_ history: JournalHistory) throws(JournalError) -> ShardCopy? {
        try withStore { () throws(StoreError) in
            try ShardCopy(shard: keys.shard, cluster: cluster, history: history, in: local)
        }
    }

    /// Makes the call in progress, and all later ones, fail soon.
    package func cancel() { isCancelled.store(true, ordering: .relaxed) }

    /// Deletes a node's copy of a shard that no instance is using.
    package static func discard(shard: Int, in local: any Store, _ reclaimer: SpaceReclaimer? = nil)
        throws(StoreError)
    {
        let keys = ShardKeys(shard: shard)
        guard try local.value(.meta, keys.positionKey) != nil else { return }
        var batch = StoreBatch()
        for table in StoreTable.allCases {
            batch.deleteRange(table, from: keys.lowerBound, below: keys.upperBound)
        }
        batch.delete(.meta, keys.positionKey)
        try local.write(batch, durably: false)
        reclaimer?.reclaim(keys.prefixNumbers)
    }

    // MARK: Reading

    /// Brings the copy up to the end of the journal, without writing to it.
    ///
    /// - Returns: Whether the copy had commits that the journal has lost, and a later owner never saw.
    @discardableResult
    package func catchUp(with history: JournalHistory) throws(JournalError) -> Bool {
        try state.withLock { state throws(JournalError) in
            precondition(state.epoch == nil, "an owner does not follow")
            let (position, records, wasAhead) = try startingPoint(history)
            (state.replay, state.counted) = (JournalReplayMachine(position), position)
            for bytes in records { try apply(try Self.decode(bytes), &state) }
            try readToEnd(&state)
            if let damage = state.replay?.damage { throw damage }
            guard history.isReached(by: state.position) else {
                throw .damaged(
                    "the journal was deleted or truncated: it has \(state.position.sequence) records, and"
                        + " had at least \(history.sequence)")
            }
            return wasAhead
        }
    }

    /// The copy's position if the journal continues from there. Otherwise the copy is discarded.
    ///
    /// - Returns: Also the records after that position that the check has read.
    private func startingPoint(_ history: JournalHistory) throws(JournalError)
        -> (position: JournalPosition, records: ArraySlice<[UInt8]>, wasAhead: Bool)
    {
        let stored = try log.offsets()
        let first = max(stored.lowerBound, history.restart?.offset ?? 0)
        guard first <= stored.upperBound else { throw Self.lostTail }
        let position = try withStore { () throws(StoreError) in
            try JournalPosition(shard: keys.shard, cluster: cluster, history: history, in: local)
        }
        var wasAhead = false
        if let position, position.offset >= first {
            if let records = try records(following: position, in: stored) {
                return (position, records, false)
            }
            // Unless a later owner has continued the journal, the copy may be the best that is left.
            guard let epoch = position.epoch, let last = history.epoch, epoch < last,
                let end = try lastEpoch(in: stored), end >= last
            else { throw Self.lostTail }
            wasAhead = true
        } else if let copy = try copy(history), copy.isIntact,
            try lastEpoch(in: stored) ?? copy.epoch <= copy.epoch
        {
            throw .damaged("the journal was truncated beyond the last record of its last owner")
        }
        try discardCopy()
        return (JournalPosition(offset: first), [], wasAhead)
    }

    private func lastEpoch(in stored: Range<Int64>) throws(JournalError) -> FencingToken? {
        stored.isEmpty ? nil : try log.read(from: stored.upperBound - 1).first.map(Self.decode)?.epoch
    }

    /// Some of the records after a position. Nil if the journal lacks the record that led to it.
    private func records(following position: JournalPosition, in stored: Range<Int64>) throws(JournalError)
        -> ArraySlice<[UInt8]>?
    {
        guard position.offset <= stored.upperBound else { return nil }
        guard position.offset > stored.lowerBound, position.epoch != nil else { return [] }
        let records = try log.read(from: position.offset - 1)
        guard let last = try records.first.map(Self.decode),
            last.epoch == position.epoch, last.kind == .marker || last.sequence == position.sequence
        else { return nil }
        return records.dropFirst()
    }

    private func discardCopy() throws(JournalError) {
        try withStore { () throws(StoreError) in try Self.discard(shard: keys.shard, in: local) }
    }

    static let lostTail: JournalError = .damaged(
        "the journal was deleted or truncated: it lacks records that this node has read")

    private func readToEnd(_ state: inout State) throws(JournalError) {
        while true {
            try checkCancellation()
            let records = try log.read(from: state.position.offset)
            if records.isEmpty { return }
            for bytes in records { try apply(try Self.decode(bytes), &state) }
        }
    }

    /// - Parameter changes: The payload of the commit that this record ends, if the caller has it decoded.
    private func apply(_ record: JournalRecord, changes: StoreBatch? = nil, _ state: inout State)
        throws(JournalError)
    {
        if let epoch = state.epoch, record.kind == .marker, record.epoch > epoch { throw .fenced }
        let action = try state.replay?.read(record)
        if state.position.sequence != state.counted?.sequence { state.counted = state.position }
        if action == .discard { try discardCopy() }
        guard case .save(let payload)? = action else { return }
        var batch: StoreBatch
        do throws(RowError) {
            batch = if let changes { changes } else { try StoreBatch(journalPayload: payload) }
        } catch {
            throw .damaged("a commit in the journal cannot be decoded (\(error))")
        }
        batch.beginChanges(under: nil)
        batch.put(.meta, keys.positionKey, state.position.row(cluster: cluster))
        if record.kind == .marker, record.epoch == state.epoch {
            ShardCopy.markOwned(keys.shard, in: record.epoch, &batch)
        }
        try withStore { [batch] () throws(StoreError) in try local.write(batch, durably: false) }
        summarize(state)
    }

    private func summarize(_ state: State) {
        let position = state.position
        let isDue =
            state.isSnapshotRequested
            || position.bytesSinceSnapshot
                > max(
                    options.snapshotBytesMin, 2 * position.snapshotBytes,
                    state.compactBytes - position.snapshotBytes)
        byteCount.store(position.snapshotBytes + position.bytesSinceSnapshot, ordering: .relaxed)
        summary.withLock { summary in
            summary.sequence = position.sequence
            summary.wantsSnapshot = isDue || position.snapshotOffset != nil
        }
    }

    // MARK: Writing

    /// Fences all earlier owners, and applies what they wrote until then. Call it once, after `catchUp`.
    package func acquire(_ epoch: FencingToken) throws(JournalError) {
        try write { state throws(JournalError) in
            precondition(state.replay != nil && state.epoch == nil, "a journal is acquired out of order")
            if let current = state.position.epoch, current >= epoch { throw .fenced }
            state.epoch = epoch
            try append(JournalRecord(kind: .marker, epoch: epoch), &state)
        }
    }

    /// Returns once the journal and the copy have the changes.
    package func commit(_ changes: StoreBatch) throws(JournalError) {
        guard !changes.isEmpty else { return }
        let payload = changes.journalPayload
        try write { state throws(JournalError) in try append(.commit, payload, changes: changes, &state) }
    }

    /// Appends the next piece of a snapshot, and trims the journal after the last one. An error in the trim
    /// leaves the journal usable; any other sets `failure`.
    ///
    /// - Parameter compactBytes: The size up to which the journal's growth does not start a snapshot.
    package func snapshotStep(compactBytes: () -> Int = { 0 }) throws(JournalError) {
        if wantsSnapshot {
            state.withLock { state in
                guard state.snapshot == nil else { return }
                state.compactBytes = compactBytes()
                summarize(state)
            }
        }
        guard wantsSnapshot else { return }
        var start: Int64?
        try write { state throws(JournalError) in
            if state.snapshot == nil {
                state.isSnapshotRequested = false
                try append(.snapshotStart, [], &state)
            }
            var scan = state.snapshot ?? ShardScan(keys)
            let rows = try withStore { () throws(StoreError) in
                try scan.read(from: local, bytes: options.chunkBytes / 2)
            }
            if !rows.isEmpty { try append(.snapshotRows, rows.journalPayload, &state) }
            state.snapshot = scan.isAtEnd ? nil : scan
            guard scan.isAtEnd else { return }
            start = state.position.snapshotOffset
            try append(.snapshotEnd, [], &state)
        }
        if let start { try log.trim(before: start) }
    }

    /// Requests a snapshot unless the journal is small. Call it after most rows were deleted.
    func shrink() {
        state.withLock { state in
            let bytes = state.position.snapshotBytes + state.position.bytesSinceSnapshot
            if bytes > options.snapshotBytesMin { state.isSnapshotRequested = true }
            summarize(state)
        }
    }

    /// Returns whether the broker has dropped records that a node without a copy needs. The owner's copy
    /// still has their effects, so this requests the snapshot that makes the journal complete again.
    ///
    /// A journal that was deleted or has lost its end sets `failure`, and needs a `JournalRewrite`.
    package func repairTruncation() throws(JournalError) -> Bool {
        try state.withLock { state throws(JournalError) in
            let first: Int64
            do throws(JournalError) {
                let stored = try log.offsets()
                guard stored.upperBound >= state.position.offset else { throw Self.lostTail }
                first = stored.lowerBound
            } catch {
                if case .damaged = error { fail(error, &state) }
                throw error
            }
            guard first > state.position.baseOffset else { return false }
            if first > state.position.snapshotOffset ?? -1 {
                (state.snapshot, state.isSnapshotRequested) = (nil, true)
                summarize(state)
            }
            return true
        }
    }

    private func write(_ body: (inout State) throws(JournalError) -> Void) throws(JournalError) {
        try state.withLock { state throws(JournalError) in
            if let failure = state.failure { throw failure }
            do throws(JournalError) {
                try body(&state)
            } catch {
                fail(error, &state)
                throw error
            }
        }
    }

    private func fail(_ error: JournalError, _ state: inout State) {
        state.failure = error
        summary.withLock { $0.failure = error }
    }

    private func append(
        _ kind: JournalRecord.Kind, _ payload: [UInt8], changes: StoreBatch? = nil, _ state: inout State
    ) throws(JournalError) {
        guard let epoch = state.epoch else { preconditionFailure("a journal is written before `acquire`") }
        let records = JournalRecord.pieces(
            kind, payload, epoch: epoch, after: state.position.sequence, bytesMax: options.chunkBytes)
        for record in records { try append(record, changes: changes, &state) }
    }

    /// Only an acknowledgement at exactly the expected offset proves that no marker came first. After any
    /// other result the journal is read back, and the record is sent again if it is not there.
    private func append(_ record: JournalRecord, changes: StoreBatch? = nil, _ state: inout State)
        throws(JournalError)
    {
        let bytes = record.bytes
        var problem = JournalError.unavailable("the broker acknowledged a record that it does not return")
        var isReadBack = true
        writeStart.withLock { $0 = .now() }
        defer { writeStart.withLock { $0 = nil } }
        for attempt in 0..<Self.attemptsMax {
            try checkCancellation()
            if attempt > 0 { options.pause() }
            // Resend only after a read-back. Otherwise the record could replace lost ones and hide the loss.
            if isReadBack {
                switch Result(catching: { () throws(JournalError) in try log.append(bytes) }) {
                case .success(state.position.offset): return try apply(record, changes: changes, &state)
                case .success(let offset) where offset < state.position.offset: throw Self.lostTail
                case .success: break
                case .failure(let error): problem = error
                }
            }
            do throws(JournalError) {
                try readBack(&state)
                isReadBack = true
            } catch .unavailable(let reason) {
                (problem, isReadBack) = (.unavailable(reason), false)
            }
            if state.position.epoch == record.epoch, state.position.sequence >= record.sequence { return }
        }
        throw problem
    }

    private func readBack(_ state: inout State) throws(JournalError) {
        try checkCancellation()
        let stored = try log.offsets()
        guard state.position.offset <= stored.upperBound,
            try records(following: state.counted ?? state.position, in: stored) != nil
        else { throw Self.lostTail }
        try readToEnd(&state)
    }

    // MARK: Helpers

    func checkCancellation() throws(JournalError) {
        if isCancelled.load(ordering: .relaxed) { throw .unavailable("the node has released the shard") }
    }

    private static func decode(_ bytes: [UInt8]) throws(JournalError) -> JournalRecord {
        do throws(RowError) {
            return try JournalRecord(bytes)
        } catch {
            throw .damaged("a record of the journal cannot be decoded (\(error))")
        }
    }

    private func withStore<Value>(_ body: () throws(StoreError) -> Value) throws(JournalError) -> Value {
        do {
            return try body()
        } catch {
            throw .store(error)
        }
    }
}

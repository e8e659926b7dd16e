import Dispatch
import MocraRaft

/// A member's consensus state: it feeds the core, and sends, stores and applies what the core returns.
///
/// Confined to the Raft thread, which also does the fsync. Input that arrives meanwhile forms the next batch.
final class RaftReplica {
    /// The applied bytes that trigger a snapshot, unless the last snapshot was larger.
    private static let snapshotBytesMin = 64 << 20

    let identity: MemberIdentity
    var core: RaftCore
    var pending: PendingRequests
    private(set) var applied: AppliedState
    private(set) var appendedEntries = 0
    private(set) var appendedBytes = 0

    private let options: RaftOptions
    private let log: RaftStore
    /// Complete snapshots that the core has been told about since the last `advance`, by index.
    private var receivedSnapshots: [UInt64: [UInt8]] = [:]
    private var isSnapshotting = false
    private var snapshotBytes: Int
    private var bytesSinceSnapshot = 0
    /// The leader and term to which the pending proposals were submitted.
    private var submittedTo: (leader: MemberID?, term: UInt64) = (nil, 0)

    init(
        _ contents: RaftStore.Contents, log: RaftStore, state: any ReplicatedState, options: RaftOptions
    ) throws(ClusterError) {
        let settings = RaftSettings(
            heartbeatMs: options.heartbeatMs, electionTimeoutMs: options.electionTimeoutMs)
        do throws(RaftError) {
            core = try RaftCore(
                id: contents.identity.member.id, settings: settings, stored: contents.stored,
                seed: .random(in: 0 ... .max), nowMs: RaftClock.nowMs)
        } catch {
            guard case .corruptState(let reason) = error else { throw log.damage("\(error)") }
            throw log.damage(reason)
        }
        identity = contents.identity.member
        pending = PendingRequests(options)
        applied = AppliedState(state)
        snapshotBytes = contents.snapshotData.count
        self.options = options
        self.log = log
        if contents.stored.snapshot.index > 0 {
            try applied.restore(contents.snapshotData, contents.stored.snapshot)
        }
    }

    /// Whether this node was removed from the cluster. For a leader, it is false until it has handed over.
    var isRemoved: Bool {
        applied.index >= identity.joinedIndex && applied.membership[identity.id] == nil
            && core.role != .leader
    }

    /// Does all the work that the core has, with one fsync per `Ready`.
    ///
    /// - Parameter didApply: Runs before the callers of applied commands resume.
    func advance(send: ([Message]) -> Void, didApply: () -> Void) throws(ClusterError) {
        defer { if !receivedSnapshots.isEmpty { receivedSnapshots = [:] } }
        while true {
            if submittedTo != (core.leader, core.term) {
                submittedTo = (core.leader, core.term)
                pending.retry(all: true, to: &core, nowMs: RaftClock.nowMs)
            }
            guard let ready = core.ready() else { return }
            // Sending first lets the followers' fsync overlap the leader's.
            if !ready.messages.isEmpty { send(ready.messages) }
            if !ready.committed.isEmpty {
                try apply(ready.committed)
                didApply()
            }
            pending.resume(readableTicket: ready.readableTicket)
            if let write = ready.write { try persist(write) }
        }
    }

    private func apply(_ entries: [Entry]) throws(ClusterError) {
        let nowUs = RaftClock.nowUs
        for entry in entries {
            bytesSinceSnapshot += entry.sizeBytes
            guard let (proposal, result) = try applied.apply(entry) else { continue }
            pending.didApply(proposal, result: result, nowUs: nowUs)
        }
    }

    private func persist(_ write: Ready.Write) throws(ClusterError) {
        var record: RaftStore.SnapshotRecord?
        if let metadata = write.snapshot {
            guard let data = receivedSnapshots[metadata.index] else {
                preconditionFailure("the core accepted a snapshot that was not received")
            }
            // Restore before writing, so that a snapshot that this version cannot read is never stored.
            try applied.restore(data, metadata)
            record = try log.writeChunks(data, of: metadata)
            (snapshotBytes, bytesSinceSnapshot) = (data.count, 0)
        }
        try log.write(write.hardState, entries: write.entries, snapshot: record, sync: write.mustSync)
        appendedEntries += write.entries.count
        for entry in write.entries { appendedBytes += entry.sizeBytes }
        core.didPersist(write.id)
    }

    // MARK: Snapshots

    func receiveSnapshot(_ data: [UInt8], _ metadata: SnapshotMetadata, term: UInt64, from leader: MemberID) {
        receivedSnapshots[metadata.index] = data
        core.step(Message(from: leader, to: identity.id, term: term, body: .snapshot(metadata)))
    }

    /// Encodes and stores a snapshot on `queue` if one is due, and then passes it to `finishSnapshot`.
    func snapshotIfDue(on queue: DispatchQueue, inbox: RaftInbox) {
        let entries = applied.index - min(applied.index, core.snapshot.index)
        guard !isSnapshotting, entries > 0,
            entries >= options.snapshotInterval
                || bytesSinceSnapshot >= max(Self.snapshotBytesMin, snapshotBytes)
        else { return }
        isSnapshotting = true
        bytesSinceSnapshot = 0
        let (metadata, encode) = (core.snapshotMetadata(), applied.capture())
        queue.async { [log] in
            let record = Result { () throws(ClusterError) in try log.writeChunks(encode(), of: metadata) }
            inbox.post(
                .run { driver in
                    driver.attempt { () throws(ClusterError) in
                        try driver.replica?.finishSnapshot(record.get())
                    }
                })
        }
    }

    private func finishSnapshot(_ record: RaftStore.SnapshotRecord) throws(ClusterError) {
        isSnapshotting = false
        // A snapshot from the leader may have overtaken this one.
        guard record.metadata.index > core.snapshot.index else { return }
        try log.compact(to: record)
        snapshotBytes = record.byteCount
        // A follower that is slightly behind catches up from memory. Large entries are not worth keeping.
        let entryBytes = max(1, core.logBytes / max(1, core.logEntries))
        let keeping = min(options.snapshotInterval / 2, Self.snapshotBytesMin / 2 / entryBytes)
        core.compact(to: record.metadata, keepingEntries: keeping)
    }
}

import MocraRaft

/// A member's core with its disk and state machine. The state is the index of the last applied entry.
final class SimulatedMember {
    let id: MemberID
    /// Nil while the member is down.
    var core: RaftCore?
    /// What survives a crash.
    private(set) var disk: StoredState
    /// The disk as it will be after all pending writes.
    private(set) var log: StoredState
    private var pendingWrites: [(write: Ready.Write, dueMs: Int64)] = []
    private(set) var appliedIndex: UInt64 = 0
    private(set) var lastCommand: [UInt8] = []
    /// Each read must see everything that any member had committed when it started.
    private(set) var reads: [(ticket: UInt64, index: UInt64)] = []

    var inbox: [Message] = []
    var snapshotReports: [(peer: MemberID, succeeded: Bool, dueMs: Int64)] = []
    /// The member is paused or down until this time.
    var resumeAtMs: Int64 = 0
    var hasInput = false

    init(id: MemberID, disk: StoredState) {
        self.id = id
        self.disk = disk
        log = disk
    }

    func hasWork(nowMs: Int64) -> Bool {
        hasInput || !inbox.isEmpty || nowMs >= core?.nextDeadlineMs ?? .max
            || nowMs >= pendingWrites.first?.dueMs ?? .max || !snapshotReports.isEmpty
    }

    func start(settings: RaftSettings, seed: UInt64, nowMs: Int64) throws(Violation) {
        do {
            core = try RaftCore(id: id, settings: settings, stored: disk, seed: seed, nowMs: nowMs)
        } catch {
            throw Violation("recovery: \(id) cannot start: \(error)")
        }
        log = disk
        appliedIndex = disk.snapshot.index
        inbox = []
        hasInput = true
    }

    /// Any prefix of the pending writes may have reached the disk.
    func crash(using random: inout some RandomNumberGenerator) {
        let surviving = Int.random(in: 0...pendingWrites.count, using: &random)
        for (write, _) in pendingWrites[..<surviving] { disk.store(write) }
        core = nil
        pendingWrites = []
        reads = []
        snapshotReports = []
    }

    func startRead(mustSee index: UInt64) {
        if let ticket = core?.requestRead() { reads.append((ticket, index)) }
        hasInput = true
    }

    /// Returns whether a write finished.
    func finishWrites(nowMs: Int64) -> Bool {
        let count = pendingWrites.count
        while let (write, dueMs) = pendingWrites.first, dueMs <= nowMs {
            pendingWrites.removeFirst()
            // A write without a sync is the worst case: it never reaches the disk.
            if write.mustSync { disk.store(write) }
            if let snapshot = write.snapshot { appliedIndex = snapshot.index }
            core?.didPersist(write.id)
        }
        return pendingWrites.count < count
    }

    /// Handles everything in `ready` except its messages. Returns the number of reads served.
    func handle(_ ready: Ready, writeDueMs: Int64, checker: inout SafetyChecker) throws(Violation) -> Int {
        if let write = ready.write {
            if let snapshot = write.snapshot { try checker.check(snapshot, on: id) }
            log.store(write)
            try checker.wrote(write.entries, to: log)
            pendingWrites.append((write, writeDueMs))
        }
        if let core { try checker.observe(core, log: log) }
        for entry in ready.committed {
            try checker.applied(entry, after: appliedIndex, on: id)
            guard disk.holds(entry) else { throw Violation("durability: \(id) applied an unwritten entry") }
            appliedIndex = entry.index
            if case .command(let command) = entry.payload { lastCommand = command }
        }
        guard let ticket = ready.readableTicket else { return 0 }
        let served = reads.prefix { $0.ticket <= ticket }
        if let stale = served.first(where: { $0.index > appliedIndex }) {
            throw Violation("linearizability: \(id) read at \(appliedIndex) after \(stale.index) committed")
        }
        reads.removeFirst(served.count)
        return served.count
    }

    func takeSnapshot(keeping entries: Int, checker: SafetyChecker) throws(Violation) {
        guard let snapshot = core?.snapshotMetadata(), snapshot.index > 0 else { return }
        guard snapshot.index == appliedIndex else {
            throw Violation("state machine safety: \(id) has applied \(appliedIndex), not \(snapshot.index)")
        }
        try checker.check(snapshot, on: id)
        disk.compact(to: snapshot)
        log.compact(to: snapshot)
        core?.compact(to: snapshot, keepingEntries: entries)
        hasInput = true
    }
}

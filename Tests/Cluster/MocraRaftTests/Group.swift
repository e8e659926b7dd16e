import MocraRaft

/// Members with synchronous disks on an instant network, for tests that script each step.
final class Group {
    var cores: [MemberID: RaftCore] = [:]
    var disks: [MemberID: StoredState] = [:]
    /// A message for which this returns true is lost.
    var drops: (Message) -> Bool = { _ in false }
    /// Everything sent, including what was lost.
    var sent: [Message] = []
    private(set) var commands: [MemberID: [[UInt8]]] = [:]
    private(set) var readable: [MemberID: UInt64] = [:]
    private(set) var nowMs: Int64 = 0
    private var settings = RaftSettings(heartbeatMs: 100, electionTimeoutMs: 1_000)
    private var seed: UInt64

    /// Member 1 leads.
    init(
        voters: MemberID = 3, learners: [MemberID] = [], seed: UInt64 = 0,
        adjust: (inout RaftSettings) -> Void = { _ in }
    ) throws {
        self.seed = seed << 16
        adjust(&settings)
        let membership = Membership(voters: Array(1...voters), learners: learners)
        for member in membership.members { try start(member.id, StoredState(founding: membership)) }
        while leader == nil { advance(ms: 100) }
        try self[leader ?? 1].transferLeadership(to: 1)
        settle()
        sent = []
    }

    subscript(id: MemberID) -> RaftCore {
        get { cores[id]! }
        _modify { yield &cores[id]! }
    }

    /// The leader with the highest term.
    var leader: MemberID? { cores.values.filter { $0.role == .leader }.max { $0.term < $1.term }?.id }

    func start(_ id: MemberID, _ disk: StoredState = StoredState()) throws {
        seed += 1
        disks[id] = disk
        cores[id] = try RaftCore(id: id, settings: settings, stored: disk, seed: seed, nowMs: nowMs)
    }

    func isolate(_ ids: MemberID...) { drops = { ids.contains($0.from) || ids.contains($0.to) } }

    func heal() { drops = { _ in false } }

    func propose(_ bytes: some Sequence<UInt8>, on id: MemberID = 1) throws {
        for byte in bytes { try self[id].propose([byte]) }
        settle()
    }

    func compact(_ id: MemberID, keeping entries: Int = 0) {
        let snapshot = self[id].snapshotMetadata()
        disks[id]?.compact(to: snapshot)
        self[id].compact(to: snapshot, keepingEntries: entries)
    }

    func advance(ms: Int64) {
        let endMs = nowMs + ms
        while nowMs < endMs {
            nowMs = max(nowMs + 1, min(endMs, cores.values.map(\.nextDeadlineMs).min() ?? endMs))
            for id in cores.keys.sorted() { self[id].tick(nowMs: nowMs) }
            settle()
        }
    }

    /// Runs the members until none has anything to do.
    func settle() {
        var isBusy = true
        while isBusy {
            isBusy = false
            for id in cores.keys.sorted() {
                guard let ready = self[id].ready() else { continue }
                isBusy = true
                handle(ready, of: id)
            }
        }
    }

    private func handle(_ ready: Ready, of id: MemberID) {
        sent += ready.messages
        for message in ready.messages where !drops(message) { cores[message.to]?.step(message) }
        for entry in ready.committed {
            if case .command(let command) = entry.payload { commands[id, default: []].append(command) }
        }
        if let ticket = ready.readableTicket { readable[id] = ticket }
        if let write = ready.write {
            disks[id]?.store(write)
            self[id].didPersist(write.id)
        }
    }
}

extension RaftCore {
    var appliedIndex: UInt64 { snapshotMetadata().index }
}

extension Message {
    var entries: [Entry] { if case .append(_, _, let entries, _) = body { entries } else { [] } }
    var isAppend: Bool { if case .append = body { true } else { false } }
    var isSnapshot: Bool { if case .snapshot = body { true } else { false } }
}

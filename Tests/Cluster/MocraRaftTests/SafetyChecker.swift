import MocraRaft

/// A broken Raft guarantee.
struct Violation: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// Watches all members of a simulation and checks the guarantees of figure 3 in the Raft paper.
struct SafetyChecker {
    private struct Slot: Hashable {
        let term: UInt64
        let number: UInt64
    }

    private(set) var leaders: [UInt64: MemberID] = [:]
    private var votes: [Slot: MemberID] = [:]
    private var logged: [Slot: (payload: Entry.Payload, previousTerm: UInt64)] = [:]
    /// Each committed entry, a term by which it was committed, and the membership from then on.
    private var committed: [(entry: Entry, term: UInt64, membership: Membership)] = []

    var commitIndex: UInt64 { UInt64(committed.count) }
    var membership: Membership { committed.last?.membership ?? Membership() }

    mutating func sent(_ message: Message) throws(Violation) {
        let candidate: MemberID
        switch message.body {
        case .voteResponse(granted: true): candidate = message.to
        case .vote: candidate = message.from
        default: return
        }
        let earlier = votes.updateValue(candidate, forKey: Slot(term: message.term, number: message.from))
        guard earlier ?? candidate == candidate else {
            throw Violation("election safety: \(message.from) voted twice in term \(message.term)")
        }
    }

    /// By induction, logs match if an index and a term determine the payload and the previous term.
    mutating func wrote(_ entries: [Entry], to log: StoredState) throws(Violation) {
        for entry in entries {
            let value = (entry.payload, log[entry.index - 1]?.term ?? log.snapshot.term)
            let earlier = logged.updateValue(value, forKey: Slot(term: entry.term, number: entry.index))
            guard earlier ?? value == value else {
                throw Violation("log matching: two logs differ up to \(entry.index) of term \(entry.term)")
            }
        }
    }

    /// `log` includes the writes that are not durable yet.
    mutating func observe(_ core: RaftCore, log: StoredState) throws(Violation) {
        while commitIndex < core.commitIndex {
            guard let entry = log[commitIndex + 1] else {
                throw Violation("state machine safety: \(core.id) committed \(commitIndex + 1) without it")
            }
            var next = membership
            if case .membership(let value) = entry.payload { next = value }
            committed.append((entry, core.term, next))
        }
        guard core.role == .leader else { return }
        if let other = leaders.updateValue(core.id, forKey: core.term) {
            if other == core.id { return }
            throw Violation("election safety: \(other) and \(core.id) both lead term \(core.term)")
        }
        if let last = committed.last(where: { $0.term < core.term }), !log.holds(last.entry) {
            throw Violation("leader completeness: leader \(core.id) lacks entry \(last.entry.index)")
        }
    }

    /// If every member crashed now, none that lacks a committed entry could win an election. This finds a
    /// bug without waiting for the rare schedule in which that member does win.
    func checkDisks(_ disks: [MemberID: StoredState]) throws(Violation) {
        guard let last = committed.last?.entry else { return }
        for (id, disk) in disks where !disk.holds(last) {
            let voters = disk.membership.members.filter(\.isVoter).map(\.id)
            let granted = voters.count { voter in
                disks[voter].map { ($0.lastTerm, $0.lastIndex) <= (disk.lastTerm, disk.lastIndex) } == true
            }
            if voters.contains(id), granted > voters.count / 2 {
                throw Violation("leader completeness: a member could be elected without entry \(last.index)")
            }
        }
    }

    func applied(_ entry: Entry, after index: UInt64, on id: MemberID) throws(Violation) {
        guard entry.index == index + 1, index < commitIndex, committed[Int(index)].entry == entry else {
            throw Violation("state machine safety: \(id) applied the wrong entry after \(index)")
        }
    }

    func check(_ snapshot: SnapshotMetadata, on id: MemberID) throws(Violation) {
        let expected = snapshot.index <= commitIndex ? committed[Int(snapshot.index) - 1] : nil
        guard expected?.entry.term == snapshot.term, expected?.membership == snapshot.membership else {
            throw Violation("state machine safety: \(id) has a wrong snapshot at \(snapshot.index)")
        }
    }
}

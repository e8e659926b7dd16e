import MocraRaft

extension Membership {
    init(voters: [MemberID], learners: [MemberID] = []) {
        self.init(
            members: (voters + learners).map {
                Member(id: $0, name: "n\($0)", address: "n\($0):1", isVoter: voters.contains($0))
            })
    }
}

extension Membership.Change {
    static func add(_ id: MemberID) -> Self { .addLearner(id, name: "n\(id)", address: "n\(id):1") }
}

/// A disk for the tests' drivers. `entries` always starts right after the snapshot.
extension StoredState {
    init(founding membership: Membership) {
        self.init(
            hardState: HardState(term: 1, commit: 1),
            entries: [Entry(term: 1, index: 1, payload: .membership(membership))])
    }

    var lastIndex: UInt64 { entries.last?.index ?? snapshot.index }
    var lastTerm: UInt64 { entries.last?.term ?? snapshot.term }

    var membership: Membership {
        for entry in entries.reversed() {
            if case .membership(let membership) = entry.payload { return membership }
        }
        return snapshot.membership
    }

    subscript(index: UInt64) -> Entry? {
        index > snapshot.index && index <= lastIndex ? entries[Int(index - snapshot.index) - 1] : nil
    }

    func holds(_ entry: Entry) -> Bool { entry.index <= snapshot.index || self[entry.index] == entry }

    mutating func store(_ write: Ready.Write) {
        hardState = write.hardState
        if let new = write.snapshot { (snapshot, entries) = (new, []) }
        guard let first = write.entries.first else { return }
        entries.removeLast(Int(lastIndex + 1 - first.index))
        entries += write.entries
    }

    mutating func compact(to new: SnapshotMetadata) {
        guard new.index > snapshot.index else { return }
        entries.removeFirst(Int(new.index - snapshot.index))
        snapshot = new
    }
}

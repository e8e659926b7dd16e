/// The state besides the log that a member must remember across a restart.
package struct HardState: Sendable, Equatable {
    package var term: UInt64
    package var vote: MemberID?
    /// A lower bound of the commit index.
    package var commit: UInt64

    package init(term: UInt64 = 0, vote: MemberID? = nil, commit: UInt64 = 0) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// The last entry that a snapshot covers, and the membership at that entry. Index 0 means no snapshot.
package struct SnapshotMetadata: Sendable, Equatable {
    package var index: UInt64
    package var term: UInt64
    package var membership: Membership

    package init(index: UInt64 = 0, term: UInt64 = 0, membership: Membership = Membership()) {
        self.index = index
        self.term = term
        self.membership = membership
    }
}

/// What the driver reads from disk at start-up.
///
/// A joining member starts with `StoredState()`. A founder first stores a hard state with term 1 and commit
/// 1, and entry 1 of term 1 with a membership in which it is the only voter.
package struct StoredState: Sendable, Equatable {
    package var hardState: HardState
    package var snapshot: SnapshotMetadata
    /// Consecutive entries. Those that the snapshot covers are ignored.
    package var entries: [Entry]

    package init(
        hardState: HardState = HardState(), snapshot: SnapshotMetadata = SnapshotMetadata(),
        entries: [Entry] = []
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
    }
}

/// A message between two members. The transport may lose, duplicate and reorder messages.
package struct Message: Sendable, Equatable {
    package enum Body: Sendable, Equatable {
        /// Asks whether the sender could win the message's term, without changing anyone's term.
        case preVote(lastIndex: UInt64, lastTerm: UInt64)
        case preVoteResponse(granted: Bool)
        /// `isTransfer` says that the leader asked for this election.
        case vote(lastIndex: UInt64, lastTerm: UInt64, isTransfer: Bool)
        case voteResponse(granted: Bool)
        /// Entry `i` of `entries` has index `previousIndex + 1 + i`.
        case append(previousIndex: UInt64, previousTerm: UInt64, entries: [Entry], commit: UInt64)
        /// The sender's durable log matches the leader's through `index`.
        case appendAccepted(index: UInt64)
        /// The hint is the sender's last entry that might match the leader's log.
        case appendRejected(previousIndex: UInt64, hintIndex: UInt64, hintTerm: UInt64)
        /// Carries the commit index. Round 0 asks for no response.
        case heartbeat(commit: UInt64, round: UInt64)
        case heartbeatResponse(round: UInt64)
        /// The sending driver streams the snapshot's data and then calls `reportSnapshot`. It may substitute
        /// a newer snapshot, with that one's metadata. The receiving driver steps this message once it has
        /// all the data, and discards the data unless the next `Ready` has it in `write.snapshot`.
        case snapshot(SnapshotMetadata)
        /// Commands that a follower forwards to the leader.
        case propose(commands: [[UInt8]])
        case readIndex(ticket: UInt64)
        case readIndexResponse(ticket: UInt64, index: UInt64)
        /// Tells the target of a leadership transfer to start an election.
        case timeoutNow
    }

    package var from: MemberID
    package var to: MemberID
    package var term: UInt64
    package var body: Body

    package init(from: MemberID, to: MemberID, term: UInt64, body: Body) {
        self.from = from
        self.to = to
        self.term = term
        self.body = body
    }

    /// Terms and indexes stay below this, so arithmetic on them cannot overflow.
    static let counterLimit: UInt64 = 1 << 62

    /// Whether a correct member could have sent this, judged by the message alone.
    var isWellFormed: Bool {
        guard from != to, term < Self.counterLimit else { return false }
        switch body {
        case .append(var index, var entryTerm, let entries, _):
            guard index < Self.counterLimit, (index == 0) == (entryTerm == 0) else { return false }
            for entry in entries {
                guard entry.index == index + 1, entry.term >= max(entryTerm, 1) else { return false }
                if case .membership(let membership) = entry.payload, !membership.isValid { return false }
                (index, entryTerm) = (entry.index, entry.term)
            }
            return entryTerm <= term
        case .snapshot(let snapshot):
            return snapshot.index < Self.counterLimit && snapshot.term > 0 && snapshot.term <= term
                && snapshot.membership.isValid
        case .preVote, .preVoteResponse, .vote, .voteResponse, .appendAccepted, .appendRejected, .heartbeat,
            .heartbeatResponse, .propose, .readIndex, .readIndexResponse, .timeoutNow:
            return true
        }
    }
}

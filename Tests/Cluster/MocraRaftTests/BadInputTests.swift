import Testing

@testable import MocraRaft

struct BadInputTests {
    /// Makes messages whose numbers are near a member's own, or extreme.
    private struct Forger {
        var random: SplitMix64

        mutating func below(_ limit: UInt64) -> UInt64 { random.next() % limit }

        mutating func number(near value: UInt64) -> UInt64 {
            let extremes = [0, 1, .max, .max - 1, Message.counterLimit - 1, UInt64(Int64.max)]
            switch below(20) {
            case 0: return extremes[Int(below(6))]
            case 1..<8: return value &+ below(7) &- 3
            default: return value
            }
        }

        mutating func membership() -> Membership {
            Membership(voters: (0..<below(4)).map { _ in below(5) }, learners: below(2) == 0 ? [] : [4])
        }

        mutating func message(for core: RaftCore) -> Message {
            let (index, other) = (number(near: core.lastIndex), number(near: core.commitIndex))
            let (term, flag) = (number(near: core.term), below(2) == 0)
            let entries = (0..<below(3)).map { offset in
                Entry(
                    term: number(near: core.term), index: number(near: index &+ 1 &+ offset),
                    payload: below(4) == 0 ? .membership(membership()) : .command([1]))
            }
            let bodies: [Message.Body] = [
                .preVote(lastIndex: index, lastTerm: term), .preVoteResponse(granted: flag),
                .vote(lastIndex: index, lastTerm: term, isTransfer: flag), .voteResponse(granted: flag),
                .append(previousIndex: index, previousTerm: term, entries: entries, commit: other),
                .appendAccepted(index: index), .heartbeat(commit: index, round: other),
                .appendRejected(previousIndex: index, hintIndex: other, hintTerm: term),
                .heartbeatResponse(round: other), .propose(commands: flag ? [] : [[]]), .timeoutNow,
                .snapshot(SnapshotMetadata(index: index, term: term, membership: membership())),
                .readIndex(ticket: index), .readIndexResponse(ticket: index, index: other),
            ]
            return Message(
                from: below(5), to: core.id, term: below(8) == 0 ? number(near: core.term) : core.term,
                body: bodies[Int(below(UInt64(bodies.count)))])
        }
    }

    @Test("random forged messages neither crash a Raft member nor corrupt its stored state")
    func arbitraryMessagesNeitherTrapNorCorruptTheDisk() throws {
        let seeds = 30 * max(SimulationTests.seedCount / 400, 1)
        for seed in 0..<seeds {
            let group = try Group(learners: [4], seed: seed)
            var forger = Forger(random: SplitMix64(state: seed))
            for _ in 0..<200 {
                let id = 1 + forger.below(4)
                let commitIndex = group[id].commitIndex
                for _ in 0...forger.below(3) { group[id].step(forger.message(for: group[id])) }
                #expect((commitIndex...group[id].lastIndex).contains(group[id].commitIndex), "seed \(seed)")
                switch forger.below(8) {
                case 0: try? group[id].propose([2])
                case 1: group.compact(id, keeping: Int(forger.below(2)))
                case 2: group.advance(ms: Int64(forger.below(600)))
                case 3: _ = group[id].requestRead()
                default: group.settle()
                }
            }
            for (id, disk) in group.disks { try group.start(id, disk) }
        }
    }

    @Test("a Raft follower ignores an append that would replace committed entries")
    func anAppendCannotReplaceCommittedEntries() throws {
        let group = try Group()
        try group.propose([1])
        let (entries, term) = (group.disks[2]?.entries, group[2].term + 1)
        let forged = [Entry(term: term, index: 2, payload: .command([9]))]
        group[2].step(
            Message(
                from: 3, to: 2, term: term,
                body: .append(previousIndex: 1, previousTerm: 1, entries: forged, commit: 2)))
        group.settle()
        #expect(group.disks[2]?.entries == entries)
    }

    @Test(
        "a Raft member refuses to start from inconsistent stored state",
        arguments: [
            (HardState(term: 2), [(1, 1), (1, 3)], "entry 3 of term 1 follows 1 of term 1"),
            (HardState(term: 2), [(2, 1), (1, 2)], "entry 2 of term 1 follows 1 of term 2"),
            (HardState(term: 2, commit: 2), [(1, 1)], "the log ends at 1, before the commit index 2"),
            (HardState(term: 1), [(2, 1)], "the log has term 2, above the stored 1"),
            (HardState(term: .max), [], "the term or the snapshot index is out of range"),
        ] as [(HardState, [(UInt64, UInt64)], String)])
    func contradictoryStoredStateIsRefused(state: HardState, log: [(UInt64, UInt64)], reason: String) {
        let stored = StoredState(
            hardState: state, entries: log.map { Entry(term: $0, index: $1, payload: .empty) })
        let settings = RaftSettings(heartbeatMs: 1, electionTimeoutMs: 10)
        #expect(throws: RaftError.corruptState(reason)) {
            try RaftCore(id: 1, settings: settings, stored: stored, seed: 0, nowMs: 0)
        }
    }
}

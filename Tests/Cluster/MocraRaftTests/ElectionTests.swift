import MocraRaft
import Testing

struct ElectionTests {
    @Test("the only voter of a Raft group becomes leader immediately")
    func aSoleVoterLeadsAtOnce() throws {
        let group = try Group(voters: 1)
        try group.start(1, #require(group.disks[1]))
        try group.propose([])
        #expect(group[1].role == .leader)
        #expect(group[1].commitIndex == group[1].lastIndex)
    }

    @Test("after a Raft leader fails, a new one can commit within 1.5 election timeouts")
    func aNewLeaderCommitsWithinOneAndAHalfTimeouts() throws {
        for seed in 0..<30 as Range<UInt64> {
            let group = try Group(seed: seed)
            group.cores[1] = nil
            group.advance(ms: 1_500)
            try group.propose([7], on: 2)
            #expect(group.commands[3] == [[7]], "seed \(seed)")
        }
    }

    @Test("a Raft follower cut off from the leader does not force an election, thanks to pre-vote")
    func anIsolatedFollowerDoesNotDisturbTheLeader() throws {
        let group = try Group()
        let term = group[1].term
        group.drops = { $0.from == 1 && $0.to == 3 }
        group.advance(ms: 10_000)
        #expect(group[3].role == .preCandidate)
        group.heal()
        group.advance(ms: 200)
        #expect(group.cores.values.allSatisfy { $0.term == term && $0.leader == 1 })
    }

    @Test("a Raft leader that stops hearing from a quorum steps down")
    func aLeaderThatHearsNoQuorumStepsDown() throws {
        let group = try Group()
        group.drops = { $0.to == 1 }
        group.advance(ms: 1_100)
        #expect(group[1].role == .follower)
        #expect(throws: RaftError.noLeader) { try group[1].propose([1]) }
        group.advance(ms: 1_500)
        #expect(group.leader == 2 || group.leader == 3)
    }

    @Test("a Raft vote is sent only after it is synced to disk, and survives a restart")
    func aVoteLeavesOnlyOnceItIsDurableAndSurvivesARestart() throws {
        let group = try Group()
        let term = group[1].term + 1
        let request = Message.Body.vote(lastIndex: 99, lastTerm: term - 1, isTransfer: true)
        group[3].step(Message(from: 2, to: 3, term: term, body: request))
        let ready = group[3].ready()
        let write = try #require(ready?.write)
        #expect(ready?.messages == [] && write.mustSync && write.hardState.vote == 2)
        group[3].didPersist(write.id)
        #expect(group[3].ready()?.messages.map(\.body) == [.voteResponse(granted: true)])

        group.disks[3]?.store(write)
        try group.start(3, #require(group.disks[3]))
        group[3].step(Message(from: 1, to: 3, term: term, body: request))
        #expect(group[3].ready()?.messages.map(\.body) == [.voteResponse(granted: false)])
    }

    @Test("a Raft leadership transfer waits for the target's log to catch up")
    func aTransferWaitsForTheTargetToCatchUp() throws {
        let group = try Group()
        group.isolate(3)
        try group.propose(1...3)
        #expect(try group[1].transferLeadership(to: 3) == 3)
        #expect(throws: RaftError.transferInProgress) { try group[1].propose([4]) }
        group.heal()
        group.advance(ms: 300)
        #expect(group.leader == 3 && group.commands[3] == [[1], [2], [3]])
    }

    @Test("a Raft leadership transfer to an unreachable voter is abandoned")
    func aLeadershipTransferToAnUnreachableVoterIsAbandoned() throws {
        let group = try Group(learners: [4])
        group.isolate(3)
        #expect(throws: RaftError.notVoter(4)) { try group[1].transferLeadership(to: 4) }
        #expect(throws: RaftError.notLeader) { try group[2].transferLeadership(to: 3) }
        try group[1].transferLeadership(to: 3)
        group.advance(ms: 1_100)
        try group.propose([1])
        #expect(group.commands[1] == [[1]])
        #expect(try group[1].transferLeadership(to: nil) == 2)
    }

    @Test(
        "a Raft member votes only for a candidate whose log is at least as up to date as its own",
        arguments: [(-1, 0, false), (5, -1, false), (0, 0, true), (-1, 1, true)])
    func aCandidateNeedsAnUpToDateLog(indexOffset: Int, termOffset: Int, granted: Bool) throws {
        let group = try Group()
        let term = group[3].term
        let request = Message.Body.vote(
            lastIndex: UInt64(Int(group[3].lastIndex) + indexOffset),
            lastTerm: UInt64(Int(term) + termOffset),
            isTransfer: true)
        group[3].step(Message(from: 2, to: 3, term: term + 2, body: request))
        group.settle()
        #expect(group.sent.first?.body == .voteResponse(granted: granted))
    }
}

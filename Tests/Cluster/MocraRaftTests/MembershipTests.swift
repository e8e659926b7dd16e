import MocraRaft
import Testing

struct MembershipTests {
    @Test("a Raft learner is promoted to voter only after it catches up")
    func aLearnerIsPromotedOnlyAfterCatchingUp() throws {
        let group = try Group(voters: 1)
        try group[1].proposeChange(.add(2))
        #expect(throws: RaftError.changeInProgress) { try group[1].proposeChange(.add(3)) }
        try group.propose([1])
        #expect(throws: RaftError.notCaughtUp(2)) { try group[1].proposeChange(.promote(2)) }
        try group.start(2)
        group.advance(ms: 300)
        let index = try group[1].proposeChange(.promote(2))
        group.settle()
        #expect(group[2].appliedIndex == index && group[2].membership == Membership(voters: [1, 2]))
    }

    @Test("Raft learners neither count towards a commit quorum nor start elections")
    func learnersNeitherCommitNorCampaign() throws {
        let group = try Group(learners: [4, 5])
        group.isolate(2, 3)
        try group.propose([1])
        group.advance(ms: 5_000)
        #expect(group.commands.isEmpty && group.leader == nil && group[4].role == .follower)
    }

    @Test("a new Raft leader refuses membership changes until it has committed an entry")
    func aNewLeaderChangesNothingUntilItHasCommitted() throws {
        let group = try Group()
        try group[1].transferLeadership(to: 2)
        group.drops = \.isAppend
        group.advance(ms: 200)
        #expect(throws: RaftError.changeInProgress) { try group[2].proposeChange(.remove(3)) }
    }

    @Test(
        "a Raft leader that removes itself hands over without waiting for an election timeout",
        arguments: [2, 3] as [MemberID])
    func aRemovedLeaderHandsOverWithoutATimeout(voters: MemberID) throws {
        let group = try Group(voters: voters)
        let index = try group[1].proposeChange(.remove(1))
        group.settle()
        #expect(group[1].role == .follower && group[1].appliedIndex == index)
        try group.propose([1], on: 2)
        #expect(group.commands[2] == [[1]])
    }

    @Test("a Raft follower learns of its removal before the leader stops replicating to it")
    func aFollowerLearnsOfItsRemovalBeforeTheLeaderStopsTrackingIt() throws {
        let group = try Group()
        let index = try group[1].proposeChange(.remove(3))
        group.advance(ms: 1_200)
        #expect(group[3].appliedIndex == index && group[1].status(of: 3) == nil)
        group.advance(ms: 3_000)
        #expect(group[3].role == .follower && group.leader == 1)
    }

    @Test("a Raft leader that removed itself still stands for election if only it has that log entry")
    func aRemovedLeaderCampaignsWhileItAloneHasTheChange() throws {
        let group = try Group(voters: 2)
        group.isolate(1)
        try group[1].proposeChange(.remove(1))
        group.advance(ms: 2_000)
        group.heal()
        group.advance(ms: 3_000)
        #expect(group.leader == 2 && group[2].membership == Membership(voters: [2]))
    }

    @Test("a Raft membership change is undone when its log entry is overwritten")
    func anOverwrittenChangeIsUndone() throws {
        let group = try Group()
        group.isolate(1)
        try group[1].proposeChange(.setAddress(2, "elsewhere:1"))
        group.advance(ms: 2_000)
        #expect(group[1].membership[2]?.address == "elsewhere:1")
        group.heal()
        group.advance(ms: 300)
        #expect(group[1].membership == Membership(voters: [1, 2, 3]))
    }

    @Test("Raft refuses a membership change that would lose quorum or names an invalid member")
    func impossibleChangesAreRefused() throws {
        let group = try Group()
        group.isolate(3)
        group.advance(ms: 1_100)
        #expect(throws: RaftError.wouldLoseQuorum) { try group[1].proposeChange(.remove(2)) }
        #expect(throws: RaftError.unknownMember(9)) { try group[1].proposeChange(.remove(9)) }
        #expect(throws: RaftError.notLeader) { try group[2].proposeChange(.remove(3)) }
        #expect(throws: RaftError.duplicateMember(2)) {
            try group[1].proposeChange(.addLearner(9, name: "n2", address: "n9:1"))
        }
        #expect(throws: RaftError.lastVoter) { try Group(voters: 1)[1].proposeChange(.remove(1)) }
    }
}

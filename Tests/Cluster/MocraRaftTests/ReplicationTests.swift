import MocraRaft
import Testing

struct ReplicationTests {
    @Test("proposals that a Raft member forwards share one message, and apply before the next heartbeat")
    func forwardedProposalsShareAMessageAndApplyWithoutAHeartbeat() throws {
        let group = try Group(learners: [4])
        try group.propose(1...3, on: 4)
        #expect(group.sent.first?.body == .propose(commands: [[1], [2], [3]]))
        #expect(group.sent.filter(\.isAppend).map(\.entries.count) == [3, 3, 3])
        for id in group.cores.keys { #expect(group.commands[id] == [[1], [2], [3]]) }
    }

    @Test("a Raft leader replicates an entry at once, but counts its own copy only after persisting it")
    func aLeaderReplicatesAnEntryAtOnceButJoinsItsQuorumOnlyAfterPersistingIt() throws {
        let group = try Group()
        group.isolate(3)
        try group[1].propose([1])
        let ready = group[1].ready()
        let append = try #require(ready?.messages.first { $0.to == 2 })
        group[2].step(append)
        group.settle()
        #expect(group[1].status(of: 2)?.matchIndex == group[1].lastIndex)
        #expect(group[1].commitIndex == group[1].lastIndex - 1)
        group[1].didPersist(try #require(ready?.write).id)
        group.settle()
        #expect(group.commands[1] == [[1]])
    }

    @Test(
        "a Raft leader limits the count and size of unacknowledged appends to a follower",
        arguments: [(3, 1 << 20, 3), (64, 50, 2)])
    func unacknowledgedAppendsAreBounded(messagesMax: Int, bytesMax: Int, expected: Int) throws {
        let group = try Group { ($0.inFlightMessagesMax, $0.inFlightBytesMax) = (messagesMax, bytesMax) }
        group.isolate(3)
        for byte in 1...10 as ClosedRange<UInt8> { try group.propose([byte]) }
        group.advance(ms: 500)
        #expect(group.sent.count { $0.to == 3 && !$0.entries.isEmpty } == expected)
        group.heal()
        group.advance(ms: 100)
        #expect(group.commands[3]?.count == 10)
    }

    @Test("a Raft leader limits the size of each message and of its uncommitted entries")
    func messagesAndUncommittedEntriesAreBounded() throws {
        let group = try Group { ($0.messageBytesMax, $0.uncommittedBytesMax) = (50, 125) }
        group.isolate(1)
        try group.propose(1...5)
        #expect(group.sent.filter { $0.to == 2 }.map(\.entries.count) == [2, 2, 1])
        #expect(throws: RaftError.overloaded) { try group[1].propose([6]) }
    }

    @Test("a Raft follower's long run of conflicting entries is replaced after a single rejection")
    func aLongConflictingSuffixIsReplacedAfterOneRejection() throws {
        let group = try Group()
        group.isolate(1)
        try group.propose(1...100)
        group.advance(ms: 2_000)
        try group.propose(101...200, on: 2)
        try group[#require(group.leader)].transferLeadership(to: nil)
        group.settle()
        group.heal()
        group.advance(ms: 300)
        #expect(group.commands[1] == (101...200).map { [$0] })
        #expect(group.sent.count { if case .appendRejected = $0.body { true } else { false } } == 1)
    }

    /// Figure 8 of the Raft paper.
    @Test("a Raft entry from an earlier term commits only along with one from the current term")
    func anEarlierTermsEntryCommitsOnlyWithOneOfThisTerm() throws {
        let group = try Group { $0.messageBytesMax = 1 }
        group.drops = { $0.isAppend }
        try group.propose([1])
        let index = group[1].lastIndex
        try group.start(1, #require(group.disks[1]))
        group.cores[3] = nil
        group.drops = { $0.entries.contains { $0.index > index } }
        group.advance(ms: 3_000)
        #expect(group[1].status(of: 2)?.matchIndex == index && group[1].commitIndex < index)
        group.heal()
        group.advance(ms: 300)
        #expect(group.commands[2] == [[1]])
    }

    @Test(
        "a Raft follower gets a snapshot only if the entries that it needs were compacted away",
        arguments: [(0, 1), (5, 0)])
    func aFollowerGetsASnapshotOnlyIfItsEntriesAreGone(kept: Int, snapshots: Int) throws {
        let group = try Group()
        group.isolate(3)
        try group.propose(1...5)
        group.compact(1, keeping: kept)
        #expect(group[1].logEntries == kept && group[1].logBytes == kept * 25)
        try group.propose([6])
        group.advance(ms: 500)
        group.heal()
        group.advance(ms: 300)
        #expect(group.sent.count(where: \.isSnapshot) == snapshots)
        #expect(group[3].appliedIndex == group[1].lastIndex && group.commands[3]?.count == kept + 1)
    }

    @Test("a Raft leader resends a snapshot once its transfer is reported as failed")
    func aSnapshotIsSentAgainOnceItsTransferIsReportedAsFailed() throws {
        let group = try Group(voters: 1)
        try group[1].proposeChange(.add(2))
        group.settle()
        group.compact(1)
        try group.start(2)
        group.drops = \.isSnapshot
        group.advance(ms: 900)
        #expect(group.sent.count(where: \.isSnapshot) == 1)
        group.heal()
        group[1].reportSnapshot(to: 2, succeeded: false)
        group.advance(ms: 100)
        #expect(group.disks[2]?.snapshot == group[1].snapshot && group[2].membership == group[1].membership)
    }

    @Test("every member of an idle Raft group persists its commit index")
    func anIdleGroupStoresItsCommitIndex() throws {
        let group = try Group()
        try group.propose([1])
        group.advance(ms: 200)
        #expect(group.disks.values.allSatisfy { $0.hardState.commit == group[1].lastIndex })
    }

    @Test("a Raft follower that gets a delayed snapshot keeps the acknowledged entries that follow it")
    func aLateSnapshotKeepsTheAcknowledgedEntriesAfterIt() throws {
        let group = try Group()
        group.drops = { $0.to == 1 }
        try group.propose(1...3)
        let (last, term) = (group[2].lastIndex, group[2].term)
        let snapshot = SnapshotMetadata(index: last - 1, term: term, membership: group[2].membership)
        group[2].step(Message(from: 1, to: 2, term: term, body: .snapshot(snapshot)))
        group.settle()
        #expect(group.disks[2]?.lastIndex == last && group.commands[2] == [[1], [2]])
    }
}

import MocraRaft
import Testing

struct ReadIndexTests {
    @Test(
        "concurrent Raft reads share one quorum check, and write nothing to disk",
        arguments: [1, 2, 4] as [MemberID])
    func concurrentReadsShareOneRoundAndWriteNothing(id: MemberID) throws {
        let group = try Group(learners: [4])
        let disks = group.disks
        let tickets = Set((0..<64).map { _ in group[id].requestRead() })
        group.settle()
        #expect(tickets.count == 1 && group.readable[id] == tickets.first)
        #expect(group.sent.count == (id == 1 ? 4 : 6) && group.disks == disks)
    }

    @Test("a deposed Raft leader serves a read only after it catches up")
    func aDeposedLeaderServesAReadOnlyAfterCatchingUp() throws {
        let group = try Group()
        group.isolate(1)
        let ticket = group[1].requestRead()
        group.advance(ms: 2_000)
        try group.propose([1], on: 2)
        #expect(group.readable[1] == nil)
        group.drops = \.isAppend
        group.advance(ms: 300)
        #expect(group.readable[1] == nil)
        group.heal()
        group.advance(ms: 300)
        #expect(group.readable[1] == ticket && group.commands[1] == [[1]])
    }

    @Test("a Raft member ignores a read-index response from before its restart")
    func aResponseFromBeforeARestartConfirmsNothing() throws {
        let group = try Group()
        _ = group[2].requestRead()
        group.settle()
        let earlier = group.sent.filter { $0.to == 2 }
        try group.start(2, #require(group.disks[2]))
        group.isolate(2)
        let ticket = group[2].requestRead()
        group.settle()
        for message in earlier { group[2].step(message) }
        group.settle()
        #expect(group.readable[2] != ticket)
        group.heal()
        group.advance(ms: 200)
        #expect(group.readable[2] == ticket)
    }
}

import MocraFastPath
import Synchronization
import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct JournalRepairTests {
    private let log = MemoryLog()

    /// An owner that has committed ten rows, and what it has reported.
    private func owner(on log: MemoryLog) throws -> (ShardJournal, JournalHistory) {
        let journal = ShardJournal(log)
        try journal.catchUp(toAtLeast: 0)
        try journal.acquire(epoch(1))
        for key in 0..<10 { try put(key, in: journal) }
        return (journal, JournalHistory(sequence: journal.sequence, epoch: epoch(1)))
    }

    private func put(_ key: Int, in journal: ShardJournal) throws {
        var batch = StoreBatch()
        batch.put(.seen, journal.keys.lowerBound + [UInt8(key)], [1])
        try journal.commit(batch)
    }

    private func rewrite(_ local: any Store, _ history: JournalHistory) throws
        -> JournalHistory
    {
        let rewrite = try JournalRewrite(
            ShardJournal(log, local: local), epoch: epoch(2), history: history)
        try rewrite.finish()
        return JournalHistory(sequence: rewrite.sequence, epoch: epoch(2), restart: rewrite.restart)
    }

    @Test(
        "a shard's journal that lost records is rewritten from an intact copy, and readers agree",
        arguments: [1, 5, 11], [false, true])
    func aJournalRepairedFromAnIntactCopyGivesAllReadersItsRows(lost: Int, keepsOldRecords: Bool) throws {
        let (journal, before) = try owner(on: log)
        let follower = MemoryStore()
        try ShardJournal(log, local: follower).catchUp(with: before)
        #expect(try ShardJournal(log, local: follower).copy(before)?.isIntact == false)
        log.loseTail(lost)
        #expect(throws: JournalError.self) { try put(99, in: journal) }
        #expect(throws: JournalError.self) { try ShardJournal(log).catchUp(with: before) }
        #expect(try journal.copy(before)?.isIntact == true)
        let (rows, after) = (try journal.contents(), try rewrite(journal.local, before))
        if keepsOldRecords { log.restoreTrimmed(100) }
        for local in [MemoryStore(), follower, journal.local] as [any Store] {
            let reader = ShardJournal(log, local: local)
            #expect(try reader.catchUp(with: after) == false)
            #expect(try reader.contents() == rows)
        }
    }

    @Test("a shard's owner detects a record lost from its journal, even after a duplicate append")
    func aLostJournalRecordIsDetectedEvenAfterADuplicateAppend() throws {
        let appends = Atomic(0)
        let log = MemoryLog { appends.add(1, ordering: .relaxed).newValue == 12 ? .lostAcknowledgement : nil }
        let (journal, _) = try owner(on: log)
        log.loseTail(1)
        #expect(throws: ShardJournal.lostTail) { try put(99, in: journal) }
    }

    @Test("a shard that lost its journal and all copies restarts empty, and reuses no link sequence number")
    func aShardThatLostItsJournalAndCopiesRestartsEmptyWithUnusedLinkIDs() async throws {
        let (_, before) = try owner(on: log)
        log.loseTail(100)
        let after = try rewrite(MemoryStore(), before)
        let reader = ShardJournal(log)
        try reader.catchUp(with: after)
        #expect(try reader.local.value(.seen, reader.keys.lowerBound + [0]) == nil)
        try reader.acquire(epoch(3))
        var bases: [UInt64] = []
        for _ in 0..<2 {
            try ShardStore.raiseLinkBase(in: reader)
            let store = try ShardStore(reader)
            bases.append(store.linkBase)
            await store.close()
        }
        #expect(bases[0] >= 1 << 32 && bases[1] >= bases[0] + 1 << 32)
    }

    @Test("a stale shard copy replays newer journal records, even if old cluster state says it is current")
    func aCopyThatOutdatedControlStateCallsIntactDoesNotReplaceNewerRecords() throws {
        let (first, outdated) = try owner(on: log)
        let second = ShardJournal(log)
        try second.catchUp(with: outdated)
        try second.acquire(epoch(2))
        while !second.wantsSnapshot { try put(50, in: second) }
        while second.wantsSnapshot { try second.snapshotStep() }
        let returned = ShardJournal(log, local: first.local)
        try returned.catchUp(with: outdated)
        #expect(try returned.contents() == second.contents())
    }

    @Test("after a forced cluster recovery, no node's copy of a shard is trusted as intact")
    func afterAForcedClusterRecoveryNoShardCopyCountsAsIntact() throws {
        var state = ControlMachine()
        _ = state.apply(.shards(.create(count: 1, key: [])))
        let (journal, _) = try owner(on: log)
        _ = state.apply(.journal(.advance([.init(shard: 0, epoch: epoch(1), sequence: journal.sequence)])))
        #expect(try journal.copy(state.shards!.shards[0].history)?.isIntact == true)
        state.advance(toMs: 0, term: 0, generation: 1)
        #expect(try journal.copy(state.shards!.shards[0].history)?.isIntact == false)
    }

    @Test(
        "a health-check record in a shard's journal affects neither its writer nor its readers",
        arguments: [false, true])
    func aProbeRecordDisturbsNoOwner(isFirst: Bool) throws {
        if isFirst { _ = try log.append(ShardJournal.probeRecord) }
        let (journal, history) = try owner(on: log)
        _ = try log.append(ShardJournal.probeRecord)
        try put(99, in: journal)
        let reader = ShardJournal(log)
        try reader.catchUp(with: history)
        #expect(try reader.contents() == journal.contents())
    }

    @Test("a shard's former owner detects that its successor never saw some of its commits")
    func aFormerShardOwnerReportsCommitsThatItsSuccessorNeverSaw() throws {
        let (first, _) = try owner(on: log)
        log.loseTail(2)
        let second = ShardJournal(log)
        try second.catchUp(with: JournalHistory(sequence: 5, epoch: epoch(1)))
        try second.acquire(epoch(2))
        let returned = ShardJournal(log, local: first.local)
        #expect(try returned.catchUp(with: JournalHistory(sequence: second.sequence, epoch: epoch(2))))
        #expect(try returned.contents() == second.contents())
    }

    @Test(
        "a node's copy of a shard is trusted unless the machine rebooted while the copy was open",
        arguments: [false, true],
        [false, true])
    func onlyACrashOfTheMachineMakesACopyDoubtful(isClosed: Bool, reboots: Bool) throws {
        let (journal, history) = try owner(on: log)
        try ShardCopy.beginSession(in: journal.local, bootID: [1])
        if isClosed { try ShardCopy.endSession(in: journal.local) }
        try ShardCopy.beginSession(in: journal.local, bootID: reboots ? [2] : [1])
        #expect(try journal.copy(history)?.isIntact == (isClosed || !reboots))
    }
}

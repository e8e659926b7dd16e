import MocraFastPath
import Synchronization
import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct ShardJournalTests {
    private func owner(_ log: any JournalLog, _ counter: UInt64, local: any Store = MemoryStore()) throws
        -> ShardJournal
    {
        let journal = ShardJournal(log, local: local)
        try journal.catchUp(toAtLeast: 0)
        try journal.acquire(epoch(counter))
        return journal
    }

    private func put(_ key: Int, _ value: Int, bytes: Int = 1, in journal: ShardJournal) throws {
        var batch = StoreBatch()
        let row = [UInt8](repeating: UInt8(truncatingIfNeeded: value), count: bytes)
        batch.put(.seen, journal.keys.lowerBound + [UInt8(key)], row)
        try journal.commit(batch)
    }

    /// An owner that has overwritten 20 rows many times, and trimmed its journal.
    private func trimmedOwner(_ log: MemoryLog) throws -> ShardJournal {
        let journal = try owner(log, 1)
        for number in 0..<300 {
            try put(number % 20, number, bytes: 50, in: journal)
            try journal.snapshotStep()
        }
        while journal.wantsSnapshot { try journal.snapshotStep() }
        return journal
    }

    private func damage(_ journal: ShardJournal, sequence: UInt64 = 0) -> String {
        let error = #expect(throws: JournalError.self) { try journal.catchUp(toAtLeast: sequence) }
        guard case .damaged(let reason)? = error else { return "" }
        return reason
    }

    @Test("a shard journal's reader stops at the end that it first saw, and a later one continues there")
    func aJournalReaderStopsAtTheEndThatItFirstSawAndLaterResumesThere() throws {
        let (log, copy) = (MemoryLog(), MemoryStore())
        let journal = try trimmedOwner(log)
        let (prefix, sequence) = (try JournalPrefix(of: log), journal.sequence)
        for number in 0..<30 { try put(number, 7, bytes: 500, in: journal) }
        let early = ShardJournal(prefix, local: copy)
        try early.catchUp(toAtLeast: sequence)
        #expect(early.sequence < journal.sequence)
        let late = ShardJournal(try JournalPrefix(of: log), local: copy)
        try late.catchUp(toAtLeast: journal.sequence)
        #expect(try late.contents() == journal.contents())
    }

    @Test("replay of a shard's journal skips a former owner's record, even if its sequence number is next")
    func journalReplaySkipsARecordOfAnOlderEpochEvenIfItIsNextInSequence() throws {
        var replay = JournalReplayMachine(JournalPosition(offset: 0))
        _ = try replay.read(JournalRecord(kind: .marker, epoch: epoch(2)))
        let late = JournalRecord(kind: .commit, epoch: epoch(1), sequence: 2, payload: [7])
        #expect(try replay.read(late) == .none)
        let current = JournalRecord(kind: .commit, epoch: epoch(2), sequence: 2, payload: [8])
        #expect(try replay.read(current) == .save(payload: [8]))
    }

    @Test("a shard's former owner is fenced off from committing to the shard's journal")
    func aShardsFormerOwnerCannotCommitToItsJournal() throws {
        let log = MemoryLog()
        let first = try owner(log, 1)
        try put(1, 1, in: first)
        let second = try owner(log, 2)
        #expect(throws: JournalError.fenced) { try put(1, 2, in: first) }
        try put(2, 3, in: second)
        #expect(try owner(log, 3).contents() == second.contents())
        #expect(try second.local.value(.seen, second.keys.lowerBound + [1]) == [1])
        #expect(throws: JournalError.fenced) { try owner(log, 2) }
    }

    @Test(
        "a commit to a shard's journal applies once if its append is lost, delayed or duplicated",
        arguments: MemoryLog.Fault.allCases)
    func aCommitCountsOnceWhateverBecomesOfItsAppend(fault: MemoryLog.Fault) throws {
        let appends = Atomic(0)
        let log = MemoryLog { appends.add(1, ordering: .relaxed).newValue == 2 ? fault : nil }
        let journal = try owner(log, 1)
        try put(1, 1, in: journal)
        try put(1, 2, in: journal)
        log.storeDelayedRecord()
        try put(2, 3, in: journal)
        let next = try owner(log, 2)
        #expect(next.sequence == 5)
        #expect(try next.local.value(.seen, next.keys.lowerBound + [1]) == [2])
    }

    @Test("a shard's new owner discards the previous owner's partly written commit")
    func aMarkerDiscardsAnUnfinishedCommit() throws {
        let appends = Atomic(0)
        let log = MemoryLog { 3...6 ~= appends.add(1, ordering: .relaxed).newValue ? .lostRecord : nil }
        let first = try owner(log, 1)
        #expect(throws: JournalError.unavailable("timed out")) { try put(1, 1, bytes: 1_000, in: first) }
        let second = try owner(log, 2)
        #expect(try second.contents().isEmpty)
        try put(2, 2, bytes: 1_000, in: second)
        #expect(try owner(log, 3).contents() == second.contents())
    }

    @Test func snapshotsKeepAShardJournalShortWithoutLosingRows() throws {
        let log = MemoryLog()
        let journal = try trimmedOwner(log)
        #expect(log.offsets().count < 30 && log.offsets().lowerBound > 300)
        #expect(try owner(log, 2).contents() == journal.contents())
    }

    @Test("replay of a shard's journal skips trimmed records that the broker brings back")
    func trimmedJournalRecordsThatReappearAreSkipped() throws {
        let log = MemoryLog()
        let first = try trimmedOwner(log)
        // The first owner leaves half a snapshot, with a row that the second one deletes.
        while !first.wantsSnapshot { try put(0, 1, bytes: 50, in: first) }
        try first.snapshotStep()
        let second = try owner(log, 2)
        var batch = StoreBatch()
        batch.delete(.seen, second.keys.lowerBound + [0])
        try second.commit(batch)
        while second.wantsSnapshot { try second.snapshotStep() }
        for _ in 0..<60 {
            log.restoreTrimmed(1)
            let reader = ShardJournal(log)
            try reader.catchUp(toAtLeast: second.sequence)
            #expect(try reader.contents() == second.contents())
            #expect(try !second.repairTruncation())
        }
    }

    @Test(arguments: [false, true], [false, true])
    func aTruncatedJournalIsRebuiltFromTheShardOwnersCopy(isDuringSnapshot: Bool, restarts: Bool) throws {
        let log = MemoryLog()
        var journal = try trimmedOwner(log)
        while isDuringSnapshot, !journal.wantsSnapshot { try put(0, 1, bytes: 50, in: journal) }
        try journal.snapshotStep()
        log.trim(before: log.offsets().upperBound)
        if restarts { journal = try owner(log, 2, local: journal.local) }
        #expect(damage(ShardJournal(log), sequence: journal.sequence).contains("truncated"))
        #expect(try journal.repairTruncation())
        while journal.wantsSnapshot { try journal.snapshotStep() }
        #expect(try !journal.repairTruncation())
        #expect(try owner(log, 3).contents() == journal.contents())
    }

    @Test("a shard's journal is compacted once the runs that hold most of its data are deleted")
    func aJournalShrinksOnceMostOfItsRunsAreDeleted() async throws {
        let log = MemoryLog()
        let journal = try owner(log, 1)
        let store = try ShardStore(journal)
        for (id, urls) in [("small", 10), ("large", 1_000), ("other", 10)] {
            try store.add(run: id)
            var (batch, counts, row) = (StoreBatch(), StoredCounts(), RowWriter())
            counts.ledger.discovered = urls
            counts.write(to: &row)
            batch.put(.meta, StoredCounts.key, row.bytes)
            for number in 0..<urls { batch.put(.seen, LogRow.key(UInt64(number)), [1]) }
            try store.view(of: id)?.write(batch, durably: true)
        }
        func settle(removing id: String?) async throws -> Range<Int64> {
            if let id { try await store.remove(run: id) }
            store.shrinkJournal()
            repeat { #expect(await store.snapshotStep() == nil) } while journal.wantsSnapshot
            return log.offsets()
        }
        let whole = try await settle(removing: nil)
        #expect(try await settle(removing: "small").lowerBound == whole.lowerBound)
        #expect(try await settle(removing: "large").count < whole.count / 10)
        await store.close()
        #expect(try owner(log, 2).contents() == journal.contents())
    }

    @Test("a shard's journal is not compacted while it is small for the number of URLs that it holds")
    func aJournalIsNotCompactedWhileItIsSmallRelativeToItsURLCount() async throws {
        let log = MemoryLog()
        let journal = try owner(log, 1)
        let store = try ShardStore(journal) { _ in 100 }
        try store.add(run: "run")
        func grow(byKB count: Int) async throws {
            for number in 0..<count { try put(0, number, bytes: 1_000, in: journal) }
            repeat { #expect(await store.snapshotStep() == nil) } while journal.wantsSnapshot
        }
        try await grow(byKB: 20)
        #expect(log.offsets().lowerBound == 0)
        try await grow(byKB: 20)
        #expect(log.offsets().count < 20)
        await store.close()
        #expect(try owner(log, 2).contents() == journal.contents())
    }

    @Test("a restarted node replays only the journal records that its local copy of a shard lacks")
    func aRestartedNodeReplaysOnlyJournalRecordsThatItsShardCopyLacks() throws {
        let (log, local) = (MemoryLog(), MemoryStore())
        let first = try owner(log, 1, local: local)
        for number in 0..<5 { try put(number, 1, in: first) }
        let second = try owner(log, 2)
        try put(1, 2, in: second)
        log.state.withLock { $0.records[2] = [] }
        #expect(try owner(log, 3, local: local).contents() == second.contents())
    }

    @Test("a local copy of a shard is replaced if it predates the journal or belongs to another cluster")
    func aShardCopyOlderThanTheJournalOrFromAnotherClusterIsReplaced() throws {
        let (log, behind, foreign) = (MemoryLog(), MemoryStore(), MemoryStore())
        try put(200, 1, in: try owner(MemoryLog(), 1, local: behind))
        try put(201, 1, in: try owner(MemoryLog(), 1, local: foreign))
        let journal = try trimmedOwner(log)
        #expect(try owner(log, 2, local: behind).contents() == journal.contents())
        let other = ShardJournal(MemoryLog(), local: foreign, cluster: 2)
        try other.catchUp(toAtLeast: 0)
        #expect(try other.contents().isEmpty)
    }

    @Test("replay of a shard's journal fails with a reason if records are missing")
    func aJournalWithMissingRecordsIsRefused() throws {
        let log = MemoryLog()
        let journal = try trimmedOwner(log)
        for number in 0..<2 { try put(number, 0, in: journal) }
        let whole = log.state.withLock { $0 }
        func reason(local: any Store = MemoryStore(), _ change: (inout MemoryLog.State) -> Void) -> String {
            var state = whole
            change(&state)
            log.state.withLock { [state] in $0 = state }
            return damage(ShardJournal(log, local: local), sequence: journal.sequence)
        }
        #expect(reason { $0 = .init() }.contains("deleted or truncated"))
        #expect(reason { $0.records.removeLast() }.contains("deleted or truncated"))
        #expect(reason(local: journal.local) { $0.records.removeLast() }.contains("that this node has read"))
        #expect(reason { $0.records.remove(at: 2) }.contains("records are missing"))
        #expect(
            reason { ($0.start, $0.records) = ($0.start + 1, Array($0.records[1...])) }.contains(
                "no snapshot"))
        #expect(reason { $0.records = Array($0.records[..<2]) }.contains("incomplete"))
        #expect(reason { $0.records[1] = [99] }.contains("cannot be decoded"))
    }

    @Test func encryptedJournalRecordsHideTheirContentAndDetectTampering() throws {
        let (log, key) = (MemoryLog(), [UInt8](repeating: 7, count: 32))
        let secret = Array("Cookie: session=0f3a9c".utf8)
        _ = try SealedJournalLog(log, key: key, shard: 3).append(secret)
        let stored = log.state.withLock { $0.records[0] }
        #expect(stored.firstRange(of: secret.suffix(6)) == nil)
        #expect(try SealedJournalLog(log, key: key, shard: 3).read(from: 0) == [secret])
        #expect(throws: JournalError.self) { try SealedJournalLog(log, key: key, shard: 4).read(from: 0) }
        let foreign = #expect(throws: JournalError.self) {
            try SealedJournalLog(log, key: [UInt8](repeating: 8, count: 32), shard: 3).read(from: 0)
        }
        #expect(foreign?.description.contains("another cluster") == true)
        for index in stored.indices {
            var flipped = stored
            flipped[index] ^= 1
            for changed in [flipped, Array(stored[..<index])] {
                log.state.withLock { $0.records = [changed] }
                #expect(throws: JournalError.self) {
                    try SealedJournalLog(log, key: key, shard: 3).read(from: 0)
                }
            }
        }
    }

    @Test("randomly corrupted journal records and cross-shard link batches decode or fail without a crash")
    func mutatedRecordsAndLinkBatchesAreDecodedOrRefused() throws {
        let source = MemoryLog()
        _ = try trimmedOwner(source)
        var batch = LinkBatch(run: "r", sender: 1, receiver: 2, steps: 3)
        batch.rows = [
            .init(sequence: 4, count: 5, value: [1, 2, 3]), .init(sequence: 9, count: 1, value: []),
        ]
        #expect(LinkBatch.decode(LinkBatch.encode([batch, batch])) == [batch, batch])
        var (random, refused) = (RandomSource(seed: 1), 0)
        func mutate(_ bytes: inout [UInt8]) {
            let index = Int.random(in: 0..<min(bytes.count, 24), using: &random)
            let run = [UInt8](
                repeating: .random(in: 0...255, using: &random), count: .random(in: 0...10, using: &random))
            bytes.replaceSubrange(index...index, with: run)
        }
        for _ in 0..<1_000 {
            var (state, bytes) = (source.state.withLock { $0 }, LinkBatch.encode([batch]))
            mutate(&state.records[Int.random(in: state.records.indices, using: &random)])
            mutate(&bytes)
            let log = MemoryLog()
            log.state.withLock { [state] in $0 = state }
            if (try? ShardJournal(log).catchUp(toAtLeast: 0)) == nil { refused += 1 }
            if LinkBatch.decode(bytes) == nil { refused += 1 }
        }
        #expect(refused > 1_000)
    }
}

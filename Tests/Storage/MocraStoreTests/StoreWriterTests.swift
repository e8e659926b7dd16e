// Tests the store writer's ordering, group commit, errors and shutdown.
import LayerTestSupport
import MocraStore
import Synchronization
import TestSupport
import Testing

/// An in-memory store that records its batches, and can block or fail a write.
private final class GatedStore: StoreWrapper {
    struct State {
        var batches: [(changes: Int, durably: Bool)] = []
        var failsFrom = Int.max
    }

    let memory = MemoryStore()
    let state = Mutex(State())
    let isHeld = Atomic<Bool>(false)

    var path: String { "(gated)" }
    var inner: any Store { memory }

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        let fails = state.withLock { state in
            state.batches.append((batch.count, durably))
            return state.batches.count > state.failsFrom
        }
        _ = waitUntil(withinMs: 60_000) { !isHeld.load(ordering: .acquiring) }
        if fails { throw .full(path: path, reason: "test") }
        try memory.write(batch, durably: durably)
    }

    var batches: [Int] { state.withLock { $0.batches.map(\.changes) } }
}

@Suite struct StoreWriterTests {
    private static let broken = StoreError.full(path: "(gated)", reason: "test")

    private func put(_ number: Int) -> StoreWriter.Apply {
        { (batch: inout StoreBatch) throws(StoreError) in batch.put(.queue, [UInt8](number: number), [1]) }
    }

    @Test("changes submitted while the store is writing are committed together, in order")
    func gathersWhileABatchIsWritten() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        let order = Locked<[Int]>([])
        store.isHeld.store(true, ordering: .releasing)
        writer.submit(put(0)) { error in order.update { $0.append(error == nil ? 0 : -1) } }
        #expect(try await eventually { store.batches.count == 1 })
        for number in 1...200 {
            writer.submit(put(number)) { error in order.update { $0.append(error == nil ? number : -1) } }
        }
        #expect(order.value == [], "told of before it was written")
        store.isHeld.store(false, ordering: .releasing)
        await writer.stop()
        #expect(order.value == Array(0...200))
        #expect(store.batches == [1, 200])
        #expect(try store.memory.rows(.queue).count == 201)
        let statistics = writer.statistics
        #expect(statistics.submissions == 201 && statistics.failures == 0)
        #expect(statistics.writes == 2 && statistics.syncs == 2)
        #expect(statistics.largestBatchSubmissions == 200)
        #expect(statistics.bytes == 201 * (12 + 8 + 1))
    }

    @Test(
        "the store writer syncs each write in fsync mode, and otherwise only when it stops",
        arguments: StoreSyncMode.allCases)
    func syncsAsItIsTold(mode: StoreSyncMode) async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: mode)
        try await writer.commit(put(1))
        await writer.stop()
        // Stopping syncs any unsynced writes.
        #expect(
            store.state.withLock { $0.batches.map(\.durably) } == (mode == .fsync ? [true] : [false, true]))
        #expect(writer.statistics.syncs == 1)
    }

    @Test("a group commit ends once it reaches the batch size limit")
    func aBatchIsBounded() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .async, batchBytesMax: 100)
        store.isHeld.store(true, ordering: .releasing)
        writer.submit(put(0)) { _ in }
        #expect(try await eventually { store.batches.count == 1 })
        for number in 1...20 { writer.submit(put(number)) { _ in } }
        store.isHeld.store(false, ordering: .releasing)
        try await writer.commit(put(21))
        // Each change has 21 bytes, so the fifth reaches the limit of 100.
        #expect(store.batches == [1, 5, 5, 5, 5, 1])
        await writer.stop()
    }

    @Test("a store change that throws is rolled back without affecting the rest of its write batch")
    func aFailingPartIsTakenBackAlone() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        store.isHeld.store(true, ordering: .releasing)
        writer.submit(put(0)) { _ in }
        #expect(try await eventually { store.batches.count == 1 })
        let outcomes = Locked<[StoreError?]>([])
        for number in 1...3 {
            let put = put(number)
            writer.submit { (batch: inout StoreBatch) throws(StoreError) in
                try put(&batch)
                batch.deleteRange(.queue, from: [], below: [0xff])
                if number == 2 { throw StoreError.corrupt(path: "here", reason: "there") }
                batch.put(.log, [1], [2])
            } then: { error in
                outcomes.update { $0.append(error) }
            }
        }
        writer.submit(put(4)) { error in outcomes.update { $0.append(error) } }
        store.isHeld.store(false, ordering: .releasing)
        await writer.stop()
        #expect(outcomes.value == [nil, .corrupt(path: "here", reason: "there"), nil, nil])
        #expect(store.batches == [1, 3 + 3 + 1])
        #expect(try store.memory.rows(.queue).map(\.key.number) == [4])
        #expect(writer.statistics.failures == 1)
    }

    /// Submits a put for each step while the store is held. Those with `inSeries` share one row in `meta`.
    private func write(_ steps: [(inSeries: Bool, fails: Bool)], to store: GatedStore) async throws -> [Bool]
    {
        let writer = StoreWriter(store, syncMode: .fsync)
        let finishes = Locked(0)
        let series = StoreWriter.Series { batch in
            finishes.update { $0 += 1 }
            batch.put(.meta, [UInt8](number: finishes.value), [])
        }
        store.isHeld.store(true, ordering: .releasing)
        writer.submit(put(0)) { _ in }
        #expect(try await eventually { store.batches.count == 1 })
        let written = Locked<[Bool]>([])
        for (index, step) in steps.enumerated() {
            let put = put(index + 1)
            writer.submit(in: step.inSeries ? series : nil) { (batch: inout StoreBatch) throws(StoreError) in
                try put(&batch)
                if step.fails { throw Self.broken }
            } then: { error in
                written.update { $0.append(error == nil) }
            }
        }
        store.isHeld.store(false, ordering: .releasing)
        await writer.stop()
        return written.value
    }

    @Test(arguments: [([true], 1), ([true, true, true], 1), ([true, true, false, true], 2), ([false], 0)])
    func `a series is finished before any other change, and in its own batch`(steps: [Bool], finishes: Int)
        async throws
    {
        let store = GatedStore()
        #expect(try await write(steps.map { ($0, false) }, to: store) == steps.map { _ in true })
        #expect(store.batches == [1, steps.count + finishes])
    }

    @Test func `a long series is finished in parts`() async throws {
        let store = GatedStore()
        _ = try await write(Array(repeating: (true, false), count: 2_050), to: store)
        #expect(store.batches == [1, 2_050 + 2])
    }

    @Test func `a change that throws takes back its unfinished series, and nothing else`() async throws {
        let store = GatedStore()
        let steps = [(true, false), (false, false), (true, false), (true, true), (false, false)]
        #expect(try await write(steps, to: store) == [true, true, false, false, true])
        #expect(try store.memory.rows(.queue).map(\.key.number) == [0, 1, 2, 5])
        #expect(try store.memory.rows(.meta).count == 1)
    }

    /// A writer whose `soon` submissions would outwait the test.
    private func patientWriter(_ store: GatedStore) -> StoreWriter {
        StoreWriter(owning: GroupCommitter(store, lingerMs: 3_600_000))
    }

    @Test func `submissions that may wait share the write of one that may not`() async throws {
        let store = GatedStore()
        let writer = patientWriter(store)
        for round in 0..<3 {
            writer.submit(timing: .soon, put(10 * round)) { _ in }
            writer.submit(timing: .withOthers, put(10 * round + 1)) { _ in }
            // tidy: allow sleep because it shows that nothing is written meanwhile
            try await Task.sleep(for: .milliseconds(20))
            #expect(store.batches.count == round)
            try await writer.commit(put(10 * round + 2))
        }
        #expect(store.batches == [3, 3, 3])
        await writer.stop()
    }

    @Test func `waiting submissions are written once they are many, hurried or stopped`() async throws {
        let store = GatedStore()
        let writer = patientWriter(store)
        for number in 1..<64 { writer.submit(timing: .soon, put(number)) { _ in } }
        try await writer.commit(timing: .soon, put(64))
        writer.submit(timing: .soon, put(65)) { _ in }
        writer.hurry()
        #expect(try await eventually { store.batches.count == 2 })
        try await writer.commit(put(66))
        writer.submit(timing: .soon, put(67)) { _ in }
        await writer.stop()
        #expect(try store.batches.first == 64 && store.memory.rows(.queue).count == 67)
    }

    @Test func `a submission waits for no others unless it may, and then not forever`() async throws {
        let (first, second) = (patientWriter(GatedStore()), StoreWriter(GatedStore(), syncMode: .fsync))
        try await first.commit(put(1))
        try await first.commit(timing: .withOthers, put(2))
        try await second.commit(timing: .soon, put(3))
        await first.stop()
        await second.stop()
    }

    @Test func `submissions wait for the next acceptance only within a series`() async throws {
        let store = GatedStore()
        let writer = StoreWriter(owning: GroupCommitter(store, shareMs: 3_600_000))
        try await writer.commit(timing: .acceptance, put(1))
        try await writer.commit(put(2))
        try await writer.commit(timing: .acceptance, put(3))
        writer.submit(put(4)) { _ in }
        // tidy: allow sleep because it shows that nothing is written meanwhile
        try await Task.sleep(for: .milliseconds(20))
        try await writer.commit(timing: .acceptance, put(5))
        #expect(store.batches == [1, 1, 1, 2])
        await writer.stop()
    }

    @Test func `a submission is written although the series of acceptances has ended`() async throws {
        let store = GatedStore()
        let writer = StoreWriter(owning: GroupCommitter(store, lingerMs: 3_600_000, shareMs: 50))
        for number in 1...2 { try await writer.commit(timing: .acceptance, put(number)) }
        writer.submit(timing: .soon, put(3)) { _ in }
        try await writer.commit(put(4))
        try await writer.commit(put(5))
        #expect(try store.memory.rows(.queue).count == 5)
        await writer.stop()
    }

    @Test func afterAFailedStoreWriteAllLaterCommitsFail() async throws {
        let store = GatedStore()
        store.state.withLock { $0.failsFrom = 1 }
        let writer = StoreWriter(store, syncMode: .fsync)
        try await writer.commit(put(0))
        for _ in 0..<3 {
            await #expect(throws: Self.broken) { try await writer.commit(put(1)) }
        }
        let applied = Locked(false)
        writer.submit { (_: inout StoreBatch) throws(StoreError) in
            applied.set(true)
        } then: { _ in
        }
        let performed = Locked(false)
        #expect(writer.perform { performed.set(true) })
        await writer.stop()
        #expect(store.batches == [1, 1], "written to a store that failed")
        #expect(!applied.value && performed.value)
        #expect(try store.memory.rows(.queue).count == 1)
        #expect(writer.statistics.failures == 4 && writer.statistics.writes == 1)
    }

    @Test("a job on the store writer's thread sees all changes submitted before it")
    func performsAfterWhatWasSubmittedBefore() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        let seen = Locked<[Int]>([])
        for number in 0..<20 {
            writer.submit(put(number)) { _ in }
            if number % 5 == 4 {
                writer.perform { seen.update { $0.append((try? store.memory.rows(.queue).count) ?? -1) } }
            }
        }
        await writer.stop()
        #expect(seen.value == [5, 10, 15, 20])
        #expect(store.batches.reduce(0, +) == 20)
    }

    @Test("an empty commit writes nothing to the store")
    func aSubmissionWithoutChangesWritesNothing() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        try await writer.commit { (_: inout StoreBatch) throws(StoreError) in }
        await writer.stop()
        #expect(store.batches == [] && writer.statistics.submissions == 1)
    }

    @Test func aStoppingStoreWriterFinishesPendingCommitsAndRefusesNewOnes() async throws {
        let store = GatedStore()
        let writer = StoreWriter(store, syncMode: .fsync)
        let outcomes = Locked<[StoreError?]>([])
        store.isHeld.store(true, ordering: .releasing)
        writer.submit(put(0)) { _ in
            // A submission from a callback completes too, even while the writer stops.
            writer.submit(put(100)) { error in outcomes.update { $0.append(error) } }
        }
        #expect(try await eventually { store.batches.count == 1 })
        for number in 1...50 { writer.submit(put(number)) { _ in } }
        async let first: Void = writer.stop()
        async let second: Void = writer.stop()
        store.isHeld.store(false, ordering: .releasing)
        _ = await (first, second)
        await writer.stop()
        #expect(try store.memory.rows(.queue).count >= 51)
        await #expect(throws: StoreError.closed(path: "(gated)")) { try await writer.commit(put(200)) }
        #expect(!writer.perform { Issue.record("performed by a thread that has ended") })
        #expect(try store.memory.rows(.queue).last?.key.number != 200)
        #expect(outcomes.value.count == 1)
    }

    /// Sixteen tasks write to a real store, and a fifth of their commits throw halfway.
    @Test(
        "concurrent store commits are atomic, and readable once acknowledged", arguments: [1, 2] as [UInt64])
    func manySubmitters(seed: UInt64) async throws {
        let place = try StorePlace()
        let store = try place.open()
        let writer = StoreWriter(store, syncMode: .fsync, batchBytesMax: 2_000)
        try await withThrowingTaskGroup { group in
            for lane in 0..<16 {
                group.addTask {
                    var random = SeededRandom(seed: seed &* 100 &+ UInt64(lane))
                    for step in 0..<40 {
                        let number = lane * 1_000 + step
                        let bytes = Int.random(in: 0...900, using: &random)
                        let fails = Int.random(in: 0..<5, using: &random) == 0
                        do {
                            try await writer.commit { (batch: inout StoreBatch) throws(StoreError) in
                                batch.put(
                                    .queue, [UInt8](number: number), [UInt8](repeating: 1, count: bytes))
                                if fails { throw StoreError.closed(path: "mine") }
                                batch.put(.log, [UInt8](number: number), [])
                            }
                            #expect(!fails)
                            #expect(try store.value(.queue, [UInt8](number: number))?.count == bytes)
                        } catch StoreError.closed(path: "mine") {
                            #expect(fails)
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        await writer.stop()
        let keys = try store.rows(.queue).map(\.key)
        #expect(try store.rows(.log).map(\.key) == keys)
        let statistics = writer.statistics
        #expect(statistics.submissions == 640 && statistics.submissions - statistics.failures == keys.count)
        #expect(statistics.writes <= keys.count && statistics.largestBatchBytes < 2_000 + 1_000)
    }
}

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraStore

@Suite struct OutputBudgetTests {
    private let budget = OutputBudget(bytesMax: 1_000_000)

    private func account(_ number: UInt64) -> OutputBudget.Account {
        budget.account(of: RunIdentifier(high: 0, low: number))
    }

    /// Adds bytes until the run has to wait, and returns their number.
    private func fill(_ account: OutputBudget.Account) -> Int {
        var bytes = 0
        while !account.isFull {
            account.add(100)
            bytes += 100
        }
        return bytes
    }

    @Test func `the shards of a run share one account`() {
        let shards = (0..<32).map { _ in account(1) }
        #expect(shards.map(fill).reduce(0, +) == 750_000)
    }

    @Test func `a stuck run leaves another a quarter, however far its pages in flight overshoot`() {
        let (stuck, healthy) = (account(1), account(2))
        stuck.add(50_000_000)
        #expect(fill(healthy) == 250_000)
    }

    @Test func `many stuck runs together take a small multiple of the budget`() {
        let accounts = (1...100).map(account)
        #expect(accounts.map(fill).reduce(0, +) < 3_000_000)
    }

    @Test func `a lane waits while its run is full, and looks again by itself`() {
        let account = account(1)
        let process = ProcessMachine(LoadLimitMachine(limitMax: 100, .shard), outputMemory: account)
        let (facts, now) = (AdmissionMachine.Facts(busyWorkers: 0), LoopInstant(nanoseconds: 0))
        let charge = OutputBudget.Charge(800_000, to: account)
        #expect(process.hold(facts, at: now) == LaneHold(reason: .sink, until: now.advanced(byMs: 50)))
        _ = consume charge
        #expect(process.hold(facts, at: now) == nil)
    }

    @Test(arguments: [false, true])
    func `items count until their sink has them, or a shared sink has committed them`(isShared: Bool) {
        let account = account(1)
        var line = OutboxLine(isShared: isShared)
        line.add(OutboxEntry(sequence: 1, items: ItemBatch(), charge: .init(800_000, to: account)))
        #expect(account.isFull)
        for entry in line.take() { line.written(entry, at: .now()) }
        #expect(account.isFull == isShared)
        line.committed(at: .now())
        #expect(!account.isFull)
    }

    @Test(arguments: [false, true])
    func `a paged backlog stays within the budget, and precedes new items`(isPaged: Bool) async throws {
        struct Recorder: Sink {
            let name = "recorder"
            let seen = Locked<[UInt8]>([])
            let wasFull = Locked(false)
            let account: OutputBudget.Account

            func write(_ items: ItemBatch) async throws(SinkError) {
                seen.update { $0.append(items.lines[0]) }
                if account.isFull { wasFull.set(true) }
            }

            func commit() async throws(SinkError) -> UInt64? { 0 }
            func close() async throws(SinkError) {}
        }
        func items(_ number: UInt64) -> ItemBatch {
            ItemBatch(lines: Array(repeating: UInt8(number), count: 50_000) + [10], count: 1)
        }
        // Each of the four disk threads may still hold the page that it has read.
        let memory = OutputBudget(bytesMax: 4_000_000).account(of: RunIdentifier(high: 0, low: 1))
        let (store, sink) = (MemoryStore(), Recorder(account: memory))
        var batch = StoreBatch()
        for row: UInt64 in 11...110 {
            OutboxRow.put(items(row), at: row, &batch)
        }
        try store.write(batch, durably: false)
        let writer = StoreWriter(store, syncMode: .fsync)
        let outbox = Outbox(
            [sink], of: RunIdentifier(high: 0, low: 1), writer: writer,
            from: .init(sequence: 10, sinks: [sink.name: .init(sequence: 20, position: 0)]), openedAt: 110,
            names: SinkNames(beside: store, below: nil), memory: sink.account)
        try outbox.restore(from: store, isPaged: isPaged)
        #expect(outbox.progress[0].undeliveredItems == 90)
        outbox.push(111, items(111))
        outbox.close()
        await outbox.drain { Issue.record("\($0)") }
        await writer.stop()
        #expect(sink.seen.value == Array(21...111))
        #expect(sink.wasFull.value == !isPaged)
        #expect(outbox.deliveredSequence == 111)
        #expect(outbox.progress[0].undeliveredItems == 0)
        #expect(outbox.progress[0].waitingBytes == 0)
    }

    @Test func `an archive is idle only while pages wait and none is written`() {
        var waits = ArchiveWaitMachine()
        func time(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }
        waits.began(at: time(1_000))
        waits.began(at: time(2_000))
        #expect(waits.idleMs(at: time(5_000)) == 4_000)
        waits.ended(at: time(5_000))
        #expect(waits.idleMs(at: time(6_000)) == 1_000)
        waits.ended(at: time(6_000))
        #expect(waits.idleMs(at: time(900_000)) == 0)
    }

    @Test func `a sink is stalled only while items have waited for minutes`() {
        var line = OutboxLine(isShared: false)
        let start = LoopInstant.now()
        line.committed(at: start)
        #expect(!line.progress(at: start.advanced(byMs: 900_000)).isStalled)
        line.progress.undeliveredItems = 5
        #expect(!line.progress(at: start.advanced(byMs: 60_000)).isStalled)
        #expect(line.progress(at: start.advanced(byMs: 130_000)).isStalled)
        line.committed(at: start.advanced(byMs: 130_000))
        #expect(!line.progress(at: start.advanced(byMs: 140_000)).isStalled)
    }
}

// Tests how RunTableMachine starts, queues and ends runs, without a node.
import MocraEngine
import Testing

@testable import MocraNode

@Suite("The table of runs")
struct RunTableTests {
    private static let now = WallClockInstant(milliseconds: 1_000_000)

    private func record(_ id: String, _ module: String = "a", priority: Int = 0, key: String? = nil)
        -> RunRecord
    {
        var record = RunRecord(id: id, modules: [module], origin: .api, createdAt: Self.now)
        record.priority = priority
        record.idempotencyKey = key
        return record
    }

    private func table(
        running: Int = 1, waiting: Int = 10, _ policy: OverflowPolicy = .queue
    ) -> RunTableMachine {
        RunTableMachine(.init(runningMax: running, waitingMax: waiting, policy: policy))
    }

    @Test("runs start by priority and then by arrival, up to the concurrency limit")
    func order() {
        var table = table(running: 2)
        for record in [record("1"), record("2", priority: 5), record("3")] {
            #expect(table.admit(record) == .accepted(dropped: nil))
        }
        #expect(table.next(at: Self.now)?.id == "2")
        #expect(table.next(at: Self.now)?.id == "1")
        #expect(table.next(at: Self.now) == nil)
        table.ended("2", .outcome(.completed), nil, isStopping: false, at: Self.now)
        #expect(table.runs["2"]?.state == .completed)
        #expect(table.next(at: Self.now)?.id == "3")
    }

    @Test("a module with a lock has one run at a time, while other modules' runs start")
    func lockedModuleHasOneRunAtATime() {
        var table = RunTableMachine(
            .init(lockedModules: ["a"]), [record("1"), record("2"), record("3", "b")])
        #expect([table.next(at: Self.now)?.id, table.next(at: Self.now)?.id] == ["1", "3"])
        #expect(table.next(at: Self.now) == nil)
        #expect(table.holdUp(of: record("2"), at: Self.now)?.contains("lock") == true)
        table.ended("1", .outcome(.completed), nil, isStopping: false, at: Self.now)
        #expect(table.next(at: Self.now)?.id == "2")
    }

    @Test("a repeated idempotency key returns the original run, even after that run has ended")
    func idempotency() {
        var table = table()
        _ = table.admit(record("1", key: "k"))
        #expect(table.admit(record("2", key: "k")) == .known("1"))
        _ = table.next(at: Self.now)
        table.ended("1", .failed("x"), nil, isStopping: false, at: Self.now)
        #expect(table.admit(record("3", key: "k")) == .known("1"))
    }

    @Test("a full run queue rejects a new run, or sheds one of lower priority")
    func overflow() {
        var strict = table(waiting: 1, .reject)
        _ = strict.admit(record("1"))
        #expect(strict.admit(record("2", priority: 9)) == .full)
        var shedding = table(waiting: 1, .shed)
        _ = shedding.admit(record("1"))
        #expect(shedding.admit(record("2")) == .full, "it matters no more than the other one")
        #expect(shedding.admit(record("3", priority: 1)) == .accepted(dropped: "1"))
        #expect(shedding.runs["1"]?.state == .cancelled)
        #expect(shedding.shedCount == 1)
    }

    @Test("a paused run starts again on resume, and a cancelled one stays cancelled")
    func pauses() {
        var table = table(running: 3)
        for record in [record("1", "a"), record("2", "b")] { _ = table.admit(record) }
        _ = (table.next(at: Self.now), table.next(at: Self.now))
        #expect(table.pause(.module("a")) == ["1"])
        #expect(table.isToRest("1") && !table.isToRest("2"))
        table.ended("1", .outcome(.stopped), nil, isStopping: false, at: Self.now)
        #expect(table.runs["1"]?.state == .queued)
        #expect(table.next(at: Self.now) == nil)
        table.resume(.module("a"))
        #expect(table.next(at: Self.now)?.starts == 2)
        #expect(table.cancel("1", at: Self.now) == .breakOff)
        table.ended("1", .outcome(.cancelled), nil, isStopping: true, at: Self.now)
        #expect(table.runs["1"]?.state == .cancelled)
        #expect(table.cancel("1", at: Self.now) == .none)
    }

    @Test("a node's restart requeues an interrupted run, but a run that its module stopped stays stopped")
    func restart() {
        var running = record("1")
        running.state = .running
        var table = RunTableMachine(.init(), [running], paused: [.node])
        #expect(table.next(at: Self.now) == nil)
        table.resume(.node)
        #expect(table.next(at: Self.now)?.id == "1")
        table.ended("1", .outcome(.stopped), nil, isStopping: false, at: Self.now)
        #expect(table.runs["1"]?.state == .stopped)
    }

    @Test("a queued run does not start while another operation has its store open")
    func holding() {
        var table = table()
        _ = table.admit(record("1"))
        let holds = [table.hold("1"), table.hold("1")]
        #expect(holds == [true, false])
        #expect(table.next(at: Self.now) == nil)
        table.release("1", hasMore: false)
        #expect(table.next(at: Self.now)?.id == "1")
        #expect(table.hold("1") == false)
    }

    @Test("a run that is resumed while it is still stopping for a pause is requeued")
    func shortPause() {
        var table = table()
        _ = table.admit(record("1"))
        _ = table.next(at: Self.now)
        #expect(table.pause(.node) == ["1"])
        table.resume(.node)
        table.ended("1", .outcome(.stopped), nil, isStopping: false, at: Self.now)
        #expect(table.runs["1"]?.state == .queued, "the module did not end it")
        #expect(table.next(at: Self.now)?.id == "1")
    }

    @Test("a run that meets a full disk is retried after a delay")
    func faults() {
        var table = table()
        _ = table.admit(record("1"))
        _ = table.next(at: Self.now)
        table.ended("1", .waits("the disk is full"), nil, isStopping: false, at: Self.now)
        #expect(table.runs["1"]?.state == .queued && table.runs["1"]?.reason == "the disk is full")
        func later(_ ms: Int64) -> WallClockInstant {
            WallClockInstant(milliseconds: Self.now.milliseconds + ms)
        }
        #expect(table.next(at: later(RunTableMachine.restMs - 1)) == nil)
        #expect(table.next(at: later(RunTableMachine.restMs))?.id == "1")
    }

    @Test("a cancelled run stays cancelled if the process exits before the run ends")
    func cancelledBefore() {
        var table = table()
        _ = table.admit(record("1"))
        _ = table.next(at: Self.now)
        #expect(table.cancel("1", at: Self.now) == .breakOff)
        let next = RunTableMachine(.init(), Array(table.runs.values))
        #expect(next.runs["1"]?.state == .cancelled)
    }

    @Test("rolling back a new run's admission restores the queued run that was dropped to make space")
    func forgetting() {
        var table = table(waiting: 1, .shed)
        _ = table.admit(record("1"))
        #expect(table.admit(record("2", priority: 1)) == .accepted(dropped: "1"))
        table.forget("2", dropped: "1")
        #expect(table.runs["2"] == nil && table.runs["1"]?.state == .queued && table.shedCount == 0)
    }
}

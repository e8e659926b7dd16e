import MocraFastPath
import Testing

@testable import MocraEngine

struct WorkerLimitTests {
    private let start = LoopInstant(nanoseconds: 1)

    private func end(_ pages: Int, lagMs: Int, running: Int, _ machine: inout WorkerLimitMachine) {
        for _ in 0..<pages {
            machine.pageEnded(
                committedAt: start, running: running, isDuringHandover: false, at: start.advanced(byMs: lagMs)
            )
        }
    }

    @Test("the worker limit falls while the loop lags, and rises when it recovers")
    func followsTheLagOfTheLoop() {
        var machine = WorkerLimitMachine(limitMax: 1_000, .shard)
        end(10, lagMs: 100, running: 1_000, &machine)
        #expect(machine.limit == nil)
        end(1_000, lagMs: 101, running: 1_000, &machine)
        #expect(machine.limit == 500)
        end(1_000, lagMs: 101, running: 200, &machine)
        #expect(machine.limit == 32)
        end(64, lagMs: 0, running: 32, &machine)
        #expect(machine.limit == 64)
    }

    @Test("the worker limit doubles periodically while no page is late")
    func doublesWhileNoPageIsLate() {
        var machine = WorkerLimitMachine(limitMax: 100, .shard)
        end(1, lagMs: 500, running: 1, &machine)
        #expect(machine.limit == 96)
        end(100, lagMs: 500, running: 1, &machine)
        machine.tick(at: start.advanced(byMs: 2_499))
        #expect(machine.limit == 32)
        machine.tick(at: machine.doublesAt)
        #expect(machine.limit == 64)
        machine.tick(at: machine.doublesAt)
        #expect(machine.limit == nil)
    }

    @Test func onlyAnOverloadedLaneYieldsToAHandover() {
        let handover = HandoverWindow()
        var pool = WorkerPool(limit: 100, lanes: 1, handover: handover)
        func allows(_ workers: Int) -> Bool { pool.isWithinLoadLimit(adding: workers) }
        handover.open(forMs: 3_600_000)
        #expect(allows(100))
        pool.pageEnded(committedAt: start)
        #expect(allows(4) && !allows(5))
        for _ in 0..<200 { pool.pageEnded(committedAt: .now().advanced(byMs: 3_600_000)) }
        #expect(pool.relaxLoadLimit() == handover.end)
        #expect(!allows(5))
        handover.open(forMs: 0)
        #expect(allows(32) && !allows(100))
    }

    @Test(
        "a lagging lane without shards keeps enough workers for large commits",
        arguments: [(1, 1_536), (2, 1_200), (4, 600), (16, 512)])
    func aLateLaneWithoutShardsKeepsLargeCommits(lanes: Int, workers: Int) {
        var pool = WorkerPool(limit: 1_536, lanes: lanes, handover: nil)
        func allows(_ workers: Int) -> Bool { pool.isWithinLoadLimit(adding: workers) }
        for _ in 0..<1_000 { pool.pageEnded(committedAt: start) }
        #expect(allows(workers))
        #expect(allows(workers + 1) == (lanes == 1))
    }

    @Test("a pool of only eight workers is not limited when the loop lags")
    func leavesAFewWorkersAlone() {
        var machine = WorkerLimitMachine(limitMax: 8, .shard)
        end(100, lagMs: 500, running: 8, &machine)
        #expect(machine.limit == nil)
    }
}

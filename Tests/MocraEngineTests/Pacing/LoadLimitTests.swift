import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

struct LoadLimitTests {
    private let start = LoopInstant(nanoseconds: 1)

    /// Returns the limit afterwards.
    @discardableResult
    private func end(
        _ pages: Int, lagMs: Int, running: Int, isDuringHandover: Bool = false,
        _ machine: inout LoadLimitMachine
    ) -> Int? {
        let now = start.advanced(byMs: lagMs)
        for _ in 0..<pages {
            machine.pageEnded(
                committedAt: start, running: running, isDuringHandover: isDuringHandover, at: now)
        }
        return machine.limit(at: now)?.workers
    }

    @Test func `the limit on concurrent pages falls while the I/O loop lags, and grows when it keeps up`() {
        var machine = LoadLimitMachine(limitMax: 1_000, .shard)
        #expect(end(10, lagMs: 100, running: 1_000, &machine) == nil)
        #expect(end(1_000, lagMs: 101, running: 1_000, &machine) == 500)
        #expect(end(1_000, lagMs: 101, running: 200, &machine) == 32)
        #expect(end(64, lagMs: 0, running: 32, &machine) == 64)
    }

    @Test func `the limit on concurrent pages doubles every two seconds while the I/O loop does not lag`() {
        var machine = LoadLimitMachine(limitMax: 100, .shard)
        #expect(end(1, lagMs: 500, running: 1, &machine) == 96)
        end(100, lagMs: 500, running: 1, &machine)
        #expect(
            [2_499, 2_500, 4_500].map { machine.limit(at: start.advanced(byMs: $0))?.workers } == [
                32, 64, nil,
            ])
    }

    @Test func `while a shard changes nodes, concurrent pages are limited only on an overloaded I/O loop`() {
        var process = ProcessMachine(LoadLimitMachine(limitMax: 100, .shard))
        let over = start.advanced(byMs: 1_000)
        func hold(busy: Int, at now: LoopInstant) -> LaneHold? {
            process.hold(.init(busyWorkers: busy, handoverEnd: over), at: now)
        }
        #expect(hold(busy: 99, at: start) == nil)
        end(1, lagMs: 500, running: 0, &process.load)
        end(200, lagMs: 0, running: 0, isDuringHandover: true, &process.load)
        #expect(hold(busy: 3, at: start) == nil)
        #expect(hold(busy: 4, at: start) == LaneHold(reason: .load, until: over))
        #expect(hold(busy: 31, at: over) == nil)
        #expect(hold(busy: 99, at: over)?.reason == .load)
    }

    @Test(arguments: [(1, nil), (2, 1_200), (4, 600), (16, 512)])
    func `a lagging I/O loop of a standalone crawl keeps enough concurrent pages for large commits`(
        lanes: Int, workers: Int?
    ) {
        var machine = LoadLimitMachine(limitMax: 1_536, .run(lanes: lanes))
        #expect(end(1_000, lagMs: 500, running: 0, &machine) == workers)
    }

    @Test func `a lagging I/O loop that processes only a few pages at once is not throttled`() {
        var machine = LoadLimitMachine(limitMax: 8, .shard)
        #expect(end(100, lagMs: 500, running: 8, &machine) == nil)
    }
}

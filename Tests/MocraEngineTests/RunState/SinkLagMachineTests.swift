import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("A slow sink")
struct SinkLagMachineTests {
    private let start = LoopInstant(nanoseconds: 1)

    @Test func `a lagging sink applies backpressure until it has caught up`() {
        var lag = SinkLagMachine()
        for _ in 0..<1_000 { lag.queued() }
        lag.written(queuedAt: start, at: start.advanced(byMs: 100))
        #expect(!lag.isFull)
        lag.written(queuedAt: start, at: start.advanced(byMs: 4_000))
        #expect(lag.isFull)
        for _ in 0..<800 { lag.written(queuedAt: start, at: start) }
        #expect(!lag.isFull)
        for _ in 0..<100 { lag.queued() }
        #expect(lag.isFull)
        for _ in 0..<298 { lag.written(queuedAt: start, at: start) }
        for _ in 0..<1_000 { lag.queued() }
        #expect(!lag.isFull)
    }

    @Test func `fetching pauses when a few large pages are waiting for a sink`() {
        var process = ProcessMachine(LoadLimitMachine(limitMax: 100, .shard))
        var set = WorkingSetMachine(poolSize: 1_024)
        for _ in 0..<7 { process.beginSinkWait(bytes: 10 << 20) }
        #expect(process.hold(.init(busyWorkers: 7), at: start)?.reason == .sink)
        process.endSinkWait(bytes: 10 << 20, &set, at: start)
        #expect(process.hold(.init(busyWorkers: 6), at: start) == nil)
    }

    @Test(arguments: [(80, 20, 8, false), (80, 300, 8, true), (80, 20, 1, true), (20, 0, 64, true)])
    func `an open crawl adds hosts unless most of its pages wait for the store`(
        waiting: Int, fetching: Int, lanes: Int, grows: Bool
    ) {
        var set = WorkingSetMachine(poolSize: 1_024, weights: DomainWeights())
        for host in 0..<200 {
            set.register(host)
            _ = set.added(to: host, needsRobots: false, at: start)
            if host < 100 { set.expedite(host) }
        }
        set.noteCommits(waiting: waiting, fetching: fetching, lanes: lanes, at: start)
        #expect((set.admit(at: start.advanced(byMs: 500), canFetchRobots: true) != nil) == grows)
        let lane = AdmissionMachine(
            process: ProcessMachine(LoadLimitMachine(limitMax: 1_536, .run(lanes: lanes))))
        let sample = AdmissionMachine.Sample(
            inFlight: fetching, queued: 500, isHeldByStore: set.isHeldByStore)
        #expect(
            lane.limit(.init(busyWorkers: 100), sample, hosts: .sites, at: start) == (grows ? .sites : .store)
        )
        set.sample(isLimitedByCPU: true)
        #expect(!set.isHeldByStore)
        #expect(set.admit(at: start.advanced(byMs: 15_000), canFetchRobots: true) != nil)
    }

    @Test func `a crawl activates no new hosts while pages wait for a sink`() {
        var set = WorkingSetMachine(poolSize: 1_024)
        for host in 0..<2_000 {
            set.register(host)
            _ = set.added(to: host, needsRobots: false, at: start)
        }
        set.pauseGrowth(at: start)
        #expect(set.admit(at: start.advanced(byMs: 500), canFetchRobots: true) == nil)
        #expect(set.admit(at: start.advanced(byMs: 1_000), canFetchRobots: true) != nil)
    }
}

import CMocraIO
import TestSupport
import Testing

@Suite struct WindowMachineTests {
    private static let seeds = TestSize.first(1, of: [1, 2, 3] as [UInt64])
    private static let workers = 1_536

    /// Warms a model up for 20 s, and returns it with the results of the next 100 s.
    private func settle(_ seed: UInt64, _ change: (inout LinkModel) -> Void) -> (LinkModel, LinkModel.Result)
    {
        var model = LinkModel(seed: seed)
        change(&model)
        model.run(seconds: 20)
        let result = model.run(seconds: 100)
        return (model, result)
    }

    @Test(
        "adaptive fetch concurrency uses 95% of a simulated link's bandwidth without causing timeouts",
        arguments: [1.0, 10, 100, 1_000, 10_000], [0.005, 0.06, 0.3])
    func fetchConcurrencyFillsTheBandwidthWithoutTimeouts(mbitPerS: Double, roundTripS: Double) {
        for seed in Self.seeds {
            let (model, result) = settle(seed) {
                $0.mbitPerS = mbitPerS
                $0.roundTripS = roundTripS
            }
            #expect(result.mbitPerS > 0.95 * mbitPerS)
            #expect(result.bytesPerTransferS > (mbitPerS < 10 ? 8_000 : 25_000))
            #expect(result.wrongTimeouts == 0)
            #expect(model.limit == MOCRA_LIMIT_LINK)
        }
    }

    @Test(
        "adaptive fetch concurrency fills a link's bandwidth with a small or a large router buffer",
        arguments: [0.01, 1])
    func fetchesFillTheBandwidthWithAnyRouterBufferSize(bufferS: Double) {
        for seed in Self.seeds {
            let (_, result) = settle(seed) {
                $0.mbitPerS = 10
                $0.bufferS = bufferS
            }
            #expect(result.mbitPerS > 9 && result.bytesPerTransferS > 25_000)
        }
    }

    @Test(arguments: seeds) func fetchConcurrencyFallsAndRisesWithTheBandwidth(seed: UInt64) {
        var (model, _) = settle(seed) { $0.mbitPerS = 20 }
        model.mbitPerS = 1
        #expect(model.run(seconds: 5).troubledSeconds > 2)
        #expect(model.window.size < 20)
        model.run(seconds: 55)
        model.mbitPerS = 200
        model.run(seconds: 15)
        #expect(model.run(seconds: 20).mbitPerS > 190)
    }

    @Test("adaptive fetch concurrency shares a link's bandwidth with competing downloads", arguments: seeds)
    func fetchesShareTheBandwidthWithCompetingDownloads(seed: UInt64) {
        let (_, result) = settle(seed) {
            $0.mbitPerS = 20
            $0.competitors = 4
        }
        #expect((15...19.5).contains(result.mbitPerS))
        #expect(result.bytesPerTransferS > 25_000)
    }

    @Test(arguments: [0, 0.01, 0.03, 0.1]) func randomPacketLossDoesNotLowerFetchConcurrency(loss: Double) {
        for seed in Self.seeds {
            let (model, result) = settle(seed) {
                $0.workers = Self.workers
                $0.loss = loss
            }
            #expect(Int(model.window.size) >= Self.workers && result.troubledSeconds == 0)
        }
    }

    @Test(arguments: seeds) func slowSitesDoNotLowerFetchConcurrency(seed: UInt64) {
        let changes: [(inout LinkModel) -> Void] = [{ $0.thinkS = 10 }, { $0.siteBytesPerS = 10_000 }]
        for change in changes {
            let (model, result) = settle(seed) {
                $0.workers = Self.workers
                change(&$0)
            }
            #expect(Int(model.window.size) >= Self.workers && result.troubledSeconds == 0)
            #expect(model.limit == MOCRA_LIMIT_NONE)
        }
    }

    /// Slow transfers and packet loss both suggest a saturated link. Only the throughput shows otherwise.
    @Test(arguments: seeds) func slowSitesWithPacketLossDoNotLowerFetchConcurrency(seed: UInt64) {
        let (model, _) = settle(seed) {
            $0.workers = Self.workers
            $0.siteBytesPerS = 10_000
            $0.loss = 0.03
        }
        #expect(Int(model.window.size) >= Self.workers)
    }

    @Test(arguments: seeds) func deadSitesDoNotLowerFetchConcurrency(seed: UInt64) {
        let (free, _) = settle(seed) {
            $0.workers = Self.workers
            $0.deadShare = 0.9
        }
        #expect(Int(free.window.size) >= Self.workers)
        let (_, limited) = settle(seed) {
            $0.mbitPerS = 10
            $0.deadShare = 0.9
        }
        #expect(limited.mbitPerS > 9.5 && limited.bytesPerTransferS > 25_000)
    }

    @Test(arguments: [256, 4_096]) func fetchConcurrencyAdaptsToTheSizeOfANATTable(entries: Int) {
        for seed in Self.seeds {
            var (model, result) = settle(seed) {
                $0.natEntries = entries
                $0.pageBytes = 2_000
            }
            // A NAT table entry becomes free again after 10.5 s.
            #expect(Double(result.pages) > 0.85 * Double(entries) / 10.5 * result.seconds)
            #expect(result.wrongTimeouts <= result.pages / 1_000 && result.troubledSeconds < 40)
            var named = 0
            for _ in 0..<20 {
                result = model.run(seconds: 1)
                if model.limit == MOCRA_LIMIT_CONNECTIONS { named += 1 }
            }
            #expect(named >= 15 && model.window.scarce_ns > 0)
        }
    }

    /// A firewall that resets connections over a limit is detectable only by retries that succeed.
    @Test func transientFailuresLowerFetchConcurrencyOnlyIfLoadCausesThem() {
        for (limit, steadyShare) in [(100.0 as Double?, 0.0), (nil, 0.12), (nil, 0.2)] {
            var window = mocra_window()
            unsafe mocra_window_init(&window, 1)
            var sizes: [Double] = []
            var failed = 0.0
            for step in 1...UInt64(400) {
                let load = min(window.size, 1_000)
                let share = limit.map { max(0, 1 - $0 / load) } ?? steadyShare
                var sample = mocra_window_sample()
                sample.in_flight = UInt32(load)
                sample.is_full = load < 1_000
                failed += load * share
                sample.recoveries = UInt32(failed)
                failed -= Double(sample.recoveries)
                sample.responses = UInt32(load) - sample.recoveries
                sample.bytes = UInt64(sample.responses) * 10_000
                unsafe mocra_window_step(&window, &sample, step * UInt64(MOCRA_WINDOW_STEP_NS))
                sizes.append(window.size)
            }
            let expected = limit == nil ? 1_000...1_300.0 : 50...150
            #expect(sizes.suffix(100).allSatisfy(expected.contains), "\(sizes.suffix(100))")
        }
    }

    @Test("fetch concurrency keeps falling if throughput falls along with it while latency stays high")
    func fetchConcurrencyKeepsFallingIfBandwidthDropsDuringAReduction() {
        var window = mocra_window()
        unsafe mocra_window_init(&window, 1)
        for step in 1...UInt64(80) {
            // Throughput falls with the number of transfers, as it would if the sites themselves were slow.
            let transfers = step < 8 ? 1 : 240 - 5 * UInt32(min(step, 40))
            var sample = mocra_window_sample()
            sample.in_flight = transfers
            sample.transfers = transfers
            sample.connects = 8
            (sample.bytes, sample.handshake_ns) = (
                UInt64(transfers) * 1_500, step < 8 ? 1_000_000 : 100_000_000
            )
            unsafe mocra_window_step(&window, &sample, step * UInt64(MOCRA_WINDOW_STEP_NS))
        }
        #expect(window.size < 20 && window.troubled_ns == window.stepped_ns)
    }

    @Test func fetchConcurrencyGrowsSlowlyWhileOnlySmallResponsesArrive() {
        var window = mocra_window()
        unsafe mocra_window_init(&window, 1)
        for step in 1...UInt64(16) {
            var sample = mocra_window_sample()
            (sample.in_flight, sample.is_full) = (UInt32(window.size), true)
            (sample.responses, sample.bytes) = (sample.in_flight, 500 * UInt64(sample.in_flight))
            unsafe mocra_window_step(&window, &sample, step * UInt64(MOCRA_WINDOW_STEP_NS))
        }
        #expect((100...250).contains(window.size))
    }

    @Test(arguments: [(0, false, true), (40, false, false), (0, true, false)])
    func `the window grows again on a longer route, but not behind a queue that varies or drops packets`(
        jitterMs: Int, isLossy: Bool, grows: Bool
    ) {
        var window = mocra_window()
        unsafe mocra_window_init(&window, 1)
        var retests = 0
        for step in 1...UInt64(100) {
            let delayNs = step < 4 ? 0 : UInt64(310 + retests % 2 * jitterMs) * 1_000_000
            var sample = mocra_window_sample()
            sample.in_flight = UInt32(window.size)
            sample.is_full = true
            sample.connects = 8
            sample.handshake_ns = 30_000_000 + delayNs
            sample.inspected = 4
            sample.lossy = isLossy ? 1 : 0
            sample.has_retest = window.retest_asked_ns == window.stepped_ns
            sample.retest_ns = delayNs
            if sample.has_retest { retests += 1 }
            unsafe mocra_window_step(&window, &sample, step * UInt64(MOCRA_WINDOW_STEP_NS))
        }
        #expect((window.size > 200) == grows, "\(window.size)")
    }

    @Test func theFetchConcurrencyLimitDoesNotGrowWhileItIsUnused() {
        var model = LinkModel(seed: 1)
        model.workers = 10
        model.run(seconds: 60)
        #expect(model.window.size == Double(MOCRA_WINDOW_START))
    }
}

// Tests the progress line's estimate of the time left.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Forecast")
struct ForecastTests {
    private func progress(atMs: Int, done: Int, waiting: Int) -> RunProgress {
        var progress = RunProgress()
        progress.elapsedMs = atMs
        progress.ledger.done = done
        progress.ledger.queued = waiting
        return progress
    }

    /// Each row gives the forecast after ten seconds of crawling at 10 pages/s.
    @Test(
        arguments: [
            // No new URLs are found, so only the queue remains.
            (1_000, 900, nil, nil, Forecast.about(ms: 90_000)),
            // One new URL is found per two pages, which gives between 95 s and 190 s.
            (1_000, 950, nil, nil, .about(ms: 142_500)),
            // The queue hardly shrinks, so only a lower bound is known.
            (1_000, 990, nil, nil, .over(ms: 99_000)),
            (1_000, 1_000, nil, nil, .over(ms: 100_000)),
            (1_000, 5_000, nil, nil, .over(ms: 500_000)),
            // A lower bound of under a minute is not shown.
            (10, 500, nil, nil, nil),
            // A page or time limit caps the estimate.
            (10, 500, 600, nil, .about(ms: 50_000)),
            (1_000, 900, 150, nil, .about(ms: 5_000)),
            (10, 500, nil, 40_000, .about(ms: 30_000)),
            (1_000, 900, 9_000, 3_600_000, .about(ms: 90_000)),
            (100, 0, nil, nil, nil),
        ] as [(Int, Int, Int?, Int?, Forecast?)])
    func `the estimated time left follows the queue's trend and the run's limits`(
        before: Int, after: Int, pagesMax: Int?, maxTimeMs: Int?, expected: Forecast?
    ) {
        var machine = ForecastMachine(pagesMax: pagesMax, maxTimeMs: maxTimeMs)
        #expect(machine.observed(progress(atMs: 0, done: 0, waiting: before)) == nil)
        #expect(machine.observed(progress(atMs: 10_000, done: 100, waiting: after)) == expected)
    }

    @Test func `the estimated time left is at least that of the slowest host's queue`() {
        var machine = ForecastMachine()
        _ = machine.observed(progress(atMs: 0, done: 0, waiting: 1_000))
        var later = progress(atMs: 10_000, done: 100, waiting: 900)
        later.longestHostMs = 400_000
        #expect(machine.observed(later) == .about(ms: 400_000))
        later.ledger.queued = 2_000
        #expect(machine.observed(later) == .over(ms: 400_000))
    }

    @Test
    func `a host's estimated time left is one politeness delay per queued URL, including retries`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 500 }
        for path in ["1", "2", "3"] { try frontier.discover("http://a.test/\(path)") }
        #expect(frontier.machine.hosts[0].waitMs == 1_500)
        let (id, _) = try frontier.fetch()
        #expect(frontier.machine.hosts[0].waitMs == 1_000)
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.retry(id, notBefore: frontier.now.advanced(byMs: 9_000), after: .target)
        frontier.machine.remember(
            "a.test", StoredHost(crawlDelayMs: 2_000), blockedUntil: frontier.now, at: frontier.now)
        #expect(frontier.machine.hosts[0].waitMs == 6_000)
    }

    @Test func `a crawl's time left is not estimated while only failing hosts are left`() {
        var machine = ForecastMachine()
        _ = machine.observed(progress(atMs: 0, done: 0, waiting: 1_000))
        var later = progress(atMs: 6_000, done: 50, waiting: 950)
        later.bottlenecks.record(.backoff)
        #expect(machine.observed(later) == nil)
    }

    @Test func `a crawl's time left is not estimated at start-up, during a pause or without progress`() {
        var machine = ForecastMachine()
        #expect(machine.observed(progress(atMs: 0, done: 0, waiting: 1_000)) == nil)
        #expect(machine.observed(progress(atMs: 4_999, done: 50, waiting: 950)) == nil)
        #expect(machine.observed(progress(atMs: 5_000, done: 50, waiting: 950)) != nil)
        var paused = progress(atMs: 6_000, done: 60, waiting: 940)
        paused.pause = IntakePause(path: "/", freeBytes: 0, neededBytes: 1)
        #expect(machine.observed(paused) == nil)
        #expect(machine.observed(progress(atMs: 60_000, done: 60, waiting: 940)) == nil)
        #expect(machine.observed(progress(atMs: 70_000, done: 60, waiting: 940)) == nil)
        // Only the last minute counts.
        _ = machine.observed(progress(atMs: 130_000, done: 60, waiting: 940))
        #expect(machine.observed(progress(atMs: 190_000, done: 660, waiting: 340)) == .about(ms: 34_000))
    }

    /// Simulates a crawl of 30,000 randomly linked pages at a slightly varying speed.
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `estimates of the time left match a simulated crawl's end`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let pages = 30_000
        var (found, done, seconds) = (1, 0, 0)
        var said: [(at: Int, Forecast)] = []
        var machine = ForecastMachine()
        while done < found {
            for _ in 0..<Int.random(in: 40...60, using: &random) where done < found {
                done += 1
                for _ in 0..<6 where Int.random(in: 0..<pages, using: &random) >= found { found += 1 }
            }
            seconds += 1
            let now = progress(atMs: seconds * 1_000, done: done, waiting: found - done)
            if let forecast = machine.observed(now) { said.append((seconds, forecast)) }
        }
        #expect(said.count > seconds / 2, "it says something most of the time")
        let abouts = said.filter { if case .about = $0.1 { true } else { false } }
        #expect(abouts.count > seconds / 3)
        for (at, forecast) in said {
            let leftMs = Double((seconds - at) * 1_000)
            switch forecast {
            case .about(let ms):
                #expect(
                    abs(Double(ms) - leftMs) <= max(5_000, leftMs / 2), "seed \(seed), at \(at): \(forecast)")
            case .over(let ms): #expect(Double(ms) <= leftMs * 1.2, "seed \(seed), at \(at): \(forecast)")
            }
        }
    }

    @Test func `the estimated time left is rounded for display`() {
        let abouts = [0, 14_000, 15_000, 119_000, 120_000, 170_000, 7_200_000, 9_100_000, 200_000_000]
        #expect(
            abouts.map { Forecast.about(ms: $0).description } == [
                "about 10 s left", "about 10 s left", "about 20 s left", "about 120 s left",
                "about 2 min left",
                "about 3 min left", "about 2 h left", "about 3 h left", "about 2 days left",
            ])
        #expect(Forecast.over(ms: 179_000).description == "over 2 min left")
        var later = progress(atMs: 65_000, done: 10, waiting: 1_000)
        later.counters.pages = 10
        #expect(
            ProgressLine.terminal(later, previous: nil, columns: 60, forecast: .about(ms: 180_000))
                == "1:05  10 pages  0.2/s  1,000 queued  about 3 min left")
    }
}

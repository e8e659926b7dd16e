// Tests on virtual time when a struggling host's adaptive delay grows, how far, and that it shrinks again.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A host that gets one request at a time. `askedMs` is its base delay, which the machine may lengthen.
private struct VirtualHost {
    var machine: AdaptiveDelayMachine
    var askedMs: Int

    init(askedMs: Int, delayMsMax: Int = 60_000) {
        machine = AdaptiveDelayMachine(delayMsMax: delayMsMax)
        self.askedMs = askedMs
    }

    var delayMs: Int { machine.delayMs(asked: askedMs) }

    /// Records `count` responses in a row, and returns the delay after each.
    @discardableResult
    mutating func answer(_ count: Int, afterMs latencyMs: Double?) -> [Int] {
        (0..<count).map { _ in
            machine.answered(afterMs: latencyMs)
            return delayMs
        }
    }
}

@Suite("Adaptive delay")
struct AdaptiveDelayTests {
    @Test func `a healthy host keeps its configured delay despite varying latency`() {
        var host = VirtualHost(askedMs: 1_000)
        var random = RandomSource(seed: 11)
        var totalMs = 0
        for _ in 0..<5_000 {
            // Every twentieth page takes the server three seconds.
            let latencyMs = random.next() % 20 == 0 ? 3_000 : 20 + Double(random.next() % 60)
            host.answer(1, afterMs: latencyMs)
            #expect(host.delayMs < 2_000)
            totalMs += host.delayMs
        }
        #expect(totalMs < 5_010_000, "slowed by \(totalMs - 5_000_000) ms in 5,000 requests")
        host.answer(10, afterMs: 40)
        #expect(host.delayMs == 1_000)
    }

    @Test func `a host's delay grows when it slows down, and returns when it recovers`() throws {
        var host = VirtualHost(askedMs: 1_000)
        #expect(host.answer(100, afterMs: 100).allSatisfy { $0 == 1_000 })
        #expect(host.answer(1, afterMs: 2_000) == [1_000], "one slow answer is chance")
        let slow = host.answer(8, afterMs: 2_000)
        #expect(slow == slow.sorted() && slow[7] > 4_000 && slow[7] < 8_000)
        let recovering = host.answer(12, afterMs: 100)
        #expect(recovering == recovering.sorted(by: >) && recovering[11] == 1_000)
    }

    @Test
    func `a host's adaptive delay returns to normal once a lasting rise in latency becomes its baseline`() {
        var host = VirtualHost(askedMs: 1_000)
        host.answer(50, afterMs: 100)
        #expect(host.answer(20, afterMs: 1_000)[19] > 2_000)
        #expect(host.answer(200, afterMs: 1_000)[199] == 1_000)
    }

    @Test func `each refusal doubles a host's pause up to a limit, and one success ends it`() {
        var backoff = BackoffMachine()
        var now = LoopInstant(nanoseconds: 1)
        func refuse() -> Int? {
            now = now.advanced(byMs: 1)
            return backoff.refused(startedAt: now, at: now, askedMs: 1_000, pauseMsMax: 10_000)
        }
        #expect((0..<5).map { _ in refuse() } == [2_000, 4_000, 8_000, 10_000, 10_000])
        backoff.served(startedAt: now)
        #expect(refuse() == 2_000)
    }

    @Test func `requests from before a pause neither lengthen nor end it`() {
        var backoff = BackoffMachine()
        let begun = LoopInstant(nanoseconds: 1)
        let pauses = (1...8).compactMap {
            backoff.refused(startedAt: begun, at: begun.advanced(byMs: $0), askedMs: 0, pauseMsMax: 60_000)
        }
        backoff.served(startedAt: begun)
        #expect(pauses == [1_000])
        #expect(backoff.pauseMs == 1_000)
    }

    @Test func `latency gives no delay to a host without one`() {
        var host = VirtualHost(askedMs: 0)
        host.answer(100, afterMs: 1)
        #expect(host.answer(100, afterMs: 5_000).allSatisfy { $0 == 0 })
    }

    @Test func `a configured politeness delay above the adaptive delay's maximum is left unchanged`() {
        var host = VirtualHost(askedMs: 90_000)
        host.answer(10, afterMs: 1)
        host.answer(10, afterMs: 10_000)
        #expect(host.delayMs == 90_000)
    }

    // MARK: In the frontier

    /// Fetches the next page, and finishes it with `sign` as the fetch's outcome.
    private func fetch(_ frontier: inout VirtualFrontier, _ sign: HostReport.Sign) throws {
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil, HostReport(sign, at: frontier.now))
        frontier.machine.finish(id)
    }

    @Test func `a timeout pauses only its own host, which then has its usual delay`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 100 }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        let failure = FetchFailure(kind: .timeoutFirstByte, message: "", isRetryable: true)
        try fetch(&frontier, .timedOut(failure))
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        try frontier.discover("http://b.test/")
        try fetch(&frontier, .answered(afterMs: 1))
        frontier.advance(ms: 1_000)
        try fetch(&frontier, .answered(afterMs: 1))
        #expect(frontier.isWaiting(frontier.next(), ms: 100))
    }

    @Test func `the adaptive delay never falls below Crawl-delay, and is fixed if adaptation is off`()
        throws
    {
        for adapts in [true, false] {
            var frontier = VirtualFrontier {
                $0.delayMs = 100
                $0.adaptsDelay = adapts
            }
            for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
            frontier.machine.remember(
                "a.test", StoredHost(crawlDelayMs: 3_000), blockedUntil: frontier.now, at: frontier.now)
            try fetch(&frontier, .answered(afterMs: 1))
            #expect(frontier.isWaiting(frontier.next(), ms: 3_000))
            frontier.advance(ms: 3_000)
            try fetch(&frontier, .overloaded(refusal))
            #expect(frontier.isWaiting(frontier.next(), ms: adapts ? 6_000 : 3_000))
        }
    }
}

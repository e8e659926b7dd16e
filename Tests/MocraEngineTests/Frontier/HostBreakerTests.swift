// Tests a host's circuit breaker on virtual time: backoff, probe requests and abandoning the host.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

private let silence = FetchFailure(kind: .timeoutConnect, message: "no connection", isRetryable: true)

/// The failure for a 429 response from a host that is rate-limiting the crawler.
let refusal = FetchFailure(kind: .http429, message: "the server returned status 429", isRetryable: true)

@Suite("Host breaker")
struct HostBreakerTests {
    private let start = LoopInstant(nanoseconds: 1_000_000_000)

    /// Records `count` fetches without a response. If the last one starts a backoff, returns when it ends.
    private func fail(
        _ breaker: inout HostBreakerMachine, _ count: Int = 1, isFirst: Bool = true, at now: LoopInstant
    ) -> LoopInstant? {
        var rest: LoopInstant?
        for _ in 0..<count {
            rest = breaker.failed(silence, startedAt: now, isFirst: isFirst, at: now)
        }
        return rest
    }

    @Test func `five failed URLs in a row open a host's circuit breaker, and a response resets the count`() {
        var breaker = HostBreakerMachine()
        #expect(fail(&breaker, 4, at: start) == nil)
        breaker.answered(startedAt: start)
        #expect(fail(&breaker, 4, at: start) == nil)
        #expect(!breaker.isTrying)
        #expect(fail(&breaker, at: start) == start.advanced(byMs: 10_000))
        #expect(breaker.isTrying)
    }

    @Test func `retries of a few bad pages do not open a host's circuit breaker`() {
        var breaker = HostBreakerMachine()
        #expect(fail(&breaker, 4, at: start) == nil)
        #expect(fail(&breaker, 50, isFirst: false, at: start) == nil)
        #expect(!breaker.isTrying)
    }

    @Test func `a host's circuit breaker ignores the results of fetches that began before it opened`() {
        var breaker = HostBreakerMachine()
        let opened = start.advanced(byMs: 500)
        for _ in 0..<5 { _ = breaker.failed(silence, startedAt: start, isFirst: true, at: opened) }
        let later = start.advanced(byMs: 700)
        #expect(breaker.failed(silence, startedAt: start, isFirst: true, at: later) == nil)
        breaker.answered(startedAt: start)
        #expect(breaker.isTrying)
        breaker.answered(startedAt: later)
        #expect(!breaker.isTrying)
    }

    @Test func `a host's circuit breaker doubles each pause, and after the fifth abandons it for an hour`() {
        var breaker = HostBreakerMachine()
        var now = start
        var rests: [Int] = []
        var rest = fail(&breaker, 5, at: now)
        while let until = rest {
            rests.append(now.milliseconds(to: until))
            now = until
            #expect(!breaker.isLost)
            rest = fail(&breaker, isFirst: false, at: now)
        }
        #expect(rests == [10_000, 20_000, 40_000, 80_000, 160_000])
        #expect(breaker.loss(at: now.advanced(byMs: 3_599_999))?.kind == .timeoutConnect)
        now = now.advanced(byMs: 3_600_000)
        #expect(breaker.loss(at: now) == nil)
        // After the hour, a single failure abandons the host again.
        #expect(fail(&breaker, isFirst: false, at: now) == nil)
        #expect(breaker.loss(at: now) != nil)
    }

    @Test func `a host is abandoned after an hour of only 429 responses`() {
        var breaker = HostBreakerMachine()
        let end = start.advanced(byMs: 3_600_000)
        for _ in 0..<50 { breaker.refused(refusal, startedAt: start, at: start) }
        #expect(!breaker.isLost && !breaker.isTrying)
        breaker.refused(refusal, startedAt: end, at: end)
        #expect(breaker.loss(at: end)?.kind == .http429)
        // A successful response restarts the hour, and a few 429s after it do not abandon the host.
        breaker = HostBreakerMachine()
        for _ in 0..<50 { breaker.refused(refusal, startedAt: start, at: start) }
        breaker.answered(startedAt: start)
        for _ in 0..<19 { breaker.refused(refusal, startedAt: end, at: end) }
        #expect(!breaker.isLost)
    }

    @Test(arguments: [
        (FetchErrorKind.connect, true, true), (.connect, false, false), (.dns, true, true),
        (.dns, false, false), (.timeoutConnect, true, true), (.timeoutFirstByte, true, true),
        (.timeoutTotal, true, true), (.reset, true, false), (.tls, true, false), (.slow, true, false),
        (.internal, true, false), (.cancelled, false, false),
    ]) func `only connection failures and timeouts count towards a host's circuit breaker`(
        kind: FetchErrorKind, isRetryable: Bool, counts: Bool
    ) {
        let failure = FetchFailure(
            FetchError(kind: kind, code: "TEST", message: "", isRetryable: isRetryable))
        var politeness = HostPoliteness(delayMs: 0, concurrency: 9)
        for _ in 0..<5 { politeness.heard(HostReport(failure, at: start), startedAt: start) }
        #expect((politeness.restCount > 0) == counts)
        #expect(politeness.allowsStart(at: start) == !counts)
    }

    // MARK: In the frontier

    /// Simulates a lane that crawls until the frontier is empty. A fetch that gets no response times out
    /// after five seconds.
    private struct VirtualCrawl {
        var frontier: VirtualFrontier
        /// Whether a request for the URL gets a response at the given time.
        var answers: (String, LoopInstant) -> Bool
        var fetches = 0
        var done = 0
        var failed: [String: Int] = [:]
        var retriesMax = 0

        init(
            _ origin: String = "http://a.test", pages: Int,
            answers: @escaping (String, LoopInstant) -> Bool
        ) throws {
            frontier = VirtualFrontier { $0.delayMs = 100 }
            self.answers = answers
            for page in 0..<pages { try frontier.discover("\(origin)/\(page)") }
        }

        mutating func run() {
            var random = RandomSource(seed: 5)
            let policy = ErrorPolicy(requestMaxRetries: 3)
            while true {
                switch frontier.next() {
                case .fetch(let id):
                    fetches += 1
                    let entry = frontier.machine.entry(id)
                    let isAnswered = answers(entry.payload, frontier.now)
                    frontier.advance(ms: isAnswered ? 10 : 5_000)
                    let sign: HostReport.Sign = isAnswered ? .answered(afterMs: 10) : .timedOut(silence)
                    frontier.machine.fetchEnded(id, sentAt: nil, HostReport(sign, at: frontier.now))
                    var facts = FailureFacts(silence.kind)
                    facts.retriesSoFar = entry.retries
                    let step = policy.decide(facts, random: random.next()).step
                    if !isAnswered, case .retry(let afterMs, _) = step {
                        frontier.machine.retry(id, notBefore: frontier.now.advanced(byMs: afterMs))
                    } else {
                        if isAnswered { done += 1 } else { failed[silence.message, default: 0] += 1 }
                        retriesMax = max(retriesMax, entry.retries)
                        frontier.machine.finish(id)
                    }
                case .fail(let id, let failure, _):
                    failed[failure.message, default: 0] += 1
                    frontier.machine.finish(id)
                case .wait(let instant): frontier.now = instant
                case .idle: return
                case .fetchRobots, .skip, .lookup, .setAside:
                    preconditionFailure("nothing here asks for that")
                }
            }
        }
    }

    @Test func `a dead host with 10,000 queued URLs is abandoned after ten timeouts`() throws {
        var crawl = try VirtualCrawl(pages: 10_000) { _, _ in false }
        let begun = crawl.frontier.now
        crawl.run()
        #expect(crawl.fetches == 10)
        #expect(crawl.failed == ["the host was abandoned after 5 backoff periods: no connection": 10_000])
        #expect(begun.milliseconds(to: crawl.frontier.now) < 400_000)
        #expect(crawl.frontier.machine.ledger.done == 10_000 && crawl.frontier.machine.requestsHeld == 0)
        // A newly found URL fails at once. After an hour, the host is tried again.
        try crawl.frontier.discover("http://a.test/new")
        guard case .fail = crawl.frontier.next() else { throw Unexpected(action: crawl.frontier.next()) }
        crawl.frontier.advance(ms: 3_600_000)
        try crawl.frontier.discover("http://a.test/newer")
        #expect(try crawl.frontier.fetch().url == "http://a.test/newer")
    }

    @Test func `a host that always returns 429 is abandoned after an hour, and its URLs fail`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 1_000 }
        for page in 0..<10_000 { try frontier.discover("http://a.test/\(page)") }
        let begun = frontier.now
        var (fetches, failed) = (0, 0)
        while frontier.machine.requestsHeld > 0 {
            switch frontier.next() {
            case .fetch(let id):
                fetches += 1
                frontier.machine.fetchEnded(
                    id, sentAt: nil, HostReport(.overloaded(refusal), at: frontier.now))
                frontier.machine.retry(id, notBefore: frontier.now)
            case .fail(let id, let failure, _):
                #expect(failure.kind == .http429)
                failed += 1
                frontier.machine.finish(id)
            case .wait(let instant): frontier.now = instant
            case let action: throw Unexpected(action: action)
            }
        }
        #expect(failed == 10_000 && fetches < 100)
        #expect(begun.milliseconds(to: frontier.now) < 3_700_000)
    }

    @Test
    func `all pages of a host that recovers from an outage are fetched, with at most one retry each`() throws
    {
        let back = LoopInstant(nanoseconds: 90_000_000_000)
        var crawl = try VirtualCrawl(pages: 500) { _, now in now >= back }
        crawl.run()
        #expect(crawl.done == 500 && crawl.failed.isEmpty)
        #expect(crawl.fetches < 510 && crawl.retriesMax == 1)
    }

    @Test func `a site's working pages are all fetched even if a third of its pages hang`() throws {
        var crawl = try VirtualCrawl(pages: 300) { url, _ in url.count > "http://a.test/99".count }
        crawl.run()
        #expect(crawl.done == 200)
        #expect(crawl.failed.values.reduce(0, +) == 100)
    }

    @Test func `failures on a host's closed port do not fail the URLs on its other port`() throws {
        var crawl = try VirtualCrawl("http://a.test:81", pages: 50) { url, _ in !url.contains(":81") }
        for page in 0..<50 { try crawl.frontier.discover("http://a.test/\(page)") }
        crawl.run()
        #expect(crawl.done == 50)
        #expect(crawl.failed.values.reduce(0, +) == 50)
    }

    @Test
    func `a host with a half-open circuit breaker gets one fetch at a time, while others continue`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 0
            $0.perHostConcurrency = 5
        }
        for page in 1...9 { try frontier.discover("http://a.test/\(page)") }
        let first = try (0..<5).map { _ in try frontier.fetch().id }
        for id in first {
            frontier.machine.fetchEnded(
                id, sentAt: nil, HostReport(.unreachable(silence), at: frontier.now))
            frontier.machine.finish(id)
        }
        #expect(frontier.isWaiting(frontier.next(), ms: 10_000))
        try frontier.discover("http://b.test/")
        #expect(try frontier.crawl() == "http://b.test/")
        frontier.advance(ms: 10_000)
        let (trial, _) = try frontier.fetch()
        #expect(frontier.next() == .idle)
        frontier.machine.fetchEnded(
            trial, sentAt: nil, HostReport(.answered(afterMs: 1), at: frontier.now))
        _ = try (0..<3).map { _ in try frontier.fetch() }
    }
}

// robots.txt in the frontier, on virtual time, and the handling of its responses (RFC 9309 §2.3.1).

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("robots.txt in the frontier")
struct FrontierRobotsTests {
    private func frontier(_ change: (inout FrontierLimits) -> Void = { _ in }) -> VirtualFrontier {
        VirtualFrontier {
            $0.obeysRobots = true
            change(&$0)
        }
    }

    private func rules(_ text: String) -> RobotsOutcome {
        .rules(RobotsRules.parse(text.utf8.span, productToken: "mocra"))
    }

    @Test
    func `robots.txt is fetched once before a host's pages, and the politeness delay follows it`() throws {
        var frontier = frontier { $0.perHostConcurrency = 4 }
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let ticket = try frontier.robots()
        #expect(ticket.url.href == "http://a.test/robots.txt")
        #expect(frontier.next() == .idle, "the URLs wait for the rules")
        frontier.advance(ms: 300)
        frontier.machine.robotsFetchEnded(ticket, sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: ticket.home, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 700))
        frontier.advance(ms: 700)
        #expect(try frontier.crawl() == "http://a.test/1")
        frontier.advance(ms: 1_000)
        #expect(try frontier.crawl() == "http://a.test/2")
    }

    @Test
    func `each scheme and port of a host has its own robots.txt, but all share one politeness delay`() throws
    {
        var frontier = frontier()
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test:81/1")
        try frontier.discover("https://a.test/1")
        var fetched: Set<String> = []
        for round in 1...3 {
            let ticket = try frontier.robots()
            fetched.insert(ticket.url.href)
            frontier.machine.robotsFetchEnded(ticket, sentAt: nil)
            frontier.machine.robotsKnown(.disallowAll, of: ticket.home, at: frontier.now)
            // A disallowed URL needs no fetch, so it does not wait for the host's delay.
            let action = frontier.next()
            guard case .skip(let id, .robots) = action else { throw Unexpected(action: action) }
            frontier.machine.refuse(id, .robots)
            guard round < 3 else { break }
            #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
            frontier.advance(ms: 1_000)
        }
        #expect(frontier.next() == .idle)
        #expect(
            fetched == [
                "http://a.test/robots.txt", "http://a.test:81/robots.txt", "https://a.test/robots.txt",
            ])
    }

    /// A resolver outage of a minute must not fail the host's queued URLs.
    @Test func `while robots.txt is unreachable, its host backs off and keeps its URLs`() throws {
        var frontier = frontier { $0.delayMs = 0 }
        for number in 0..<100 { try frontier.discover("http://a.test/\(number)") }
        let failure = FetchFailure(kind: .dns, message: "no name server answers", isRetryable: true)
        for _ in 0..<HostBreakerMachine.failuresMax {
            try frontier.robots(.failed(failure))
            let action = frontier.next()
            guard case .fail(let id, failure, _) = action else { throw Unexpected(action: action) }
            frontier.machine.finish(id)
        }
        #expect(frontier.isWaiting(frontier.next(), ms: HostBreakerMachine.restMs))
        frontier.advance(ms: HostBreakerMachine.restMs)
        try frontier.robots(.allowAll)
        #expect(frontier.machine.ledger.queued == 95)
        #expect(try frontier.crawl().hasPrefix("http://a.test/"))
    }

    @Test func `URLs on a closed port fail at once, without delaying the host's other URLs`() throws {
        var frontier = frontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/1")
        try frontier.robots(.allowAll)
        #expect(try frontier.crawl() == "http://a.test/1")
        for number in 0..<50 { try frontier.discover("http://a.test:81/\(number)") }
        let failure = FetchFailure(kind: .connect, message: "refused", isRetryable: true)
        try frontier.robots(.failed(failure))
        for number in 0..<50 {
            let action = frontier.next()
            guard case .fail(let id, failure, wasTried: number == 0) = action else {
                throw Unexpected(action: action)
            }
            frontier.machine.finish(id)
        }
        try frontier.discover("http://a.test/2")
        #expect(try frontier.crawl() == "http://a.test/2")
    }

    @Test func `disallowed URLs are skipped, and Crawl-delay applies up to its cap`() throws {
        var frontier = frontier { $0.crawlDelayMaxMs = 5_000 }
        for url in ["http://a.test/1", "http://a.test/no/1", "http://a.test/2"] { try frontier.discover(url) }
        try frontier.robots(rules("User-agent: *\nDisallow: /no/\nCrawl-delay: 3600\n"))
        #expect(frontier.isWaiting(frontier.next(), ms: 5_000))
        frontier.advance(ms: 5_000)
        #expect(try frontier.crawl() == "http://a.test/1")
        frontier.advance(ms: 5_000)
        let action = frontier.next()
        guard case .skip(let id, .robots) = action else { throw Unexpected(action: action) }
        frontier.machine.refuse(id, .robots)
        #expect(try frontier.crawl() == "http://a.test/2")
        #expect(frontier.machine.ledger.filtered == 1)
    }

    @Test func `the first Crawl-delay counts from when the robots.txt request was sent`() throws {
        var frontier = frontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/1")
        let ticket = try frontier.robots()
        frontier.advance(ms: 400)
        frontier.machine.robotsFetchEnded(ticket, sentAt: frontier.now)
        frontier.machine.robotsKnown(
            rules("User-agent: *\nCrawl-delay: 1\n"), of: ticket.home, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
    }

    @Test func `a Crawl-delay shorter than the configured delay changes nothing`() throws {
        var frontier = frontier()
        try frontier.discover("http://a.test/1")
        try frontier.robots(rules("User-agent: *\nCrawl-delay: 0.1\n"))
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
    }

    @Test
    func `all queued URLs of a nonexistent host fail with the DNS error of its robots.txt fetch`() throws {
        var frontier = frontier()
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let failure = FetchFailure(kind: .dns, message: "no such host", isRetryable: false)
        try frontier.robots(.failed(failure))
        for _ in 0..<2 {
            let action = frontier.next()
            guard case .fail(let id, failure, _) = action else { throw Unexpected(action: action) }
            frontier.machine.finish(id)
        }
        try frontier.discover("http://a.test/3")
        guard case .fail = frontier.next() else { throw Unexpected(action: frontier.next()) }
        #expect(frontier.machine.ledger.done == 2)
    }

    @Test func `robots.txt rules expire after a day, but still apply if the refresh fails`() throws {
        var frontier = frontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/1")
        try frontier.robots(rules("User-agent: *\nDisallow: /no"))
        _ = try frontier.crawl()
        frontier.advance(ms: 86_399_999)
        try frontier.discover("http://a.test/2")
        #expect(try frontier.crawl() == "http://a.test/2")
        frontier.advance(ms: 1)
        try frontier.discover("http://a.test/3")
        let ticket = try frontier.robots()
        #expect(ticket.isRefresh)
        frontier.machine.robotsFetchEnded(ticket, sentAt: nil)
        frontier.machine.robotsKnown(.disallowAll, of: ticket.home, at: frontier.now)
        #expect(try frontier.crawl() == "http://a.test/3")
        try frontier.discover("http://a.test/no")
        let action = frontier.next()
        guard case .skip(let id, .robots) = action else { throw Unexpected(action: action) }
        frontier.machine.refuse(id, .robots)
        frontier.advance(ms: FrontierLimits.robotsFailureTtlMs)
        try frontier.discover("http://a.test/4")
        #expect(try frontier.robots().url.href == "http://a.test/robots.txt")
    }

    @Test
    func `a disallow-all caused by a failed robots.txt fetch expires early, and the file is refetched`()
        throws
    {
        var frontier = frontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/1")
        try frontier.robots(.disallowAll)
        let action = frontier.next()
        guard case .skip(let id, .robots) = action else { throw Unexpected(action: action) }
        frontier.machine.refuse(id, .robots)
        frontier.advance(ms: FrontierLimits.robotsFailureTtlMs)
        try frontier.discover("http://a.test/2")
        let ticket = try frontier.robots()
        #expect(!ticket.isRefresh, "nothing is known that could go on to hold")
    }

    @Test func `a robots.txt redirect to another host waits for that host's delay`() throws {
        var frontier = frontier()
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://b.test/1")
        let first = try frontier.robots()
        try frontier.robots(.allowAll)
        var hop = first
        hop.url = try WebURL("http://b.test/robots.txt")
        hop.redirects = 1
        frontier.machine.robotsFetchEnded(first, sentAt: nil)
        frontier.machine.enqueue(hop, notBefore: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        frontier.advance(ms: 1_000)
        #expect(try frontier.robots() == hop)
        frontier.machine.robotsFetchEnded(hop, sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: hop.home, at: frontier.now)
        #expect(try frontier.crawl() == "http://a.test/1")
    }
}

@Suite("Responses to a robots.txt request")
struct FrontierRobotsAnswerTests {
    private let machine = OriginRobotsMachine(policy: ErrorPolicy(requestMaxRetries: 3))
    private let ticket = RobotsTicket(origin: "http://a.test")

    private func step(_ status: Int, retries: Int = 0, retryAfterMs: Int? = nil) -> OriginRobotsMachine.Step {
        var ticket = ticket
        ticket.retries = retries
        return machine.step(ticket, .status(status, location: nil, retryAfterMs: retryAfterMs), random: .max)
    }

    @Test func `a missing robots.txt allows all, and lasting server errors disallow all`() {
        #expect(step(200) == .readRules)
        #expect(step(404) == .allowAll)
        #expect(step(403) == .allowAll)
        #expect(step(410) == .allowAll)
        #expect(step(304) == .allowAll)
        var again = ticket
        again.retries = 1
        #expect(step(500) == .fetch(again, afterMs: 5_000, blocksHost: false))
        #expect(step(500, retries: 3) == .disallowAll)
        #expect(step(503, retries: 3) == .disallowAll)
        #expect(step(429, retries: 3) == .disallowAll, "who asks for fewer requests has not said: none")
        #expect(step(503, retryAfterMs: 7_000) == .fetch(again, afterMs: 7_000, blocksHost: true))
    }

    /// Checks each status against RFC 9309 §2.3.1, after the last retry.
    @Test(arguments: 100...999)
    func `robots.txt is parsed on 2xx, disallows all on 429 or 5xx, and otherwise allows all`(status: Int) {
        let expected: OriginRobotsMachine.Step =
            switch status {
            case 200..<300: .readRules
            case 429, 500...: .disallowAll
            default: .allowAll
            }
        #expect(step(status, retries: 9) == expected)
    }

    @Test(arguments: [429, 500, 502, 503])
    func `a failed refresh of an expired robots.txt is not retried at once`(status: Int) {
        var refresh = ticket
        refresh.isRefresh = true
        let answer = OriginRobotsMachine.Answer.status(status, location: nil, retryAfterMs: 7_000)
        #expect(machine.step(refresh, answer, random: .max) == .disallowAll)
        let reset = FetchFailure(kind: .reset, message: "reset", isRetryable: true)
        #expect(machine.step(refresh, .failed(reset), random: .max) == .failed(reset))
    }

    @Test func `robots.txt is followed through five redirects, and a sixth allows all URLs`() throws {
        let target = try WebURL("http://b.test/robots.txt")
        var hop = ticket
        hop.redirects = 4
        guard
            case .fetch(let next, 0, false) = machine.step(
                hop, .status(301, location: target, retryAfterMs: nil), random: 0)
        else {
            Issue.record("the fifth redirect was not followed")
            return
        }
        #expect(next.redirects == 5)
        #expect(next.url == target)
        #expect(next.home == ticket.home)
        #expect(machine.step(next, .status(301, location: target, retryAfterMs: nil), random: 0) == .allowAll)
    }

    @Test func `an unreachable robots.txt fails its host's URLs, and an undecodable one disallows them`() {
        let connect = FetchFailure(kind: .connect, message: "refused", isRetryable: true)
        var last = ticket
        last.retries = 3
        guard case .fetch(_, let afterMs, false) = machine.step(ticket, .failed(connect), random: .max) else {
            Issue.record("no retry")
            return
        }
        #expect(afterMs == 2_000)
        #expect(machine.step(last, .failed(connect), random: 0) == .failed(connect))
        let name = FetchFailure(kind: .dns, message: "no such host", isRetryable: false)
        #expect(machine.step(ticket, .failed(name), random: 0) == .failed(name))
        let decode = FetchFailure(kind: .decode, message: "corrupt", isRetryable: false)
        #expect(machine.step(ticket, .failed(decode), random: 0) == .disallowAll)
        let local = FetchFailure(kind: .internal, message: "busy", isRetryable: true)
        guard
            case .fetch(let again, ResponseClassifier.localRetryMs, false) = machine.step(
                last, .failed(local), random: 0)
        else {
            Issue.record("a fault of this machine was not retried")
            return
        }
        #expect(again.retries == 3)
    }
}

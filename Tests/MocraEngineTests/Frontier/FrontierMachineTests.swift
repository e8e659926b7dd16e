// Tests the frontier on virtual time: order, delay, concurrency, robots.txt, budgets and the ledger.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A frontier with a virtual clock, and shorthands for its events.
struct VirtualFrontier {
    var machine: FrontierMachine<String>
    var now = LoopInstant(nanoseconds: 1_000_000_000)
    /// The rules for links, apart from the depth limit.
    var settings = FrontierConfiguration()

    init(_ change: (inout FrontierLimits) -> Void = { _ in }) {
        var limits = FrontierLimits()
        limits.obeysRobots = false
        change(&limits)
        machine = FrontierMachine(limits)
    }

    @discardableResult
    mutating func discover(
        _ text: String, depth: Int = 0, priority: Int = 0, scope: CrawlScope = .any, dontFilter: Bool = false
    ) throws -> FrontierAdmission {
        let url = try WebURL(text)
        var candidate = FrontierCandidate(
            url: url, identity: dontFilter ? nil : url.fingerprint, depth: depth, priority: priority,
            payload: text)
        settings.maxDepth = machine.limits.maxDepth
        let rules = LinkRules(settings, try URLFilter(settings), scopes: [scope])
        candidate.refusal =
            rules.verdict(
                on: Request(url), depth > 0 ? .link : .seed, module: 0, depth: depth, rules.filter.current
            )
            .refusal
        return machine.discover(candidate)
    }

    mutating func next(gate: ((String, Bool) -> ModuleGate)? = nil) -> FrontierAction {
        machine.next(at: now, gate: gate)
    }

    /// Expects a fetch as the next action, and returns its ID and URL.
    mutating func fetch() throws -> (id: RequestID, url: String) {
        let action = next()
        guard case .fetch(let id) = action else { throw Unexpected(action: action) }
        return (id, machine.entry(id).url.href)
    }

    /// Fetches and finishes the next page, and returns its URL.
    mutating func crawl() throws -> String {
        let (id, url) = try fetch()
        machine.fetchEnded(id, sentAt: nil)
        machine.finish(id)
        return url
    }

    /// The next action, which must be a robots.txt fetch.
    mutating func robots() throws -> RobotsTicket {
        let action = next()
        guard case .fetchRobots(let ticket) = action else { throw Unexpected(action: action) }
        return ticket
    }

    /// Completes the next robots.txt fetch with `outcome`.
    mutating func robots(_ outcome: RobotsOutcome) throws {
        let ticket = try robots()
        machine.robotsFetchEnded(ticket, sentAt: nil)
        machine.robotsKnown(outcome, of: ticket.home, at: now)
    }

    mutating func advance(ms: Int) { now = now.advanced(byMs: ms) }

    func isWaiting(_ action: FrontierAction, ms: Int) -> Bool {
        action == .wait(until: now.advanced(byMs: ms))
    }
}

struct Unexpected: Error, CustomStringConvertible {
    var action: FrontierAction
    var description: String { "unexpected \(action)" }
}

@Suite("Frontier machine")
struct FrontierMachineTests {
    @Test
    func `the frontier treats a URL that it has seen as a duplicate, unless dontFilter is set`() throws {
        var frontier = VirtualFrontier()
        #expect(try frontier.discover("http://a.test/1") == .queued)
        #expect(try frontier.discover("http://a.test/1") == .duplicate)
        _ = try frontier.crawl()
        #expect(try frontier.discover("http://a.test/1") == .duplicate)
        #expect(try frontier.discover("http://a.test/1", dontFilter: true) == .queued)
        #expect(frontier.machine.ledger.discovered == 2)
        #expect(frontier.machine.ledger.duplicates == 2)
        #expect(frontier.machine.ledger.isBalanced)
    }

    @Test func `a host's URLs are ordered by priority, then depth, then discovery`()
        throws
    {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/deep", depth: 2)
        try frontier.discover("http://a.test/first", depth: 1)
        try frontier.discover("http://a.test/second", depth: 1)
        try frontier.discover("http://a.test/urgent", depth: 9, priority: 1)
        let order = try (0..<4).map { _ in try frontier.crawl() }
        #expect(order == ["urgent", "first", "second", "deep"].map { "http://a.test/\($0)" })
        #expect(frontier.next() == .idle)
    }

    @Test func `best-first order uses priority and discovery, and ignores depth`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 0
            $0.ordersByDepth = false
        }
        try frontier.discover("http://a.test/deep", depth: 7)
        try frontier.discover("http://a.test/low", depth: 0, priority: -1)
        try frontier.discover("http://a.test/flat", depth: 1)
        try frontier.discover("http://a.test/high", depth: 9, priority: 1)
        // A shorter path changes the depth of the page's links, but not its position in the queue.
        #expect(try frontier.discover("http://a.test/deep", depth: 6) == .duplicate)
        #expect(try frontier.discover("http://a.test/low", depth: 0, priority: 5) == .duplicate)
        #expect(try frontier.crawl() == "http://a.test/high")
        let (id, url) = try frontier.fetch()
        #expect(url == "http://a.test/deep" && frontier.machine.entry(id).depth == 6)
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.finish(id)
        #expect(try frontier.crawl() == "http://a.test/flat")
        #expect(try frontier.crawl() == "http://a.test/low")
    }

    @Test func `a host's politeness delay is measured between the starts of its requests`() throws {
        var frontier = VirtualFrontier { $0.perHostConcurrency = 2 }
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let (first, _) = try frontier.fetch()
        frontier.machine.requestLeft(first, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        frontier.advance(ms: 999)
        #expect(frontier.isWaiting(frontier.next(), ms: 1))
        frontier.advance(ms: 1)
        // The first fetch is still in flight, but the concurrency limit allows two.
        _ = try frontier.fetch()
        frontier.machine.fetchEnded(first, sentAt: nil)
    }

    @Test func `after a timeout, a host is paused for twice its delay and no longer`() throws {
        var frontier = VirtualFrontier()
        for page in 1...2 { try frontier.discover("http://a.test/\(page)") }
        let (first, _) = try frontier.fetch()
        frontier.machine.requestLeft(first, at: frontier.now)
        frontier.advance(ms: 30_000)
        let timeout = FetchFailure(kind: .timeoutTotal, message: "", isRetryable: true)
        frontier.machine.fetchEnded(first, sentAt: frontier.now, HostReport(timeout, at: frontier.now))
        #expect(frontier.isWaiting(frontier.next(), ms: 2_000))
        frontier.advance(ms: 2_000)
        #expect(try frontier.fetch().1 == "http://a.test/2")
    }

    @Test
    func `a host's next request waits until the previous one is sent, even if the delay has passed`() throws {
        var frontier = VirtualFrontier { $0.perHostConcurrency = 2 }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        let (first, _) = try frontier.fetch()
        frontier.advance(ms: 5_000)
        #expect(frontier.next() == .idle)
        frontier.machine.requestLeft(first, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        // The request is sent again later, on another connection.
        frontier.advance(ms: 400)
        frontier.machine.requestLeft(first, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        frontier.advance(ms: 1_000)
        let (second, _) = try frontier.fetch()
        frontier.advance(ms: 2_000)
        // Ending a fetch also ends the wait for its request to be sent.
        frontier.machine.fetchEnded(second, sentAt: nil)
        _ = try frontier.fetch()
        // A late report for a finished fetch is ignored.
        frontier.machine.requestLeft(second, at: frontier.now)
        #expect(frontier.next() == .idle)
    }

    @Test func `the politeness delay counts from sending a request, not from starting to connect`() throws {
        var frontier = VirtualFrontier()
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let (first, _) = try frontier.fetch()
        let sentAt = frontier.now.advanced(byMs: 300)
        frontier.advance(ms: 400)
        frontier.machine.fetchEnded(first, sentAt: sentAt)
        #expect(frontier.isWaiting(frontier.next(), ms: 900))
    }

    @Test func `concurrent fetches stay within the host's limit`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 0
            $0.perHostConcurrency = 2
        }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        let (first, _) = try frontier.fetch()
        _ = try frontier.fetch()
        #expect(frontier.next() == .idle)
        frontier.machine.fetchEnded(first, sentAt: nil)
        _ = try frontier.fetch()
        // The first page has released its slot, although it is still being parsed.
        #expect(frontier.machine.ledger.leased == 3)
    }

    @Test func `hosts without a politeness delay are fetched in round-robin order`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        for page in 1...2 {
            for host in ["a", "b", "c"] { try frontier.discover("http://\(host).test/\(page)") }
        }
        let hosts = try (0..<6).map { _ in try frontier.crawl().dropFirst(7).prefix(1) }
        #expect(hosts == ["a", "b", "c", "a", "b", "c"])
    }

    @Test func `Retry-After holds up the host's whole queue, and no other host's`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 10 }
        for url in ["http://a.test/1", "http://a.test/2", "http://b.test/1"] { try frontier.discover(url) }
        let (id, url) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        let until = frontier.now.advanced(byMs: 5_000)
        frontier.machine.block(hostOf: try WebURL(url), until: until)
        frontier.machine.retry(id, notBefore: until)
        #expect(try frontier.crawl() == "http://b.test/1")
        #expect(frontier.isWaiting(frontier.next(), ms: 5_000))
        frontier.advance(ms: 5_000)
        #expect(try frontier.crawl() == "http://a.test/2")
        frontier.advance(ms: 10)
        #expect(try frontier.crawl() == "http://a.test/1")
        #expect(frontier.machine.ledger.done == 3)
    }

    @Test func `a host's other URLs are fetched while a retry waits`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 100 }
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.retry(id, notBefore: frontier.now.advanced(byMs: 700))
        frontier.advance(ms: 100)
        #expect(try frontier.crawl() == "http://a.test/2")
        #expect(frontier.isWaiting(frontier.next(), ms: 600))
        frontier.advance(ms: 600)
        let (again, _) = try frontier.fetch()
        #expect(again == id)
        #expect(frontier.machine.entry(id).retries == 1)
        #expect(frontier.machine.entry(id).starts == 2)
    }

    // MARK: Refusals

    @Test func `a URL outside the scope, length or depth limit is filtered with that reason`() throws {
        var frontier = VirtualFrontier { $0.maxDepth = 2 }
        frontier.settings.maxURLLength = 40
        let scope = CrawlScope([try HostPattern("a.test"), try HostPattern("*.a.test")])
        #expect(try frontier.discover("http://a.test/", scope: scope) == .queued)
        #expect(try frontier.discover("http://x.y.a.test/", scope: scope) == .queued)
        #expect(try frontier.discover("http://b.test/", scope: scope) == .filtered(.scope))
        #expect(try frontier.discover("http://ba.test/", scope: scope) == .filtered(.scope))
        #expect(try frontier.discover("http://a.test/3", depth: 3, scope: scope) == .filtered(.depth))
        let long = "http://a.test/" + String(repeating: "x", count: 27)
        #expect(try frontier.discover(long, scope: scope) == .filtered(.trap))
        #expect(try frontier.discover("http://b.test/", scope: scope) == .duplicate)
        #expect(frontier.machine.skips == [.scope: 2, .depth: 1, .trap: 1])
        #expect(frontier.machine.ledger.isBalanced)
    }

    @Test func `a URL beyond the depth limit is queued when it is found again within the limit`() throws {
        var frontier = VirtualFrontier { $0.maxDepth = 2 }
        #expect(try frontier.discover("http://a.test/x", depth: 3) == .filtered(.depth))
        #expect(try frontier.discover("http://a.test/x", depth: 4) == .duplicate)
        #expect(try frontier.discover("http://a.test/x", depth: 2) == .queued)
        #expect(frontier.machine.ledger.discovered == 1)
        #expect(frontier.machine.ledger.filtered == 0)
        #expect(frontier.machine.ledger.isBalanced)
    }

    @Test func `a URL that the scope or a pattern refused is queued once a link to it is accepted`() throws {
        var frontier = VirtualFrontier()
        frontier.settings.exclude = ["/b"]
        #expect(
            try frontier.discover("http://a.test/a", depth: 1, scope: CrawlScope([])) == .filtered(.scope))
        #expect(try frontier.discover("http://a.test/b", depth: 1) == .filtered(.filter))
        #expect(try frontier.discover("http://a.test/b", depth: 1) == .duplicate)
        frontier.settings.exclude = []
        #expect(try frontier.discover("http://a.test/a", depth: 1) == .queued)
        #expect(try frontier.discover("http://a.test/b", depth: 1) == .queued)
        #expect(frontier.machine.skips == [.scope: 0, .filter: 0])
        #expect(frontier.machine.ledger.isBalanced)
    }

    @Test func `a queued URL's depth is lowered when it is found again closer to a seed`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/far", depth: 5)
        try frontier.discover("http://a.test/mid", depth: 3)
        #expect(try frontier.discover("http://a.test/far", depth: 1) == .duplicate)
        let (id, url) = try frontier.fetch()
        #expect(url == "http://a.test/far")
        #expect(frontier.machine.entry(id).depth == 1)
        frontier.machine.fetchEnded(id, sentAt: nil)
        #expect(try frontier.discover("http://a.test/far", depth: 0) == .duplicate)
        #expect(frontier.machine.entry(id).depth == 1, "a leased URL keeps its depth")
        #expect(frontier.machine.ledger.discovered == 2)
        #expect(frontier.machine.requestsHeld == 2)
    }

    @Test func `a host at its page limit has its new URLs skipped, but its retries still run`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 0
            $0.maxPagesPerHost = 1
        }
        try frontier.discover("http://a.test/1")
        try frontier.discover("http://a.test/2")
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.retry(id, notBefore: frontier.now)
        // A retry does not count as a new page.
        let action = frontier.next()
        guard case .skip(let skipped, .budget) = action else { throw Unexpected(action: action) }
        frontier.machine.refuse(skipped, .budget)
        #expect(try frontier.fetch().id == id)
    }

    @Test func `a host's queued URLs are skipped once its byte budget is used`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 0
            $0.maxBytesPerHost = 1_000
        }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        try frontier.discover("http://b.test/")
        for bytes in [999, 1] {
            let (id, _) = try frontier.fetch()
            frontier.machine.fetchEnded(
                id, sentAt: nil, HostReport(.answered(afterMs: 1), at: frontier.now, bytes: bytes))
            frontier.machine.finish(id)
            if bytes == 999 { #expect(try frontier.crawl() == "http://b.test/") }
        }
        let action = frontier.next()
        guard case .skip(let skipped, .budget) = action else { throw Unexpected(action: action) }
        frontier.machine.refuse(skipped, .budget)
        #expect(frontier.next() == .idle)
    }

    @Test func `a host's queued URLs are skipped once its time budget is used`() throws {
        var frontier = VirtualFrontier {
            $0.delayMs = 1_000
            $0.maxTimeMsPerHost = 3_500
        }
        for page in 0..<10 { try frontier.discover("http://a.test/\(page)") }
        try frontier.discover("http://b.test/")
        // A host's time budget starts at its first fetch.
        frontier.advance(ms: 60_000)
        var fetched = 0
        while frontier.machine.requestsHeld > 0 {
            switch frontier.next() {
            case .fetch(let id):
                fetched += 1
                frontier.machine.fetchEnded(id, sentAt: nil)
                frontier.machine.finish(id)
            case .skip(let id, let reason): frontier.machine.refuse(id, reason)
            case .wait(let instant): frontier.now = instant
            case let action: throw Unexpected(action: action)
            }
        }
        #expect(fetched == 4 + 1 && frontier.machine.skips == [.budget: 6])
    }

    @Test func `the hosts of one domain share its page limit, across all I/O threads`() throws {
        var limits = FrontierLimits()
        limits.obeysRobots = false
        limits.delayMs = 0
        let domains = DomainBudgets(pagesMax: 5)
        var fetched: [String: Int] = [:]
        for lane in 0..<2 {
            var frontier = FrontierMachine<Int>(limits, domains: domains, lane: lane)
            for number in 0..<4 {
                for domain in ["example.co.uk", "other.co.uk", "192.0.2.\(number)"] {
                    let host = domain.hasPrefix("192") ? domain : "h\(lane)\(number).\(domain)"
                    let url = try WebURL("http://\(host)/")
                    _ = frontier.discover(
                        FrontierCandidate(
                            url: url, identity: url.fingerprint, depth: 0, priority: 0,
                            payload: 0))
                }
            }
            let now = LoopInstant(nanoseconds: 1_000_000_000)
            while frontier.requestsHeld > 0 {
                switch frontier.next(at: now) {
                case .fetch(let id):
                    let url = frontier.entry(id).url
                    fetched[url.registrableDomain.map { String($0) } ?? "addresses", default: 0] += 1
                    frontier.fetchEnded(id, sentAt: nil)
                    frontier.finish(id)
                case .skip(let id, let reason): frontier.refuse(id, reason)
                default:
                    Issue.record("nothing else is to be done")
                    return
                }
            }
        }
        #expect(fetched == ["example.co.uk": 5, "other.co.uk": 5, "addresses": 8])
    }

    @Test func `once a run reaches its page limit, new URLs are skipped but retries still run`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.retry(id, notBefore: frontier.now)
        frontier.machine.refuseUnstarted(.budget)
        #expect(frontier.machine.skips[.budget] == 2)
        #expect(try frontier.discover("http://a.test/4") == .filtered(.budget))
        #expect(try frontier.crawl() == "http://a.test/1")
        #expect(frontier.next() == .idle)
        #expect(frontier.machine.ledger.filtered == 3)
        #expect(frontier.machine.ledger.isBalanced)
    }

    @Test func `a URL returned to the frontier without a result is handed out again`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        try frontier.discover("http://a.test/1")
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.putBack(id)
        #expect(frontier.machine.ledger.queued == 1)
        #expect(try frontier.fetch().id == id)
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.bury(id)
        #expect(frontier.machine.ledger.dead == 1)
        #expect(frontier.machine.requestsHeld == 0)
    }
}

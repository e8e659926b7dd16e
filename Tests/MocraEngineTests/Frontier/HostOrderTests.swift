// Tests an operator's overrides for a host during a crawl: changing its delay, blocking it and dropping it.
import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Orders for a host")
struct HostOrderTests {
    @Test("a host's delay override replaces the configured delay until it is cleared")
    func delay() throws {
        var frontier = VirtualFrontier { $0.delayMs = 1_000 }
        for page in 1...4 { try frontier.discover("http://a.test/\(page)") }
        _ = try frontier.crawl()
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        frontier.machine.order(FrontierOrder(delayMs: 5_000), host: "a.test")
        #expect(frontier.isWaiting(frontier.next(), ms: 5_000))
        frontier.machine.order(FrontierOrder(delayMs: 0), host: "a.test")
        _ = try frontier.crawl()
        frontier.machine.order(FrontierOrder(), host: "a.test")
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
    }

    @Test("a host that an operator blocks is not fetched until the block is lifted")
    func block() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        // The host is blocked before any of its URLs is found.
        frontier.machine.order(
            FrontierOrder(blockedUntil: frontier.now.advanced(byMs: 60_000)), host: "a.test")
        try frontier.discover("http://a.test/")
        try frontier.discover("http://b.test/")
        #expect(try frontier.crawl() == "http://b.test/")
        #expect(frontier.isWaiting(frontier.next(), ms: 60_000))
        frontier.machine.order(FrontierOrder(), host: "a.test")
        #expect(try frontier.crawl() == "http://a.test/")
    }

    @Test("a host that an operator drops gets no request, even for robots.txt, and its URLs are skipped")
    func drop() throws {
        var frontier = VirtualFrontier {
            $0.obeysRobots = true
            $0.delayMs = 1_000
        }
        try frontier.discover("http://a.test/1")
        _ = frontier.machine.discover(
            FrontierCandidate(
                url: try WebURL("http://a.test/late"), identity: nil, depth: 0, priority: 0,
                payload: "late"), notBefore: frontier.now.advanced(byMs: 3_600_000))
        frontier.machine.order(FrontierOrder(isDropped: true), host: "a.test")
        try frontier.discover("http://a.test/2")
        for _ in 0..<3 {
            guard case .skip(let id, .withdrawn) = frontier.next() else {
                Issue.record("a URL of a dropped host was not refused")
                return
            }
            frontier.machine.refuse(id, .withdrawn)
        }
        #expect(frontier.next() == .idle)
        #expect(frontier.machine.ledger.isBalanced && frontier.machine.ledger.filtered == 3)
        frontier.machine.order(FrontierOrder(), host: "a.test")
        try frontier.discover("http://a.test/3")
        #expect(try frontier.robots().home.href == "http://a.test/robots.txt")
    }

    @Test("include and exclude patterns filter links, but never seed URLs")
    func filter() throws {
        var frontier = VirtualFrontier()
        frontier.settings.include = [#"/docs/"#, #"\.html$"#]
        frontier.settings.exclude = ["print=1"]
        #expect(try frontier.discover("http://a.test/") == .queued)
        #expect(try frontier.discover("http://a.test/docs/1", depth: 1) == .queued)
        #expect(try frontier.discover("http://a.test/a.html", depth: 1) == .queued)
        #expect(try frontier.discover("http://a.test/other", depth: 1) == .filtered(.filter))
        #expect(try frontier.discover("http://a.test/docs/1?print=1", depth: 1) == .filtered(.filter))
        #expect(frontier.machine.ledger.isBalanced)
    }
}

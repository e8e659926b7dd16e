// Tests the limit on robots.txt fetches. A slow one must block neither its host's other origins nor a lane's
// workers.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The queue of robots.txt fetches")
struct RobotsQueueTests {
    private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

    // MARK: The machine

    @Test func `concurrent robots.txt fetches are limited, and the host that is due first goes next`() {
        var machine = RobotsQueueMachine(runningMax: 2)
        #expect(machine.readyAt == nil && machine.next(at: at(9)) == nil)
        for host in 0..<3 { machine.want(host, at: at(3 - host)) }
        #expect(machine.readyAt == at(1))
        #expect(machine.next(at: at(0)) == nil)
        #expect(machine.next(at: at(3)) == 2)
        machine.began(2)
        machine.want(2, at: nil)
        #expect(machine.next(at: at(3)) == 1)
        machine.began(1)
        machine.want(1, at: nil)
        #expect(machine.next(at: at(3)) == nil && machine.readyAt == nil, "both places are taken")
        machine.ended()
        #expect(machine.next(at: at(3)) == 0 && machine.readyAt == at(3))
        #expect(machine.running == 1)
    }

    @Test func `a host with many robots.txt fetches takes turns with other hosts`() {
        var machine = RobotsQueueMachine(runningMax: 9)
        machine.want(0, at: at(0))
        machine.want(1, at: at(0))
        machine.began(0)
        #expect(machine.next(at: at(0)) == 1)
    }

    @Test func `a host that no longer needs robots.txt leaves the robots.txt queue`() {
        var machine = RobotsQueueMachine(runningMax: 1)
        machine.want(0, at: at(0))
        machine.want(0, at: nil)
        #expect(machine.next(at: at(9)) == nil && machine.readyAt == nil)
    }

    // MARK: In the frontier

    private func frontier(_ change: (inout FrontierLimits) -> Void = { _ in }) -> VirtualFrontier {
        VirtualFrontier {
            $0.obeysRobots = true
            change(&$0)
        }
    }

    @Test func `once sent, a slow robots.txt request does not block the host's other origins`()
        throws
    {
        var frontier = frontier()
        try frontier.discover("http://a.test:81/1")
        try frontier.robots(.allowAll)
        try frontier.discover("http://a.test/1")
        frontier.advance(ms: 1_000)
        let slow = try frontier.robots()
        #expect(slow.url.href == "http://a.test/robots.txt")
        #expect(frontier.next() == .idle, "when its request leaves is not known yet, nor when the next may")
        frontier.advance(ms: 400)
        frontier.machine.robotsRequestLeft(slow, at: frontier.now)
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000), "the delay counts from there")
        frontier.advance(ms: 1_000)
        #expect(try frontier.crawl() == "http://a.test:81/1")
        frontier.advance(ms: 60_000)
        #expect(frontier.next() == .idle, "the slow origin's own pages wait")
        frontier.machine.robotsFetchEnded(slow, sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: slow.home, at: frontier.now)
        #expect(try frontier.crawl() == "http://a.test/1")
    }

    @Test
    func `without a politeness delay, a robots.txt fetch does not count against per-host concurrency`() throws
    {
        var frontier = frontier { $0.delayMs = 0 }
        for port in [80, 81, 82] { try frontier.discover("http://a.test:\(port)/1") }
        let first = try frontier.robots()
        let second = try frontier.robots()
        _ = try frontier.robots()
        frontier.machine.robotsFetchEnded(first, sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: first.home, at: frontier.now)
        let (page, _) = try frontier.fetch()
        frontier.machine.robotsFetchEnded(second, sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: second.home, at: frontier.now)
        #expect(frontier.next() == .idle, "the one place is the page's")
        frontier.machine.fetchEnded(page, sentAt: nil)
        _ = try frontier.fetch()
    }

    @Test func `at the limit of robots.txt fetches, hosts with known rules are still crawled`() throws {
        var frontier = frontier { $0.robotsFetchesMax = 2 }
        try frontier.discover("http://known.test/1")
        try frontier.robots(.allowAll)
        for host in 0..<5 { try frontier.discover("http://h\(host).test/1") }
        frontier.advance(ms: 1_000)
        let slow = [try frontier.robots(), try frontier.robots()]
        #expect(try frontier.crawl() == "http://known.test/1")
        #expect(frontier.next() == .idle)
        frontier.machine.robotsFetchEnded(slow[0], sentAt: nil)
        frontier.machine.robotsKnown(.allowAll, of: slow[0].home, at: frontier.now)
        let third = try frontier.robots()
        #expect(third.home.host == "h2.test")
        #expect(frontier.isWaiting(frontier.next(), ms: 1_000))
        frontier.advance(ms: 1_000)
        #expect(try frontier.crawl() == "http://h0.test/1")
    }

    @Test func `a robots.txt fetch that waits to retry frees its slot for other origins`() throws {
        var frontier = frontier { $0.robotsFetchesMax = 1 }
        try frontier.discover("http://a.test/1")
        var ticket = try frontier.robots()
        frontier.machine.robotsFetchEnded(ticket, sentAt: nil)
        ticket.retries = 1
        frontier.machine.enqueue(ticket, notBefore: frontier.now.advanced(byMs: 5_000))
        #expect(frontier.isWaiting(frontier.next(), ms: 5_000))
        try frontier.discover("http://b.test/1")
        try frontier.robots(.allowAll)
        frontier.advance(ms: 5_000)
        #expect(try frontier.robots() == ticket)
    }

    @Test func `a retried page whose robots.txt has expired is fetched right after the refresh`() throws {
        var frontier = frontier {
            $0.delayMs = 0
            $0.robotsTtlMs = 1_000
        }
        try frontier.discover("http://a.test/1")
        try frontier.robots(.allowAll)
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil)
        frontier.machine.retry(id, notBefore: frontier.now.advanced(byMs: 2_000))
        #expect(frontier.isWaiting(frontier.next(), ms: 2_000))
        frontier.advance(ms: 2_000)
        try frontier.robots(.allowAll)
        #expect(try frontier.fetch().id == id)
    }

    @Test func `robots.txt is not fetched once all of its host's queued URLs are skipped`() throws {
        var frontier = frontier()
        try frontier.discover("http://a.test/1")
        frontier.machine.refuseUnstarted(.budget)
        #expect(frontier.machine.skips[.budget] == 1)
        #expect(frontier.next() == .idle)
    }
}

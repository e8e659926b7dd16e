import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

@Suite struct RedirectBacklogTests {
    private let backlog = RedirectBacklog(concurrency: 1, priority: 100)
    private var frontier = VirtualFrontier { $0.delayMs = 0 }

    /// The source has two pages left, and two of its redirects wait at the store, whose slot is in use.
    init() throws {
        frontier.machine.sites.redirects = backlog
        try frontier.discover("http://store.test/0")
        _ = try frontier.fetch()
        for page in 1...2 { try redirect(from: "source.test", to: "http://store.test/\(page)?s") }
        for page in 3...4 { try frontier.discover("http://source.test/\(page)") }
    }

    private mutating func redirect(from source: String, to target: String) throws {
        let url = try WebURL(target)
        try frontier.discover(target, priority: 100)
        backlog.add(url, of: 0, from: source, at: frontier.now)
        let host = frontier.machine.hostIndex(of: try WebURL("http://\(source)/"))
        frontier.machine.hosts[host].redirectedTo = String(url.host)
    }

    private mutating func isHeld(afterSeconds seconds: Int) -> Bool {
        for _ in 0..<seconds {
            frontier.advance(ms: 1_000)
            frontier.machine.confirmRedirectTargets(at: frontier.now)
        }
        if case .wait = frontier.next() { return true }
        return false
    }

    @Test mutating func `a source waits through a long download, until a target starts`() throws {
        let isHeldAtFirst = isHeld(afterSeconds: 600)
        backlog.started(try WebURL("http://store.test/1?s"), isInOrder: true, at: frontier.now)
        let isHeldLater = isHeld(afterSeconds: 1)
        #expect(isHeldAtFirst)
        #expect(!isHeldLater)
    }

    @Test(arguments: [false, true])
    mutating func `a source does not wait for a failing or paused host`(isFailing: Bool) throws {
        let store = try WebURL("http://store.test/")
        if isFailing {
            let host = frontier.machine.hostIndex(of: store)
            frontier.machine.hosts[host].noteFailure(FetchFailure(status: 500), startedAt: frontier.now)
        } else {
            frontier.machine.block(hostOf: store, until: frontier.now.advanced(byMs: 60_000))
        }
        let isHeld = isHeld(afterSeconds: 1)
        #expect(!isHeld)
    }

    @Test mutating func `a source waits for a fast host only once that has slowed down`() throws {
        for page in 0..<20 {
            let url = try WebURL("http://store.test/quick?\(page)")
            backlog.add(url, of: 0, from: "other.test", at: frontier.now)
            backlog.started(url, isInOrder: false, at: frontier.now)
        }
        #expect(backlog.holdEnd(of: "source.test", redirectingTo: "store.test", at: frontier.now) == nil)
        let isHeld = isHeld(afterSeconds: 2)
        #expect(isHeld)
    }

    @Test mutating func `a source does not wait for a lane that confirms nothing`() throws {
        frontier.advance(ms: 3_000)
        let url = try frontier.fetch().url
        #expect(url == "http://source.test/3")
    }

    @Test mutating func `a source that waits still fetches the targets of other hosts`() throws {
        try redirect(from: "store.test", to: "http://source.test/back?s")
        let url = try frontier.fetch().url
        #expect(url == "http://source.test/back?s")
    }
}

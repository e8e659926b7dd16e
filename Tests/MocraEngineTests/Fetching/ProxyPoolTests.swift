// Tests proxy selection, and that a crawl never bypasses its proxies.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

@Suite("Proxy pool", .timeLimit(.minutes(2)))
struct ProxyPoolTests {
    private static func proxies(_ names: String...) throws -> [FetchProxy] {
        try names.map { try FetchProxy("http://\($0).test:80") }
    }

    private func take(
        _ machine: inout ProxyPoolMachine, _ host: String, _ now: LoopInstant
    ) -> (number: Int, proxy: FetchProxy, at: LoopInstant)? {
        machine.take(for: host[...], at: now)
    }

    private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

    private func options(_ change: (inout ProxyPool.Options) -> Void = { _ in }) -> ProxyPool.Options {
        var options = ProxyPool.Options()
        change(&options)
        return options
    }

    @Test func `a proxy pool spreads fetches over its proxies, and pauses one that keeps failing`() throws {
        var machine = ProxyPoolMachine(options { $0.failuresMax = 2 })
        machine.list([try Self.proxies("a", "b")])
        func turn(_ ms: Int, _ report: ProxyPoolMachine.Report) throws -> String {
            let next = try #require(take(&machine, "x.test", at(ms)))
            machine.ended(next.number, for: "x.test", report, at: at(ms))
            return String(next.proxy.host.prefix(1))
        }
        #expect(try (0..<4).map { _ in try turn(0, .answered) }.sorted() == ["a", "a", "b", "b"])
        // The failing proxy is paused after two failures in a row.
        var failures = 0
        for _ in 0..<8 {
            let next = try #require(take(&machine, "x.test", at(1)))
            let isA = next.proxy.host.hasPrefix("a")
            failures += isA ? 1 : 0
            machine.ended(next.number, for: "x.test", isA ? .failed : .answered, at: at(1))
        }
        #expect(failures == 2 && machine.wellShare(at: at(1)) == 0.5)
        #expect(machine.wellShare(at: at(300_001)) == 1)
    }

    @Test
    func `a failed fetch counts against its proxy only once another proxy has reached the same host`() throws
    {
        var machine = ProxyPoolMachine(options())
        let proxies = try Self.proxies("broken", "a", "b")
        machine.list([proxies])
        // A dead site counts against no proxy, and its attempts use all of them.
        let tried = try (0..<9).map { _ in
            let next = try #require(take(&machine, "dead.test", at(0)))
            machine.ended(next.number, for: "dead.test", .doubtful, at: at(0))
            return next.proxy
        }
        #expect(Set(tried.prefix(3)).count == 3 && machine.pauses.isEmpty)
        // Each working proxy stays busy, so the broken one always has the fewest fetches.
        var busy: [(number: Int, host: Substring)] = []
        for index in 0..<30 {
            let host = "h\(index).test"
            var next = try #require(take(&machine, host, at(60_000)))
            if next.proxy == proxies[0] {
                machine.ended(next.number, for: host[...], .doubtful, at: at(60_000))
                next = try #require(take(&machine, host, at(60_000)))
            }
            #expect(next.proxy != proxies[0])
            busy.append((next.number, host[...]))
        }
        for (number, host) in busy { machine.ended(number, for: host, .answered, at: at(61_000)) }
        #expect(machine.pauses == [proxies[0]: 1])
    }

    @Test func `when all proxies are paused, one at a time is probed`() throws {
        var machine = ProxyPoolMachine(options { $0.failuresMax = 1 })
        machine.list([try Self.proxies("a", "b")])
        for _ in 0..<2 {
            let next = try #require(take(&machine, "x.test", at(0)))
            machine.ended(next.number, for: "x.test", .failed, at: at(0))
        }
        var order: [String] = []
        for second in 0..<4 {
            let next = try #require(take(&machine, "x.test", at(second * 1_000)))
            #expect(take(&machine, "x.test", at(second * 1_000 + 999)) == nil, "it is being tried")
            order.append(next.proxy.host)
            machine.ended(
                next.number, for: "x.test", second == 3 ? .answered : .failed, at: at(second * 1_000))
            if second < 3 { #expect(take(&machine, "x.test", at(second * 1_000 + 999)) == nil) }
        }
        #expect(Array(order[..<2]) == Array(order[2...]) && Set(order).count == 2)
        #expect(take(&machine, "x.test", at(3_001))?.proxy.host == order[3], "it is well again")
        machine.list([])
        #expect(take(&machine, "x.test", at(9_000)) == nil && machine.wellShare(at: at(9)) == 0)
    }

    @Test func `proxies that differ only by user name are distinct`() throws {
        var machine = ProxyPoolMachine(options { $0.keepsHosts = true })
        machine.list([try (0..<4).map { try FetchProxy("http://user-\($0):x@gate.test:7777") }])
        let names = try (0..<100).map {
            try #require(take(&machine, "h\($0).test", at(0))).proxy.username
        }
        #expect(Set(names).count == 4)
    }

    @Test
    func `fallback proxies are used only while the preferred proxies are paused after failures`() throws {
        var machine = ProxyPoolMachine(options { $0.failuresMax = 1 })
        machine.list([try Self.proxies("cheap"), try Self.proxies("dear")])
        func turn(_ ms: Int, _ report: ProxyPoolMachine.Report) throws -> String {
            let next = try #require(take(&machine, "x.test", at(ms)))
            machine.ended(next.number, for: "x.test", report, at: at(ms))
            return next.proxy.host
        }
        #expect(try turn(0, .answered) == "cheap.test" && turn(1, .failed) == "cheap.test")
        #expect(try turn(2, .answered) == "dear.test" && turn(400_000, .answered) == "cheap.test")
    }

    @Test func `with sticky proxies, a host keeps its proxy unless that proxy is paused`() throws {
        var machine = ProxyPoolMachine(options { ($0.keepsHosts, $0.failuresMax) = (true, 1) })
        machine.list([try Self.proxies("a", "b", "c", "d")])
        func all() throws -> [String] {
            try (0..<200).map { index in
                let next = try #require(take(&machine, "h\(index).test", at(0)))
                machine.ended(next.number, for: "x.test", .unclear, at: at(0))
                return next.proxy.host
            }
        }
        let before = try all()
        #expect(try all() == before && Set(before).count == 4)
        let next = try #require(take(&machine, "h0.test", at(0)))
        machine.ended(next.number, for: "x.test", .failed, at: at(0))
        for (old, new) in zip(before, try all()) { #expect((old == new) == (old != next.proxy.host)) }
    }

    @Test func `each proxy has its own rate limit`() throws {
        var machine = ProxyPoolMachine(options { $0.rateLimit = 10 })
        machine.list([try Self.proxies("a", "b")])
        let moments = try (0..<6).map { _ in try #require(take(&machine, "x.test", at(0))).at }
        #expect(moments == [0, 0, 100, 100, 200, 200].map(at))
    }

    /// Only one of three proxies works. A request that gets a 403 through one is retried through the next.
    @Test func `a crawl moves to working proxies, and never connects directly`() async throws {
        let seen = Mutex<[String]>([])
        let downloader = FunctionDownloader(lanes: 2) { request throws(FetchError) in
            guard case .through(let proxy) = request.proxy else {
                throw FetchError(kind: .internal, code: "T", message: "without a proxy", isRetryable: false)
            }
            seen.withLock { $0.append(proxy.host) }
            if proxy.host == "broken.test" {
                throw FetchError(kind: .proxy, code: "T", message: "it is broken", isRetryable: true)
            }
            if request.url.path == "/robots.txt" { return OwnedAnswer(status: 404) }
            let links = (0..<40).map { "<a href=/\($0)>x</a>" }.joined()
            return OwnedAnswer(
                status: 200, headers: [HeaderField("Content-Type", "text/html")],
                body: request.url.path == "/" ? Array(links.utf8) : [])
        }
        let engine = try Engine(configuration: quickConfiguration { $0.crawler.requestMaxRetries = 3 })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let asked = Locked(0)
        try engine.use(
            ProxyPool(tiers: [try Self.proxies("broken")], options: options { $0.failuresMax = 1 }) {
                asked.set(asked.value + 1)
                return [try Self.proxies("broken", "good", "better")]
            })
        let summary = try await engine.run(RunOptions(), downloader: downloader, store: nil)
        #expect(summary.ledger.done == 41 && summary.errors == [:] && asked.value == 1, "\(summary.text())")
        // The pool retries the broken proxy until the refill arrives, and then prefers the less busy one. The
        // counts depend on timing, but not the order: robots.txt and the seed URL are fetched one at a time.
        let hosts = seen.withLock { $0 }
        let working = hosts.drop { $0 == "broken.test" }
        #expect(hosts.first == "broken.test" && working.count == 42, "\(hosts)")
        #expect(Set(working) == ["good.test", "better.test"], "\(hosts)")
    }
}

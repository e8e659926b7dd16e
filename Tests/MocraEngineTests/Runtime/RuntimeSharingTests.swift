import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A runtime whose runs reach `h0.test` to `h9.test` at 127.0.0.1.
private struct TestRuntime {
    struct Run {
        let engine: Engine
        let task: Task<RunSummary, any Error>

        var summary: RunSummary { get async throws { try await task.value } }

        /// Waits until the run reports a fetch in flight. That fetch may itself be waiting for another run.
        func fetches() async throws {
            let isFetching = try await eventually { await engine.progress().inFlight > 0 }
            try #require(isFetching)
        }
    }

    let folder: TemporaryDirectory
    let runtime: CrawlRuntime
    let hosts = SharedHosts()
    private let hostsFile: String

    init() throws {
        folder = try TemporaryDirectory()
        hostsFile = try folder.write("hosts", (0..<10).map { "127.0.0.1 h\($0).test\n" }.joined())
        var configuration = EngineConfiguration()
        configuration.node.dataDirectory = folder.file("data")
        runtime = try CrawlRuntime(configuration) { Issue.record($0) }
    }

    func start(
        _ urls: String..., prepare: (Engine) throws -> Void = { _ in },
        configure: (inout EngineConfiguration) -> Void = { _ in }
    ) throws -> Run {
        let engine = try Engine(
            configuration: quickConfiguration { configuration in
                configuration.node.ioThreads = 2
                configuration.download.poolSize = 64
                configuration.download.fetch.receiveBuffers = 64
                configuration.download.fetch.addressPolicy = .any
                configuration.download.fetch.hostsFile = hostsFile
                configuration.download.fetch.firstByteTimeoutMs = 300_000
                configuration.download.fetch.timeoutMs = 300_000
                configure(&configuration)
            })
        try engine.register(SiteModule(starts: try urls.map { try WebURL($0) }))
        try prepare(engine)
        var options = RunOptions()
        options.runtime = runtime
        options.sharedHosts = hosts
        options.needsOwnLoops = false
        return Run(engine: engine, task: Task { [options] in try await engine.run(options) })
    }
}

extension ScriptedOrigin {
    fileprivate var targets: [String] { requests.map(\.target) }
    fileprivate var robotsCount: Int { targets.count { $0.hasSuffix("/robots.txt") } }
    fileprivate func url(host number: Int, _ path: String) -> String {
        "http://h\(number).test:\(port)\(path)"
    }
}

@Suite("Runs share robots.txt", .timeLimit(.minutes(5)))
struct SharedRobotsTests {
    private static let rules = "User-agent: *\nDisallow: /private\n\nUser-agent: other\nDisallow: /public\n"

    private static func origin() throws -> ScriptedOrigin {
        try ScriptedOrigin { .html($0.target.hasSuffix("/robots.txt") ? rules : "<h1>Page</h1>") }
    }

    @Test("concurrent and later runs share one request for robots.txt", arguments: [200, 404])
    func concurrentAndLaterRunsMakeOneRequest(status: Int) async throws {
        let (test, isOpen) = (try TestRuntime(), Locked(false))
        let origin = try ScriptedOrigin { request in
            guard request.target == "/robots.txt" else { return .html("<h1>Page</h1>") }
            return [.awaitCondition { isOpen.value }] + .html(Self.rules, status: status)
        }
        let runs = try (0..<20).map { _ in try test.start(origin.url("/public"), origin.url("/private")) }
        try #require(try await eventually { origin.robotsCount == 1 })
        for run in runs {
            try #require(try await eventually { await run.engine.progress().ledger.queued == 2 })
        }
        isOpen.update { $0 = true }
        for run in runs { _ = try await run.summary }
        _ = try await test.start(origin.url("/public"), origin.url("/private")).summary
        #expect(origin.robotsCount == 1)
        #expect(origin.targets.count { $0 == "/public" } == 21)
        #expect(origin.targets.count { $0 == "/private" } == (status == 200 ? 0 : 21))

        await test.runtime.reload()
        _ = try await test.start(origin.url("/public")).summary
        #expect(origin.robotsCount == 2)
        await test.runtime.close()
    }

    @Test("concurrent runs follow each redirect of robots.txt only once")
    func eachRedirectIsRequestedOnce() async throws {
        let test = try TestRuntime()
        let target = try ScriptedOrigin(address: "127.0.0.2") { _ in .html(Self.rules) }
        let origin = try ScriptedOrigin { request in
            guard request.target == "/robots.txt" else { return .html("<h1>Page</h1>") }
            guard request.header("cookie") == nil else { return .redirect(to: target.url("/robots.txt")) }
            return .html("", status: 302, headers: [("Location", "/robots.txt"), ("Set-Cookie", "gate=1")])
        }
        let runs = try (0..<10).map { _ in try test.start(origin.url("/public"), origin.url("/private")) }
        for run in runs { _ = try await run.summary }
        #expect(origin.targets == ["/robots.txt", "/robots.txt"] + Array(repeating: "/public", count: 10))
        #expect(target.robotsCount == 1)
        await test.runtime.close()
    }

    @Test("another run fetches robots.txt when the run that was fetching it is cancelled")
    func anotherRunTakesOverFromACancelledOne() async throws {
        let test = try TestRuntime()
        let origin = try ScriptedOrigin { $0.index == 0 ? [.hold] : .html(Self.rules) }
        let first = try test.start(origin.url("/first"))
        try #require(try await eventually { origin.robotsCount == 1 })
        let others = try (0..<5).map { _ in try test.start(origin.url("/public")) }
        for run in others {
            try #require(try await eventually { await run.engine.progress().ledger.queued == 1 })
        }
        others[0].engine.cancel()
        #expect(try await others[0].summary.outcome == .cancelled)
        first.engine.cancel()
        for run in [first] + others { _ = try await run.summary }
        #expect(origin.targets == ["/robots.txt", "/robots.txt"] + Array(repeating: "/public", count: 4))
        await test.runtime.close()
    }

    @Test(
        "a failed fetch of robots.txt affects only the run that made it",
        arguments: [Script.html("", status: 500), [.reset]])
    func aFailureHoldsOnlyForTheRunThatMetIt(failure: Script) async throws {
        let test = try TestRuntime()
        let origin = try ScriptedOrigin { $0.index == 0 ? failure : .html(Self.rules) }
        let runs = try (0..<5).map { _ in try test.start(origin.url("/public")) }
        for run in runs { _ = try await run.summary }
        #expect(origin.targets == ["/robots.txt", "/robots.txt"] + Array(repeating: "/public", count: 4))
        await test.runtime.close()
    }

    @Test("runs with different product tokens get their own robots.txt rules")
    func eachProductTokenGetsItsOwnRules() async throws {
        let (test, origin) = (try TestRuntime(), try Self.origin())
        for agent in ["mocra/1", "other/1", "mocra/1", "other/1"] {
            let run = try test.start(
                origin.url("/public"), origin.url("/private"),
                configure: { $0.download.fetch.userAgent = agent })
            _ = try await run.summary
        }
        #expect(
            origin.targets == ["/robots.txt", "/public", "/robots.txt", "/private", "/public", "/private"])
        await test.runtime.close()
    }

    @Test("runs with different proxies or TLS settings do not share robots.txt")
    func proxiesAndConnectionSettingsDoNotMix() async throws {
        let (test, origin, proxy) = (try TestRuntime(), try Self.origin(), try Self.origin())
        let address = try FetchProxy("127.0.0.1:\(proxy.port)", isTrusted: true)
        let (url, pools) = (origin.url("/public"), [ProxyPool([address]), ProxyPool([address])])
        for _ in 0..<2 {
            _ = try await test.start(url).summary
            _ = try await test.start(url, configure: { $0.download.fetch.verifyTLS = false }).summary
            _ = try await test.start(url, configure: { $0.download.fetch.proxy = .init(address) }).summary
            for pool in pools { _ = try await test.start(url, prepare: { try $0.use(pool) }).summary }
            #expect(origin.robotsCount == 2)
            #expect(proxy.robotsCount == 3)
        }
        await test.runtime.close()
    }

    @Test("a run with WARC output fetches robots.txt itself, bypassing the shared cache, to archive it")
    func aRunWithAnArchiveRecordsTheFileItself() async throws {
        let (test, origin) = (try TestRuntime(), try Self.origin())
        let path = test.folder.file("pages.warc")
        _ = try await test.start(origin.url("/public")).summary
        _ = try await test.start(origin.url("/public"), prepare: { try $0.add(WARCSink(path: path)) }).summary
        #expect(origin.robotsCount == 2)
        #expect(try readText(path).contains("Disallow: /private"))
        await test.runtime.close()
    }

    @Test("a run with a shorter TTL fetches a cached robots.txt again")
    func aRunWithAShorterTTLFetchesAgain() async throws {
        let (test, origin) = (try TestRuntime(), try Self.origin())
        _ = try await test.start(origin.url("/public")).summary
        let expiry = LoopInstant.now().advanced(byMs: 1_001)
        try #require(try await eventually { LoopInstant.now() > expiry })
        _ = try await test.start(origin.url("/public")).summary
        #expect(origin.robotsCount == 1)
        _ = try await test.start(origin.url("/public"), configure: { $0.politeness.robotsTtlMs = 1_000 })
            .summary
        #expect(origin.robotsCount >= 2)
        await test.runtime.close()
    }
}

@Suite("Runs share per-IP limits", .timeLimit(.minutes(5)))
struct SharedAddressTests {
    private func limit(_ configuration: inout EngineConfiguration) {
        configuration.politeness.robots = .ignore
        configuration.politeness.perHostConcurrency = 1
        configuration.politeness.perAddressConcurrency = 2
    }

    @Test("concurrent runs take turns within one IP address's concurrency limit")
    func runsTakeTurnsWithinTheConcurrencyLimitOfAnIPAddress() async throws {
        let (test, released, early) = (try TestRuntime(), Locked(0), Locked(0))
        let origin = try ScriptedOrigin { request in
            if request.index >= released.value + 2 { early.update { $0 += 1 } }
            return [.awaitCondition { request.index < released.value }] + .html("<h1>Page</h1>")
        }
        // The first run could keep both slots busy.
        var runs = [
            try test.start(
                origin.url(host: 0, "/big1"), origin.url(host: 0, "/big2"), origin.url(host: 1, "/big3"),
                origin.url(host: 1, "/big4"), configure: limit)
        ]
        try #require(try await eventually { origin.requests.count == 2 })
        for number in 2..<6 {
            runs.append(try test.start(origin.url(host: number, "/\(number)"), configure: limit))
            try await runs[number - 1].fetches()
        }
        let elsewhere = try ScriptedOrigin(address: "127.0.0.2") { _ in .html("<h1>Page</h1>") }
        #expect(try await test.start(elsewhere.url(), configure: limit).summary.progress.ledger.done == 1)
        for count in 1...8 {
            released.update { $0 = count }
            try #require(try await eventually { origin.requests.count >= min(8, count + 2) })
        }
        for run in runs { _ = try await run.summary }
        #expect(early.value == 0)
        #expect(origin.targets[2..<6] == ["/2", "/3", "/4", "/5"])
        await test.runtime.close()
    }

    /// A leased page must not count against other runs until its request is sent.
    @Test("pages that wait for a busy host do not use up the fetch slots of its IP address")
    func pagesThatWaitForTheirHostLeaveTheAddressToOthers() async throws {
        let test = try TestRuntime()
        let origin = try ScriptedOrigin { $0.target == "/held" ? [.hold] : .html("<h1>Page</h1>") }
        let waiting = try (0..<3).map { _ in try test.start(origin.url(host: 0, "/held"), configure: limit) }
        for run in waiting { try await run.fetches() }
        #expect(try await test.start(origin.url(host: 1, "/"), configure: limit).summary.ledger.done == 1)
        for run in waiting {
            run.engine.cancel()
            _ = try await run.summary
        }
        await test.runtime.close()
    }

    @Test("cancelled and failed fetches free their slots in an IP address's concurrency limit")
    func cancelledAndFailedFetchesFreeTheirSlots() async throws {
        let (test, arrived) = (try TestRuntime(), Locked(0))
        let origin = try ScriptedOrigin { request in
            if request.target == "/held" { return [.hold] }
            if request.target == "/failing" { return [.reset] }
            arrived.update { $0 += 1 }
            return [.awaitCondition { arrived.value == 2 }] + .html("<h1>Page</h1>")
        }
        let held = try test.start(
            origin.url(host: 0, "/held"), origin.url(host: 1, "/held"), configure: limit)
        try #require(try await eventually { origin.requests.count == 2 })
        let waiting = try test.start(origin.url(host: 2, "/never"), configure: limit)
        let failing = try test.start(origin.url(host: 3, "/failing"), configure: limit)
        for run in [waiting, failing] { try await run.fetches() }
        for run in [waiting, held] {
            run.engine.cancel()
            #expect(try await run.summary.outcome == .cancelled)
        }
        _ = try await failing.summary
        // Neither page is served until both are in flight.
        let last = try test.start(
            origin.url(host: 4, "/pair"), origin.url(host: 5, "/pair"), configure: limit)
        try #require(try await eventually { arrived.value == 2 })
        _ = try await last.summary
        #expect(origin.targets == ["/held", "/held", "/failing", "/pair", "/pair"])
        await test.runtime.close()
    }

    @Test("stopping a run leaves queued a page that was waiting for its IP address's concurrency limit")
    func aStopLeavesWaitingPagesQueued() async throws {
        let test = try TestRuntime()
        let origin = try ScriptedOrigin { _ in [.hold] }
        let held = try test.start(
            origin.url(host: 0, "/held"), origin.url(host: 1, "/held"), configure: limit)
        try #require(try await eventually { origin.requests.count == 2 })
        let waiting = try test.start(origin.url(host: 2, "/never"), configure: limit)
        try await waiting.fetches()
        waiting.engine.stop()
        let summary = try await waiting.summary
        #expect(summary.outcome == .stopped && summary.ledger.queued == 1 && origin.requests.count == 2)
        held.engine.cancel()
        _ = try await held.summary
        await test.runtime.close()
    }

    @Test("Retry-After also delays pages that were already waiting for their IP address's limit")
    func retryAfterHoldsForPagesThatWaitForTheAddress() async throws {
        let (test, mayRespond) = (try TestRuntime(), Locked(false))
        let origin = try ScriptedOrigin { request in
            if request.target == "/held" { return [.hold] }
            return [.awaitCondition { mayRespond.value }]
                + .html("", status: 429, headers: [("Retry-After", "600")])
        }
        let held = try test.start(origin.url(host: 0, "/held"), configure: limit)
        try #require(try await eventually { origin.requests.count == 1 })
        let run = try test.start(
            origin.url(host: 1, "/a"), origin.url(host: 1, "/b"),
            configure: {
                limit(&$0)
                $0.politeness.perHostConcurrency = 2
                $0.crawler.requestMaxRetries = 1
            })
        try #require(
            try await eventually { await run.engine.progress().inFlight == 2 && origin.requests.count == 2 })
        mayRespond.set(true)
        try #require(try await eventually { await run.engine.progress().inFlight == 0 })
        #expect(origin.requests.count == 2)
        for run in [held, run] {
            run.engine.cancel()
            _ = try await run.summary
        }
        await test.runtime.close()
    }

    @Test("Retry-After also delays pages that were already waiting for the connection pool")
    func retryAfterHoldsForPagesThatWaitForThePool() async throws {
        let (test, mayRespond) = (try TestRuntime(), Locked(false))
        let origin = try ScriptedOrigin { request in
            if request.target.hasPrefix("/held") { return [.hold] }
            return [.awaitCondition { mayRespond.value }]
                + .html("", status: 429, headers: [("Retry-After", "600")])
        }
        func configure(_ configuration: inout EngineConfiguration) {
            configuration.politeness.robots = .ignore
            configuration.politeness.perAddressConcurrency = 16
            configuration.node.ioThreads = 1
            configuration.download.poolSize = 4
            configuration.crawler.requestMaxRetries = 1
        }
        let held = try test.start(
            origin.url(host: 0, "/held1"), origin.url(host: 0, "/held2"), origin.url(host: 0, "/held3"),
            origin.url(host: 0, "/held4"), configure: configure)
        try #require(try await eventually { origin.requests.count == 4 })
        // The pool's reserve lets two of these start.
        let run = try test.start(
            origin.url(host: 1, "/a"), origin.url(host: 1, "/b"), origin.url(host: 1, "/c"),
            configure: configure)
        try #require(
            try await eventually { await run.engine.progress().inFlight == 3 && origin.requests.count == 6 })
        mayRespond.set(true)
        try #require(try await eventually { await run.engine.progress().inFlight == 0 })
        #expect(origin.requests.count == 6)
        for run in [held, run] {
            run.engine.cancel()
            _ = try await run.summary
        }
        await test.runtime.close()
    }

    @Test("a resumed run applies a host's stored Retry-After to all runs in the process")
    func aResumedRunSharesItsStoredRetryAfter() async throws {
        let origin = try ScriptedOrigin { _ in .html("", status: 429, headers: [("Retry-After", "600")]) }
        let state = try TemporaryDirectory()
        // With a store of its own, the run can move to the second runtime.
        try RocksDBStore(path: state.file("store")).close()
        for _ in 0..<2 {
            // A new runtime has no state in memory, like a restarted node.
            let test = try TestRuntime()
            let run = try test.start(
                origin.url(host: 0, "/"),
                configure: {
                    limit(&$0)
                    $0.crawler.requestMaxRetries = 1
                    $0.channel.backend = .rocksdb
                    $0.store.diskReserveBytes = 0
                    $0.node.dataDirectory = state.path
                })
            #expect(try await eventually { test.hosts.blockedUntil("h0.test") != nil })
            run.engine.stop()
            _ = try await run.summary
            await test.runtime.close()
        }
        #expect(origin.requests.count == 1)
    }

    @Test func theDelayPerIPAddressHoldsAcrossConcurrentRuns() async throws {
        let test = try TestRuntime()
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let start = monotonicNanoseconds()
        let runs = try (0..<4).map { number in
            try test.start(
                origin.url(host: number, "/"),
                configure: {
                    limit(&$0)
                    $0.politeness.perAddressDelayMs = 400
                })
        }
        for run in runs { _ = try await run.summary }
        // This checks only a lower bound, so a slow machine cannot fail it.
        #expect(monotonicNanoseconds() - start >= 1_200_000_000)
        #expect(origin.requests.count == 4)
        await test.runtime.close()
    }
}

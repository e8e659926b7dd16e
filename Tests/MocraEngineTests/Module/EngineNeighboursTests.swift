// Tests that one module's options and failures do not affect other modules in the engine.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Visits numbered pages of one host, all at once.
private struct Left: Spider {
    struct Failed: Error {}

    static let name = "left"
    var options = ModuleOptions()
    var count = 40
    var fails = false
    var change: @Sendable (inout Request) -> Void = { _ in }

    var start: [Request] {
        (0..<count).map { number in
            var request = Request(page("left", number))
            change(&request)
            return request
        }
    }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        if fails { throw Failed() }
        output.emit("left \(page.url.path)")
    }
}

private struct Right: Spider {
    static let name = "right"
    var options = ModuleOptions()
    var start: [Request] { (0..<40).map { Request(page("right", $0)) } }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit("right \(page.url.path)")
    }
}

private func page(_ side: String, _ number: Int) -> WebURL {
    do {
        return try WebURL("http://a.test/\(side)/\(number)")
    } catch {
        preconditionFailure("\(error)")
    }
}

@Suite("Engine: modules beside one another", .timeLimit(.minutes(5)))
struct EngineNeighboursTests {
    private func site() -> FakeSite {
        let site = FakeSite()
        for number in 0..<40 {
            for side in ["left", "right"] { site.set("http://a.test/\(side)/\(number)", .page()) }
        }
        return site
    }

    private func run(
        _ left: Left, _ right: Right? = Right(), _ site: FakeSite, lanes: Int = 1, store: MemoryStore? = nil,
        _ options: RunOptions = RunOptions(), _ change: (inout EngineConfiguration) -> Void = { _ in },
        stopsWhen isDone: (@Sendable () -> Bool)? = nil
    ) async throws -> (summary: RunSummary, left: Int, right: Int) {
        let engine = try Engine(configuration: quickConfiguration(change))
        try engine.register(left)
        if let right { try engine.register(right) }
        let sink = KeepingSink()
        try engine.add(sink)
        let downloader = FakeDownloader(site, lanes: lanes)
        let stopper = Task {
            if let isDone, try await eventually(isDone) { engine.stop() }
        }
        defer { stopper.cancel() }
        let summary =
            if let store {
                try await engine.run(options, downloader: downloader, store: Reopened(store))
            } else {
                try await engine.crawl(options, downloader: downloader)
            }
        let lines = sink.lines
        return (
            summary, lines.count { $0.contains("left /") },
            lines.count { $0.contains("right /") }
        )
    }

    @Test func `each module has its own robots.txt policy`() async throws {
        let site = site()
        site.set("http://a.test/robots.txt", .text("User-agent: *\nDisallow: /left\nDisallow: /right/3"))
        let free = ModuleOptions(robots: .ignore)
        let one = try await run(Left(options: free), Right(), site, lanes: 2)
        #expect(one.left == 40 && one.right == 29 && one.summary.ledger.isBalanced)
        let other = try await run(Left(options: ModuleOptions(robots: .obey)), Right(), site) {
            $0.politeness.robots = .ignore
        }
        #expect(other.left == 0 && other.right == 40 && other.summary.skips[.robots] == 40)
    }

    @Test(arguments: [false, true])
    func `a module that reaches its error limit stops while others continue, and can be resumed`(isKept: Bool)
        async throws
    {
        let store = isKept ? MemoryStore() : nil
        let site = site()
        let options = ModuleOptions(maxErrors: 5)
        let broken = try await run(Left(options: options, fails: true), Right(), site, lanes: 2, store: store)
        #expect(broken.right == 40 && broken.left == 0)
        #expect(broken.summary.outcome == .limited(.moduleMaxErrors))
        let failed = broken.summary.errors[.parse, default: 0]
        #expect((5..<20).contains(failed) && broken.summary.ledger.queued == 40 - failed, "\(failed)")
        #expect(broken.summary.notices.contains { $0.message.contains("module \"left\"") })
        guard isKept else { return }
        let mended = try await run(Left(options: options), Right(), site, lanes: 2, store: store)
        #expect(mended.left == 40 - failed && mended.summary.outcome == .completed)
    }

    @Test func `a rate-limited module does not hold up another module`() async throws {
        let site = site()
        // The rate-limited module alone would take 80 s.
        let result = try await run(
            Left(options: ModuleOptions(rateLimit: 0.5)), Right(), site,
            RunOptions(), { $0.politeness.perHostConcurrency = 1 },
            stopsWhen: {
                site.urls.count { $0.contains("/right/") } == 40
                    && site.urls.contains { $0.contains("/left/") }
            })
        #expect(result.right == 40 && (1..<20).contains(result.left), "\(result.left)")
        #expect(result.summary.outcome == .stopped)
        #expect(result.summary.ledger.queued == 40 - result.left && result.summary.ledger.isBalanced)
    }

    @Test func `a rate-limited module does not keep a run past its time limit`() async throws {
        let slow = Left(options: ModuleOptions(rateLimit: 0.5))
        let result = try await run(slow, Right(), site(), RunOptions(maxTimeMs: 1_000)) {
            $0.politeness.perHostConcurrency = 1
        }
        #expect(result.summary.outcome == .limited(.maxTime) && result.left < 20, "\(result.left)")
        #expect(result.summary.ledger.isBalanced)
    }

    @Test func `a module's rate limit holds when many pages are queued`() async throws {
        let started = LoopInstant.now()
        let result = try await run(Left(options: ModuleOptions(rateLimit: 20)), nil, site())
        let ms = started.milliseconds(to: .now())
        #expect(result.left == 40 && ms >= 1_950, "\(ms) ms")
    }

    @Test(arguments: [false, true])
    func `pages that wait for a module's rate limit count against max_pages only when fetched`(isKept: Bool)
        async throws
    {
        let store = isKept ? MemoryStore() : nil
        var fetched = 0
        for limit in [6, 12] {
            let result = try await run(
                Left(options: ModuleOptions(rateLimit: 10)), nil, site(), store: store
            ) { $0.frontier.maxPages = limit }
            fetched += result.left
            #expect(result.summary.outcome == .limited(.maxPages) && result.summary.ledger.isBalanced)
            #expect(fetched == (isKept ? limit : fetched) && result.left >= 6, "\(result.left)")
        }
    }

    @Test func `a stopped module's queued pages do not use up their host's page limit`() async throws {
        let result = try await run(
            Left(options: ModuleOptions(maxErrors: 2), fails: true), Right(), site(), store: MemoryStore()
        ) { $0.frontier.maxPagesPerHost = 60 }
        #expect(result.right == 40 && result.summary.skips.isEmpty, "\(result.summary.skips)")
        #expect(result.summary.ledger.queued + result.summary.ledger.dead == 40)
    }

    @Test func `requests with the same idempotency key are fetched once`() async throws {
        let site = site()
        let left = Left { request in request.idempotencyKey = "page \(request.url.path.utf8.count)" }
        // The page numbers have one or two digits, which gives two distinct keys.
        #expect(try await run(left, nil, site).left == 2)
        let posts = Left(count: 3) { request in
            request.method = "POST"
            request.idempotencyKey = "order" + request.url.path
        }
        #expect(try await run(posts, nil, site).left == 3)
        let keys = site.visits.filter { $0.request.method == "POST" }.flatMap(\.request.headers)
            .filter { $0.name == "Idempotency-Key" }.map(\.value)
        #expect(keys.sorted() == ["order/left/0", "order/left/1", "order/left/2"])
    }

    @Test func `each module has its own proxies, and robots.txt goes through one of them`() async throws {
        let site = site()
        let pool = ProxyPool([try FetchProxy("http://proxy.test:8080")])
        _ = try await run(Left(options: ModuleOptions(proxyPool: pool)), Right(), site)
        #expect(site.visits.count == 81)
        for visit in site.visits {
            let isThrough = if case .through = visit.request.proxy { true } else { false }
            #expect(isThrough == !visit.url.contains("right"), "\(visit.url)")
        }
    }
}

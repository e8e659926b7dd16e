// Tests how runs start and end: limits, stopping, cancellation, failing sinks and modules that throw.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A spider for an endless site, where every page links to two more.
private struct Endless: Spider {
    static let name = "endless"
    var start: [Request] { ["http://a.test/1"] }
    var options: ModuleOptions { ModuleOptions(scope: .any) }
    let parsed: Locked<Int>

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        parsed.set(parsed.value + 1)
        output.emit(page.url.href)
        let number = page.url.path.dropFirst()
        for digit in ["0", "1"] { output.follow(try Request("http://a\(digit).test/\(number)\(digit)")) }
    }
}

/// Serves a tree of pages that is too deep for a test to finish.
private final class EndlessDownloader: Downloader {
    let site = FakeSite()
    let inner: FakeDownloader

    init(lanes: Int) {
        var paths = ["1"]
        for _ in 0..<11 {
            for host in ["a", "a0", "a1"] {
                for path in paths { site.set("http://\(host).test/\(path)", .page()) }
            }
            paths = paths.flatMap { [$0 + "0", $0 + "1"] }
        }
        inner = FakeDownloader(site, lanes: lanes)
    }

    var lanes: [FakeLane] { inner.lanes }
    func shutdown() async { await inner.shutdown() }
}

@Suite("Engine: beginning and end", .timeLimit(.minutes(10)))
struct EngineLifeTests {
    private func endless(
        lanes: Int, options: RunOptions = RunOptions(),
        _ change: (inout EngineConfiguration) -> Void = { _ in },
        meanwhile: @Sendable @escaping (Engine, Locked<Int>) async throws -> Void = { _, _ in }
    ) async throws -> (summary: RunSummary, site: FakeSite) {
        let engine = try Engine(
            configuration: quickConfiguration { configuration in
                configuration.politeness.robots = .ignore
                change(&configuration)
            })
        let parsed = Locked(0)
        try engine.register(Endless(parsed: parsed))
        let downloader = EndlessDownloader(lanes: lanes)
        let other = Task { try await meanwhile(engine, parsed) }
        let summary = try await engine.crawl(options, downloader: downloader)
        try await other.value
        return (summary, downloader.site)
    }

    @Test(arguments: [1, 2, 4])
    func `a crawl with max_pages fetches exactly that many pages`(lanes: Int) async throws {
        let (summary, site) = try await endless(lanes: lanes) { $0.frontier.maxPages = 57 }
        #expect(site.visits.count == 57)
        #expect(summary.pages == 57 && summary.outcome == .limited(.maxPages))
        #expect(summary.ledger.done == 57 && summary.ledger.isBalanced)
        // A persistent run keeps the rest queued for a resume with a larger budget.
        #expect(testStore == nil ? summary.ledger.queued == 0 : summary.ledger.filtered == 0)
        #expect(summary.skips[.budget, default: 0] == summary.ledger.filtered)
    }

    @Test func `a crawl ends at max_pages without waiting out its hosts' politeness delays`() async throws {
        // The delay is longer than the suite's time limit.
        let (summary, _) = try await endless(lanes: 2) {
            $0.frontier.maxPages = 3
            $0.politeness.delayMs = 3_600_000
        }
        #expect(summary.pages == 3 && summary.outcome == .limited(.maxPages))
    }

    @Test func `a crawl with exactly max_pages pages ends as completed`() async throws {
        let site = FakeSite(["http://a.test/": .page(["/1"])])
        let crawled = try await crawl(site, from: ["http://a.test/"]) { $0.frontier.maxPages = 2 }
        #expect(crawled.summary.outcome == .completed && crawled.items.count == 2)
    }

    @Test func `a crawl is completed if the last of its max_pages becomes a dead letter`() async throws {
        struct Failing: Middleware, Error {
            func response(_: borrowing Response, _: MiddlewarePlace) async throws -> MiddlewareVerdict {
                throw self
            }
        }
        let engine = try Engine(configuration: quickConfiguration { $0.frontier.maxPages = 1 })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.use(Failing())
        let summary = try await engine.crawl(
            downloader: FakeDownloader(FakeSite(["http://a.test/": .page()])))
        #expect(summary.outcome == .completed && summary.ledger.dead == 1)
    }

    @Test(arguments: [1, 3])
    func `stopping a crawl finishes the fetches in flight and leaves the other URLs queued`(lanes: Int)
        async throws
    {
        let (summary, site) = try await endless(
            lanes: lanes,
            meanwhile: { (engine, parsed) async throws in
                #expect(try await eventually { parsed.value > 20 })
                engine.stop()
                engine.stop()
            })
        #expect(summary.outcome == .stopped)
        #expect(summary.ledger.leased == 0 && summary.ledger.queued > 0 && summary.ledger.isBalanced)
        #expect(summary.pages == site.visits.count, "what was begun was not finished")
        // While one lane's thread is delayed, another can reach the site's last level, whose links are 404s.
        #expect(summary.items == summary.statusClasses[2] && summary.items > 20)
    }

    @Test func `max_time ends a crawl and leaves the rest queued`() async throws {
        let site = FakeSite(["http://a.test/": .page((0..<500).map { "/\($0)" })])
        let crawled = try await crawl(site, from: ["http://a.test/"], options: RunOptions(maxTimeMs: 150)) {
            $0.politeness.delayMs = 20
        }
        #expect(crawled.summary.outcome == .limited(.maxTime))
        #expect(crawled.summary.ledger.queued > 0 && crawled.summary.ledger.leased == 0)
    }

    @Test(arguments: [1, 2])
    func `cancelling a crawl aborts hung fetches and requeues their pages`(lanes: Int)
        async throws
    {
        var hanging = FakeAnswer.page()
        hanging.hangs = true
        let site = FakeSite([
            "http://a.test/": .page(["/h1", "/h2"]), "http://a.test/h1": hanging, "http://a.test/h2": hanging,
            "http://b.test/robots.txt": hanging,
        ])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/"), try WebURL("http://b.test/")]))
        let run = Task { try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes)) }
        #expect(try await eventually { site.urls.count == 5 })
        #expect(try await eventually { await engine.progress().inFlight == 3 })
        engine.cancel()
        let summary = try await run.value
        #expect(summary.outcome == .cancelled)
        // The hung pages are queued again, as is the page whose robots.txt hung.
        #expect(summary.ledger.queued == 3 && summary.ledger.leased == 0 && summary.ledger.done == 1)
        #expect(summary.ledger.isBalanced)
    }

    @Test func `cancelling the Swift task that runs an engine cancels the crawl`() async throws {
        var hanging = FakeAnswer.page()
        hanging.hangs = true
        let site = FakeSite(["http://a.test/": hanging])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let run = Task { try await engine.crawl(downloader: FakeDownloader(site)) }
        #expect(try await eventually { site.count("http://a.test/") == 1 })
        run.cancel()
        #expect(try await run.value.outcome == .cancelled)
    }

    @Test func `an engine that is stopped before it runs fetches nothing`() async throws {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        engine.stop()
        let site = FakeSite()
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
        #expect(summary.outcome == .stopped && site.visits.isEmpty)
    }

    @Test func `an engine refuses to run without a module, or to run a second time`() async throws {
        let engine = try Engine(configuration: quickConfiguration())
        await #expect(throws: EngineError.noModules) {
            try await engine.crawl(downloader: FakeDownloader(FakeSite()))
        }
        try engine.register(SiteModule(starts: []))
        let summary = try await engine.crawl(downloader: FakeDownloader(FakeSite()))
        #expect(summary.outcome == .completed && summary.ledger == LedgerCounts())
        await #expect(throws: EngineError.alreadyRun) {
            try await engine.crawl(downloader: FakeDownloader(FakeSite()))
        }
        #expect(throws: EngineError.alreadyRun) { try engine.register(SiteModule(starts: [])) }
        #expect(throws: EngineError.alreadyRun) { try engine.add(KeepingSink()) }
    }

    // MARK: Sinks

    @Test(arguments: [1, 2]) func `a sink that fails ends the run with its error`(lanes: Int) async throws {
        let failure = SinkError.diskFull(path: "items.jsonl")
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(KeepingSink(failure: failure))
        let site = FakeSite(["http://a.test/": .page(["/1", "/2"])])
        await #expect(throws: EngineError.sink(failure)) {
            try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes))
        }
        let progress = await engine.progress()
        // In a persistent run the pages count as done, and their items wait in the outbox.
        #expect((progress.ledger.done == 0) == (testStore == nil) && progress.ledger.isBalanced)
    }

    @Test func `a full disk ends the run with an error that names the file`() async throws {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(JSONLinesSink(path: "/dev/full"))
        let site = FakeSite(["http://a.test/": .page(["/1", "/2"])])
        await #expect(throws: EngineError.sink(.diskFull(path: "/dev/full"))) {
            try await engine.crawl(downloader: FakeDownloader(site))
        }
    }

    /// The write fails before, while or after the commit is queued.
    @Test func `a sink's commit after a failed write throws the write's error`() async throws {
        for _ in 0..<500 {
            let sink = try JSONLinesSink(path: "/dev/full")
            await #expect(throws: SinkError.diskFull(path: "/dev/full")) {
                try await sink.write(ItemBatch(lines: Array("1\n".utf8), count: 1))
                _ = try await sink.commit()
            }
        }
    }

    @Test func `a file sink with a queue capacity of two loses no item`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("items.jsonl")
        let site = FakeSite(["http://a.test/": .page((0..<300).map { "/\($0)" })])
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.perHostConcurrency = 64 })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(JSONLinesSink(path: path, capacity: 2))
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
        let lines = try readText(path).split(separator: "\n")
        #expect(lines.count == 301 && summary.items == 301)
        #expect(lines.allSatisfy { $0.hasPrefix("{\"url\":\"http://a.test/") && $0.hasSuffix("Z\"}") })
    }

    // MARK: Politeness, in real time

    @Test(arguments: [1, 2, 4])
    func `two requests to one host are never closer than the politeness delay`(lanes: Int)
        async throws
    {
        let site = FakeSite()
        var starts: [String] = []
        for host in ["a", "b", "c"] {
            starts.append("http://\(host).test/")
            site.set("http://\(host).test/", .page((0..<6).map { "/\($0)" } + ["http://\(host).test:81/"]))
            site.set("http://\(host).test/3", .redirect(302, "/4"))
        }
        let crawled = try await crawl(site, from: starts, lanes: lanes) {
            $0.politeness.delayMs = 25
            $0.politeness.perHostConcurrency = 1
        }
        #expect(crawled.items.count == 24)
        for host in ["a.test", "b.test", "c.test"] {
            let times = site.visits.filter { $0.host == host }.map(\.at)
            #expect(times.count == 10, "eight pages and two robots.txt")
            for (earlier, later) in zip(times, times.dropFirst()) {
                #expect(later >= earlier.advanced(byMs: 25))
            }
        }
    }
}

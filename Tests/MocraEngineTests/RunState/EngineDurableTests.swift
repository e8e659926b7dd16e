// Tests that persistent runs resume after an abort without losing or duplicating pages.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: a run that is kept", .timeLimit(.minutes(10)))
struct EngineDurableTests {
    private static let pages = 60

    /// Linked pages, of which some recover after a failure and one is missing.
    private func web(delayMs: Int = 0) -> (site: FakeSite, urls: Set<String>) {
        let site = FakeSite()
        var urls: Set<String> = []
        for host in 0..<3 {
            for page in 0..<Self.pages {
                let url = "http://h\(host).test/\(page)"
                urls.insert(url)
                var answer = FakeAnswer.page(
                    [
                        "/\((page + 1) % Self.pages)", "/\((page * 2) % Self.pages)",
                        "http://h\((host + 1) % 3).test/\((page + 7) % Self.pages)", "http://else.invalid/",
                    ], title: "page \(page)")
                answer.delayMs = delayMs
                if page % 10 == 3 {
                    site.set(url, .status(503, [HeaderField("Retry-After", "0")]), answer)
                } else {
                    site.set(url, answer)
                }
            }
        }
        return (site, urls)
    }

    private func engine(
        _ starts: [String], _ sinks: [any Sink], _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) throws -> Engine {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.crawler.requestMaxRetries = 3
                change(&$0)
            })
        try engine.register(
            SiteModule(
                starts: try starts.map { try WebURL($0) },
                allowedHosts: [try HostPattern("*.test")]))
        for sink in sinks { try engine.add(sink) }
        return engine
    }

    private func urls(in path: String) throws -> [String] {
        let text = try String(contentsOfFile: path, encoding: .utf8)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try text.split(separator: "\n").map {
            try decoder.decode(CrawledItem.self, from: Data($0.utf8)).url
        }
    }

    @Test(arguments: [1, 3]) func `a repeatedly aborted crawl writes every page once`(lanes: Int)
        async throws
    {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/items.jsonl"
        let (site, urls) = web(delayMs: 1)
        let store = MemoryStore()
        var runs = 0
        var run: RunIdentifier?
        while true {
            runs += 1
            try #require(runs < 200)
            let engine = try engine(["http://h0.test/0"], [JSONLinesSink(path: path)])
            let wanted = site.visits.count + 5 + runs
            // Each run is aborted after a few more requests, so the aborts fall throughout the crawl.
            let breaker = Task {
                _ = try await eventually { site.visits.count >= wanted }
                engine.cancel()
            }
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
            breaker.cancel()
            #expect(summary.ledger.isBalanced && summary.ledger.leased == 0)
            if let run { #expect(summary.run == run, "another run went on") }
            run = summary.run
            if summary.outcome == .completed {
                #expect(summary.ledger.done == urls.count)
                #expect(summary.ledger.queued == 0)
                #expect(summary.skips == [.scope: 1])
                #expect(summary.items == urls.count)
                #expect(summary.pages == urls.count)
                break
            }
            #expect(summary.outcome == .cancelled)
        }
        #expect(runs > 3)
        let lines = try self.urls(in: path)
        #expect(Set(lines) == urls)
        #expect(lines.count == urls.count, "an item came twice")
    }

    @Test func `a crawl that stopped at its page limit fetches the rest on resume`() async throws {
        let (site, urls) = web()
        let store = MemoryStore()
        let sink = KeepingSink()
        let first = try engine(["http://h0.test/0"], [sink]) { $0.frontier.maxPages = 20 }
        let limited = try await first.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: 2), store: Reopened(store))
        #expect(limited.outcome == .limited(.maxPages))
        // Some of the twenty pages are waiting for a retry.
        #expect((1...20).contains(limited.ledger.done))
        #expect(limited.ledger.queued > 0 && limited.ledger.isBalanced)
        let rest = KeepingSink()
        let second = try engine(["http://h0.test/0"], [rest])
        let whole = try await second.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: 2), store: Reopened(store))
        #expect(whole.outcome == .completed && whole.ledger.done == urls.count)
        #expect(sink.lines.count + rest.lines.count == urls.count)
        // The crawl is complete, so a third run has nothing to fetch.
        let third = try engine(["http://h0.test/0"], [KeepingSink()])
        let visits = site.visits.count
        let empty = try await third.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(empty.outcome == .completed && empty.ledger == whole.ledger)
        #expect(site.visits.count == visits)
    }

    /// More links than fit in the smallest memory budget, on few hosts or on many.
    @Test(arguments: TestSize.pick([2], full: [1, 2]), [2, 600])
    func `a frontier that outgrows its memory budget spills to disk and loses no URL`(lanes: Int, hosts: Int)
        async throws
    {
        let site = FakeSite()
        var urls: Set<String> = []
        for host in 0..<hosts {
            let links = (1..<(hosts == 2 ? 600 : 4)).map { "/\($0)" }
            let others = host == 0 ? (1..<hosts).map { "http://h\($0).test/" } : []
            site.set("http://h\(host).test/", .page(links + others))
            urls.insert("http://h\(host).test/")
            for link in links {
                site.set("http://h\(host).test\(link)", .page(["\(link)/more"]))
                site.set("http://h\(host).test\(link)/more", .page())
                urls.formUnion(["http://h\(host).test\(link)", "http://h\(host).test\(link)/more"])
            }
        }
        let store = MemoryStore()
        let (begun, rest) = (KeepingSink(), KeepingSink())
        let change = { (configuration: inout EngineConfiguration) in
            configuration.frontier.memoryBudgetMb = 1
        }
        let first = try engine(["http://h0.test/"], [begun]) {
            change(&$0)
            $0.frontier.maxPages = 700
        }
        _ = try await first.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
        let second = try engine(["http://h0.test/"], [rest], change)
        let summary = try await second.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
        #expect(summary.outcome == .completed && summary.ledger.done == urls.count)
        #expect(site.visits.count == urls.count && begun.lines.count + rest.lines.count == urls.count)
    }

    @Test func `after a resume, each previously crawled host waits a full politeness delay`() async throws {
        let (site, _) = web()
        let store = MemoryStore()
        let first = try engine(["http://h0.test/0"], [KeepingSink()]) { $0.frontier.maxPages = 3 }
        _ = try await first.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        let visits = site.visits.count
        let begun = LoopInstant.now()
        let second = try engine(["http://h0.test/0"], [KeepingSink()]) {
            $0.politeness.delayMs = 300
            $0.politeness.perHostConcurrency = 1
            $0.frontier.maxPages = 5
        }
        _ = try await second.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        let later = site.visits.dropFirst(visits)
        #expect(!later.isEmpty)
        #expect(later.allSatisfy { begun.milliseconds(to: $0.at) >= 300 })
    }

    @Test(arguments: [1, 2], [10, nil])
    func `pages fetched before a restart count against their host's page limit`(lanes: Int, firstLimit: Int?)
        async throws
    {
        let (site, _) = web()
        let store = MemoryStore()
        let first = try engine(["http://h0.test/0"], [KeepingSink()]) {
            $0.frontier.maxPagesPerHost = firstLimit
            $0.frontier.maxPages = firstLimit == nil ? 9 : 12
        }
        _ = try await first.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
        let second = try engine(["http://h0.test/0"], [KeepingSink()]) { $0.frontier.maxPagesPerHost = 10 }
        let summary = try await second.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: Reopened(store))
        #expect(summary.outcome == .completed && summary.ledger.done == 30)
        let hosts = Dictionary(grouping: Set(site.urls)) { $0.prefix(14) }
        #expect(hosts.count == 3 && hosts.values.allSatisfy { $0.count == 10 }, "\(hosts)")
    }

    @Test func `a host's pause is stored with its end, and is no delay after a restart`() async throws {
        let site = FakeSite(["http://h0.test/0": .page(["/1"]), "http://h0.test/1": .status(503)])
        let store = MemoryStore()
        let first = try engine(["http://h0.test/0"], [KeepingSink()]) { $0.crawler.requestMaxRetries = 0 }
        _ = try await first.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        let row = try #require(try store.value(.hosts, Array("h0.test".utf8)))
        let known = unsafe try StoredHost(row.span.bytes)
        #expect(known.pauseMs == 1_000)
        #expect(known.blockedUntil != nil)
        var next = VirtualFrontier {
            $0.delayMs = 0
            $0.adaptsDelay = true
        }
        next.machine.remember("h0.test", known, blockedUntil: next.now, at: next.now)
        #expect(next.machine.hosts[0].politeness.distanceMs == 0)
    }

    @Test func `a resume with different modules is refused`() async throws {
        struct Other: Spider {
            static let name = "other"
            var start: [Request] { ["http://h0.test/0"] }
            func parse(_ page: borrowing Response, into output: inout Output<Int>) throws {}
        }
        let (site, _) = web()
        let store = MemoryStore()
        let first = try engine(["http://h0.test/0"], [KeepingSink()]) { $0.frontier.maxPages = 3 }
        _ = try await first.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        let second = try Engine(configuration: quickConfiguration())
        try second.register(Other())
        let error = await #expect(throws: EngineError.self) {
            try await second.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        }
        #expect(error?.description.contains("module \"site\"") == true)
    }
}

/// Tests dead-lettering and requeuing.
@Suite("Engine: dead letters and poison", .timeLimit(.minutes(10)))
struct EngineDeadLetterTests {
    private func run(
        _ site: FakeSite, _ directory: String, maxPages: Int? = nil, retries: Int = 0
    ) async throws -> (summary: RunSummary, lines: [String]) {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.crawler.requestMaxRetries = retries
                $0.frontier.maxPages = maxPages
                $0.channel.backend = .rocksdb
                $0.node.dataDirectory = directory
            })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let sink = KeepingSink()
        try engine.add(sink)
        return (try await engine.run(downloader: FakeDownloader(site, lanes: 2)), sink.lines)
    }

    @Test func `a URL's referrer chain is cut at 64 entries and marked as truncated`() async throws {
        let directory = try TemporaryDirectory()
        let site = FakeSite(["http://a.test/": .page(["/1"]), "http://a.test/65": .page()])
        for page in 1..<65 { site.set("http://a.test/\(page)", .page(["/\(page + 1)"])) }
        #expect(try await run(site, directory.path).summary.pages == 66)
        let stored = try StoredRun(reading: directory.path)
        for (page, isCut) in [(64, false), (65, true)] {
            let history = try #require(try stored.history(of: WebURL("http://a.test/\(page)")).first)
            #expect(history.referrers.pages.count == 64 && history.referrers.reachesSeed != isCut)
            #expect(history.text().contains("earlier referring pages are not shown") == isCut)
        }
        await stored.close()
    }

    @Test func `a dead-lettered page that succeeds after a requeue is counted once`() async throws {
        let directory = try TemporaryDirectory()
        let site = FakeSite(["http://a.test/": .page(["/1", "/2"]), "http://a.test/2": .page()])
        site.set("http://a.test/1", .status(503), .status(503), .page(title: "healed"))
        let first = try await run(site, directory.path, retries: 1)
        #expect(first.summary.outcome == .completed)
        #expect(first.summary.ledger.dead == 1 && first.summary.ledger.done == 2)
        #expect(first.lines.count == 2)

        let kept = try StoredRun(changing: directory.path)
        let letters = try kept.letters.list(.init())
        guard case .letter(let letter) = letters.first else {
            Issue.record("no letter: \(letters)")
            return
        }
        #expect(letters.count == 1 && letter.kind == "http_503")
        #expect(letter.message.history.map(\.status) == [503, 503])
        #expect(letter.message.parent == "http://a.test/")
        let url = try WebURL("http://a.test/1")
        let history = try #require(try kept.history(of: url).first)
        #expect(history.fate == .dead(.http503) && history.fetches.map(\.attempt) == [1, 2])
        #expect(history.referrers.pages == ["http://a.test/"] && history.referrers.reachesSeed)
        #expect(try await kept.requeue([letter.id]).done == [letter.id])
        #expect(try await kept.requeue([letter.id]).gone == [letter.id], "it was queued twice")
        await kept.close()

        let second = try await run(site, directory.path)
        #expect(second.summary.outcome == .completed)
        #expect(second.summary.ledger.dead == 0 && second.summary.ledger.done == 3)
        #expect(second.summary.ledger.discovered == 3 && second.summary.pages == 3)
        #expect(second.lines.count == 1 && second.lines[0].contains("healed"))
        let after = try StoredRun(reading: directory.path)
        #expect(try after.letters.list(.init()).isEmpty)
        #expect(try after.history(of: url).first?.fate == .done)
        await after.close()
        #expect(try StoredRun.verify(directory.path).isWhole)
    }

    @Test func `a page that crashes the process three times is dead-lettered`() async throws {
        let directory = try TemporaryDirectory()
        let site = FakeSite(["http://a.test/": .page(["/1", "/2"])])
        _ = try await run(site, directory.path, maxPages: 1)
        let store = try RocksDBStore(path: directory.path + "/store")
        var keys: [FrontierKey] = []
        let start = FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)
        try FrontierTable(store, .sharded).scan(from: start) { key, value in
            do throws(RowError) {
                if try FrontierRow(value).request.url.path == "/1" { keys.append(key) }
            } catch {
                Issue.record(error)
            }
            return true
        }
        store.close()
        let key = try #require(keys.first)
        for death in 1...3 {
            // Recreates the lease file of a process that crashed while a module handled the page.
            do {
                let board = LeaseBoard(try LeaseFile(path: directory.path + "/leases"), owner: .init())
                board.set(try #require(board.newSlot()), LeaseMark.request(key).bytes)
                let marked = try withExtendedLifetime(board) {
                    try #require(try SmallFile.load(directory.path + "/leases"))
                }
                try DurableFile.save(directory.path + "/leases", marked)
            }
            let summary = try await run(site, directory.path, maxPages: 1).summary
            #expect(summary.ledger.dead == (death < 3 ? 0 : 1), "after \(death) deaths")
            #expect(summary.ledger.isBalanced)
            // A resume after a clean exit does not count as a crash.
            #expect(try await run(site, directory.path, maxPages: 1).summary.ledger == summary.ledger)
        }
        #expect(site.count("http://a.test/1") == 0)
        let kept = try StoredRun(reading: directory.path)
        #expect(try kept.letters.counts() == ["poison": 1])
        let history = try #require(try kept.history(of: try WebURL("http://a.test/1")).first)
        #expect(history.fate == .dead(.poison))
        await kept.close()
        let last = try await run(site, directory.path).summary
        #expect(last.outcome == .completed && last.ledger.done == 2 && last.ledger.dead == 1)
        #expect(last.errors[.poison] == 1)
    }
}

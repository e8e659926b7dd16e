import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine

/// Crawls a web with more hosts than a lane has memory for, so that links wait for batches.
@Suite(.serialized, .timeLimit(.minutes(10))) struct WaitingLinkTests {
    private static let pages = 1_500
    /// The seed links to this many hosts. Each later page has one link to it, so a lost link is a lost page.
    private static let firstPages = 800

    private let directory: TemporaryDirectory
    private let site = FakeSite()
    private let urls: [String]

    private var state: String { directory.file("state") }

    init() throws {
        directory = try TemporaryDirectory()
        var random = RandomSource(seed: 7)
        func pick(_ count: Int) -> Int { Int(random.next() % UInt64(count)) }
        let urls = (0..<Self.pages).map { page in
            guard page > Self.firstPages else { return "http://h\(page).test/" }
            let hosts = ["h\(pick(3))", "n\(pick(150))", "www.n\(pick(150))", "s\(pick(60)).farm", "big"]
            return "http://\(hosts[pick(hosts.count)]).test/\(page)"
        }
        var links = urls.map { _ in
            (0..<6).map { _ in urls[pick(Self.firstPages)] }
                + ["http://o\(pick(40)).invalid/\(pick(5))", "http://h\(pick(9)).test/private", "/private"]
        }
        for page in 1..<Self.pages {
            links[page <= Self.firstPages ? 0 : 1 + pick(page - 1)] += [urls[page], urls[page]]
        }
        for (url, links) in zip(urls, links) { site.set(url, .page(links)) }
        self.urls = urls
    }

    /// - Parameter store: Nil for an in-memory run.
    private func crawl(
        _ store: (any Store)?, lanes: Int = 1, output: String = "items.jsonl",
        _ change: (inout FrontierConfiguration) -> Void = { _ in }
    ) async throws -> (summary: RunSummary, urls: [String]) {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.memoryBudgetMb = 1
                $0.frontier.trapGuard = false
                $0.frontier.exclude = ["/private"]
                change(&$0.frontier)
            })
        try engine.register(
            SiteModule(starts: [try WebURL(urls[0])], allowedHosts: [try HostPattern("*.test")]))
        try engine.add(JSONLinesSink(path: directory.file(output)))
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: store)
        let lines = try String(contentsOfFile: directory.file(output), encoding: .utf8).split(separator: "\n")
        return (
            summary, try lines.map { try JSONDecoder().decode(Item.self, from: Data($0.utf8)).url }.sorted()
        )
    }

    private struct Item: Decodable { var url: String }

    private func open() throws -> any Store { try RunDirectory(state).openForWriting(in: nil) }

    private func read<Value>(_ body: (any Store) throws -> Value) throws -> Value {
        let store = try RunDirectory(state).openForReading(in: nil)
        defer { store.close() }
        return try body(store)
    }

    @Test func `crashes in the middle of batches leave the pages and ledger of an in-memory run`()
        async throws
    {
        let expected = try await crawl(nil, output: "memory.jsonl")
        #expect(expected.urls == urls.sorted())
        for start in 0..<TestSize.pick(3, full: 6) {
            let store = WatchedStore(try open(), crashesAt: start % 2 == 0 ? .deletion : .admission)
            do { _ = try await crawl(store) } catch EngineError.store {}
            #expect(start > 1 || store.hasCrashed.withLock({ $0 }))
            #expect(try StoredRun.verify(state).faults == [])
        }
        let found = try await crawl(try open(), lanes: 3)
        #expect(found.urls == expected.urls)
        #expect(found.summary.ledger == expected.summary.ledger)
        #expect(found.summary.skips == expected.summary.skips)
        #expect(try read { try $0.rows(.queue).isEmpty && PartitionRows($0).total?.smallURLs == 0 })
    }

    @Test(arguments: TestSize.first(1, of: ["block", "depth"]))
    func `blocks and a depth limit give the result of an in-memory run`(rule: String) async throws {
        try "farm.test\nn7.test\nh2.test\n".write(
            toFile: directory.file("blocks"), atomically: true, encoding: .utf8)
        func apply(_ settings: inout FrontierConfiguration) {
            if rule == "block" {
                settings.blockLists = [directory.file("blocks")]
            } else {
                settings.maxDepth = 2
            }
        }
        let expected = try await crawl(nil, output: "memory.jsonl", apply)
        let store = WatchedStore(try open())
        let found = try await crawl(store, apply)
        #expect(found.urls == expected.urls && found.urls.count < urls.count)
        #expect(found.summary.ledger == expected.summary.ledger)
        #expect(store.hasSmallHosts.withLock { $0 })
    }

    @Test func `reports and repairs of a stopped crawl include its small hosts`() async throws {
        let ledger = try await crawl(try open()) { $0.maxPages = 350 }.summary.ledger
        let counts = try #require(try read { try PartitionRows($0).total })
        #expect(counts.smallURLs > 20 && counts.waitingLinks == 0 && ledger.isBalanced)

        let run = try StoredRun(reading: state)
        var query = QueueQuery()
        query.limit = 200
        var listed: [String] = []
        while case let page = try run.queue.urls(query), let last = page.last,
            query.resume(after: last.position)
        {
            listed += page.map(\.url)
        }
        #expect(try !run.queue.hasLinksInTransit())
        #expect(listed.count == ledger.queued && Set(listed).count == ledger.queued)
        var domains: [DomainSummary] = []
        try run.domains.forEach {
            domains.append($0)
            return true
        }
        let expected = try Dictionary(grouping: listed) { DomainBudgets.domain(ofHost: try WebURL($0).host) }
        #expect(domains.allSatisfy { $0.queued == expected[$0.domain]?.count ?? 0 })
        #expect(domains.map(\.queued).reduce(0, +) == ledger.queued)
        #expect(domains.allSatisfy { !$0.domain.hasPrefix("n") || $0.weight ?? 0 > 1 })
        #expect(
            try run.domains.top(5, by: .queued).map(\.domain)
                == DomainOrder.queued.first(5, of: domains).map(\.domain))
        await run.close()

        #expect(try read { try RunShards($0).list().map(\.queued).reduce(0, +) } == ledger.queued)
        let rebuild = try await RunRebuild(directory: state)
        #expect(rebuild.ledger == ledger && rebuild.lostURLs == 0)
        #expect(try await crawl(try open(), lanes: 2).urls == urls.sorted())
    }

    @Test func `why knows a link that is on its way to another loop`() async throws {
        await #expect(throws: EngineError.self) {
            try await crawl(WatchedStore(try open(), crashesAt: .deletion), lanes: 2)
        }
        var links: [WebURL] = []
        try read { store in
            try TransferRow.scan(store) { _, value throws(RowError) in
                links += try TransferRow(value).links.filter { $0.refusal == nil }.map(\.row.request.url)
                return false
            }
        }
        let run = try StoredRun(reading: state)
        let history = try run.history(of: try #require(links.last))
        #expect(history.map(\.fate) == [.queued(notBefore: nil, tries: 0)])
        await run.close()
    }

    /// Every first page also leads to a prioritized request for another host.
    private struct Eager: Spider {
        static let name = "eager"
        var options: ModuleOptions { ModuleOptions(scope: .any) }
        var start: [Request] { ["http://h0.test/"] }

        func parse(_ page: borrowing Response, into output: inout Output<Int>) throws {
            output.follow(page.links())
            guard page.url.host.hasPrefix("h"), page.url.path == "/" else { return }
            var request = try Request("http://urgent-\(page.url.host)/")
            request.priority = 1
            output.follow(request)
        }
    }

    @Test func `prioritized requests and redirects do not wait while ordinary links do`() async throws {
        for page in stride(from: 10, through: Self.firstPages, by: 10) {
            site.set("http://h\(page).test/", .redirect(302, "http://moved-h\(page).test/"))
        }
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.memoryBudgetMb = 1
                $0.frontier.maxPages = 700
            })
        try engine.register(Eager())
        let store = WatchedStore(try open())
        _ = try await engine.run(RunOptions(), downloader: FakeDownloader(site), store: store)
        let waited = store.waitedHosts.withLock { $0 }
        #expect(waited.contains { $0.hasSuffix(".test") })
        #expect(!waited.contains { $0.hasPrefix("urgent-") || $0.hasPrefix("moved-") })
        let run = try StoredRun(reading: state)
        for kind in ["urgent", "moved"] {
            let known = try (1...Self.firstPages).count {
                try !run.history(of: WebURL("http://\(kind)-h\($0).test/")).isEmpty
            }
            #expect(known > 20)
        }
        await run.close()
    }

    @Test func `reports skip the links that were admitted before a stop, and find later ones`() async throws {
        _ = try await crawl(try open(), lanes: 2) { $0.maxPages = 350 }
        let start = try read { try TransferRow.start(in: $0) }
        #expect(try read { try PartitionRows($0).total?.frontierSequence } == start - 1)
        await #expect(throws: EngineError.self) {
            try await crawl(WatchedStore(try open(), crashesAt: .deletion))
        }
        let run = try StoredRun(reading: state)
        #expect(try run.queue.hasLinksInTransit())
        await run.close()
    }

    @Test func `why knows a link that waits, and verify notices its loss`() async throws {
        await #expect(throws: EngineError.self) {
            try await crawl(WatchedStore(try open(), crashesAt: .admission))
        }
        var waiting: [WebURL] = []
        try read { store in
            try WaitingLinks.forEach(in: store) { waiting += $0.row.links.compactMap($0.row.url) }
        }
        let run = try StoredRun(reading: state)
        let history = try run.history(
            of: try #require(waiting.last { Set(urls.dropFirst(Self.firstPages + 1)).contains($0.href) }))
        #expect(history.map(\.fate) == [.queued(notBefore: nil, tries: 0)])
        #expect(history.first?.referrers.reachesSeed == true)
        #expect(try run.queue.hasLinksInTransit())
        await run.close()

        let store = try open()
        var batch = StoreBatch()
        batch.deleteRange(.queue, from: [0], below: [1])
        try store.write(batch, durably: true)
        store.close()
        #expect(try StoredRun.verify(state).faults.map(\.table) == [.queue])
        #expect(try await RunRebuild(directory: state).lostURLs > 0)
    }
}

/// Fails for good at the first write of a kind.
final class WatchedStore: StoreWrapper {
    enum Moment { case admission, deletion }

    let inner: any Store
    let hasSmallHosts = PlainLock(false)
    let hasCrashed = PlainLock(false)
    let waitedHosts = PlainLock(Set<String>())
    private let hasWaitingLinks = PlainLock(false)
    private let moment: Moment?

    init(_ store: any Store, crashesAt moment: Moment? = nil) {
        inner = store
        self.moment = moment
    }

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        var moments: [Moment?] = []
        batch.forEach { kind, table, key, value in
            if table == .queue, kind == .put { hasWaitingLinks.withLock { $0 = true } }
            if table == .queue, kind == .put, let row = try? WaitingLinks(value) {
                let hosts = row.links.compactMap(row.url).map { String($0.host) }
                waitedHosts.withLock { $0.formUnion(hosts) }
            }
            if table == .queue, kind == .delete { moments.append(.deletion) }
            if table == .seen, key.byteCount == 20, (try? SmallHost(key: 0, value)) != nil {
                moments.append(.admission)
            }
        }
        if moments.contains(.admission) { hasSmallHosts.withLock { $0 = true } }
        if hasWaitingLinks.withLock({ $0 }), moments.contains(moment) { hasCrashed.withLock { $0 = true } }
        guard !hasCrashed.withLock({ $0 }) else { throw .io(path: path, reason: "crashed") }
        try inner.write(batch, durably: durably)
    }

    func close() { inner.close() }
}

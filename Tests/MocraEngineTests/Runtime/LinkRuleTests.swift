import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Crawls webs with more hosts than a lane has memory for, so that links stay bytes or wait for batches.
@Suite(.serialized, .timeLimit(.minutes(10))) struct LinkRuleTests {
    private struct Item: Decodable, Hashable {
        var url: String
        var depth: Int
    }

    private static let firstPages = 700

    private let directory: TemporaryDirectory
    private let site = FakeSite()

    init() throws { directory = try TemporaryDirectory() }

    private func open() throws -> any Store {
        try RunDirectory(directory.file("state")).openForWriting(in: nil)
    }

    /// - Parameter store: Nil for an in-memory run, which takes no shortcut.
    private func crawl(_ store: (any Store)?, lanes: Int = 1, _ settings: [String: String]) async throws
        -> (summary: RunSummary, items: [Item])
    {
        var configuration = quickConfiguration {
            $0.politeness.robots = .ignore
            $0.frontier.memoryBudgetMb = 1
            $0.frontier.trapGuard = false
        }
        for (key, value) in settings { try configuration.set("frontier." + key, value) }
        let engine = try Engine(configuration: configuration)
        try engine.register(
            SiteModule(starts: [try WebURL("http://seed.test/")], allowedHosts: [try HostPattern("*.test")]))
        let output = directory.file(store == nil ? "memory.jsonl" : "items.jsonl")
        try engine.add(JSONLinesSink(path: output))
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: store)
        let lines = try String(contentsOfFile: output, encoding: .utf8).split(separator: "\n")
        let items = try lines.map { try JSONDecoder().decode(Item.self, from: Data($0.utf8)) }
        return (summary, items.sorted { $0.url < $1.url })
    }

    /// All paths to a page have the same length, so the order of a crawl cannot change its result.
    private func makeLayers(_ random: inout RandomSource) {
        func pick(_ count: Int) -> Int { Int(random.next() % UInt64(count)) }
        func link(to layer: Int) -> String {
            let host = [
                "", "", "http://h\(pick(60)).test", "http://n\(pick(40)).test", "http://o\(pick(9)).invalid",
            ]
            let path = [
                "a", "b/", "private/c", "Print", "%7Ed", "é", "e.zip",
                "long" + String(repeating: "g", count: 60),
            ]
            let rest = ["", "", "", "#top", "?ref=\(pick(2))", "?utm_source=x&id=1", "?z=1&id=1"]
            return host[pick(host.count)] + "/\(layer)/" + path[pick(path.count)] + rest[pick(rest.count)]
        }
        let first = (1...Self.firstPages).map { "http://h\($0).test/" }
        site.set("http://seed.test/", .page(first))
        var pages = first
        for layer in 2...3 {
            var next: Set<String> = []
            for page in pages.prefix(layer == 2 ? 200 : .max) {
                let links = (0..<2).map { _ in link(to: layer) }
                site.set(page, .page(links + ["#self", "http://seed.test/"]))
                next.formUnion(links.compactMap { try? WebURL($0, base: WebURL(page)).canonicalized().href })
            }
            pages = next.sorted()
        }
    }

    @Test(arguments: 1...UInt64(TestSize.pick(2, full: 24)))
    func `random options give the same pages and ledger with and without shortcuts and crashes`(seed: UInt64)
        async throws
    {
        var random = RandomSource(seed: seed)
        makeLayers(&random)
        try "/private/\n(?i)/print\n".write(
            toFile: directory.file("patterns"), atomically: true, encoding: .utf8)
        let usual = "fragment default_port dot_segments percent_case empty_query "
        let options = [
            ("max_depth", ["2", "3"]), ("one_hop", ["true"]), ("max_url_length", ["70"]),
            ("exclude", [#"\.(zip|exe)$ /é"#, "ref=1"]), ("exclude_lists", [directory.file("patterns")]),
            ("include", [#"\.test/$ /[23]/[abe%]"#]), ("drop_parameters", ["ref", "*"]),
            (
                "canonicalize",
                [usual + "tracking_parameters query_order", usual + "trailing_slash unreserved"]
            ),
        ]
        var settings: [String: String] = [:]
        for (index, (key, values)) in options.enumerated()
        where (UInt64(index) + seed) % 2 == 0 || random.next() % 3 == 0 {
            settings[key] = values[Int(random.next() % UInt64(values.count))]
        }
        let expected = try await crawl(nil, settings)
        let first = WatchedStore(try open(), crashesAt: seed % 2 == 0 ? .deletion : .admission)
        await #expect(throws: EngineError.self) { try await crawl(first, settings) }
        #expect(first.waitedHosts.withLock { $0.contains { $0.hasSuffix(".test") } }, "\(settings)")
        let found = try await crawl(try open(), lanes: 1 + Int(seed % 3), settings)
        #expect(expected.items.count > Self.firstPages + 20)
        #expect(Set(found.items).symmetricDifference(expected.items) == [], "\(settings)")
        #expect(found.items.count == expected.items.count)
        #expect(found.summary.ledger == expected.summary.ledger, "\(settings)")
        #expect(found.summary.skips == expected.summary.skips, "\(settings)")
    }

    @Test func `a page takes the depth of a shorter path that still waits`() async throws {
        // Each host's home page links to the next host's /c, which that host's own pages reach a step later.
        let hosts = (1...Self.firstPages).map { "http://h\($0).test" }
        site.set("http://seed.test/", .page(hosts.map { $0 + "/" }))
        for (host, next) in zip(hosts, hosts.dropFirst() + [hosts[0]]) {
            site.set(host + "/", .page(["/b", next + "/c"]))
            site.set(host + "/b", .page(["/c"]))
            site.set(host + "/c", .page(["/d"]))
        }
        let store = WatchedStore(try open())
        let items = try await crawl(store, ["max_depth": "3"]).items
        #expect(store.waitedHosts.withLock { $0.count } > 100)
        // As without waiting, /d is within the limit if the shorter path was committed before /c was fetched.
        let lines = try String(contentsOfFile: directory.file("items.jsonl"), encoding: .utf8).split(
            separator: "\n")
        let order = try Dictionary(
            uniqueKeysWithValues: zip(
                lines.map { try JSONDecoder().decode(Item.self, from: Data($0.utf8)).url }, 0...))
        let reached = zip(hosts, hosts.dropFirst()).filter { order[$0 + "/"] ?? .max < order[$1 + "/b"] ?? 0 }
        #expect(reached.count > 100)
        #expect(Set(reached.map { Item(url: $1 + "/d", depth: 3) }).subtracting(items) == [])
    }
}

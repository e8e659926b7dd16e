// Large seed lists: the crawl's copy, its index, and runs that stream it.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

private func seedFile(_ urls: [String], in directory: String? = nil) throws -> SeedFile {
    let writer = try SeedFileWriter(directory: directory)
    for url in urls { try writer.append(Seed(try WebURL(url))) }
    return try writer.finish()
}

private func streamed(_ urls: [String]) throws -> StreamedSeeds {
    try StreamedSeeds([try seedFile(urls)], canonicalization: .default)
}

@Suite("The crawl's copy of a seed list")
struct SeedFileTests {
    @Test func `the index of a seed list contains exactly the list's hosts, origins and URLs`() throws {
        let others = (0..<2_000).map { "https://h\($0).test/" }
        let seeds = try streamed(
            others + ["http://a.test:81/p#top", "https://a.test/?", "http://[::1]:82/", "http://[::2]/x"]
        )
        let index = try #require(seeds.index)
        for (number, url) in others.enumerated() {
            #expect(index.contains(try WebURL(url)) && !index.contains(host: "g\(number).test"))
        }
        for host in ["a.test", "[::1]", "[::2]"] { #expect(index.contains(host: host[...])) }
        for origin in ["http://a.test:81", "https://a.test", "http://[::1]:82", "http://[::2]"] {
            #expect(index.contains(origin: origin))
        }
        for origin in ["http://a.test", "https://a.test:81", "http://a.test:443", "http://[::1]"] {
            #expect(!index.contains(origin: origin))
        }
        for url in ["http://a.test:81/p", "https://a.test/"] { #expect(index.contains(try WebURL(url))) }
        for url in ["http://a.test:81/", "https://a.test/p"] { #expect(!index.contains(try WebURL(url))) }
    }

    @Test(arguments: [URLCanonicalization.default, [], [.fragment, .trailingSlash, .queryOrder]])
    func `the index has each seed in its canonical form`(rules: URLCanonicalization) throws {
        let urls: [String] = ["p", "q?", "r?#x", "s%2f", "t/", "u?b&a", "v?a?"].map { "http://a.test/" + $0 }
        let index = try #require(try StreamedSeeds([try seedFile(urls)], canonicalization: rules).index)
        for url in urls { #expect(index.contains(try WebURL(url).canonicalized(rules))) }
    }

    @Test func `any damage to a stored seed list is an error`() throws {
        let directory = try TemporaryDirectory()
        let file = try seedFile(["http://a.test:81/", "https://b.test/x"], in: directory.path)
        let path = directory.path + "/" + file.record.fileName
        let sound = Array(try Data(contentsOf: URL(fileURLWithPath: path)))
        var damaged = sound.indices.map { Array(sound[..<$0]) } + [sound + sound]
        for index in sound.indices {
            for byte in "\n:/]\0".utf8 where sound[index] != byte {
                damaged.append(sound[..<index] + [byte] + sound[(index + 1)...])
            }
        }
        for bytes in damaged {
            let copy = SeedFile(file.record, path: path, storage: .memory(bytes))
            #expect(throws: StoreError.self) { try StreamedSeeds([copy], canonicalization: .default) }
        }
        try Data().write(to: URL(fileURLWithPath: path))
        #expect(throws: StoreError.self) { try file.read(at: 0, countMax: 1) }
    }
}

@Suite("Runs with streamed seeds")
struct SeedStreamingTests {
    private func run(
        _ site: FakeSite, _ seeds: StreamedSeeds, store: MemoryStore?, sitemaps: Bool = false,
        options: RunOptions = RunOptions(), _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) async throws -> RunSummary {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                change(&$0)
            })
        var module = SiteModule(
            starts: [try WebURL("http://first.test/")], headers: [HeaderField("Authorization", "secret")],
            sitemaps: sitemaps)
        module.stream(seeds)
        try engine.register(module)
        try engine.add(KeepingSink())
        return try await engine.run(
            options, downloader: FakeDownloader(site, lanes: 2), store: store.map { Reopened($0) })
    }

    @Test(arguments: [false, true])
    func `a link to a seed not yet read from the list gets a seed's scope, credentials and depth`(
        isPersistent: Bool
    )
        async throws
    {
        let site = FakeSite([
            "http://first.test/": .page([
                "http://late.test/", "http://late.test:81/", "http://www.late.test/",
                "http://deep.test/other",
                "http://moved.test/", "http://outside.test/",
            ]),
            "http://moved.test/": .redirect(301, "http://deep.test/seed"),
            "http://late.test/": .page(["/child"]), "http://late.test/child": .page(["/too-deep"]),
            "http://deep.test/seed": .page(["/child"]),
        ])
        // The list has an index but no files, so the run never reads these seeds.
        let index = try streamed(["http://late.test/", "http://deep.test/seed#top", "http://moved.test/"])
            .index
        let summary = try await run(
            site, StreamedSeeds(files: [], index: index), store: isPersistent ? MemoryStore() : nil
        ) { $0.frontier.maxDepth = 1 }
        let trusted = [
            "deep.test/child", "deep.test/other", "deep.test/seed", "first.test/", "late.test/",
            "late.test/child", "moved.test/",
        ].map { "http://" + $0 }
        #expect(site.urls.sorted() == (trusted + ["http://late.test:81/", "http://www.late.test/"]).sorted())
        let authorized = site.visits.filter { $0.request.headers.contains { $0.name == "Authorization" } }
        #expect(authorized.map(\.url).sorted() == trusted)
        #expect(site.visits.filter { !$0.request.usesSearchDomains }.map(\.host) == ["www.late.test"])
        #expect(summary.skips == [.scope: 1, .depth: 1])
    }

    /// Every hundredth of 5,000 seeds is distinct.
    private static let sparse = (0..<5_000).map { "http://h\($0 / 100).test/" }
    private static let distinct = Set(sparse + ["http://first.test/"]).sorted()

    @Test func `an in-memory run fetches every seed once`() async throws {
        let site = FakeSite()
        let summary = try await run(site, try streamed(Self.sparse), store: nil)
        #expect(summary.outcome == .completed && site.urls.sorted() == Self.distinct)
    }

    @Test
    func `a resume continues its seed list where it stopped, and rereads it only to add sitemaps`()
        async throws
    {
        let (site, store, seeds) = (FakeSite(), MemoryStore(), try streamed(Self.sparse))
        let again = RunOptions(startsAgain: true)
        for pages in [1, 12, 25] {
            let summary = try await run(site, seeds, store: store, options: again) {
                $0.frontier.maxPages = pages
            }
            #expect(summary.outcome == .limited(.maxPages))
        }
        let summary = try await run(site, seeds, store: store)
        #expect(summary.outcome == .completed && site.urls.sorted() == Self.distinct)
        // Beside the list's own duplicates, each start input repeats the first seed.
        #expect(summary.ledger.duplicates < 5_000)
        let repeated = try await run(site, seeds, store: store, options: again)
        #expect(!summary.json().contains("seeds_unread") && !repeated.json().contains("seeds_unread"))
        #expect(repeated.ledger.duplicates == summary.ledger.duplicates + 1)
        _ = try await run(site, seeds, store: store, sitemaps: true, options: again)
        #expect(site.urls.count { $0.hasSuffix("/robots.txt") } == Self.distinct.count)
    }

    @Test(arguments: [false, true])
    func `a run that stops partway through its seed list reports how many seeds are unread`(
        isPersistent: Bool
    ) async throws {
        // The run is stopped between two batches, whichever those are.
        let seeds = try streamed((0..<30_000).map { "http://h.test/\($0)" })
        let store = isPersistent ? MemoryStore() : nil
        let summary = try await run(FakeSite(), seeds, store: store) { $0.frontier.maxPages = 1 }
        let unread = summary.progress.seedsUnread
        #expect(summary.outcome == .limited(.maxPages))
        #expect(unread > 0 && summary.ledger.discovered + unread == 30_001)
        #expect(summary.json().contains("\"seeds_unread\":\(unread),"))
        #expect(summary.warnings.map(\.count) == [unread])
        #expect(summary.text().contains(isPersistent ? "and a higher --max-pages" : "without --no-state"))
        guard let store else { return }
        #expect(try SeedCheckpoint.unreadCount(of: seeds.files.map(\.record), in: store) == unread)

        // This run has no pages left, and may stop before it opens the list.
        let resumed = try await run(FakeSite(), seeds, store: store) { $0.frontier.maxPages = 1 }
        #expect(resumed.ledger.discovered + resumed.progress.seedsUnread == 30_001)
    }

    @Test func `the origins of seed URLs are read from both the old and the new storage format`() throws {
        let store = MemoryStore()
        let opening = try RunOpening(
            store, [try CompiledModule(SiteModule(starts: []))], newRun: RunIdentifier(high: 1, low: 1))
        let frontier = FrontierStore(opening, maxDepth: nil)
        var (batch, row) = (StoreBatch(), RowWriter())
        row.number(1)
        row.text("http://old.test")
        batch.put(.meta, Array("origins/\(opening.modules.number(module: 0, node: 0))".utf8), row.bytes)
        frontier.putOrigins(["http://a.test"], module: 0, &batch)
        frontier.putOrigins(["https://b.test:8"], module: 0, &batch)
        try store.write(batch, durably: false)
        #expect(try frontier.origins(module: 0) == ["http://old.test", "http://a.test", "https://b.test:8"])
    }
}

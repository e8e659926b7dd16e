// Tests the components that produce a crawl's warnings, and the defaults that a resumed run keeps.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Warnings, session ids and legacy defaults")
struct CrawlReviewTests {
    private static let token = "0123456789abcdef0123"

    /// `$` stands for a token.
    private static let links: [(links: String, expected: String)] = [
        ("/a?PHPSESSID=$&b=1#c", "/a?b=1"), ("/a;jsessionid=$.node1?b=1", "/a?b=1"),
        ("/a?PHPSESSID=$;topic=1", "/a?topic=1"), ("/a?zenid=$&osCsid=$", "/a"),
        ("/a?t=1&sid=$ /a?sid=$&t=2", "/a?t=1 /a?t=2"), ("/a?sid=$1 /a?sid=$2", "/a?sid=$1 /a?sid=$2"),
        ("/a?sid=$ /a?sid=$#top", "/a?sid=$ /a?sid=$"), ("/a?sid=7 /b?sid=7", "/a?sid=7 /b?sid=7"),
        ("/seller?sid=$ /b?sid=$", "/seller?sid=$ /b?sid=$"), ("/a;jsessionid=$own", "/a;jsessionid=$own"),
        ("/a?s=$own /b?s=$own", "/a?s=$own /b?s=$own"), ("/a?id=$ /b?id=$", "/a?id=$ /b?id=$"),
    ]

    @Test(arguments: links) func `session IDs are removed from URLs, and other parameters are not`(
        links: String, expected: String
    ) throws {
        let page = try WebURL("http://a.test/" + (links.contains("own") ? "?s=\(Self.token)own" : ""))
        let requests = try links.replacing("$", with: Self.token).split(separator: " ").map {
            try Request(String($0), base: page)
        }
        let cookies = links.contains("seller") ? "visit=1" : "id=\(Self.token)"
        let result = SessionIDs.removal(from: requests, on: page, cookies: { cookies }) ?? requests
        let targets = result.map(\.url.requestTarget).joined(separator: " ")
        #expect(targets.replacing(Self.token, with: "$") == expected)
    }

    @Test func `near-empty page detection and session ID removal tolerate random text`() throws {
        var random = RandomSource(seed: 1)
        let parts = [
            "?", "&", ";", "=", "#", "/", "zenid=\(Self.token)", "<", ">", "<!--", "<script", "<noscript",
            "é",
        ]
        let page = try WebURL("http://a.test/")
        for _ in 0..<3_000 {
            let text = (0..<8).map { _ in parts[Int(random.next() % UInt64(parts.count))] }.joined()
            let bytes = Array(text.utf8)
            let hasScript = StubPage(bytes.span)?.hasScript == true
            #expect(!hasScript || text.contains("<script"))
            let request = try Request("http://a.test/" + text)
            guard let url = SessionIDs.removal(from: [request], on: page, cookies: { "" })?[0].url
            else { continue }
            #expect(url.host == "a.test" && url.href.count < request.url.href.count)
        }
    }

    @Test func `the crawl warning list is capped, but keeps total counts and the worst severity`() {
        var table = WarningTable()
        for number in 0..<100 {
            table.add(
                CrawlWarning(
                    code: "a", subject: "\(number)", severity: number == 99 ? .limit : .warning, cause: "",
                    remedy: ""))
        }
        #expect(table.sorted.count == WarningTable.subjectsMax + 2 && table.sorted[0].severity == .limit)
        #expect(table.sorted.map(\.count).reduce(0, +) == 100)
    }

    @Test
    func `a host that keeps responding as if it blocked the crawler is paused, and finally abandoned`() {
        var block = HostBlockMachine<Int>()
        for page in 0..<11 {
            block.refused(path: "/user/1")
            block.finished(page)
        }
        #expect(block.takeBlockedPages() == [])
        block.refused(path: "/user/1")
        #expect(block.takeBlockedPages() == Array(0..<11))
        #expect(block.pauseMs(delayMs: 1_000) > 4_000 && !block.isAbandoned)
        for _ in 12..<500 { block.refused(path: "/user/1") }
        #expect(!block.isAbandoned)
        block.refused(path: "/topic/1")
        #expect(block.isAbandoned)
    }

    @Test(arguments: [false, true])
    func `a run begun by an older version resumes without session ID removal or www in its scope`(
        isLegacy: Bool
    ) async throws {
        let link = "http://a.test/b?PHPSESSID=\(Self.token)"
        let site = FakeSite([
            "http://a.test/": .page(["/a"]), "http://a.test/a": .page([link, "http://www.a.test/"]),
            "http://a.test/b": .page([]),
        ])
        let store = MemoryStore()
        for pages in [1, 9] {
            let engine = try Engine(configuration: quickConfiguration { $0.frontier.maxPages = pages })
            try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
            try engine.add(KeepingSink())
            _ = try await engine.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
            guard isLegacy else { continue }
            // Version 0.1.0 did not write this row.
            var batch = StoreBatch()
            batch.delete(.meta, Array("defaults".utf8))
            try store.write(batch, durably: true)
        }
        let counts = [link, "http://a.test/b", "http://www.a.test/"].map(site.count)
        #expect(counts == (isLegacy ? [1, 0, 0] : [0, 1, 1]))
    }
}

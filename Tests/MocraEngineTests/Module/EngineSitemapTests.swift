// Tests sitemap discovery, priorities and errors in whole crawls.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: sitemaps", .timeLimit(.minutes(10)))
struct EngineSitemapTests {
    private func xml(_ body: String) -> FakeAnswer {
        FakeAnswer(headers: [HeaderField("Content-Type", "application/xml")], body: Array(body.utf8))
    }

    private func urlset(_ urls: String...) -> FakeAnswer {
        xml("<urlset>" + urls.map { "<url><loc>\($0)</loc></url>" }.joined() + "</urlset>")
    }

    private func index(_ urls: String...) -> FakeAnswer {
        xml(
            "<sitemapindex>" + urls.map { "<sitemap><loc>\($0)</loc></sitemap>" }.joined() + "</sitemapindex>"
        )
    }

    private func crawl(
        _ site: FakeSite, from starts: [String], sitemaps: Bool = true, lanes: Int = 2,
        _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) async throws -> Crawled {
        let engine = try Engine(configuration: quickConfiguration(change))
        try engine.register(SiteModule(starts: try starts.map { try WebURL($0) }, sitemaps: sitemaps))
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.run(downloader: FakeDownloader(site, lanes: lanes))
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let items = try sink.lines.map { try decoder.decode(CrawledItem.self, from: Data($0.utf8)) }
        return Crawled(summary: summary, items: items)
    }

    private func site() throws -> FakeSite {
        let site = FakeSite([
            "http://a.test/robots.txt": .text(
                "Sitemap: /index.xml\nSitemap: http://b.test/other.xml\nUser-agent: *\nDisallow: /no"),
            "http://a.test/index.xml": index("/one.xml", "http://a.test/two.gz", "/index.xml"),
            "http://a.test/one.xml": urlset("http://a.test/1", "/no", "http://b.test/2", "mailto:a@b.test"),
            "http://a.test/": .page(), "http://a.test/1": .page(["/deep"]), "http://a.test/2": .page(),
            "http://a.test/deep": .page(),
        ])
        var packed = FakeAnswer(headers: [HeaderField("Content-Type", "application/octet-stream")])
        packed.body = try Gzip.compress(Array("http://a.test/2\nhttp://a.test/1\n".utf8))
        site.set("http://a.test/two.gz", packed)
        return site
    }

    @Test func `a crawl follows robots.txt through sitemap indexes to the pages in scope`() async throws {
        let crawled = try await crawl(try site(), from: ["http://a.test/"])
        #expect(
            crawled.urls
                == ["", "1", "2", "deep", "index.xml", "one.xml", "two.gz"].map {
                    "http://a.test/\($0)"
                })
        #expect(crawled.summary.skips == [.robots: 1, .scope: 2])
        #expect(crawled.item("http://a.test/index.xml")?.links == 3)
        #expect(crawled.item("http://a.test/two.gz")?.links == 2)
        #expect(crawled.summary.ledger.isBalanced && crawled.summary.ledger.done == 8)
    }

    @Test func `sitemaps are not fetched unless they are enabled`() async throws {
        let site = try site()
        let crawled = try await crawl(site, from: ["http://a.test/"], sitemaps: false)
        #expect(crawled.urls == ["http://a.test/"])
        #expect(site.count("http://a.test/robots.txt") == 1)
    }

    @Test func `sitemap entries add no depth, and are found even if robots.txt is ignored`()
        async throws
    {
        let crawled = try await crawl(try site(), from: ["http://a.test/"]) {
            $0.frontier.maxDepth = 0
            $0.politeness.robots = .ignore
        }
        #expect(crawled.item("http://a.test/1")?.depth == 0 && crawled.item("http://a.test/2")?.depth == 0)
        #expect(crawled.item("http://a.test/deep") == nil && crawled.item("http://a.test/no") != nil)
        #expect(crawled.summary.skips == [.depth: 1, .scope: 2])
    }

    @Test func `a seed URL may be a sitemap or a sitemap index`() async throws {
        let site = try site()
        site.set("http://a.test/robots.txt", .status(404))
        let crawled = try await crawl(site, from: ["http://a.test/two.gz"])
        #expect(crawled.urls == ["1", "2", "deep", "two.gz"].map { "http://a.test/\($0)" })
        let fromIndex = try await crawl(site, from: ["http://a.test/index.xml"])
        #expect(
            fromIndex.urls
                == ["1", "2", "deep", "index.xml", "no", "one.xml", "two.gz"].map {
                    "http://a.test/\($0)"
                })
        let page = FakeSite(["http://a.test/": .page()])
        #expect(try await crawl(page, from: ["http://a.test/"]).item("http://a.test/")?.links == 0)
    }

    @Test func `sitemap entries with a higher priority are fetched first`() async throws {
        let site = FakeSite(["http://a.test/robots.txt": .text("Sitemap: /s.xml")])
        let entries = [("low", "0.1"), ("none", ""), ("high", "1.0")].map { name, priority in
            "<url><loc>/\(name)</loc><priority>\(priority)</priority></url>"
        }
        site.set("http://a.test/s.xml", xml("<urlset>\(entries.joined())</urlset>"))
        site.set("http://a.test/", .page())
        _ = try await crawl(site, from: ["http://a.test/"], lanes: 1) {
            $0.politeness.perHostConcurrency = 1
        }
        #expect(site.urls.suffix(3) == ["high", "none", "low"].map { "http://a.test/\($0)" })
    }

    @Test func `sitemap index nesting is limited, and a gzip bomb yields an error item`() async throws {
        let site = FakeSite(["http://a.test/robots.txt": .text("Sitemap: /0.xml\nSitemap: /bomb.xml")])
        for level in 0..<9 { site.set("http://a.test/\(level).xml", index("/\(level + 1).xml")) }
        var bomb = FakeAnswer()
        bomb.body = try Gzip.compress(
            Array("http://a.test/found\n".utf8) + [UInt8](repeating: 0x20, count: 12 << 20))
        site.set("http://a.test/bomb.xml", bomb)
        let crawled = try await crawl(site, from: ["http://a.test/"])
        #expect(site.count("http://a.test/3.xml") == 1 && site.count("http://a.test/4.xml") == 0)
        #expect(crawled.summary.skips == [.depth: 1])
        let item = try #require(crawled.item("http://a.test/bomb.xml"))
        #expect(item.error == "bomb" && item.status == 200)
        #expect(site.count("http://a.test/found") == 1, "what it listed before counts")
    }
}

// Tests per-host byte budgets and fetch order in whole runs.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: budgets and order")
struct EngineOrderTests {
    @Test func `pages beyond a host's byte budget are skipped`() async throws {
        let site = FakeSite(["http://a.test/": .page((1...9).map { "/\($0)" })])
        let text = String(repeating: "x", count: 1_000)
        for page in 1...9 { site.set("http://a.test/\(page)", .text(text)) }
        let crawled = try await crawl(site, from: ["http://a.test/"]) {
            $0.politeness.robots = .ignore
            $0.politeness.perHostConcurrency = 1
            $0.frontier.maxBytesPerHost = 3_000
        }
        // The seed page itself uses a few hundred bytes of the budget.
        #expect(site.visits.count == 4)
        #expect(crawled.summary.skips[.budget] == 6 && crawled.summary.ledger.isBalanced)
    }

    @Test(arguments: [
        (FrontierStrategy.breadth, ["/", "/a", "/b", "/moved", "/deep"]),
        (.best, ["/", "/a", "/b", "/deep", "/moved"]),
    ]) func `the breadth strategy fetches URLs by depth, and the best strategy in order of discovery`(
        strategy: FrontierStrategy, order: [String]
    ) async throws {
        // A redirect does not add depth.
        let site = FakeSite([
            "http://a.test/": .page(["/a", "/b"]), "http://a.test/a": .page(["/deep"]),
            "http://a.test/b": .redirect(301, "/moved"), "http://a.test/moved": .page(),
            "http://a.test/deep": .page(),
        ])
        _ = try await crawl(site, from: ["http://a.test/"]) {
            $0.politeness.robots = .ignore
            $0.politeness.perHostConcurrency = 1
            // The delay lets a persistent run commit a page's links before it picks the next URL.
            $0.politeness.delayMs = 300
            $0.frontier.strategy = strategy
        }
        #expect(site.urls == order.map { "http://a.test\($0)" })
    }

    private struct Later: Spider {
        static let name = "later"
        let moment: WallClockInstant
        var start: [Request] { ["http://a.test/"] }

        func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
            guard page.url.path == "/" else { return }
            for (path, isLater) in [("later", true), ("past", false), ("now", false)] {
                var request = Request(try WebURL("http://a.test/\(path)"))
                request.notBefore =
                    isLater ? moment : path == "past" ? WallClockInstant(milliseconds: .min) : nil
                output.follow(request)
            }
        }
    }

    @Test(arguments: [false, true])
    func `a request with a future start time is fetched only when due, and the run waits for it`(
        isKept: Bool
    ) async throws {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        let moment = WallClockInstant(milliseconds: WallClockInstant.now().milliseconds + 1_500)
        try engine.register(Later(moment: moment))
        let site = FakeSite(
            Dictionary(
                uniqueKeysWithValues: ["", "later", "past", "now"].map { ("http://a.test/\($0)", .page()) }))
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: isKept ? MemoryStore() : nil)
        #expect(summary.ledger.done == 4 && WallClockInstant.now() >= moment)
        #expect(Set(site.urls.dropLast()) == ["http://a.test/", "http://a.test/past", "http://a.test/now"])
        #expect(site.urls.last == "http://a.test/later")
    }
}

// Tests requests for robots.txt in whole crawls, including slow and failing ones.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: robots.txt", .timeLimit(.minutes(10)))
struct EngineRobotsTests {
    @Test
    func `hanging robots.txt requests do not stop other hosts' pages from being fetched`() async throws {
        let site = FakeSite(["http://fast.test/robots.txt": .text("User-agent: *\nDisallow:")])
        let pages = (0..<40).map { "http://fast.test/\($0)" }
        for page in pages { site.set(page, .page()) }
        var slow = FakeAnswer()
        slow.hangs = true
        let hosts = (0..<12).map { "http://slow\($0).test/" }
        for host in hosts { site.set(host + "robots.txt", slow) }
        // The slow hosts' links come first.
        site.set("http://fast.test/", .page(hosts + pages))
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.download.fetch.poolSize = 4
                $0.politeness.perHostConcurrency = 2
            })
        try engine.register(
            SiteModule(
                starts: [try WebURL("http://fast.test/")], allowedHosts: [try HostPattern("*.test")]))
        let run = Task { try await engine.run(downloader: FakeDownloader(site)) }
        #expect(try await eventually { pages.allSatisfy { site.count($0) == 1 } })
        engine.cancel()
        #expect(try await run.value.outcome == .cancelled)
        #expect(site.urls.count { $0.contains("slow") } <= 3, "one worker is kept for pages")
    }

    @Test func `a hung robots.txt does not block other origins on its host`() async throws {
        var slow = FakeAnswer()
        slow.hangs = true
        let site = FakeSite(["http://a.test/robots.txt": slow, "http://a.test:81/": .page(["/1", "/2"])])
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.perHostConcurrency = 1
                $0.politeness.delayMs = 5
            })
        try engine.register(
            SiteModule(starts: [try WebURL("http://a.test/"), try WebURL("http://a.test:81/")]))
        let run = Task { try await engine.run(downloader: FakeDownloader(site)) }
        #expect(try await eventually { site.count("http://a.test:81/2") == 1 })
        engine.cancel()
        #expect(try await run.value.outcome == .cancelled)
        #expect(site.count("http://a.test/") == 0)
    }

    @Test func `a robots.txt request has a size limit and a timeout`() async throws {
        let site = FakeSite(["http://a.test/": .page()])
        _ = try await crawl(site, from: ["http://a.test/"]) { $0.download.fetch.timeoutMs = 9_000 }
        let visit = try #require(site.visits.first { $0.url == "http://a.test/robots.txt" })
        #expect(visit.request.bodyBytesMax == RobotsParser.bytesMax + 1)
        #expect(visit.request.timeoutMs == 9_000)
        _ = try await crawl(site, from: ["http://a.test/"])
        let second = try #require(site.visits.last { $0.url == "http://a.test/robots.txt" })
        #expect(second.request.timeoutMs == RobotsQueueMachine.timeoutMs)
    }

    @Test(arguments: [(429, 0), (500, 0), (503, 0), (999, 0), (404, 1), (403, 1), (401, 1), (410, 1)])
    func `the status of robots.txt decides whether pages are fetched`(status: Int, pages: Int) async throws {
        let site = FakeSite(["http://a.test/robots.txt": .status(status), "http://a.test/": .page()])
        let crawled = try await crawl(site, from: ["http://a.test/"])
        #expect(site.count("http://a.test/") == pages)
        #expect(crawled.summary.skips == (pages == 0 ? [.robots: 1] : [:]))
    }

    @Test func `robots.txt may redirect five times, and counts as missing at the sixth`() async throws {
        for hops in [5, 6] {
            let site = FakeSite(["http://a.test/": .page()])
            site.set("http://a.test/robots.txt", .redirect(301, "http://h1.test/r"))
            for hop in 1..<hops {
                site.set("http://h\(hop).test/r", .redirect(307, "http://h\(hop + 1).test/r"))
            }
            site.set("http://h\(hops).test/r", .text("User-agent: *\nDisallow: /"))
            let crawled = try await crawl(site, from: ["http://a.test/"], lanes: 3)
            #expect(crawled.summary.skips == (hops == 5 ? [.robots: 1] : [:]))
            #expect(site.count("http://a.test/") == (hops == 5 ? 0 : 1))
        }
    }
}

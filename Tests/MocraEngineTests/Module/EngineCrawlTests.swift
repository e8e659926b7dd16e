// Tests whole crawls of in-memory sites with the site module.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: crawling", .timeLimit(.minutes(10)))
struct EngineCrawlTests {
    /// Builds `hosts` hosts with `pages` pages each. A page links to the next two pages of its host, and to
    /// one page of the next host.
    private func web(hosts: Int, pages: Int) -> (site: FakeSite, urls: [String]) {
        let site = FakeSite()
        var urls: [String] = []
        for host in 0..<hosts {
            for page in 0..<pages {
                let url = "http://h\(host).test/\(page)"
                urls.append(url)
                site.set(
                    url,
                    .page([
                        "/\((page + 1) % pages)", "/\((page + 2) % pages)#part",
                        "http://h\((host + 1) % hosts).test/\((page + 7) % pages)", "mailto:a@b.test",
                        "http://elsewhere.test/\(page)",
                    ]))
            }
        }
        return (site, urls.sorted())
    }

    @Test(arguments: [1, 2, 4])
    func `a crawl fetches every page once, with any number of I/O threads`(lanes: Int)
        async throws
    {
        let (site, urls) = web(hosts: 9, pages: 40)
        let crawled = try await crawl(site, from: ["http://h0.test/0"], lanes: lanes, allow: ["*.test"]) {
            // Only the nine hosts have pages. Other *.test hosts return 404.
            $0.politeness.robots = .ignore
        }
        #expect(crawled.urls.filter { !$0.contains("elsewhere") } == urls)
        #expect(Set(site.urls).count == site.urls.count, "a page was fetched twice")
        let ledger = crawled.summary.ledger
        #expect(ledger.isBalanced && ledger.queued == 0 && ledger.leased == 0)
        #expect(ledger.done == crawled.items.count && ledger.done == site.urls.count)
        #expect(crawled.summary.pages == ledger.done)
        #expect(crawled.summary.outcome == .completed)
        #expect(crawled.summary.statusClasses[2] == urls.count)
        #expect(crawled.summary.statusClasses[4] == 40)
    }

    @Test(arguments: [1, 2, 4]) func `a crawl stays on the hosts of its seed URLs`(lanes: Int) async throws {
        let (site, urls) = web(hosts: 3, pages: 10)
        let crawled = try await crawl(site, from: ["http://h0.test/0", "http://h1.test/0"], lanes: lanes)
        #expect(crawled.urls == urls.filter { !$0.hasPrefix("http://h2") })
        #expect(crawled.summary.skips == [.scope: 20])
        #expect(site.visits.allSatisfy { $0.host != "elsewhere.test" && $0.host != "h2.test" })
    }

    @Test func `a page's item has its status, depth, parent, title and size`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/x", "/y", "/x"], title: "Start"), "http://a.test/x": .text("x"),
        ])
        let crawled = try await crawl(site, from: ["http://a.test/#top"])
        let start = try #require(crawled.item("http://a.test/"))
        #expect(start.status == 200 && start.depth == 0 && start.parent == nil && start.redirectChain == [])
        #expect(start.title == "Start" && start.links == 3 && start.contentType == "text/html")
        #expect(start.bytes == start.wireBytes && start.bytes ?? 0 > 50)
        #expect(
            start.fetchedAt.count == 24 && start.fetchedAt.hasPrefix("20")
                && start.fetchedAt.hasSuffix("Z"))
        let text = try #require(crawled.item("http://a.test/x"))
        #expect(text.depth == 1 && text.parent == "http://a.test/" && text.links == 0 && text.title == nil)
        let missing = try #require(crawled.item("http://a.test/y"))
        #expect(missing.status == 404 && missing.error == nil)
        #expect(crawled.items.count == 3)
    }

    // MARK: Redirects

    @Test
    func `a redirect yields an item, and its target is fetched once and lists the redirect chain`()
        async throws
    {
        let site = FakeSite([
            "http://a.test/": .page(["/one", "/two"]), "http://a.test/one": .redirect(301, "/mid"),
            "http://a.test/two": .redirect(302, "/mid"), "http://a.test/mid": .redirect(307, "end#part"),
            "http://a.test/end": .page(["/after"]), "http://a.test/after": .page(),
        ])
        let crawled = try await crawl(site, from: ["http://a.test/"]) { $0.politeness.perHostConcurrency = 1 }
        #expect(crawled.item("http://a.test/one")?.location == "http://a.test/mid")
        #expect(crawled.item("http://a.test/two")?.location == "http://a.test/mid")
        let end = try #require(crawled.item("http://a.test/end"))
        #expect(end.redirectChain == ["http://a.test/one", "http://a.test/mid"])
        #expect(end.depth == 1 && end.parent == "http://a.test/")
        #expect(crawled.item("http://a.test/after")?.depth == 2)
        #expect(site.count("http://a.test/mid") == 1 && site.count("http://a.test/end") == 1)
    }

    @Test func `a redirect loop ends, and an overlong redirect chain is an error`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/r0", "/c"]), "http://a.test/c": .redirect(302, "/c"),
        ])
        for hop in 0..<9 { site.set("http://a.test/r\(hop)", .redirect(302, "/r\(hop + 1)")) }
        let crawled = try await crawl(site, from: ["http://a.test/"]) { $0.download.maxRedirects = 3 }
        #expect(crawled.item("http://a.test/c")?.location == "http://a.test/c")
        #expect(crawled.item("http://a.test/r2")?.location == "http://a.test/r3")
        let last = try #require(crawled.item("http://a.test/r3"))
        #expect(last.error == "redirect_loop" && last.redirectChain.count == 3)
        // The server responded, so the item has a status and a location.
        #expect(last.status == 302 && last.location == "http://a.test/r4")
        #expect(crawled.item("http://a.test/r4") == nil)
        #expect(crawled.summary.errors == [.redirectLoop: 1])
    }

    @Test
    func `an Authorization header is not sent to another origin through a link or a redirect`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/in", "http://b.test/x", "/away"]), "http://a.test/in": .page(),
            "http://b.test/x": .page(), "http://a.test/away": .redirect(302, "http://b.test/y"),
            "http://b.test/y": .page(),
        ])
        let headers = [HeaderField("Authorization", "secret"), HeaderField("X-Crawl", "yes")]
        _ = try await crawl(site, from: ["http://a.test/"], lanes: 2, allow: ["b.test"], headers: headers)
        for visit in site.visits where !visit.url.hasSuffix("robots.txt") {
            let names = visit.request.headers.map(\.name)
            #expect(names.contains("X-Crawl"), "\(visit.url)")
            #expect(names.contains("Authorization") == (visit.host == "a.test"), "\(visit.url)")
        }
        #expect(site.count("http://b.test/y") == 1)
    }

    @Test
    func `a seed URL that redirects out of scope is reported with the redirect's target`() async throws {
        let site = FakeSite(["http://a.test/": .redirect(302, "http://www.b.test/")])
        let crawled = try await crawl(site, from: ["http://a.test/"], lanes: 2)
        let notice = try #require(crawled.summary.notices.first)
        #expect(crawled.summary.notices.count == 1)
        #expect(notice.url == "http://a.test/" && notice.kind == "scope")
        #expect(notice.message.contains("www.b.test"))
    }

    // MARK: Failures and retries

    @Test func `a failed fetch yields an item with its error, and the crawl continues`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/reset", "/tls", "/ok"]),
            "http://a.test/reset": .failure(.reset, isRetryable: true),
            "http://a.test/tls": .failure(.tls), "http://a.test/ok": .page(),
        ])
        let crawled = try await crawl(site, from: ["http://a.test/"])
        let reset = try #require(crawled.item("http://a.test/reset"))
        #expect(reset.error == "reset" && reset.message == "the fake reset" && reset.status == nil)
        #expect(crawled.item("http://a.test/tls")?.error == "tls")
        #expect(crawled.item("http://a.test/ok")?.status == 200)
        #expect(crawled.summary.errors == [.reset: 1, .tls: 1])
        #expect(crawled.summary.ledger.done == 4)
    }

    @Test func `a 503 with Retry-After pauses the whole host before the retry`()
        async throws
    {
        let site = FakeSite(["http://a.test/": .page(["/busy", "/other"]), "http://a.test/other": .page()])
        site.set("http://a.test/busy", .status(503, [HeaderField("Retry-After", "1")]), .page(title: "well"))
        let crawled = try await crawl(site, from: ["http://a.test/"], lanes: 2) {
            $0.crawler.requestMaxRetries = 1
            $0.politeness.perHostConcurrency = 1
        }
        #expect(crawled.item("http://a.test/busy")?.title == "well")
        #expect(crawled.items.count == 3 && crawled.summary.retries == 1)
        let visits = site.visits
        let busy = try #require(visits.firstIndex { $0.url == "http://a.test/busy" })
        for visit in visits[(busy + 1)...] {
            #expect(visit.at >= visits[busy].at.advanced(byMs: 1_000), "\(visit.url) during Retry-After")
        }
        #expect(visits.count == busy + 3)
    }

    @Test func `a 500 on the last attempt yields an item with that status`() async throws {
        let site = FakeSite(["http://a.test/": .page(["/500"]), "http://a.test/500": .status(500)])
        let crawled = try await crawl(site, from: ["http://a.test/"])
        #expect(crawled.item("http://a.test/500")?.status == 500)
        #expect(crawled.item("http://a.test/500")?.error == nil)
        #expect(crawled.summary.statusClasses[5] == 1)
    }

    @Test func `a URL whose IP address the policy blocks counts as skipped, not as an error`() async throws {
        let site = FakeSite(["http://a.test/robots.txt": .failure(.blocked)])
        let crawled = try await crawl(site, from: ["http://a.test/"])
        #expect(crawled.items.isEmpty)
        #expect(crawled.summary.skips == [.blocked: 1] && crawled.summary.errors.isEmpty)
        #expect(crawled.summary.notices.map(\.kind) == ["blocked"])
        #expect(crawled.summary.text().contains("address_policy"))
    }

    // MARK: robots.txt

    @Test func `robots.txt is fetched once per origin and obeyed`() async throws {
        let site = FakeSite([
            "http://a.test/": .page(["/no/1", "/yes", "http://a.test:81/no/2"]),
            "http://a.test/robots.txt": .text(
                "User-agent: mocra\nDisallow: /no/\n\nUser-agent: *\nDisallow: /\n"),
            "http://a.test/yes": .page(), "http://a.test:81/no/2": .page(),
        ])
        let crawled = try await crawl(site, from: ["http://a.test/"], lanes: 2)
        #expect(crawled.urls == ["http://a.test/", "http://a.test/yes", "http://a.test:81/no/2"])
        #expect(crawled.summary.skips == [.robots: 1])
        #expect(site.count("http://a.test/robots.txt") == 1 && site.count("http://a.test:81/robots.txt") == 1)
        #expect(site.count("http://a.test/no/1") == 0)
    }

    @Test func `pages are skipped if robots.txt returns 500, and fail if it is unreachable`()
        async throws
    {
        let site = FakeSite([
            "http://a.test/robots.txt": .status(500), "http://a.test/": .page(),
            "http://b.test/robots.txt": .failure(.connect, isRetryable: true), "http://b.test/": .page(),
        ])
        let crawled = try await crawl(
            site, from: ["http://a.test/", "http://b.test/", "http://b.test/2"], lanes: 2)
        #expect(crawled.summary.skips == [.robots: 1])
        #expect(crawled.summary.errors == [.connect: 2])
        #expect(crawled.urls == ["http://b.test/", "http://b.test/2"])
        #expect(crawled.items.allSatisfy { $0.error == "connect" && $0.message == "the fake connect" })
        // Each page of an unreachable host causes its own attempt at robots.txt.
        #expect(
            site.urls.sorted() == ["http://a.test/robots.txt"]
                + Array(repeating: "http://b.test/robots.txt", count: 2))
    }

    @Test(arguments: [1, 4])
    func `robots.txt is obeyed when it redirects to a host that another I/O thread handles`(lanes: Int)
        async throws
    {
        let site = FakeSite(["http://z.test/rules": .text("User-agent: *\nDisallow: /no\n")])
        var starts: [String] = []
        for host in 0..<8 {
            site.set("http://h\(host).test/robots.txt", .redirect(302, "http://z.test/rules"))
            site.set("http://h\(host).test/yes", .page(["/no"]))
            starts.append("http://h\(host).test/yes")
        }
        let crawled = try await crawl(site, from: starts, lanes: lanes)
        #expect(crawled.urls == starts)
        #expect(crawled.summary.skips == [.robots: 8])
        #expect(site.count("http://z.test/rules") == 1)
    }
}

// `mocra crawl URL` without further flags on sites that redirect, set cookies or link to media.
import TestSupport
import Testing

@Suite("The first command", .sharesMachine)
struct FirstCrawlTests {
    @Test(
        "a crawl's scope includes its seed's host with or without www, within one registrable domain",
        arguments: [
            ("shop.test", "www.shop.test", 2), ("www.shop.test", "shop.test", 2),
            ("shop.test", "blog.shop.test", 1), ("www.test", "test", 1),
        ])
    func twin(seed: String, linked: String, pages: Int) async throws {
        let crawl = try ResumableCrawl { .sitePage($0.hostName, links: [$0.url(on: linked, "/")]) }
        #expect(try await crawl.start(["--no-state"], host: seed).titles.count == pages)
    }

    @Test(
        "a seed's move to another host adds it to the scope across a resume, without credentials",
        arguments: [("www.shop.test", 3), ("en.shop.test", 3), ("other.test", 3)])
    func seedRedirect(host: String, pages: Int) async throws {
        let crawl = try ResumableCrawl { request in
            if request.target == "/robots.txt" { return nil }
            guard request.hostName == host else { return .redirect(301, to: request.url(on: host, "/")) }
            return .sitePage(request.target, links: [request.target == "/" ? "/a" : "/b"])
        }
        _ = try await crawl.start(["--max-pages", "1", "--header", "Authorization: Bearer x"])
        #expect(try await crawl.resume(["--max-pages", "9"]).titles.count == pages)
        #expect(
            crawl.origin.requests.filter { $0.header("authorization") != nil }.map(\.hostName) == [
                "shop.test"
            ])
    }

    @Test(
        "a resumed crawl keeps a cookie that a redirect set, and fetches no page twice",
        arguments: ["/", "/check"])
    func cookieGate(location: String) async throws {
        let crawl = try ResumableCrawl { request in
            if request.target == "/robots.txt" { return nil }
            if request.target == "/check" { return .redirect(to: "/") }
            guard request.header("cookie") == "seen=1" else {
                return .response(302, headers: [("Location", location), ("Set-Cookie", "seen=1")])
            }
            return .sitePage(request.target, links: (0..<8).map { "/p/\($0)" })
        }
        _ = try await crawl.start(["--max-pages", "6"])
        #expect(try await crawl.resume(["--max-pages", "99"]).titles.count == 9)
        #expect(crawl.origin.requests.count { $0.target.hasPrefix("/p/") } == 8)
    }

    @Test(
        "a crawl fetches each page once although its links carry changing session IDs",
        arguments: ["?sid=", ";jsessionid=", "?a=1&amp;PHPSESSID="])
    func sessionIDs(parameter: String) async throws {
        let crawl = try ResumableCrawl { request in
            .sitePage(
                "topic", links: (0..<5).map { "/t/\($0)\(parameter)0123456789abcdef\(1_000 + request.index)" }
            )
        }
        let run = try await crawl.start(["--no-state", "--max-pages", "30"])
        #expect(run.items.count == 6 && run.codes == [])
    }

    @Test("robots.txt is obeyed on a site that first redirects to set a required cookie")
    func gatedRobots() async throws {
        let crawl = try ResumableCrawl { request in
            guard request.header("cookie") == "seen=1" else {
                return .response(
                    302, headers: [("Location", request.target), ("Set-Cookie", "seen=1; Path=/")])
            }
            if request.target == "/robots.txt" { return .html("User-agent: *\nDisallow: /b") }
            return .sitePage(request.target, links: ["/a", "/b"])
        }
        #expect(try await crawl.start(["--no-state"]).titles == ["/", "/a"])
    }

    private static let forwards: [(Script, String)] = [
        (.sitePage("wait", headers: [("Refresh", "0; url=/home")]), "/home"),
        (.response(headers: [("refresh", "3,URL='home?a=1'")]), "/home?a=1"),
        (
            [
                .text("HTTP/1.1 302 Found\r\nContent-Length: 0\r\nLocation: /caf"), .send([0xE9]),
                .text("\r\n\r\n"),
            ],
            "/caf%E9"
        ),
    ]

    @Test(
        "a crawl follows Refresh headers, and Location headers with non-ASCII bytes",
        arguments: forwards.indices)
    func forward(index: Int) async throws {
        let (response, target) = Self.forwards[index]
        let pages: [String: Script] = ["/": response, target: .sitePage("home")]
        #expect(try await ResumableCrawl { pages[$0.target] }.start(["--no-state"]).titles.contains("home"))
    }

    @Test(
        "--sitemap reads a sitemap served as text/html, whether it is a seed, a link or /sitemap.xml",
        arguments: [("/map.php", "/map.php"), ("/", "/linked"), ("/", "/sitemap.xml")])
    func sitemap(seed: String, path: String) async throws {
        let pages: [String: Script] = [
            "/": .sitePage("home", links: ["/linked"]), "/listed": .sitePage("listed"),
            path: .html("<?xml version=\"1.0\"?><urlset><url><loc>/listed</loc></url></urlset>"),
        ]
        let run = try await ResumableCrawl { pages[$0.target] }.start(
            ["--no-state", "--sitemap"], path: seed)
        #expect(run.titles.contains("listed"))
    }

    @Test("a page is still crawled if missing robots.txt and sitemap files redirect to it")
    func catchAll() async throws {
        let pages: [String: Script] = [
            "/": .sitePage("/", links: ["/a"]), "/a": .sitePage("a", links: ["/en"]),
            "/en": .sitePage("en", links: ["/b"]), "/b": .sitePage("b"),
        ]
        let crawl = try ResumableCrawl { pages[$0.target] ?? .redirect(to: "/en") }
        #expect(try await crawl.start(["--no-state", "--sitemap"]).titles.count == 4)
    }

    @Test(
        "a crawl writes an item for a large video without downloading its body",
        arguments: [[], ["--select", "h=css:title"]])
    func media(options: [String]) async throws {
        let head = Script.head(200, [("Content-Type", "video/mp4"), ("Content-Length", "500000000")])
        let pages: [String: Script] = [
            "/": .sitePage("home", links: ["/talk"]), "/talk": [.send(head), .hold],
        ]
        let run = try await ResumableCrawl { pages[$0.target] }.start(
            options + ["--set", "download_config.timeout=10"])
        expectEnded(run.process, ExitCode.done)
        #expect(run.items.map(\.status) == [200, 200])
    }
}

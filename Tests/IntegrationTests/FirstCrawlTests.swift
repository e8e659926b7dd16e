// `mocra crawl URL` without further flags on sites that redirect, set cookies or link to media.
import TestSupport
import Testing

@Suite("The first command", .sharesMachine)
struct FirstCrawlTests {
    @Test(
        "A seed's host with or without www is in scope, unless it has another owner",
        arguments: [
            ("shop.test", "www.shop.test", 2), ("www.shop.test", "shop.test", 2),
            ("shop.test", "blog.shop.test", 1), ("www.test", "test", 1),
        ])
    func twin(seed: String, linked: String, pages: Int) async throws {
        let crawl = try ResumableCrawl { .sitePage($0.hostName, links: [$0.url(on: linked, "/")]) }
        #expect(try await crawl.start(["--no-state"], host: seed).titles.count == pages)
    }

    @Test(
        "A seed's redirect extends the scope across a resume, without credentials",
        arguments: [("www.shop.test", 3), ("en.shop.test", 3), ("other.test", 0)])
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

    @Test("A resume does not repeat a redirect that set a required cookie", arguments: ["/", "/check"])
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

    @Test("Session ids do not multiply pages", arguments: ["?sid=", ";jsessionid=", "?a=1&amp;PHPSESSID="])
    func sessionIDs(parameter: String) async throws {
        let crawl = try ResumableCrawl { request in
            .sitePage(
                "topic", links: (0..<5).map { "/t/\($0)\(parameter)0123456789abcdef\(1_000 + request.index)" }
            )
        }
        let run = try await crawl.start(["--no-state", "--max-pages", "30"])
        #expect(run.items.count == 6 && run.codes == ["session_ids"])
    }

    @Test("robots.txt behind a cookie gate is obeyed")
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

    @Test("Refresh headers and raw bytes in Location are followed", arguments: forwards.indices)
    func forward(index: Int) async throws {
        let (response, target) = Self.forwards[index]
        let pages: [String: Script] = ["/": response, target: .sitePage("home")]
        #expect(try await ResumableCrawl { pages[$0.target] }.start(["--no-state"]).titles.contains("home"))
    }

    @Test(
        "--sitemap recognises a sitemap served as HTML: as the seed, linked, or at the usual path",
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

    @Test("A page to which missing files redirect is still crawled")
    func catchAll() async throws {
        let pages: [String: Script] = [
            "/": .sitePage("/", links: ["/a"]), "/a": .sitePage("a", links: ["/en"]),
            "/en": .sitePage("en", links: ["/b"]), "/b": .sitePage("b"),
        ]
        let crawl = try ResumableCrawl { pages[$0.target] ?? .redirect(to: "/en") }
        #expect(try await crawl.start(["--no-state", "--sitemap"]).titles.count == 4)
    }

    @Test("A large video is listed without waiting for its body", arguments: [[], ["--select", "h=css:h1"]])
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

// Tests that a crawl that misses pages reports the cause and a remedy.
import TestSupport
import Testing

@Suite("Incomplete crawls", .sharesMachine)
struct IncompleteCrawlTests {
    struct Site: Sendable, CustomTestStringConvertible {
        var code: String
        /// Part of the warning's text.
        var mention: String
        var exitCode = ExitCode.done
        var options: [String] = []
        var pages: [String: Script]

        var testDescription: String { "\(code): \(mention)" }
    }

    private static let cookie = [("Set-Cookie", "seen=1")]
    private static let robots = Script.html("Sitemap: /map")
    private static let external = Script.sitePage(
        "home", links: (0..<600).map { "http://h\($0).test/" } + (0..<9).map { "http://cdn.test/\($0)" })
    private static let longLink = Script.sitePage("home", links: ["/" + String(repeating: "a", count: 9_000)])

    private static let sites: [Site] = [
        Site(code: "out_of_scope", mention: "--allow-host cdn.test", pages: ["/": external]),
        Site(code: "out_of_scope", mention: "cdn.test (9)", options: ["--no-state"], pages: ["/": external]),
        Site(code: "url_length_limit", mention: "8,192", exitCode: ExitCode.limited, pages: ["/": longLink]),
        Site(
            code: "url_length_limit", mention: "max_url_length",
            options: ["--no-state", "--set", "frontier.max_url_length=99"], pages: ["/": longLink]),
        Site(
            code: "response_size_limit", mention: "max_response_size", exitCode: ExitCode.limited,
            pages: ["/": .html(String(repeating: "a", count: 65 << 20))]),
        Site(
            code: "needs_javascript", mention: "--sitemap",
            pages: ["/": .html("<title>App</title><div id=root></div><script src=/app.js></script>")]),
        Site(
            code: "needs_javascript", mention: "JavaScript",
            pages: ["/": .html("<noscript>Turn on JavaScript</noscript><a href=/a>A</a><script></script>")]),
        Site(
            code: "stand_in", mention: "--cookie-file",
            pages: ["/": .html("Please allow cookies", headers: cookie)]),
        Site(
            code: "stand_in", mention: "ask for cookies",
            pages: [
                "/": .response(302, headers: cookie + [("Location", "/check")]),
                "/check": .redirect(to: "/no-cookies"), "/no-cookies": .sitePage("sorry"),
            ]),
        Site(
            code: "redirect_cycle", mention: "themselves", exitCode: ExitCode.failed,
            pages: ["/": .redirect(to: "/")]),
        Site(
            code: "redirect_limit", mention: "max_redirects", exitCode: ExitCode.failed,
            pages: ["/": .response(302, headers: cookie + [("Location", "/")])]),
        Site(
            code: "robots_unavailable", mention: "status 500", exitCode: ExitCode.failed,
            pages: ["/robots.txt": .response(500)]),
        Site(
            code: "robots_unavailable", mention: "--robots ignore", exitCode: ExitCode.failed,
            pages: ["/robots.txt": .garbage]),
        Site(
            code: "response_incomplete", mention: "ended early",
            pages: [
                "/": .response(
                    headers: [("Content-Type", "text/html"), ("Content-Encoding", "gzip")],
                    // A gzip header and one stored block that is not the last.
                    body: [31, 139, 8, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 254, 255, 97, 0, 0, 0, 255, 255])
            ]),
        Site(code: "sitemap_missing", mention: "/sitemap.xml", options: ["--sitemap"], pages: [:]),
        Site(
            code: "sitemap_unreadable", mention: "status 404", options: ["--sitemap"],
            pages: ["/robots.txt": robots]),
        Site(
            code: "sitemap_unreadable", mention: "not a sitemap", options: ["--sitemap"],
            pages: ["/robots.txt": robots, "/map": .sitePage("login")]),
    ]

    @Test(
        "an incomplete crawl warns with the cause and the remedy, even with --json or --quiet",
        arguments: sites)
    func warning(site: Site) async throws {
        let crawl = try ResumableCrawl {
            site.pages[$0.target] ?? ($0.target == "/" ? .sitePage("home") : nil)
        }
        let run = try await crawl.start(site.options + ["--quiet"])
        expectEnded(run.process, site.exitCode)
        // An error status of robots.txt skips the seed.
        #expect(run.codes == [site.code] + (site.mention == "status 500" ? ["seeds_without_links"] : []))
        #expect(run.warnings.contains { ($0.cause + $0.remedy).contains(site.mention) })
        #expect(run.process.standardError.contains("warning: \(site.code)"))
    }

    @Test("a crawl's warnings and the exit code that they cause survive a resume")
    func resumed() async throws {
        let pages: [String: Script] = [
            "/": .sitePage("home", links: ["/a", "/b", "/c"]), "/a": Self.longLink, "/b": Self.external,
        ]
        let crawl = try ResumableCrawl { pages[$0.target] }
        _ = try await crawl.start(["--max-pages", "3"])
        let run = try await crawl.resume(["--max-pages", "9"])
        expectEnded(run.process, ExitCode.limited)
        #expect(run.warnings.map(\.count) == [1, 609])
        #expect(run.process.standardError.contains("most often cdn.test (9)"))
    }

    @Test("Every page lost while a site blocked the crawl can be requeued", arguments: ["1", "8"])
    func block(concurrency: String) async throws {
        let allowance = PlainLock(5)
        let crawl = try ResumableCrawl { request in
            if request.target == "/" { return .sitePage("home", links: (0..<35).map { "/p/\($0)" }) }
            guard let number = request.number(after: "/p/") else { return nil }
            return number < allowance.withLock { $0 } ? .sitePage("\(number)") : .response(403)
        }
        let first = try await crawl.start(["--concurrency", concurrency])
        expectEnded(first.process, ExitCode.deadLetters)
        #expect(first.codes == ["host_blocked"])
        allowance.withLock { $0 = .max }
        expectEnded(try await Mocra.run(["dlq", "requeue", "--all", "--state", crawl.state]), ExitCode.done)
        let second = try await crawl.resume()
        expectEnded(second.process, ExitCode.done)
        #expect(second.titles.count == 36 && second.codes == [])
    }

    @Test("a crawl with a module file warns about pages that failed")
    func failedPages() async throws {
        let origin = try ScriptedOrigin(["/": .sitePage("home", links: ["/a"]), "/a": .response(500)])
        let directory = try TemporaryDirectory()
        let module = try directory.write(
            "module.toml",
            """
            [[modules]]
            name = "shop"
            start = ["\(origin.url())"]
            nodes = [{ key = "page", follow = ["css:a"] }]
            """)
        let run = try await Mocra.crawl([], ["--module", module, "--set", "crawler.request_max_retries=0"])
        #expect(run.process.standardError.contains("warning  pages_failed"))
    }

    @Test("Scattered forbidden pages do not count as the site blocking the crawl")
    func forbiddenPages() async throws {
        let crawl = try ResumableCrawl { request in
            if request.target == "/" { return .sitePage("home", links: (0..<40).map { "/p/\($0)" }) }
            return request.number(after: "/p/").map { $0 % 8 == 0 ? .sitePage("\($0)") : .response(403) }
        }
        let run = try await crawl.start()
        // They are most of its pages, which is a loss, but none becomes a dead letter.
        expectEnded(run.process, ExitCode.deadLetters)
        #expect(run.items.count == 41 && run.codes == ["pages_lost"])
    }
}

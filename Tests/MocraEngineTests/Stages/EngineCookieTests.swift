// Tests cookies across redirects, lanes, modules and restarts.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: cookies", .timeLimit(.minutes(5)))
struct EngineCookieTests {
    private static func page(_ links: [String] = [], setting cookies: String...) -> FakeAnswer {
        var answer = FakeAnswer.page(links)
        answer.headers += cookies.map { HeaderField("Set-Cookie", $0) }
        return answer
    }

    /// The Cookie header of each request for `url`, or nil for a request without one.
    private func sent(_ site: FakeSite, _ url: String) -> [String?] {
        site.visits.filter { $0.url == url }.map { visit in
            let fields = visit.request.headers.filter { $0.name.lowercased() == "cookie" }
            precondition(fields.count < 2, "two Cookie fields")
            return fields.first?.value
        }
    }

    private func engine(
        _ starts: [String], cookies: [Cookie] = [], follows: Bool = true, headers: [HeaderField] = [],
        _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) throws -> Engine {
        let engine = try Engine(configuration: quickConfiguration(change))
        try engine.register(
            SiteModule(
                starts: try starts.map { try WebURL($0) }, allowedHosts: [try HostPattern("*.shop.test")],
                headers: headers, cookies: cookies, followsCookies: follows))
        return engine
    }

    @Test(arguments: [1, 3])
    func `a cookie is sent with later requests to its domain, including subdomains`(lanes: Int)
        async throws
    {
        let hosts = (0..<8).map { "https://h\($0).shop.test/" }
        let site = FakeSite([
            "https://shop.test/": Self.page(
                ["/next"] + hosts, setting: "sid=1; Domain=shop.test; Secure", "own=2", "bad=3; Domain=test"),
            "https://shop.test/next": Self.page(),
        ])
        for host in hosts { site.set(host, Self.page()) }
        let engine = try engine(["https://shop.test/"])
        let summary = try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes))
        #expect(summary.outcome == .completed)
        #expect(sent(site, "https://shop.test/") == [nil])
        #expect(sent(site, "https://shop.test/next") == ["sid=1; own=2"])
        for host in hosts { #expect(sent(site, host) == ["sid=1"]) }
        #expect(sent(site, "https://shop.test/robots.txt") == [nil])
    }

    @Test func `cookies are not sent unless sessions are enabled`() async throws {
        let site = FakeSite([
            "https://shop.test/": Self.page(["/next"], setting: "sid=1"),
            "https://shop.test/next": Self.page(),
        ])
        _ = try await engine(["https://shop.test/"], follows: false).crawl(downloader: FakeDownloader(site))
        #expect(sent(site, "https://shop.test/next") == [nil])
        let configured = try engine(["https://shop.test/"], follows: false) {
            $0.download.enableSession = true
        }
        _ = try await configured.crawl(downloader: FakeDownloader(site))
        #expect(sent(site, "https://shop.test/next") == [nil, "sid=1"])
    }

    @Test func `a redirect that sets a cookie may lead back to the same page`() async throws {
        let site = FakeSite()
        var gate = FakeAnswer.redirect(302, "/")
        gate.headers.append(HeaderField("Set-Cookie", "passed=1"))
        site.set("https://shop.test/", .redirect(302, "/gate"), Self.page(["/next"]))
        site.set("https://shop.test/gate", gate)
        site.set("https://shop.test/next", Self.page())
        let summary = try await engine(["https://shop.test/"]).crawl(downloader: FakeDownloader(site))
        #expect(summary.outcome == .completed && summary.ledger.isBalanced)
        #expect(sent(site, "https://shop.test/") == [nil, "passed=1"])
        #expect(sent(site, "https://shop.test/next") == ["passed=1"])
    }

    @Test func `with cookies, a page that always redirects to itself fails as a loop`() async throws {
        let site = FakeSite()
        site.set("https://shop.test/", .redirect(302, "/"))
        let summary = try await engine(["https://shop.test/"]) { $0.download.maxRedirects = 4 }
            .crawl(downloader: FakeDownloader(site))
        #expect(summary.outcome == .completed)
        #expect(site.count("https://shop.test/") == 5)
        #expect(summary.errors[.redirectLoop] == 1)
    }

    @Test func `a request's own cookie overrides a stored one of the same name`() async throws {
        let site = FakeSite([
            "https://shop.test/": Self.page(["/next"], setting: "a=jar", "b=jar", "c"),
            "https://shop.test/next": Self.page(),
        ])
        let engine = try engine(
            ["https://shop.test/"], cookies: [Cookie("d", "given", domain: "shop.test")],
            headers: [HeaderField("cookie", "b=mine; e=mine")])
        _ = try await engine.crawl(downloader: FakeDownloader(site))
        #expect(sent(site, "https://shop.test/") == ["b=mine; e=mine; d=given"])
        #expect(sent(site, "https://shop.test/next") == ["b=mine; e=mine; d=given; a=jar; c"])
    }

    @Test func `modules do not share cookies`() async throws {
        struct Other: Spider {
            static let name = "other"
            var options: ModuleOptions { ModuleOptions(session: true) }
            var start: [Request] { ["https://shop.test/second"] }
            func parse(_ page: borrowing Response, into output: inout Output<Int>) throws {
                output.follow("https://shop.test/third")
            }
        }
        let site = FakeSite([
            "https://shop.test/": Self.page(["/next"], setting: "sid=first"),
            "https://shop.test/next": Self.page(),
            "https://shop.test/second": Self.page(setting: "sid=second"),
            "https://shop.test/third": Self.page(),
        ])
        let engine = try engine(["https://shop.test/"])
        try engine.register(Other())
        _ = try await engine.crawl(downloader: FakeDownloader(site))
        #expect(sent(site, "https://shop.test/next") == ["sid=first"])
        #expect(sent(site, "https://shop.test/third") == ["sid=second"])
    }

    @Test func `a module with a cookie for a top-level domain is refused`() throws {
        let error = #expect(throws: EngineError.self) {
            try engine(
                ["https://shop.test/"],
                cookies: [Cookie("sid", "secret", domain: "test", includesSubdomains: true)])
        }
        #expect(error?.description.contains("\"sid\"") == true)
        #expect(error?.description.contains("secret") == false)
    }

    /// Cookies are committed together with the page that set them.
    @Test func `cookies set by completed pages are sent after a resume`() async throws {
        let site = FakeSite()
        site.set("https://shop.test/", Self.page(["/a"], setting: "sid=1; Max-Age=1000", "gone=2", "kept=3"))
        site.set("https://shop.test/a", Self.page(["/b"], setting: "gone=; Max-Age=0", "given=changed"))
        site.set("https://shop.test/b", Self.page(["/c"]))
        site.set("https://shop.test/c", Self.page())
        let store = MemoryStore()
        let given = [Cookie("given", "first", domain: "shop.test")]
        for pages in [2, 3, 9] {
            let engine = try engine(["https://shop.test/"], cookies: given) {
                $0.frontier.maxPages = pages
                $0.politeness.robots = .ignore
                $0.politeness.perHostConcurrency = 1
            }
            _ = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        }
        #expect(sent(site, "https://shop.test/") == ["given=first"])
        #expect(sent(site, "https://shop.test/a").last == "given=first; sid=1; gone=2; kept=3")
        #expect(sent(site, "https://shop.test/c").last == "given=changed; sid=1; kept=3")
    }

    @Test
    func `a cancelled crawl does not store cookies from a page that it had not finished`() async throws {
        let site = FakeSite()
        site.set("https://shop.test/", Self.page(["/slow"], setting: "sid=1"))
        site.set("https://shop.test/slow", Self.page(setting: "late=1"))
        let store = MemoryStore()
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        let reached = Locked(false)
        try engine.register(Waiting(reached: reached))
        let breaker = Task {
            _ = try await eventually { reached.value }
            engine.cancel()
        }
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        breaker.cancel()
        #expect(summary.outcome == .cancelled && reached.value)
        var names: [String] = []
        try store.scan(.cookies, from: [], below: nil, reversed: false) { key, value in
            names.append(((try? CookieRow(key: key, value: value))?.entry.cookie.name) ?? "?")
            return true
        }
        #expect(names == ["sid"])
    }
}

/// A module whose second page hangs until it is cancelled.
private struct Waiting: Module {
    static let name = "waiting"
    let reached: Locked<Bool>
    var options: ModuleOptions { ModuleOptions(session: true) }
    var workflow: Workflow { Workflow { Page(reached: reached) } }

    struct Page: Node {
        static let key: NodeKey = "page"
        let reached: Locked<Bool>

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["https://shop.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            guard response.url.path == "/slow" else {
                var output = NodeOutput()
                output.follow("https://shop.test/slow")
                return output
            }
            reached.set(true)
            // tidy: allow sleep because the page must be in flight when the run is aborted.
            try await Task.sleep(nanoseconds: 60_000_000_000)
            return NodeOutput()
        }
    }
}

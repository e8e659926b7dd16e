import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Deciding: Middleware {
    var onResponse: @Sendable (_ status: Int, _ title: String?, FetchAttempt) async throws -> FetchVerdict = {
        _, _, _ in .keep
    }
    var onFailure: @Sendable (FetchFailure) -> FetchVerdict = { _ in .keep }

    func fetched(_ response: borrowing Response, _ attempt: FetchAttempt) async throws -> FetchVerdict {
        try await onResponse(response.status, response.title, attempt)
    }

    func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) async throws -> FetchVerdict {
        onFailure(failure)
    }
}

private struct Titles: Spider {
    static let name = "titles"
    var field = HeaderField("Authorization", "Bearer 1")
    var options = ModuleOptions(scope: .any)
    var seed: Request = "http://a.test/"
    var start: [Request] { [signed(seed)] }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String]>) throws {
        try output.emit(["title": page.title ?? ""])
        for link in page.links() { output.follow(signed(Request(link.url))) }
    }

    private func signed(_ request: Request) -> Request {
        var request = request
        request.headers = [field]
        return request
    }
}

@Suite(.timeLimit(.minutes(5))) struct EnginePipelineTests {
    private let site = FakeSite()
    private let home = "http://a.test/"

    private func crawl(_ middleware: Deciding? = nil, _ spider: Titles = Titles(), turnMs: Int = 60_000)
        async throws -> (items: [String], summary: RunSummary)
    {
        let engine = try Engine(
            configuration: quickConfiguration {
                ($0.crawler.requestMaxRetries, $0.download.maxRedirects, $0.crawler.moduleTurnMs) = (
                    2, 4, turnMs
                )
            })
        let sink = KeepingSink()
        try engine.register(spider)
        if let middleware { try engine.use(middleware) }
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site))
        return (sink.lines.map { $0.replacing(/,"_mocra_id":"[^"]*"/, with: "") }, summary)
    }

    @Test func theOutOfDescriptorsErrorSuggestsAUlimitAboveTheCurrentOne() {
        #expect(EngineError.descriptors(limit: 20_000, open: 19_990).description.contains("ulimit -n 40000"))
    }

    @Test func middlewareCanRetryAResponseWhateverItsStatus() async throws {
        site.set(home, .status(404), .page(title: "Busy"), .page(title: "Oats"))
        let seen = Locked<[[Int]]>([])
        let run = try await crawl(
            Deciding(onResponse: { status, title, attempt in
                seen.update { $0.append([status, attempt.retries]) }
                return title == "Oats" ? .keep : .retry(after: .milliseconds(20))
            }))
        #expect(seen.value == [[404, 0], [200, 1], [200, 2]] && run.items == [#"{"title":"Oats"}"#])
    }

    @Test(arguments: [false, true]) func middlewareCanRetryOrReplaceAPermanentlyFailedFetch(replaces: Bool)
        async throws
    {
        site.set(home, .failure(.tls), .page(title: "Oats"))
        site.set("http://b.test/", .page(title: "Oats"))
        let run = try await crawl(
            Deciding(onFailure: { _ in replaces ? .replace(with: "http://b.test/") : .retry() }))
        #expect(
            run.items.count == 1 && run.summary.warnings.isEmpty && site.count(home) == (replaces ? 1 : 2))
    }

    @Test(arguments: ["http://a.test/", "http://b.test/"])
    func aRequestReplacedByMiddlewareSendsCredentialsOnlyToTheirOrigin(target: String) async throws {
        site.set(home, .status(403), .page(title: "Oats"))
        site.set("http://b.test/", .page(title: "Oats"))
        let run = try await crawl(
            Deciding(onResponse: { status, _, attempt in
                var request = attempt.request
                request.url = try WebURL(target)
                return status == 403 ? .replace(with: request) : .keep
            }))
        let last = try #require(site.visits.last)
        #expect(run.items.count == 1 && last.url == target)
        #expect(last.request.headers.contains(Titles().field) == (target == home))
    }

    @Test(
        "a page is dead-lettered if middleware replaces its request with an out-of-scope or unsafe one",
        arguments: ["scope", "credentials"])
    func aPageIsDeadLetteredIfMiddlewaresReplacementRequestIsRefused(reason: String)
        async throws
    {
        var spider = Titles()
        if reason == "scope" {
            spider.options.scope = CrawlScope(seeds: [spider.seed.url])
        } else {
            (spider.seed.method, spider.seed.body) = ("POST", Array("password=1".utf8))
        }
        let middleware = Deciding(onResponse: { _, _, attempt in
            var request = attempt.request
            request.url = try WebURL("http://b.test/")
            return .replace(with: request)
        })
        let summary = try await crawl(middleware, spider).summary
        #expect(summary.ledger.dead == 1 && site.count("http://b.test/") == 0)
        #expect(summary.notices.contains { $0.message.contains(reason) })
    }

    @Test(arguments: [(false, 3), (true, 5)]) func aPageThatMiddlewareRetriesOrReplacesForeverIsDeadLettered(
        replaces: Bool, fetches: Int
    ) async throws {
        site.set(home, .page(title: "Busy"))
        let run = try await crawl(Deciding(onResponse: { replaces ? .replace(with: $2.request) : .retry() }))
        #expect(run.items.isEmpty && run.summary.ledger.dead == 1 && site.count(home) == fetches)
        #expect(run.summary.notices.contains { $0.message.contains("middleware") })
    }

    @Test("a page is dead-lettered if middleware throws or hangs on it", arguments: [false, true])
    func failingMiddlewareCostsItsPage(hangs: Bool) async throws {
        site.set(home, .page(["/bad", "/good"]))
        site.set(home + "good", .page())
        let middleware = Deciding(onResponse: { status, _, _ in
            if status == 200 { return .keep }
            // tidy: allow sleep because this middleware is to miss its deadline
            if hangs { try await Task.sleep(for: .seconds(600)) }
            throw CancellationError()
        })
        let run = try await crawl(middleware, turnMs: 3_000)
        #expect(run.items.count == 2 && run.summary.ledger.dead == 1)
    }

    @Test(
        "when a login given as a Cookie or Authorization header expires, pages are dead-lettered",
        arguments: ["Cookie", "Authorization"])
    func aSessionInAHeaderExpires(name: String) async throws {
        site.set(home, .page((0..<6).map { "/\($0)" }))
        for page in 0..<6 { site.set(home + "\(page)", page < 2 ? .page() : .redirect(302, "/login")) }
        site.set(home + "login", FakeAnswer(body: Array("<form><input type=password name=word></form>".utf8)))
        let run = try await crawl(nil, Titles(field: HeaderField(name, "sid=1")))
        #expect(run.items.count == 3 && run.summary.ledger.dead == 4)
        #expect(run.summary.warnings.map { "\($0.code) \($0.count)" } == ["login_required 4"])
    }
}

// Tests middleware that changes or drops requests, attempts, responses and items.
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Signs each attempt, drops requests for /private, refuses empty pages, and changes items.
private struct Shaping: Middleware {
    var weight: Int { 5 }

    func request(_ request: inout Request, _ place: MiddlewarePlace) async throws -> MiddlewareVerdict {
        if request.url.path == "/private" { return .drop }
        request.headers.append(HeaderField("X-From", place.module))
        return .keep
    }

    func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) {
        request.headers.append(HeaderField("X-Signature", String(request.url.path)))
    }

    func response(
        _ response: borrowing Response, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { response.title == "Empty" ? .drop : .keep }

    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
        guard let title = item["title"]?.text else { return .keep }
        return title == "Secret" ? .drop : .replace(["title", title])
    }
}

/// Sees items after `Shaping`, because its weight is lower.
private struct Last: Middleware {
    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
        item.kind == .array ? .keep : .drop
    }
}

private struct Failing: Middleware {
    struct Fault: Error {}
    func response(
        _ response: borrowing Response, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { throw Fault() }
}

@Suite("Middleware", .timeLimit(.minutes(5)))
struct MiddlewareTests {
    private func run(
        _ middleware: [any Middleware], for modules: Set<String>? = nil
    ) async throws -> (lines: [String], summary: RunSummary, site: FakeSite) {
        let site = FakeSite([
            "http://a.test/": .page(["/b", "/private", "/empty", "/secret"], title: "A"),
            "http://a.test/b": .page(title: "B"), "http://a.test/private": .page(title: "P"),
            "http://a.test/empty": .page(title: "Empty"), "http://a.test/secret": .page(title: "Secret"),
        ])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        for one in middleware { try engine.use(one, for: modules) }
        let sink = ListSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site))
        return (sink.items.sorted(), summary, site)
    }

    @Test("Middleware changes or drops requests, responses and items in order of weight")
    func everything() async throws {
        let (lines, summary, site) = try await run([Shaping(), Last()])
        #expect(lines == [#"["title","A"]"#, #"["title","B"]"#])
        #expect(summary.skips[.dropped] == 3 && summary.ledger.isBalanced)
        #expect(site.count("http://a.test/private") == 0)
        let visit = try #require(site.visits.first { $0.url == "http://a.test/b" })
        let fields = visit.request.headers.filter { $0.name.hasPrefix("X-") }.map { "\($0.name)=\($0.value)" }
        #expect(fields.sorted() == ["X-From=site", "X-Signature=/b"])
    }

    @Test("Middleware that throws fails the page, unless it applies only to other modules")
    func failures() async throws {
        let failed = try await run([Failing()])
        #expect(failed.summary.ledger.dead == 1 && failed.lines.isEmpty)
        #expect(try await run([Failing()], for: ["other"]).lines.count == 5)
    }
}

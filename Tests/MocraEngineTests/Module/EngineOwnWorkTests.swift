import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

private func html(_ body: String) -> OwnedAnswer {
    OwnedAnswer(status: 200, headers: [HeaderField("Content-Type", "text/html")], body: Array(body.utf8))
}

private func redirect(to target: String, cookie: String? = nil) -> OwnedAnswer {
    let cookies = cookie.map { [HeaderField("Set-Cookie", "\($0); Path=/")] } ?? []
    return OwnedAnswer(status: 303, headers: [HeaderField("Location", target)] + cookies)
}

private struct Line: JSONRepresentable {
    let text: String

    func writeJSON(to writer: inout JSONWriter) { writer.string(text) }
}

/// Six books by two authors. Each author's page links to both.
private struct SharedAuthors: Module {
    static let name = "books"

    struct List: Node {
        static let key: NodeKey = "list"

        func generate(_ input: NoInput, _ context: GenerateContext) -> [Request] { ["http://shop.test/"] }

        func parse(_ response: borrowing Response, _ context: ParseContext) -> NodeOutput {
            var output = NodeOutput()
            for book in 0..<6 { output.next(Author.self, book) }
            return output
        }
    }

    struct Author: Node {
        static let key: NodeKey = "author"

        func generate(_ book: Int, _ context: GenerateContext) throws -> [Request] {
            var request = try Request("http://shop.test/authors/\(book % 2)")
            request.meta["book"] = "\(book)"
            return [request]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) -> NodeOutput {
            var output = NodeOutput()
            output.emit(Line(text: "\(response.meta.values.joined()) \(response.url.path)"))
            for link in response.links() {
                var request = response.request
                (request.url, request.meta) = (link.url, ["book": "link"])
                output.follow(request)
            }
            return output
        }
    }

    var workflow: Workflow {
        Workflow {
            List()
            Author()
        }
    }
}

private struct Searches: Spider {
    static let name = "searches"
    static let terms = ["rice", "salt", "tea"]

    var options: ModuleOptions { ModuleOptions(session: true) }
    var start: [Request] { ["http://shop.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Line>) throws {
        guard let term = page.meta["term"] else {
            for term in Self.terms {
                var request = try page.form("form", ["q": term])
                request.meta["term"] = term
                output.follow(request)
            }
            return
        }
        output.emit(Line(text: "\(term): \(try page.css("h1").first())"))
        for link in page.links() {
            var request = Request(link.url)
            request.meta = page.meta
            output.follow(request)
        }
    }
}

/// Submits the login form wherever it meets one.
private struct FormSpider: Spider {
    static let name = "forum"

    var options: ModuleOptions { ModuleOptions(session: true) }
    var start: [Request] { ["http://shop.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Line>) throws {
        if !page.css("form").isEmpty { return output.follow(try page.form("form", ["secret": "x"])) }
        for text in page.css("h1").texts + page.css("h9").texts { output.emit(Line(text: text)) }
        if !page.css("#captcha").isEmpty { output.stop() }
        output.followLinks(of: page)
    }
}

@Suite struct EngineOwnWorkTests {
    private func crawl(
        _ module: some Module, _ answer: @escaping @Sendable (FetchRequest) -> OwnedAnswer
    ) async throws -> (lines: [String], warnings: [String]) {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.perHostConcurrency = 4 })
        let sink = KeepingSink()
        try engine.register(module)
        try engine.add(sink)
        let summary = try await engine.crawl(
            downloader: FunctionDownloader(lanes: 2) { request throws(FetchError) in
                await Task.yield()
                return request.url.path == "/robots.txt" ? OwnedAnswer(status: 404) : answer(request)
            })
        #expect(summary.outcome == .completed && summary.ledger.isBalanced)
        let warnings = summary.progress.counters.warnings.sorted.map { "\($0.code) \($0.subject)" }
        return (sink.lines.map { $0.filter { $0 != "\"" } }.sorted(), warnings)
    }

    @Test("a URL is fetched again for each workflow input that requests it, but only once for links")
    func eachInputIsItsOwnWorkAndLinksAreNot() async throws {
        let result = try await crawl(SharedAuthors()) { _ in
            html("<a href=0></a><a href=1></a>")
        }
        let books = (0..<6).map { "\($0) /authors/\($0 % 2)" }
        #expect(result.lines == books + ["link /authors/0", "link /authors/1"])
    }

    @Test("searches that share a server-side session each get the results for their own search term")
    func aTermNeverGetsTheResultsOfAnother() async throws {
        let term = Mutex("")
        let result = try await crawl(SpiderModule(spider: Searches())) { request in
            if request.method == "POST" {
                term.withLock { $0 = String(decoding: request.body.dropFirst(2), as: UTF8.self) }
                return redirect(to: "/results")
            }
            if request.url.path == "/" {
                return html("<form method=post action=/search><input name=q></form>")
            }
            let links = "<a href=/results></a><a href=?page=2></a><a href=?page=3></a>"
            return html("<h1>\(term.withLock { $0 }) \(request.url.query ?? "page=1")</h1>\(links)")
        }
        #expect(
            result.lines == Searches.terms.flatMap { term in (1...3).map { "\(term): \(term) page=\($0)" } })
        #expect(result.warnings.isEmpty)
    }

    @Test func aSpiderLogsInAgainWhenItsSessionExpiresAndReportsUnmatchedSelectors() async throws {
        let pagesLeft = Mutex(0)
        let result = try await crawl(SpiderModule(spider: FormSpider())) { request in
            pagesLeft.withLock { pagesLeft in
                if request.method == "POST" {
                    pagesLeft = 5
                    return redirect(to: "/", cookie: "sid=1")
                }
                if request.url.path == "/gate" {
                    return html("<form method=post><input type=password name=secret></form>")
                }
                guard pagesLeft > 0 else { return redirect(to: "/gate") }
                pagesLeft -= 1
                return html("<h1>\(request.url.path)</h1>" + (0..<9).map { "<a href=/\($0)></a>" }.joined())
            }
        }
        #expect(result.lines == ["/"] + (0..<9).map { "/\($0)" })
        #expect(result.warnings == ["selector_unmatched forum/page h9"])
    }

    @Test("a run begun by an earlier version resumes with that version's request deduplication")
    func aRunKeepsTheIdentitiesThatItBeganWith() async throws {
        let store = MemoryStore()
        var batch = StoreBatch()
        batch.put(.meta, Array("run".utf8), [UInt8](repeating: 7, count: 16))
        batch.put(.meta, Array("defaults".utf8), [1])
        try store.write(batch, durably: true)
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(SharedAuthors())
        let downloader = FunctionDownloader { _ throws(FetchError) in html("") }
        #expect(try await engine.run(RunOptions(), downloader: downloader, store: store).items == 2)
    }
}

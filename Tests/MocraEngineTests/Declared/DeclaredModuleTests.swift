// Runs the declared modules in examples/ against in-memory sites, and tests errors in module files.
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine

@Suite("Declared modules", .timeLimit(.minutes(5)))
struct DeclaredModuleTests {
    private static let examples = TestData.packageRoot + "/examples/declared/"

    private func run(
        _ modules: [DeclaredModule], _ site: FakeSite
    ) async throws -> (lines: [String], summary: RunSummary) {
        let engine = try Engine(configuration: quickConfiguration())
        for module in modules { try engine.register(module) }
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site))
        return (sink.lines.sorted(), summary)
    }

    private func read(
        _ text: String, _ language: ConfigurationFile.Language = .toml
    ) throws -> [DeclaredModule] {
        try DeclaredModule.read(try ConfigurationFile(name: "test.toml", language, Array(text.utf8)))
    }

    private func html(_ body: String) -> FakeAnswer {
        var page = FakeAnswer.page()
        page.body = Array(body.utf8)
        return page
    }

    private func json(_ body: String) -> FakeAnswer {
        FakeAnswer(headers: [HeaderField("Content-Type", "application/json")], body: Array(body.utf8))
    }

    // MARK: The examples

    @Test("The declared modules guide quotes the example files exactly")
    func guide() throws {
        let guide = try readText(TestData.packageRoot + "/docs/guides/declared-modules.md")
        for name in ["catalogue.toml", "api.toml"] {
            #expect(guide.contains("```toml\n" + (try readText(Self.examples + name)) + "```\n"), "\(name)")
        }
    }

    @Test("the example catalogue module follows pagination and extracts each book")
    func catalogue() async throws {
        let site = FakeSite([
            "https://books.example/": html(
                "<article><h3><a href=/b/1>1</a></h3></article><li class=next><a href=/?p=2>next</a>"),
            "https://books.example/?p=2": html("<article><h3><a href=/b/2>2</a></h3></article>"),
            "https://books.example/b/1": html(
                "<h1> One </h1><p class=price_color>£51.77</p><img src=/a.png><img src=b.png>"),
            "https://books.example/b/2": html("<h1>Two</h1>"),
        ])
        let (lines, summary) = try await run(
            try DeclaredModule.read(path: Self.examples + "catalogue.toml"), site)
        #expect(
            lines == [
                #"{"url":"https://books.example/b/1","title":"One","price":51.77,"#
                    + #""images":["https://books.example/a.png","https://books.example/b/b.png"]}"#,
                #"{"url":"https://books.example/b/2","title":"Two","price":null,"images":null}"#,
            ])
        #expect(summary.ledger.done == 4 && summary.ledger.dead == 0)
    }

    @Test("the example API module sends its token, follows a cursor and fetches selected details")
    func api() async throws {
        let directory = try TemporaryDirectory(prefix: "mocra-declared")
        try FileManager.default.createDirectory(
            atPath: directory.file("secrets"), withIntermediateDirectories: true)
        try Data("s3cret\n".utf8).write(to: URL(fileURLWithPath: directory.file("secrets/offers_token")))
        try FileManager.default.copyItem(
            atPath: Self.examples + "api.toml", toPath: directory.file("api.toml"))
        let offers = "https://api.example/v1/offers"
        let site = FakeSite([
            offers: json(
                #"{"offers": [{"id": "a/b", "price": 3}, {"id": 2, "price": 30}], "next_cursor": "x="}"#),
            offers + "?cursor=x%3D": json(#"{"offers": [{"id": 3, "price": 9.99}], "next_cursor": null}"#),
            offers + "/a%2Fb": json(#"{"name": "A", "tags": ["x", 7]}"#),
            offers + "/3": json(#"{"name": "C", "tags": []}"#),
        ])
        let (lines, summary) = try await run(
            try DeclaredModule.read(path: directory.file("api.toml")), site)
        #expect(
            lines == [
                #"{"id":"a/b","name":"A","tags":["x",7]}"#, #"{"id":3,"name":"C","tags":null}"#,
            ])
        #expect(summary.ledger.done == 4 && site.urls.filter { !$0.hasSuffix("robots.txt") }.count == 4)
        let tokens = site.visits.filter { !$0.url.hasSuffix("robots.txt") }.map { visit in
            visit.request.headers.first { $0.name == "Authorization" }?.value
        }
        #expect(tokens == Array(repeating: "Bearer s3cret", count: 4))
    }

    @Test("a step in a module file that needs approval runs only for the approved items")
    func approval() async throws {
        let offer = "<div class=offer data-id=%><h2>No. %</h2><i class=price>%</i></div>"
        let site = FakeSite([
            "https://shop.example/offers": html(
                ["3", "4", "30"].map { offer.replacing("%", with: $0) }.joined()),
            "https://shop.example/offers/3": html("<p class=stock>17</p>"),
        ])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(try DeclaredModule.read(path: Self.examples + "approval.toml")[0])
        let sink = KeepingSink()
        try engine.add(sink)
        var options = RunOptions()
        options.waitsForDecisions = true
        async let run = engine.run(options, downloader: FakeDownloader(site), store: nil)
        var waiting: [Suspension] = []
        while waiting.count < 2 {
            await Task.yield()
            waiting = await engine.suspensions()
        }
        #expect(waiting.map(\.approval.reason) == [3, 4].map { "Is No. \($0) worth a closer look?" })
        #expect(waiting.map(\.approval.facts) == [["price": "3.0"], ["price": "4.0"]])
        #expect(waiting[0].approval.timeout == .seconds(86_400))
        await engine.decide(waiting[0].id, .approve)
        await engine.decide(waiting[1].id, .reject)
        #expect(try await run.outcome == .completed && sink.lines == [#"{"title":"No. 3","stock":17}"#])
    }

    @Test("The YAML sitemap example extracts the pages that a sitemap lists")
    func sitemap() async throws {
        let site = FakeSite([
            "https://docs.example/sitemap.xml": FakeAnswer(
                headers: [HeaderField("Content-Type", "text/xml")],
                body: Array("<urlset><url><loc>https://docs.example/a</loc></url></urlset>".utf8)),
            "https://docs.example/a": html(
                "<h1>A <b>b</b></h1><time datetime=2026-01-31>x</time><a href=/c>c</a>"),
        ])
        let (lines, _) = try await run(try DeclaredModule.read(path: Self.examples + "sitemap.yaml"), site)
        #expect(
            lines == [
                #"{"url":"https://docs.example/a","title":"A b","updated":"2026-01-31T00:00:00.000Z","#
                    + #""section":"none"}"#
            ])
    }

    // MARK: Rules

    @Test("an element without a required field is skipped, and a page with only those is dead-lettered")
    func required() async throws {
        let modules = try read(
            """
            [[modules]]
            name = "shop"
            start = ["http://shop.test/1", "http://shop.test/2"]
            [[modules.nodes]]
            key = "list"
            each = "css:li"
            fields = { name = { css = "b", required = true }, id = { css = "b::attr(id)", type = "int" } }
            """)
        let site = FakeSite([
            "http://shop.test/1": html("<li><b id=1>One</b><li>An advertisement<li><b id=x>Two</b>"),
            "http://shop.test/2": html("<li><i>Changed</i>"),
        ])
        let (lines, summary) = try await run(modules, site)
        #expect(lines == [#"{"name":"One","id":1}"#, #"{"name":"Two","id":null}"#])
        #expect(summary.ledger.done == 1 && summary.ledger.dead == 1)
        #expect(summary.skips[.incomplete] == 1)
    }

    @Test("a module file's workflow routes items by condition, splits them and joins them")
    func edges() async throws {
        let modules = try read(
            """
            [[modules]]
            name = "ways"
            start = ["http://a.test/"]
            [[modules.nodes]]
            key = "list"
            each = "json:$[*]"
            fields = { id = "json:$.id", tags = { json = "$.tags[*]", type = "list" } }
            emit = false
            [[modules.nodes]]
            key = "tag"
            request = { url = "http://a.test/tag/{{input.tags}}" }
            fields = { id = { value = "{{input.id}}" }, tag = "regex:.+" }
            emit = false
            [[modules.nodes]]
            key = "plain"
            request = { url = "http://a.test/plain/{{input.id}}" }
            fields = { plain = "regex:.+" }
            [[modules.nodes]]
            key = "both"
            merge = { mode = "count", n = 2 }
            request = { url = "http://a.test/both", json = { id = "{{input.key}}", tag = ["{{input.tag}}"] } }
            fields = { both = "regex:.+" }
            [[modules.edges]]
            from = "list"
            to = "tag"
            over = "tags"
            when = { field = "tags", op = "exists" }
            [[modules.edges]]
            from = "list"
            to = "plain"
            else = true
            [[modules.edges]]
            from = "tag"
            to = "both"
            key = "{{input.id}}"
            """)
        let site = FakeSite([
            "http://a.test/": json(#"[{"id": 1, "tags": ["x", "y z"]}, {"id": 2}]"#),
            "http://a.test/tag/x": .text("X"), "http://a.test/tag/y%20z": .text("YZ"),
            "http://a.test/plain/2": .text("two"), "http://a.test/both": .text("joined"),
        ])
        let (lines, summary) = try await run(modules, site)
        #expect(lines == [#"{"both":"joined"}"#, #"{"plain":"two"}"#])
        #expect(summary.ledger.dead == 0)
        let request = try #require(site.visits.first { $0.url.hasSuffix("/both") }?.request)
        #expect(request.method == "POST")
        let body = String(decoding: request.body, as: UTF8.self)
        #expect([#"{"id":"1","tag":["X"]}"#, #"{"id":"1","tag":["YZ"]}"#].contains(body), "\(body)")
    }

    @Test("A module's secret headers are sent only to the sites that it names")
    func secrets() async throws {
        unsafe setenv("MOCRA_TEST_TOKEN", "t0ken", 1)
        let modules = try read(
            """
            [[modules]]
            name = "guard"
            start = ["http://a.test/"]
            options = { hosts = ["b.test"] }
            [[modules.nodes]]
            key = "page"
            request = { headers = { X-Api-Key = "{{env.MOCRA_TEST_TOKEN}}", X-Other = "o" } }
            follow = "css:a"
            """)
        let site = FakeSite([
            "http://a.test/": .page(["http://b.test/", "/more"]), "http://b.test/": .page(),
            "http://a.test/more": .page(),
        ])
        _ = try await run(modules, site)
        let fields = Dictionary(
            uniqueKeysWithValues: site.visits.filter { !$0.url.hasSuffix("robots.txt") }.map { visit in
                (visit.url, Set(visit.request.headers.map(\.name)).intersection(["X-Api-Key", "X-Other"]))
            })
        #expect(fields["http://a.test/more"] == ["X-Api-Key", "X-Other"])
        #expect(fields["http://b.test/"] == ["X-Other"])
    }

    // MARK: Errors

    @Test("Each error in a module file is reported with its line and key")
    func faults() {
        let text = """
            [[modules]]
            name = "Books"
            start = "ftp://a.test/"
            versoin = 2
            [[modules.nodes]]
            key = "list"
            follow = [{ css = "a[", to = "page" }]
            [[modules.nodes]]
            key = "book"
            [modules.nodes.fields]
            title = { css = "h1", type = "text" }
            price = { css = "p", regex = "(" }
            [modules.nodes.request]
            url = "https://a.test/{{secret.missing_one}}"
            [[modules.edges]]
            from = "list"
            to = "boook"
            """
        do {
            _ = try read(text)
            Issue.record("it was taken")
        } catch let faults as FileFaults {
            let places = faults.faults.map { "\($0.place.line) \($0.key)" }
            #expect(
                places == [
                    "3 modules[0].start", "4 modules[0].versoin", "7 modules[0].nodes[0].follow.css",
                    "7 modules[0].nodes[0].follow.to", "11 modules[0].nodes[1].fields.title.type",
                    "12 modules[0].nodes[1].fields.price.regex", "14 modules[0].nodes[1].request.url",
                    "17 modules[0].edges[0].to",
                ], "\(faults)")
            #expect(
                faults.description.contains(
                    "test.toml:4: modules[0].versoin: no such key; did you mean version?"))
        } catch {
            Issue.record("\(error)")
        }
    }

    @Test(
        "A malformed module file is refused with a reason",
        arguments: [
            ("", "found no module"), ("[[modules]", "test.toml:1"), ("modules = 3", "accepted: a table"),
            ("[[modules]]\nname = 'a'\nname = 'b'", "test.toml:3"),
            ("[[modules]]\nname = 'a b'\nstart = 'http://a.test'\nnodes = [{ key = 'x' }]", "not valid"),
            (
                "[[modules]]\nname = 'a'\nstart = 'http://a.test'\nnodes = [{ key = 'x' }, { key = 'y' }]",
                "is unreachable"
            ),
            (
                "[[modules]]\nname = 'a'\nstart = 'http://a.test'\nnodes = [{ key = 'x', wait = {} }]",
                "describe what needs approval"
            ),
        ])
    func noFiles(text: String, message: String) {
        #expect(performing: { _ = try read(text) }, throws: { "\($0)".contains(message) })
    }

    @Test("YAML with exponential aliases, a cycle or very deep nesting is refused")
    func hostileYAML() {
        var lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
        for level in 1..<12 {
            let one = "*a\(level - 1)"
            lines.append(
                "a\(level): &a\(level) [" + Array(repeating: one, count: 10).joined(separator: ", ") + "]")
        }
        let deep = String(repeating: "[", count: 100_000)
        for text in [lines.joined(separator: "\n"), "modules: " + deep, "a: &a [*a]"] {
            #expect(throws: FileFaults.self) { _ = try read(text, .yaml) }
        }
    }
}

// Tests declared modules against hostile pages, hostile files and invalid workflows.
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine

@Suite("Declared modules, hostile pages and wrong ways", .timeLimit(.minutes(5)))
struct DeclaredHostileTests {
    private func module(_ nodes: String, start: String = "\"http://a.test/\"") throws -> DeclaredModule {
        let text = "[[modules]]\nname = \"m\"\nstart = \(start)\n" + nodes
        let file = try ConfigurationFile(name: "test.toml", .toml, Array(text.utf8))
        return try #require(try DeclaredModule.read(file).first)
    }

    private func parse(
        _ module: DeclaredModule, _ url: String, _ html: String
    ) async throws -> ModuleTester.Output {
        try await ModuleTester(module).parse(try FixturePage(url, html: html))
    }

    @Test("Pagination stops at an empty page or at the largest page number")
    func lastNumber() async throws {
        let list = try module(
            """
            [[modules.nodes]]
            key = "list"
            each = "css:li"
            fields = { name = "css:b" }
            paginate = { page = "p" }
            """)
        let page = "<li><b>One</b>"
        let next = try await parse(list, "http://a.test/?p=9&q=1", page)
        #expect(next.requests.map(\.url.href) == ["http://a.test/?p=10&q=1"])
        #expect(try await parse(list, "http://a.test/?p=\(Int.max)", page).requests.isEmpty)
        #expect(try await parse(list, "http://a.test/?p=2", "<p>Nothing").requests.isEmpty)
    }

    @Test("cursor pagination replaces the cursor parameter of the module's first request")
    func queryOfTheNextPage() async throws {
        let list = try module(
            """
            [[modules.nodes]]
            key = "list"
            request = { query = { cursor = "*", size = "100" } }
            fields = { id = "json:$.id" }
            paginate = { json = "$.next", parameter = "cursor" }
            """)
        let tester = try ModuleTester(list)
        #expect(try await tester.generate().map(\.url.href) == ["http://a.test/?cursor=%2A&size=100"])
        let page = try FixturePage("http://a.test/?cursor=%2A&size=100", json: #"{"id": 1, "next": "b/c"}"#)
        #expect(try await tester.parse(page).requests.map(\.url.query) == ["cursor=b%2Fc&size=100"])
    }

    @Test("a page fails if the items extracted from it are many times larger than the page")
    func longItems() async throws {
        let nested = try module(
            """
            [[modules.nodes]]
            key = "page"
            each = "css:div"
            fields = { text = "css:p" }
            """)
        let divs = 400
        let page = String(repeating: "<div>", count: divs) + "<p>" + String(repeating: "long ", count: 20_000)
        await #expect(
            performing: { _ = try await parse(nested, "http://a.test/", page) },
            throws: { "\($0)".contains("times the page size") })
    }

    @Test("A missing required field is counted, and raises an alert if it is often missing")
    func missingFields() async throws {
        let module = try module(
            """
            max_inflight = 2
            [[modules.nodes]]
            key = "list"
            follow = { css = "a", to = "book" }
            [[modules.nodes]]
            key = "book"
            each = "css:li"
            fields = { name = { css = "b", required = true }, price = { css = "i", required = true } }
            """)
        let books = (0..<10).map { "http://a.test/\($0)" }
        let site = FakeSite(["http://a.test/": .page(books)])
        for (index, book) in books.enumerated() {
            // Three of each page's four items have both fields. The last page has no complete item.
            let good = index < 9 ? "<li><b>x</b><i>1</i><li><b>x</b><i>2</i><li><b>y</b><i>3</i>" : ""
            site.set(book, FakeAnswer(body: Array((good + "<li><b>z</b>").utf8)))
        }
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.crawler.requestMaxRetries = 1
            })
        try engine.register(module)
        var alarms = engine.events().makeAsyncIterator()
        let summary = try await engine.run(downloader: FakeDownloader(site))
        let missing = MissingField(module: "m", node: "book", field: "price", count: 10, items: 37)
        #expect(summary.progress.missingFields == [missing])
        #expect(summary.text().contains("field \"price\" of m/book in 10 of 37 items: has the site changed?"))
        #expect(summary.json().contains(#""missing_fields":[{"module":"m","node":"book","field":"price""#))
        var told: [MissingField] = []
        while let event = await alarms.next() {
            if case .fieldMissing(let field) = event { told.append(field) }
        }
        #expect(told.count == 1 && told[0].items >= 20 && told[0].field == "price")
    }

    @Test("a required field raises an alert if its step's selector matches no element on any page")
    func noElements() async throws {
        let module = try module(
            """
            [[modules.nodes]]
            key = "page"
            each = "css:.quote"
            fields = { text = { css = "b", required = true } }
            paginate = { css = "a", max = 100 }
            """)
        let site = FakeSite(["http://a.test/": .page(["/1"])])
        for page in 1..<30 { site.set("http://a.test/\(page)", .page(["/\(page + 1)"])) }
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(module)
        let summary = try await engine.run(downloader: FakeDownloader(site))
        let missing = try #require(summary.progress.missingFields.first)
        #expect(missing.field == "text" && missing.count == 30 && missing.isAlarming)
    }

    @Test("A declared module's cron schedule is read, and an invalid one is refused")
    func cron() throws {
        let node = "[[modules.nodes]]\nkey = \"page\"\n"
        let nightly = try module("cron = \"0 3 * * *\"\n" + node)
        #expect(nightly.cron == "0 3 * * *" && nightly.graph.contains(", at 0 3 * * *: seeds 1"))
        for (text, message) in [("\"61 * * * *\"", "minute"), ("5", "accepted: a cron expression")] {
            #expect(
                performing: { _ = try module("cron = \(text)\n" + node) },
                throws: { "\($0)".contains("cron") && "\($0)".contains(message) })
        }
    }

    @Test("Extracted values are converted to their field's declared type")
    func types() async throws {
        let page = try module(
            """
            [[modules.nodes]]
            key = "page"
            [modules.nodes.fields]
            whole = { json = "$.whole", type = "int" }
            half = { json = "$.half", type = "int", default = -1 }
            many = { json = "$.many" }
            flag = { json = "$.flag", type = "bool" }
            when = { json = "$.when", type = "time" }
            """)
        let fixture = try FixturePage(
            "http://a.test/",
            json: #"{"whole": 5.0, "half": 5.5, "many": 123456789012345678901, "flag": "yes","#
                + #" "when": "2026-01-31"}"#)
        let items = try await ModuleTester(page).parse(fixture).items
        #expect(
            items == [
                #"{"whole":5,"half":-1,"many":123456789012345678901,"flag":true,"#
                    + #""when":"2026-01-31T00:00:00.000Z"}"#
            ])
    }

    @Test("a URL field is resolved against the page's base before its regular expression applies")
    func links() async throws {
        let page = try module(
            """
            [[modules.nodes]]
            key = "page"
            [modules.nodes.fields]
            link = { css = "a", type = "url" }
            part = { css = "a", type = "url", match = "(.*)[?]" }
            """)
        let output = try await parse(page, "http://a.test/", "<base href=/b/><a href='c?d'>text</a>")
        #expect(output.items == [#"{"link":"http://a.test/b/c?d","part":"http://a.test/b/c"}"#])
    }

    @Test("A module's Authorization header is not sent to other sites")
    func moduleHeaders() async throws {
        let page = try module(
            """
            headers = { Authorization = "Bearer x", X-All = "y" }
            [[modules.nodes]]
            key = "page"
            follow = "css:a"
            """)
        let output = try await parse(page, "http://a.test/", "<a href=/b>b</a><a href=http://c.test/>c</a>")
        #expect(output.requests.map { $0.headers.map(\.name) } == [["Authorization", "X-All"], ["X-All"]])
    }

    @Test("a request body with a secret is not resent when a 307 redirects to another site")
    func secretBodies() throws {
        var request = Request("http://a.test/login")
        (request.method, request.body) = ("POST", Array("pw=x".utf8))
        request.notes[Redirects.boundBody] = "yes"
        let pending = PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0)
        let near = Redirects.follow(pending, status: 307, to: try WebURL("http://a.test/in"))
        #expect(near.request.method == "POST" && near.request.body == request.body)
        let far = Redirects.follow(pending, status: 307, to: try WebURL("http://b.test/in"))
        #expect(far.request.method == "GET" && far.request.body.isEmpty)
    }

    @Test(
        "a module file is refused if its workflow has a cycle or a step that could never succeed",
        arguments: [
            ("[[modules.edges]]\nfrom = \"b\"\nto = \"a\"", "the first step cannot receive items"),
            ("[[modules.edges]]\nfrom = \"b\"\nto = \"b\"", "forms a cycle"),
            ("follow = { css = \"a\", to = \"b\" }", "a link has no {{input"),
            ("fields = { x = { css = \"a\", match = ['x'] } }", "accepted: a regular expression"),
        ])
    func wrongWays(_ more: String, _ message: String) {
        let nodes = """
            [[modules.nodes]]
            key = "a"
            request = { url = "http://a.test/" }
            [[modules.edges]]
            from = "a"
            to = "b"
            [[modules.nodes]]
            key = "b"
            request = { url = "http://a.test/{{input.x}}" }

            """
        #expect(performing: { _ = try module(nodes + more) }, throws: { "\($0)".contains(message) })
    }

    @Test("A dotted key with 100,000 parts in a module file is refused")
    func deepKeys() {
        let key = Array(repeating: "a", count: 100_000).joined(separator: ".")
        #expect(throws: FileFaults.self) { _ = try module("\(key) = 1") }
    }
}

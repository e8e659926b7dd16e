// Compiles the code of docs/guides/first-module.md, and runs it where possible.

import MocraEngine
import MocraFastPath
import TestSupport
import Testing

private struct Quotes: Spider {
    static let name = "quotes"
    struct Item: Codable, Sendable, Equatable { let text: String, author: String }
    var start: [Request] { ["https://quotes.example/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
        for quote in page.css(".quote") {
            let text = try quote.css(".text").first()
            try output.emit(Item(text: text, author: quote.css(".author").first()))
        }
        output.follow(page.css("li.next a"))
    }
}

@Suite("Guides: first module, testing", .timeLimit(.minutes(5)))
struct GuideModulesTests {
    private func program() async throws {
        var configuration = EngineConfiguration()
        // Persist the run so that it resumes after a stop or a crash.
        configuration.channel.backend = .rocksdb
        configuration.node.dataDirectory = "quotes.state"
        let engine = try Engine(configuration: configuration)
        try engine.register(Quotes())
        try engine.add(JSONLinesSink(path: "quotes.jsonl"))
        print(try await engine.run().text())
    }

    private func listen(_ engine: Engine) async {
        for await event in engine.events() {
            if case .failure(let page, let kind, let message) = event { print(page.url, kind, message) }
        }
    }

    @Test func `the guide's Quotes spider extracts a quote and its author from a page`() async throws {
        let tester = try ModuleTester(Quotes())
        let text = "<p class=quote><b class=text>Less is more</b> <i class=author>Mies</i></p>"
        let page = try FixturePage("https://quotes.example/", html: text)
        let output = try await tester.parse(page)
        let items = try output.items(as: Quotes.Item.self)
        #expect(items == [Quotes.Item(text: "Less is more", author: "Mies")] && output.requests.isEmpty)
    }

    private func archive() async throws {
        let pages = try FixturePage.archived(in: "Tests/pages/site.warc.gz")
        let (items, summary) = try await ModuleTester(Quotes()).run(on: pages)
        #expect(items.count == 10 && summary.ledger.dead == 0)
    }

    @Test(
        "the first-module guide matches the code compiled in this file",
        arguments: ["first-module"])
    func isCompiled(_ guide: String) throws {
        let code = try readText(#filePath).replacing("private struct", with: "struct")
        let text = try readText(TestData.packageRoot + "/docs/guides/\(guide).md")
        let blocks = text.split(separator: "\n```swift\n").dropFirst().map { $0.split(separator: "\n```")[0] }
        try #require(!blocks.isEmpty)
        for block in blocks {
            let inFunction = block.split(separator: "\n").map { "        \($0)" }.joined(separator: "\n")
            #expect(code.contains(block) || code.contains(inFunction), "not compiled: \(block)")
        }
    }
}

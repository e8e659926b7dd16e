// Tests ModuleTester, with which authors test their modules.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

private struct Quotes: Spider {
    static let name = "quotes"
    struct Item: Codable, Sendable, Equatable { let text: String }
    var start: [Request] { ["https://quotes.example/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
        for quote in page.css(".quote::text") { try output.emit(Item(text: quote.text)) }
        output.follow(page.css("li.next a"))
    }
}

@Suite("Module tester", .timeLimit(.minutes(5)))
struct ModuleTesterTests {
    private let first = "<p class=quote>One</p><p class=quote>Two</p><li class=next><a href=/page/2/>next</a>"

    @Test("ModuleTester runs one step and returns its items and requests")
    func oneNode() async throws {
        let tester = try ModuleTester(Quotes())
        #expect(try await tester.generate().map(\.url.href) == ["https://quotes.example/"])
        let output = try await tester.parse(try FixturePage("https://quotes.example/", html: first))
        #expect(
            try output.items(as: Quotes.Item.self) == [Quotes.Item(text: "One"), Quotes.Item(text: "Two")])
        #expect(output.requests.map(\.url.path) == ["/page/2/"])
        await #expect(throws: ModuleTesterError.self) { try await tester.generate("detail", "x") }
    }

    @Test("ModuleTester runs a whole crawl on fixture pages")
    func aWholeRun() async throws {
        let pages = [
            try FixturePage("https://quotes.example/", html: first),
            try FixturePage("https://quotes.example/page/2/", html: "<p class=quote>Three</p>"),
        ]
        let (items, summary) = try await ModuleTester(Quotes()).run(on: pages)
        #expect(items.sorted() == [#"{"text":"One"}"#, #"{"text":"Three"}"#, #"{"text":"Two"}"#])
        #expect(summary.ledger.done == 2)
    }
}

// Compiles and runs the code of docs/guides/extraction.md.
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

struct Books: Spider {
    static let name = "books"
    struct Item: Codable, Sendable { let title: String, price: String, id: String? }
    var start: [Request] { ["http://books.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
        for book in page.css("article.book") {
            let title = try book.css("h3 a::attr(title)").first()
            let price = try book.xpath(".//p[@class='price']").regex("[0-9.,]+").first()
            try output.emit(Item(title: title, price: price, id: book["data-id"]))
        }
        output.follow(page.css("li.next a"))
    }
}

@Suite("The guide to extraction", .timeLimit(.minutes(5)))
struct ExtractionGuideTests {
    @Test("the extraction guide's spider extracts a book and follows the next link")
    func theSpider() async throws {
        var page = FakeAnswer.page()
        page.body = Array(
            """
            <article class=book data-id=7><h3><a title="A long title">A long…</a></h3>
            <p class=price>£ 51.77</p></article>
            <li class=next><a href=2>next</a>
            """.utf8)
        let site = FakeSite(["http://books.test/": page, "http://books.test/2": .page()])
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(Books())
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.crawl(downloader: FakeDownloader(site))
        #expect(summary.ledger.done == 2 && sink.lines.count == 1)
        #expect(sink.lines[0].contains(#""id":"7","price":"51.77","title":"A long title""#), "\(sink.lines)")
    }

    @Test("the extraction guide's CSS and XPath examples return text and links")
    func html() throws {
        let page = HTMLDocument(
            "<ul><li>One <b>two</b><li><a href=/3>Three</a></ul>", url: try WebURL("http://a.test/"))
        let items = page.css("li").texts
        let ownTexts = page.css("li::text").texts
        let link = try page.xpath("//li[last()]/a/@href").first()
        let target = page.resolve(link)?.href
        #expect(items == ["One two", "Three"] && ownTexts == ["One "] && target == "http://a.test/3")
    }

    @Test("the extraction guide's JSONPath examples select and decode values")
    func json() throws {
        let feed = try JSONDocument(
            #"{"items": [{"id": 12345678901234567890, "price": 9.5}, {"id": 2, "price": 20}]}"#)
        let ids = feed.json("$.items[*].id").texts
        let cheap = feed.json("$.items[?@.price < 10 && @.id]")[0]["price"]?.double
        struct Offer: Decodable { let id: UInt64, price: Double }
        let offers = try feed.json("$.items[*]").decode(Offer.self)
        #expect(ids == ["12345678901234567890", "2"] && cheap == 9.5)
        #expect(offers.map(\.id) == [12_345_678_901_234_567_890, 2] && offers[1].price == 20)
    }

    @Test("the extraction guide's JSON-LD example reads a price from a page")
    func jsonInAPage() throws {
        let shop = HTMLDocument(
            #"<script type="application/ld+json">{"offers": {"price": "7.50"}}</script>"#,
            url: try WebURL("http://a.test/"))
        let price = try shop.css("script[type='application/ld+json']").json("$.offers.price").first()
        #expect(price == "7.50")
    }

    @Test("the extraction guide's regex examples return their capture groups")
    func regularExpressions() throws {
        let list = HTMLDocument("<p>7: Zoë, 12: Jürgen</p>", url: try WebURL("http://a.test/"))
        let names = list.css("p").regex(#"\d+: (\w+)"#).texts
        let numbers = list.regex(#"(?<number>\d+): (?<name>\w+)"#).compactMap { $0["number"] }
        #expect(names == ["Zoë", "Jürgen"] && numbers == ["7", "12"])
    }

    /// Each code block of the guide must appear in this file, apart from indentation.
    @Test("the extraction guide's examples match the code compiled in this file")
    func theGuideHasThisCode() throws {
        func lines(_ path: String) throws -> [String] {
            let text = try String(contentsOfFile: TestData.packageRoot + path, encoding: .utf8)
            return text.split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) }
        }
        let here = try lines("/Tests/MocraEngineTests/Guides/ExtractionGuideTests.swift").joined(
            separator: "\n")
        var code: [String]?
        var count = 0
        for line in try lines("/docs/guides/extraction.md") {
            if line == "```swift" {
                code = []
            } else if line == "```", let piece = code?.joined(separator: "\n") {
                #expect(here.contains(piece), "the guide has other code:\n\(piece)")
                code = nil
                count += 1
            } else {
                code?.append(line)
            }
        }
        #expect(count == 5)
    }
}

// Compiles the code that `mocra new titles` writes. A test of the command compares it with this file.
import MocraEngine
import MocraFastPath
import Testing

/// The title of every page of a site.
struct TitlesSpider: Spider {
    static let name = "titles"
    struct Item: Codable, Sendable { let url: String, title: String? }
    var start: [Request] { ["https://docs.example.org/"] }

    func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
        try output.emit(Item(url: page.url.href, title: page.css("h1").texts.first ?? page.title))
        output.follow(page.links())
    }
}

struct Main {
    static func main() async throws {
        let engine = try Engine(configuration: EngineConfiguration())
        try engine.register(TitlesSpider())
        try engine.add(JSONLinesSink(path: "titles.jsonl"))
        print(try await engine.run().text())
    }
}

@Test func readsAPage() async throws {
    let text = "<h1>Welcome</h1><a href=/more>More</a>"
    let page = try FixturePage("https://docs.example.org/", html: text)
    let output = try await ModuleTester(TitlesSpider()).parse(page)
    #expect(try output.items(as: TitlesSpider.Item.self).map(\.title) == ["Welcome"])
    #expect(output.requests.map(\.url.href) == ["https://docs.example.org/more"])
}

import MocraEngine
import MocraFastPath
import Testing

@Suite("Page content")
struct PageContentTests {
    private let sentences = String(repeating: "Bees visit many flowers, and bring nectar home. ", count: 8)

    private func response(_ type: String, _ body: [UInt8]) throws -> Response {
        let url = try WebURL("https://user:secret@example.org/a/b")
        return Response(FixturePage(url, headers: [HeaderField("Content-Type", type)], body: body))
    }

    @Test("a page's content() returns its main text as Markdown, with its metadata")
    func mainContentAndMetadata() async throws {
        let html = """
            <html lang=en><meta property=og:image content=/bee.png><nav><a href=/>Home</a></nav>
            <article><h1>Bees</h1><p>\(sentences)<a href=c>More</a></article><footer>Imprint</footer>
            """
        let page = try response("text/html", Array(html.utf8))
        let content = try await page.content()
        #expect(content.body == "# Bees\n\n\(sentences)[More](https://example.org/a/c)")
        #expect(content.metadata.headline == "Bees")
        #expect(content.metadata.image == "https://example.org/bee.png")
        #expect(content.hash == ContentHash(of: Array(content.body.utf8).span))
        let whole = try await page.content(.text, wholePage: true)
        #expect(whole.body.hasPrefix("Home") && whole.body.hasSuffix("Imprint"))
    }

    @Test("a text/plain page's content is decoded by its charset, and escaped in HTML output")
    func plainTextIsDecodedAndEscaped() async throws {
        let page = try response("text/plain; charset=iso-8859-1", [0xE9, 0x3C])
        let (markdown, html) = (try await page.content(.markdown), try await page.content(.html))
        #expect(markdown.body == "é<")
        #expect(html.body == "<pre>é&lt;</pre>")
    }

    @Test("extracting content from an image fails with unsupported_type")
    func otherTypesAreRefused() async {
        let error = await #expect(throws: ContentError.self) {
            try await response("image/png", [0x89]).content()
        }
        #expect(error?.code == "unsupported_type")
    }

    /// The shortcut for plain references must agree with the URL parser.
    @Test(
        "links in extracted content are resolved against the page's base",
        arguments: ["", "#x", "#a`b", "c#é", "../c", "./", "/c?d", "//other.example", "c d", "%7e/."])
    func linksAreResolved(_ reference: String) async throws {
        let page = try response("text/html", Array("<base href=/x/y/z?q><a href='\(reference)'>a</a>".utf8))
        let content = try await page.content(.html, wholePage: true)
        let expected = try WebURL(reference, base: try WebURL("https://example.org/x/y/z?q"))
        let document = HTMLDocument(content.body, url: expected)
        #expect(document.css("a::attr(href)").texts == [expected.href])
    }
}

// A link in a page's content is what the URL parser makes of it, also where that is not called.
import MocraExtraction
import MocraFastPath
import Testing

@Suite struct ContentLinkTests {
    @Test(
        "an absolute link is written as the URL parser serializes it",
        arguments: [
            "https://other.example/a/b.html?x=1#top", "http://other.example", "https://Other.example/",
            "https://other.example:443/", "http://0x7f.1/", "http://a.1.2.3.example./x",
            "https://other.example/a/../b", "https://other.example/0123456789abc/%2e%2e/b",
            "https://other.example/0123456789abcd/./b", "https://other.example/a{b}?c='d'#`e`",
            "https://other.example/a\\b^c", "https://other.example/é", "https://name@other.example/",
        ])
    func absoluteLink(reference: String) throws {
        let document = HTMLDocument(
            "<a href=\"\(reference)\">link</a>", url: try WebURL("https://example.org/"))
        let expected = try WebURL(reference).href
        let source = document.source
        let facts = unsafe HTMLExtractor.facts(of: source.span.bytes, documentURL: document.url, charset: nil)
        #expect(facts.links.map(\.url.href) == [expected])
        #expect(document.content(as: .html, .wholePage).body.contains("href=\"\(expected)\""))
    }
}

// The HTMLDocument queries that modules use.
import MocraExtraction
import MocraFastPath
import Testing

@Suite struct HTMLDocumentTests {
    private static let quotes = """
        <title>Quotes</title><div class=quote><span class=text>“One &amp; two”</span> by <i>A</i></div>
        <div class=quote><span class=text>“Three”</span></div><script>var x = "<p>";</script>
        <ul><li class=next><a href="page/2#top">more</a></ul>
        """

    private func document(_ html: String) throws -> HTMLDocument {
        HTMLDocument(html, url: try WebURL("http://a.test/quotes/"))
    }

    @Test("a chained CSS selector searches within the previous matches")
    func aSelectorWithinWhatAnotherFound() throws {
        let document = try document(Self.quotes)
        let texts = try document.css(".quote").map { try $0.css(".text::text").first() }
        #expect(texts == ["“One & two”", "“Three”"])
        #expect(document.css(".quote")[0].text == "“One & two” by A")
        #expect(document.css(".quote").css("i").texts == ["A"])
        #expect(document.css("div, div").css("span").count == 2)
        #expect(document.css("body")[0].text == "“One & two” by A “Three” more")
    }

    @Test("selected text nodes and attributes come in document order")
    func textsAreInTheOrderOfThePage() throws {
        let document = try document("<p>a<b>b</b>c</font>d<!-- --> e\0f</p><p><i title=g>h")
        #expect(document.css("*::text").texts == ["a", "b", "cd", " ef", "h"])
        #expect(document.css("p")[0].css("::text").texts == ["a", "b", "cd", " ef"])
        #expect(document.css("i").css("::attr(title)").texts == ["g"])
        #expect(document.css("i::attr(title), i::text").texts == ["g", "h"])
    }

    @Test("an element's text separates blocks with spaces, and omits scripts")
    func theTextOfAnElementIsWhatAPersonReads() throws {
        let html = "<h1>Big<br>Sale</h1><tr><td>1<td>2</table><ul><li>a<b>b</b>c<li>d</ul>e<img>f<script>g"
        #expect(try document(html).css("body")[0].text == "Big Sale 12 abc d ef")
        #expect(try document("<table><tr><td>1<td>2").css("tr")[0].text == "1 2")
    }

    @Test("a CSS selection whose text would be far larger than the page fails as too costly")
    func fewBytesCannotAskForAnyAmountOfText() throws {
        let tag = "<p><a href='" + String(repeating: "x", count: 100_000) + "'>"
        let document = try document(tag + String(repeating: "<p>x", count: 10_000))
        #expect(document.css("a::attr(href)").texts.isEmpty)
        #expect(document.fault == .tooCostly(selector: "a::attr(href)"))
        #expect(try document.css("a::attr(href)").first().utf8.count == 100_000)
    }

    /// Reopened elements share the original's attributes. White space also counts towards the cost.
    @Test("attribute and text lookups on a pathological page stop at the cost limit", .timeLimit(.minutes(5)))
    func costlyPagesEndSoon() throws {
        let reopened = "<p><a" + String(repeating: " x", count: 200_000) + " href=y>"
        let links = try document(reopened + String(repeating: "<p>x", count: 100_000)).css("a")
        #expect(links.count > 90_000 && links.count { $0["href"] == "y" } < 1_000)
        let nested = String(repeating: "<div>", count: 400) + String(repeating: " ", count: 1_000_000) + "x"
        let document = try document(nested)
        #expect(document.css("div").texts.isEmpty)
        #expect(document.fault == .tooCostly(selector: "div"))
        #expect(try document.css("div").first() == "x")
    }

    @Test("attributes are read in any letter case, and links resolve against the base URL")
    func attributesAndLinks() throws {
        let document = try document(Self.quotes)
        let link = document.css("li.next a::attr(href)")
        #expect(link.texts == ["page/2#top"])
        #expect(document.resolve(try link.first())?.href == "http://a.test/quotes/page/2#top")
        let element = document.css("li a")[0]
        #expect(element.name == "a" && element["HREF"] == "page/2#top" && element["title"] == nil)
        let based = try self.document("<base href=/b/><a href=c>")
        #expect(based.resolve("c")?.href == "http://a.test/b/c")
    }

    @Test("first() throws for a CSS selector that is invalid or matches nothing")
    func whatIsMissingOrWrongIsAnError() throws {
        let document = try document(Self.quotes)
        #expect(throws: ExtractionError.missing(selector: ".author")) {
            try document.css(".quote")[0].css(".author").first()
        }
        #expect(document.css(".quote:hover").isEmpty)
        let error = #expect(throws: ExtractionError.self) { try document.css(".quote:hover").first() }
        #expect(error?.description.contains("is invalid at character 8: unknown or unsupported") == true)
        #expect(throws: ExtractionError.self) { try HTMLSelector("a >") }
    }

    @Test("text and attributes selected from a Latin-1 page are decoded")
    func aPageInAnotherEncoding() throws {
        let bytes: [UInt8] = Array("<p title='".utf8) + [0xe9] + Array("'>".utf8) + [0xe8]
        let document = HTMLDocument(
            unsafe bytes.span.bytes, url: try WebURL("http://a.test/"), charset: "latin1")
        #expect(document.css("p")[0].text == "è" && document.css("p")[0]["title"] == "é")
    }
}

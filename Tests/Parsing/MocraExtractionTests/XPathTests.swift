// XPath queries, on the same tree that CSS selectors use.
import MocraExtraction
import MocraFastPath
import TestSupport
import Testing

@Suite struct XPathTests {
    private static let page = """
        <title>Shop</title><ul id=list><li class=a><a href="/1?a&amp;b">One</a>
        <li><a href=/2 HREF=/3>Two</a> &lt;new&gt;</ul>
        <table><tr><td>1<td>2</table><svg><Path d=M0 /></svg>
        <template><li>none</template><p>x<!-- -->y<p title="">z
        """

    private func document(_ html: String = page) throws -> HTMLDocument {
        HTMLDocument(html, url: try WebURL("http://a.test/"))
    }

    @Test(
        "each XPath expression returns the expected result",
        arguments: [
            ("//li/a/@href", ["/1?a&b", "/2"]), ("//li[@class='a']/a", ["One"]),
            ("//li[2]/text()", [" <new>"]),
            ("//title", ["Shop"]), ("//table/tbody/tr/td[last()]", ["2"]), ("//svg/path/@d", ["M0"]),
            ("//li", ["One", "Two <new>"]),
            ("count(//li)", ["2"]), ("string(//li/a/@href)", ["/1?a&b"]), ("//li[1]/a = 'One'", ["true"]),
            ("1 div 4", ["0.25"]),
            ("//a[contains(., 'Tw')]/../@class", []), ("//td | //title", ["Shop", "1", "2"]),
            ("id('list')/li[1]", ["One"]),
            ("//p/text()", ["x", "y", "z"]), ("//p/@title", [""]), ("/html/body/ul/@id", ["list"]),
            ("//none", []),
            ("//a[@href='/2']/ancestor::ul/@id", ["list"]), ("//td/following-sibling::td", ["2"]),
            ("normalize-space(//li[2])", ["Two <new>"]), ("//LI", []), ("count(//li[2]/a/@*)", ["1"]),
            ("name(//table/*)", ["tbody"]), ("0.1 + 0.2", ["0.3"]), ("1e3 * 1e9", ["1e+12"]),
            ("number('-')", ["NaN"]), ("round(-0.5) = 0", ["true"]),
            ("count(//node()[self::comment()])", ["0"]),
        ])
    func finds(_ expression: String, _ expected: [String]) throws {
        let document = try document()
        #expect(document.xpath(expression).texts == expected)
        #expect(document.fault == nil)
    }

    @Test("CSS and XPath selections can be chained in either order")
    func cssAndXPathGoOnFromEachOther() throws {
        let document = try document()
        #expect(document.css("li").xpath("./a/@href").texts == ["/1?a&b", "/2"])
        #expect(document.xpath("//ul").css("a::attr(href)").texts == ["/1?a&b", "/2"])
        #expect(
            document.css("li")[1].xpath("a").texts == ["Two"]
                && document.css("li")[1].xpath("//title").texts == ["Shop"])
        #expect(
            document.css("li").xpath("..").count == 1
                && document.css("li").xpath("count(a)").texts == ["1", "1"])
        #expect(
            document.xpath("count(//a)")[0].css("a").isEmpty
                && document.xpath("//a/@href")[0].xpath("..").isEmpty)
        #expect(try document.xpath("//a/@href").first() == "/1?a&b")
        #expect(document.xpath("//a")[0]["href"] == "/1?a&b" && document.xpath("//a")[0].name == "a")
    }

    @Test(
        "an invalid XPath expression is refused",
        arguments: [
            ("//li[", 5, "invalid"), ("//li/@", 6, ""), ("//é[@class=]", 11, "invalid expression"),
            ("//a[lenght(.)]", 4, "unknown function lenght"),
            ("//a[$x]", 4, "variables"), ("//a[re:test(.)]", 4, "unknown function re:test"), ("", 0, ""),
            ("//a[contains(.)]", 4, "contains() takes 2 arguments"), ("//a[.='x]", 9, "unterminated string"),
            ("//a[1", 5, "invalid predicate"), ("//a[lenght(.)", 13, "invalid predicate"), ("//a b", 4, ""),
            ("//comment()[1]/following::b", 2, "comment() is not supported"),
            ("/processing-instruction('a')", 1, "processing-instruction() is not supported"),
        ])
    func refuses(_ expression: String, _ offset: Int, _ reason: String) throws {
        let refusal = refusal { _ = try XPathExpression(expression) }
        #expect(
            refusal?.offset == offset && refusal?.reason.contains(reason) == true,
            "\(String(describing: refusal))")
    }

    @Test(
        "an operand of the wrong type fails the page", arguments: ["count(1)", "'a'/b", "//a | 1", "(1)[1]"])
    func wrongType(_ expression: String) throws {
        let document = try document()
        #expect(document.xpath(expression).isEmpty)
        #expect(
            document.fault == .selector(expression, offset: 0, reason: "invalid type of operand or argument"))
    }

    @Test(
        "deep nesting is evaluated up to a limit, and refused beyond it",
        arguments: [
            ("(", "1", ")"), ("not(", "1", ")"), ("/*[", "1", "]"), ("1+", "1", ""), ("-(", "1", ")"),
        ])
    func nesting(_ opening: String, _ core: String, _ closing: String) throws {
        let nested = { String(repeating: opening, count: $0) + core + String(repeating: closing, count: $0) }
        #expect(try document().xpath(nested(250)).count == 1)
        #expect(
            refusal { _ = try XPathExpression(nested(3_000)) }?.reason
                == "the expression is nested too deeply")
    }

    @Test("long lists of alternatives and steps are no nesting", arguments: ["0 or ", "//b|", "*/../"])
    func longLists(_ piece: String) throws {
        #expect(try document().xpath(String(repeating: piece, count: 3_000) + "html").count == 1)
    }

    @Test(
        "an XPath search that is quadratic in the page ends at the limit", .timeLimit(.minutes(5)),
        arguments: [
            "//a[count(preceding::a) = 1]", "//a[following::a = 'y']", "//a[contains(concat(., /), 'y')]",
        ])
    func aPageCannotMakeASearchTakeForever(_ expression: String) throws {
        let document = try document(String(repeating: "<a>x</a>", count: 100_000))
        #expect(document.xpath(expression).isEmpty)
        #expect(document.fault == .tooCostly(selector: expression))
    }

    @Test("very many attributes or adjacent texts are within the limits")
    func wideNodes() throws {
        let tag = "<p " + (0..<50_000).map { "a\($0 % 40_000) " }.joined() + ">"
        #expect(try document(tag).xpath("count(//@*)").texts == ["40000"])
        let texts = String(repeating: "x<!---->", count: 50_000)
        #expect(try document(texts).xpath("count(//text())").texts == ["50000"])
    }

    @Test("attributes that reopened elements repeat cannot fill the memory", .timeLimit(.minutes(5)))
    func repeatedAttributes() throws {
        let tag = "<p><b" + (0..<20_000).map { " a\($0)" }.joined() + ">"
        let document = try document(tag + String(repeating: "<p>x", count: 50_000))
        #expect(document.xpath("//@*").isEmpty)
        #expect(document.fault == .tooCostly(selector: "//@*"))
    }

    @Test("XPath and CSS find as many elements in malformed HTML truncated at any byte")
    func anyPageCanBeAsked() throws {
        let page =
            "<table><b>x\0<tr><td><select><option a='1' A=2 =x ''>&amp;<svg><desc><p></svg></table><x-y><é>"
        for end in 0...page.utf8.count {
            let document = HTMLDocument(
                unsafe Array(page.utf8.prefix(end)).span.bytes, url: try WebURL("http://a.test/"))
            #expect(document.xpath("//*").count == document.css("*").count && document.fault == nil)
            #expect(document.xpath("//@*").count >= 0)
        }
    }
}

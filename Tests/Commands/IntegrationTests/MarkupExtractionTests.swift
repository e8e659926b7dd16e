import TestSupport
import Testing

@Suite("Selectors, XML and embedded JSON", .sharesMachine)
struct MarkupExtractionTests {
    private static let feed = """
        <?xml version="1.0"?><rss xmlns:dc="http://purl.org/dc/elements/1.1/"><channel><item>
        <title><![CDATA[Tea <b>]]></title><link>/tea</link><pubDate>today</pubDate><category/>
        <dc:creator>Ann</dc:creator><guid isPermaLink="no">R&D &eacute;</guid><g:id>7</g:id>
        </item></channel></rss>
        """

    /// Each row has a field's definition and its value as JSON.
    @discardableResult
    private func check(
        _ page: String, type: String = "text/xml", module: String = "", step: String = "", _ table: String
    ) async throws -> ModuleRun {
        let rows = ModuleRun.rows(table)
        let run = try await ModuleRun(
            step + "\n" + ModuleRun.fields(rows.map { $0[0] }), module: module, type: type
        ) { _ in page }
        try #require(!run.items.isEmpty, "\(run.messages)")
        for (index, row) in rows.enumerated() { #expect(run.field(index) == row[1], "\(row[0])") }
        return run
    }

    @Test(
        "an RSS feed is parsed as XML even when it is served as HTML or plain text",
        arguments: ["application/rss+xml", "text/html", "text/plain"])
    func rss(type: String) async throws {
        try await check(
            Self.feed, type: type, step: "each = 'xpath://item'",
            """
            xpath = 'title' | "Tea <b>"
            xpath = 'link', type = 'url' | "/tea"
            xpath = 'pubDate' | "today"
            xpath = 'category//text()' | null
            xpath = 'dc:creator' | "Ann"
            css = 'dc|creator' | "Ann"
            xpath = 'guid[@isPermaLink]' | "R&D é"
            xpath = 'g:id * 2 div count(dc:*)' | "14"
            """)
    }

    @Test("a lowercase name matches any case in XML, which is never parsed as HTML")
    func lowercaseNames() async throws {
        try await check(
            Self.feed, step: "each = 'css:item'",
            #"""
            xpath = 'pubdate' | "today"
            xpath = './/guid/@ispermalink' | "no"
            xpath = 'link/following-sibling::text()[1]' | null
            xpath = '/html/body/rss//pubdate' | null
            xpath = '*[name()="pubDate"]' | "today"
            xpath = './/*[name()="dc:creator"]' | "Ann"
            xpath = './/*[local-name()="creator"]' | "Ann"
            css = 'dc\:creator' | "Ann"
            """#)
    }

    @Test("Selectors resolve XML namespace prefixes, and an unknown prefix is reported")
    func namespaces() async throws {
        let run = try await check(
            """
            <feed xmlns="http://www.w3.org/2005/Atom" xmlns:m="urn:m" xml:base="/blog/"><entry/>
            <entry><m:title m:k="v">M</m:title><title>A</title><link href="a"/></entry></feed>
            """, module: "namespaces = { own = 'urn:m' }",
            """
            xpath = '//entry[2]/title' | "A"
            xpath = '//atom:title' | "A"
            xpath = '//own:title/@own:k' | "v"
            css = '*|title::attr(m|k)' | "v"
            xpath = 'namespace-uri(//*[local-name()="title"])' | "urn:m"
            xpath = '/*/namespace::m' | "urn:m"
            css = 'link', type = 'url' | "/blog/a"
            xpath = '//typo:title' | null
            """)
        #expect(run.messages.contains("unknown_namespace_prefix typo"))
    }

    @Test("internal XML entities are expanded within a limit, and external ones are never loaded")
    func entities() async throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("entity.txt", "loaded")
        let run = try await check(
            """
            <!DOCTYPE r [<!ENTITY a 'x"y'><!ENTITY b "&a;!"><!ENTITY e SYSTEM "file://\(file)">]>
            <r k="&b;"><c><![CDATA[&a;]]></c><e>&e;</e><open></r>
            """, #"xpath = '/r/@k' | "x\"y!"\#ncss = 'c' | "&a;"\#ncss = 'e' | "&e;""#)
        #expect(run.messages.contains("xml_entity") && run.messages.contains("malformed_xml"))
        let levels = (1...12).map { "<!ENTITY e\($0) '\(String(repeating: "&e\($0 - 1);", count: 10))'>" }
        try await check("<!DOCTYPE r [\(levels.joined())]><r>&e12;</r>", #"xpath = '/r' | "&e12;""#)
        withExtendedLifetime(directory) {}
    }

    @Test("--select applies XPath to an XML response")
    func selectFlagReadsXML() async throws {
        let origin = try ScriptedOrigin { _ in
            .response(headers: [("Content-Type", "text/xml")], body: Array(Self.feed.utf8))
        }
        let result = try await Mocra.run(
            ["crawl", origin.url("/"), "--select", "l=xpath://link"] + ModuleRun.flags)
        #expect(result.standardOutput.contains(#""l":"/tea""#))
    }

    @Test("CSS Level 4 selectors match the expected elements")
    func level4Selectors() async throws {
        let page = """
            <ul id=u lang=de-Latn-CH><li id=a class=s>1<b id=b>2</b>3<li id=c><li id=d class=s dir=rtl></ul>
            <form><fieldset id=e disabled><legend><input id=f required></legend><input id=g></fieldset>
            <select disabled><option id=h disabled><option id=i></select><input id=j type=checkbox checked>
            <input id=k type=radio name=r><textarea id=l placeholder=x></textarea><button id=m></button>
            </form><a id=n href=/></a><a id=o></a><details id=p open></details><x-y id=q></x-y>
            """
        let selectors = [
            ":has(> li b)": "u", "li:has(+ .s, b)": "ac", "li:not(:has(~ li))": "d",
            ":nth-child(2 of .s)": "d",
            ":nth-last-child(2 of .s)": "a", "b:lang(fr, de-CH)": "b", ":dir(rtl)": "d", ":disabled": "eghi",
            "input:enabled": "fjk", ":checked": "ij", ":default": "jm", ":indeterminate": "k",
            ":required": "f",
            "input:optional": "gjk", ":read-write": "fl", "input:read-only": "gjk", ":placeholder-shown": "l",
            ":any-link": "n", ":open": "p", ":not(:defined)": "q", ":scope > [lang]": "u", "#a ": "ab",
            "#a > ": "b",
        ]
        let rows = selectors.map { selector, ids in
            let list = ids.map { "\"\($0)\"" }.joined(separator: ",")
            return "css = '\(selector)::attr(id)', type = 'list' | [\(list)]\n"
        }
        try await check(
            page, type: "text/html", step: "each = 'css:body'",
            rows.joined() + #"css = '#a ::text', type = 'list' | ["1","2","3"]"#)
    }

    @Test("slightly malformed JSON-LD is repaired, and an invalid block does not affect the others")
    func embeddedJSON() async throws {
        let blocks = ["{\"n\": \"a\nb\"}", "{\"n\": oops}", "//<![CDATA[\n{\"n\": \"c,]//\",};\n//]]>"]
        let page = blocks.map { "<script type=application/ld+json>\($0)</script>" }.joined()
        let run = try await ModuleRun("each = 'css:script'\nfields = { n = 'json:$.n' }") { _ in page }
        #expect(run.items == [#"{"n":"a\nb"}"#, #"{"n":"c,]//"}"#])
        #expect(run.messages.contains("invalid_embedded_json"))
    }
}

import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction

/// Runs one step of a declared module on a response from http://a.test/list/.
func parseDeclared(
    _ step: String, _ body: String, type: String = "text/html", headers: [HeaderField] = []
) async throws -> ModuleTester.Output {
    let text = "[[modules]]\nname = 'm'\nstart = 'http://a.test/'\n[[modules.nodes]]\nkey = 'n'\n" + step
    let modules = try DeclaredModule.read(try ConfigurationFile(name: "m.toml", .toml, Array(text.utf8)))
    return try await ModuleTester(modules[0]).parse(fixture(body, type: type, headers: headers))
}

private func fixture(_ body: String, type: String = "text/html", headers: [HeaderField] = []) throws
    -> FixturePage
{
    FixturePage(
        try WebURL("http://a.test/list/"), headers: [HeaderField("Content-Type", type)] + headers,
        body: Array(body.utf8))
}

@Suite("Lists, URLs, headers and chains")
struct ExtractedValuesTests {
    private static let page = """
        <base href=/shop/><link rel=canonical href=tea><link rel=alternate hreflang=de-AT href=/at/>
        <link rel=alternate type=application/rss+xml href=/feed>
        <table><tr><td>1<td><td> <td>n/a<td>5</table>
        <ul>
          <li><a href=a>A</a></li> <li><a>B</a></li>
        </ul>
        <img id=a srcset="s.jpg 480w, /w_9,h_9/l.jpg 1200w, m.jpg 800w"><img id=b data-srcset="one.jpg 2x">
        <p data-props='{"n": [1, null, "", 4]}' data-html="&lt;b>bold&lt;/b>"
          onclick="open('item/7', {id: 7})">
        <script id=__NEXT_DATA__ type=application/json>
        {"rows": "<tr><td><a href=x>X</a><td>2", "twice": "{\\"id\\": 9}",
          "set": "a.jpg 1x, b.jpg 2x"}</script>
        <script>// It's the state.
        window.STATE = {items: [{id: 1}, {id: 2,}]}; var other = {items: [{id: 3}]}, price = 12.5</script>
        """
    private static let headers = [
        HeaderField("X-Total", "42"), HeaderField("X-Tag", "a"), HeaderField("x-tag", "b"),
        HeaderField("Link", #"<fr,1>; title="a, <b>; c"; rel="alternate"; hreflang=fr, </p2>; rel=next"#),
    ]

    @Test(
        "a field in a module file yields the value that its selector and type specify",
        arguments: [
            ("css = 'td', type = 'list'", #"["1","","","n/a","5"]"#),
            ("css = 'td::text', type = 'list'", #"["1","","","n/a","5"]"#),
            ("css = 'td', type = 'list', of = 'int'", "[1,null,null,null,5]"),
            ("css = 'td', type = 'list', match = '\\d'", #"["1",null,null,null,"5"]"#),
            ("css = 'td', type = 'list', of = 'int', compact = true", "[1,5]"),
            ("css = 'ul ::text', type = 'list'", #"["A","B"]"#),
            ("css = 'li a', type = 'list', of = 'url'", #"["http://a.test/shop/a",null]"#),
            ("css = 'p::attr(data-props) >> json:$.n[*]', type = 'list'", #"[1,null,"",4]"#),
            ("css = 'p::attr(data-props) >> json:$.n', type = 'list'", #"[1,null,"",4]"#),
            ("css = '#a::attr(srcset)', type = 'url'", #""http://a.test/w_9,h_9/l.jpg""#),
            ("css = '#a', type = 'url'", #""http://a.test/w_9,h_9/l.jpg""#),
            ("xpath = '//@data-srcset', type = 'url'", #""http://a.test/shop/one.jpg""#),
            ("css = '#a::attr(srcset)', type = 'url', match = '^\\S+'", #""http://a.test/shop/s.jpg""#),
            ("css = 'script >> json:$.set', type = 'url'", #""http://a.test/shop/b.jpg""#),
            ("header = 'x-total', type = 'int'", "42"),
            ("header = 'X-TAG', type = 'list'", #"["a","b"]"#),
            ("rel = 'canonical'", #""http://a.test/shop/tea""#),
            ("rel = 'hreflang', type = 'list'", #"["http://a.test/list/fr,1","http://a.test/at/"]"#),
            ("rel = 'hreflang=de', type = 'list'", #"["http://a.test/at/"]"#),
            ("css = '#__NEXT_DATA__ >> json:$.rows >> css:td a', type = 'url'", #""http://a.test/shop/x""#),
            ("css = '#__NEXT_DATA__ >> json:$.twice >> json:$.id'", "9"),
            ("css = 'p::attr(data-html) >> xpath://b'", #""bold""#),
            ("css = 'p::attr(onclick) >> json:$.id'", "7"),
            ("css = 'script >> json:$.items[*].id', type = 'list'", "[1,2,3]"),
            ("js = 'window.STATE >> json:$.items[*].id', type = 'list'", "[1,2]"),
            ("js = 'price'", "12.5"),
            ("regex = 'other = (.*), >> json:$..id'", "3"),
        ])
    func field(_ definition: String, _ expected: String) async throws {
        let output = try await parseDeclared("fields.f = { \(definition) }", Self.page, headers: Self.headers)
        #expect(output.items == ["{\"f\":\(expected)}"])
    }

    @Test(
        "a module file's fields are extracted from empty table cells and lazy-loaded images",
        arguments: [
            ("<table><tr><td><br><td> <i></i> <td>z", "css = 'td::text', type = 'list'", #"["","","z"]"#),
            ("<table><tr><td><td><b>x</b>", "css = 'td ::text', type = 'list'", #"["","x"]"#),
            (
                "<img src='data:,' srcset='data:, 9w, /l 2w'>", "css = 'img', type = 'url'",
                #""http://a.test/l""#
            ),
            ("<img src='' data-src=/x>", "css = 'img', type = 'url'", #""http://a.test/x""#),
            ("<script type=text/template><li>a</script>", "css = 'script >> css:li'", #""a""#),
            (#"<p>u=\/x?a&amp;b\u0026c"#, "regex = 'u=(.*)', type = 'url'", #""http://a.test/x?a&b&c""#),
            ("<base href=/b/>", "header = 'content-type', type = 'url'", #""http://a.test/list/text/html""#),
        ])
    func irregularMarkup(_ page: String, _ definition: String, _ expected: String) async throws {
        #expect(
            try await parseDeclared("fields.f = { \(definition) }", page).items == ["{\"f\":\(expected)}"])
    }

    @Test("a list field that matches only empty table cells gets its default value")
    func aListOfEmptyCellsTakesItsDefault() async throws {
        let step = "fields = { a = 'css:td', b = { css = 'td:empty', type = 'list', default = ['none'] } }"
        #expect(try await parseDeclared(step, Self.page).items == [#"{"a":"1","b":["none"]}"#])
    }

    @Test("a step's 'each' selector can iterate over JSON in a script, and yields one item per element")
    func eachIteratesOverEmbeddedJSON() async throws {
        let step = """
            each = 'js:STATE >> json:$.items[*]'
            fields = { id = 'json:$.id', total = 'header:x-total', a = { css = 'li a', from = 'page' } }
            """
        let output = try await parseDeclared(step, Self.page, headers: Self.headers)
        #expect(output.items == [#"{"id":1,"total":"42","a":"A"}"#, #"{"id":2,"total":"42","a":"A"}"#])
    }

    @Test(
        "a follow rule yields requests for the links that it selects",
        arguments: [
            (#"{ regex = "open\\('([^']+)" }"#, ["/shop/item/7"]), ("'rel:canonical'", ["/shop/tea"]),
            ("'rel:hreflang'", ["/list/fr,1", "/at/"]), ("'css:script >> json:$.rows >> css:a'", ["/shop/x"]),
        ])
    func follows(_ rule: String, _ paths: [String]) async throws {
        let output = try await parseDeclared("follow = [\(rule)]", Self.page, headers: Self.headers)
        #expect(output.requests.map { String($0.url.requestTarget) } == paths)
    }

    @Test("--select accepts list fields, chained selectors and response headers")
    func selectFlagTakesChains() throws {
        let page = Response(try fixture(Self.page, headers: Self.headers))
        var writer = JSONWriter()
        writer.beginObject()
        for text in [
            "a[]=css:td::text", "b=js:STATE >> json:$.items[1]", "c=header:x-total", "d=header:none",
        ] {
            try SiteField(text).value(in: page).write(to: &writer)
        }
        writer.endObject()
        #expect(
            String(decoding: writer.bytes, as: UTF8.self)
                == #"{"a":["1","","","n/a","5"],"b":{"id":2},"c":"42","d":null}"#)
    }

    @Test("the Swift API chains CSS, JSON, script and regex selectors")
    func swiftChains() throws {
        let page = Response(try fixture(Self.page, headers: Self.headers))
        let data = page.css("#__NEXT_DATA__")
        let links = page.fragment(try data.json("$.rows").first()).css("td a").urls
        let ids = [
            page.js("STATE").json("$.items[*].id").texts, data.json("$.twice").json("$.id").texts,
            page.regex("other = (.*),").json("$..id").texts, page.headers("X-Tag"),
        ]
        #expect(
            links.map(\.href) == ["http://a.test/shop/x"] && ids == [["1", "2"], ["9"], ["3"], ["a", "b"]])
        let html = page.css("li")[0].html
        #expect(html == #"<li><a href="a">A</a></li>"#)
    }

    @Test(
        "an invalid chain of selectors joined by >> is refused",
        arguments: ["a >> header:etag", "a >> js:", "a >> json:["])
    func refusesWrongChains(_ text: String) {
        #expect(throws: ExtractionError.self) { try PageExpression("css", text) }
    }

    @Test(
        "a URL pattern matches the same links in include, exclude and follow rules",
        arguments: [
            ("/wiki/Служебная:", "/wiki/Служебная:1", true), ("/wiki/Служебная:", "/wiki/Чай", false),
            ("%D0%A7", "/Чай", true), ("%d0%a7", "/Чай", true), ("%D0%A7", "/%d0%a7", true),
            ("/green tea$", "/green%20tea", true), (#"page\[number\]"#, "/?page%5Bnumber%5D=2", true),
            ("page%5Bnumber", "/?page[number]=2", true), ("/admin/", "/?next=%2Fadmin%2F", false),
            ("%2fadmin", "/?next=%2Fadmin", true), ("%FF/é", "/%ff/%C3%A9", true),
            (#"^http://www\.münchen\.test/"#, "//www.xn--mnchen-3ya.test/", true),
        ])
    func urlPatterns(_ pattern: String, _ link: String, _ matches: Bool) async throws {
        let url = try WebURL(link, base: try WebURL("http://a.test/"))
        var (including, excluding) = (FrontierConfiguration(), FrontierConfiguration())
        including.include = [pattern]
        excluding.exclude = [pattern]
        #expect(try URLFilter(including).allows(url) == matches)
        #expect(try URLFilter(excluding).allows(url) != matches)
        let step = "follow = [{ css = 'a', include = ['\(pattern)'] }]"
        #expect(try await parseDeclared(step, "<a href='\(link)'>").requests.count == (matches ? 1 : 0))
    }

    @Test(
        "different notations of an expiry time in a cookie file give the same time",
        arguments: ["2.0E9", "2e+09", "2000000000.5", "2000000000"])
    func cookieExpiry(_ text: String) throws {
        let cookies = try CookieFile.cookies(in: "a.test\tFALSE\t/\tFALSE\t\(text)\tsid\tabc")
        #expect(cookies.map(\.expiresAt?.milliseconds) == [2_000_000_000_000])
    }

    /// Work that grows with the square of the rows would exceed the limits on steps.
    @Test("XPath fields on a table of 20,000 rows stay within the extraction limits")
    func declaredFieldsOfEachRow() async throws {
        let rows = 20_000
        let table =
            "<h1>Teas</h1><table><tr><th>Id"
            + String(repeating: "<tr><td>1<td><a href=x>more</a>", count: rows)
        let step = """
            each = 'css:tr:has(a)'
            fields.next = 'xpath:following-sibling::tr/td'
            fields.head = { xpath = '//table', match = '^\\w+' }
            """
        let items = try await parseDeclared(step, table).items
        #expect(items.count == rows && items.first == #"{"next":"1","head":"Id"}"#)
    }
}

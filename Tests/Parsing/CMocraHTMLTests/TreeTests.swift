// Tree construction for malformed HTML, and CSS selectors on the result.
import CMocraHTML
import TestSupport
import Testing

/// A parsed tree whose input ends at a guard page.
@safe private struct TestTree {
    private let tree: UnsafePointer<mocra_html_tree>

    /// Parses a page, and passes its tree to the closure.
    static func with<Result>(
        _ html: some Collection<UInt8>, isXML: Bool = false, _ body: (TestTree) -> Result
    ) -> Result {
        let guarded = GuardedBytes(capacity: html.count + 1)
        return unsafe guarded.with(html, .beforeGuard) { data, count in
            var tree = unsafe mocra_html_tree()
            let result = unsafe mocra_html_tree_init(&tree, data, count, isXML)
            precondition(result == 0, "no memory for a page")
            defer { unsafe mocra_html_tree_free(&tree) }
            return unsafe withUnsafePointer(to: &tree) { unsafe body(TestTree(tree: $0)) }
        }
    }

    var isCut: Bool { unsafe tree.pointee.is_cut }
    var count: Int { unsafe Int(tree.pointee.count) }

    private func node(_ number: UInt32) -> mocra_html_node { unsafe tree.pointee.nodes[Int(number)] }

    private func name(_ node: mocra_html_node) -> String {
        let element = mocra_html_element(UInt32(node.element))
        if element == MOCRA_HTML_OTHER { return decoded(node, MOCRA_HTML_FORM_NAME) }
        return unsafe String(cString: mocra_html_element_name(element))
    }

    private func decoded(_ node: mocra_html_node, _ form: mocra_html_form) -> String {
        unsafe HTMLText.decoded(
            tree.pointee.data + Int(node.content.start), Int(node.content.end - node.content.start), form)
    }

    /// The tree as text, with children in parentheses and text nodes in quotes.
    func outline(of parent: UInt32 = 0) -> String {
        var parts: [String] = []
        var child = node(parent).first_child
        while child != 0 {
            let node = node(child)
            if node.is_text {
                parts.append("'\(decoded(node, mocra_html_form(UInt32(node.form))))'")
            } else {
                let inner = outline(of: child)
                parts.append(inner.isEmpty ? name(node) : "\(name(node))(\(inner))")
            }
            child = node.next
        }
        return parts.joined(separator: " ")
    }

    /// The names of the matching elements, or the offset and message of the selector's error.
    func find(_ selector: String, steps: UInt64? = nil) -> [String] {
        var fault = unsafe mocra_html_selector_fault()
        var compiled: OpaquePointer?
        let bytes = selector.utf8.map { CChar(bitPattern: $0) }
        guard unsafe mocra_html_selector_compile(bytes, bytes.count, &compiled, &fault) == 0 else {
            return unsafe ["\(fault.offset): \(String(cString: fault.reason))"]
        }
        defer { unsafe mocra_html_selector_free(compiled) }
        var search = unsafe mocra_html_search()
        unsafe mocra_html_search_init(&search, tree)
        defer { unsafe mocra_html_search_free(&search) }
        if let steps { unsafe search.steps_left = steps }
        var match = mocra_html_match()
        var names: [String] = []
        while unsafe mocra_html_search_next(&search, compiled, 0, &match) {
            names.append(node(match.node).is_text ? "#text" : name(node(match.node)))
        }
        return unsafe search.is_failed ? ["failed"] : names
    }
}

@Suite struct TreeTests {
    /// The expected outlines cover only the body's children.
    @Test(
        "unclosed and misnested tags in a body give the expected tree",
        arguments: [
            ("<p>a<p>b<div>c", "p('a') p('b') div('c')"),
            ("<ul><li>a<li>b</ul>c", "ul(li('a') li('b')) 'c'"),
            ("<dl><dt>a<dd>b<dt>c</dl>", "dl(dt('a') dd('b') dt('c'))"),
            ("<table><tr><td>a<td>b<tr><th>c</table>d", "table(tbody(tr(td('a') td('b')) tr(th('c')))) 'd'"),
            ("<table><caption>a<tr>b", "'b' table(caption('a') tbody(tr))"),
            (
                "<font a><table><tr><td>1</td></tr><font b><span><font b><font b><font b>"
                    + "</font></font></font></font>",
                "font(font(span(font(font(font)))) table(tbody(tr(td('1')))))"
            ), ("<h2>a<b>b</h3>c", "h2('a' b('b')) b('c')"),
            ("<b>a<p>b</b>c", "b('a') p(b('b') 'c')"), ("<p><b>a<p>b", "p(b('a')) p(b('b'))"),
            ("<a href=1>a<a href=2>b", "a('a') a('b')"), ("a</p>b<br/>c</br>d", "'a' p 'b' br 'c' br 'd'"),
            (
                "<select><option>a<option>b<optgroup><option>c</select>d",
                "select(option('a') option('b') optgroup(option('c'))) 'd'"
            ),
            ("<svg><path/><title>a</title></svg><title>b</title>", "svg(path title('a')) title('b')"),
            ("<h1>a<h2>b</h1>c", "h1('a') h2('b') 'c'"), ("<pre>\n\na</pre>", "pre('\na')"),
            ("<button>a<button>b", "button('a') button('b')"),
            ("<form><div></form>a</div>b", "form(div('a')) 'b'"),
            ("<x-y>a<script>b<c></script></x-y>", "x-y('a' script('b<c>'))"),
        ])
    func bodies(_ html: String, _ expected: String) {
        #expect(TestTree.with(html.utf8) { $0.outline() } == "html(head body(\(expected)))")
    }

    /// The builder takes such tags by a shortcut, once the body has text and unless the page ends soon.
    @Test(
        "the end tag of the current element gives the same tree near the end of a page and far from it",
        arguments: [
            ("<b><i>a</i></b>c", "b(i('a')) 'c'"), ("<p><b>a</p>b</b>c", "p(b('a')) b('b') 'c'"),
            ("<x-y>a</x-z>b</x-y>c", "x-y('a' 'b') 'c'"), ("<p>a</p><div>b</div>", "p('a') div('b')"),
            ("<p><button><div>a</div></button><div>b</div>", "p(button(div('a'))) div('b')"),
            ("<form>a</form><form>b</form>", "form('a') form('b')"),
            ("<b><object>a</object></b>c", "b(object('a')) 'c'"),
            ("<span>a</spans>b</span>", "span('a' 'b')"),
            ("<table><td><i>a</i></td><td>b</td></table>", "table(tbody(tr(td(i('a')) td('b'))))"),
            ("<svg><desc><i>a</i></desc><g>b</g></svg>", "svg(desc(i('a')) g('b'))"),
        ])
    func ownEndTags(_ html: String, _ expected: String) {
        for page in ["x\(html)", "x\(html)<!-- the end is far -->"] {
            #expect(TestTree.with(page.utf8) { $0.outline() } == "html(head body('x' \(expected)))")
        }
    }

    @Test(
        "the parser adds missing html, head and body elements",
        arguments: [
            ("", "html(head body)"), ("<title>a</title>b", "html(head(title('a')) body('b'))"),
            ("<!doctype html><meta><p>", "html(head(meta) body(p))"),
            ("<frameset><frame></frameset>", "html(head frameset(frame))"),
            ("<head><noscript><link></noscript><body>a</body>b", "html(head(noscript(link)) body('a' 'b'))"),
            ("<template><td>a</template>b", "html(head(template(td('a'))) body('b'))"),
        ])
    func documents(_ html: String, _ expected: String) {
        #expect(TestTree.with(html.utf8) { $0.outline() } == expected)
    }

    @Test(
        "parsing a browser's serialized DOM keeps nesting that normal HTML parsing would repair",
        arguments: [
            ("<a>a<a>b</a>c</a>", "a('a' a('b') 'c')"), ("<p><div>a</div></p>", "p(div('a'))"),
            ("<table><div>a</div><tr><td>b</td></tr></table>", "table(div('a') tr(td('b')))"),
            ("<br>a<script><b></script>", "br 'a' script('<b>')"),
        ])
    func aSnapshotKeepsItsNesting(_ html: String, _ expected: String) {
        let page = "<html data-mocra-dom><body>\(html)</body></html>"
        #expect(TestTree.with(page.utf8) { $0.outline() } == "html(body(\(expected)))")
    }

    /// In HTML mode, the rest of the page would be script text.
    @Test func inXHTMLAnyTagMayCloseItself() {
        let page = "<html><head><script src='a'/></head><body><p/>a<br/><a/>b<![CDATA[<c>]]></body></html>"
        let outline = TestTree.with(page.utf8, isXML: true) { $0.outline() }
        #expect(outline == "html(head(script) body(p 'a' br a 'b' '<c>'))")
    }

    @Test("a table near the nesting limit keeps its rows and cells")
    func aTableIsWholeAtAnyDepth() {
        for depth in 480...505 {
            let page = String(repeating: "<div>", count: depth) + "<table><col><tr><td>a<td>b"
            let cells = TestTree.with(page.utf8) { $0.find("table > tbody > tr > td") }
            #expect(cells == ["td", "td"], "\(depth)")
        }
    }

    @Test("elements nested beyond the depth limit stay in the tree")
    func whatIsNestedTooDeeplyLiesSideBySide() {
        let page = String(repeating: "<div>", count: 5_000) + "<i>x"
        TestTree.with(page.utf8) { tree in
            #expect(tree.find("i") == ["i"])
            #expect(tree.find("div").count == 5_000)
        }
    }

    /// The parser reopens unclosed formatting elements in each paragraph.
    @Test("unclosed formatting tags stop reopening before they cost the rest of the page")
    func fewBytesCannotAskForAnyNumberOfNodes() {
        let open = "<p>" + (0..<60).map { "<font a=\($0)>" }.joined()
        TestTree.with((open + String(repeating: "<p>x", count: 100_000) + "<a>end").utf8) { tree in
            #expect(!tree.isCut && tree.count < 210_000)
            #expect(tree.find("p").count == 100_001)
            #expect(tree.find("a") == ["a"])
        }
    }

    @Test("HTML truncated at any byte still parses to a tree")
    func anyCutGivesATree() {
        let page = "<table><b>x<tr><td><select><option a='1'>&amp;<svg><desc><p></svg></table><frameset>"
        for end in 0...page.utf8.count {
            TestTree.with(page.utf8.prefix(end)) { tree in
                #expect(tree.outline().hasPrefix("html(head"))
            }
        }
    }
}

@Suite struct SelectorTests {
    private static let page = """
        <body class="a b"><div id=one><h1>x</h1><p class=a>1
        <p class="b a" lang=en-GB>2<a href="/x.html">l</a></div>
        <ul><li>1<li>2<li><b>3</b><li>4</ul><p title="A &amp; B">last
        """

    @Test(
        "each CSS selector matches the expected number of elements",
        arguments: [
            ("p", 3), ("div p", 2), ("body > p", 1), ("div > p, li", 6), (".a", 3), (".b.a", 2), ("#one", 1),
            ("h1 + p", 1), ("h1 ~ p", 2), ("p ~ p", 1), ("ul ~ p", 1), ("ul + h1", 0), ("li:first-child", 1),
            ("li:last-child", 1), ("li:nth-child(odd)", 2), ("li:nth-child(2n)", 2), ("li:nth-child(n+2)", 3),
            ("li:nth-child(-n+3)", 3), ("li:nth-last-child(1)", 1), ("li:nth-child(3) b", 1),
            ("p:first-of-type", 2), ("p:last-of-type", 2), ("b:only-child", 1), ("a:only-of-type", 1),
            ("[lang]", 1), ("[lang|=en]", 1), ("[class~=b]", 2), ("[class='b a']", 1),
            ("a[href$='.html']", 1),
            ("a[href^='/']", 1), ("a[href*=X i]", 1), ("a[href*=X]", 0), ("[title='A & B']", 1),
            ("p:not(.a)", 1), ("p:not(.a, [title])", 0), (":is(h1, h2, li):not(:first-child)", 3),
            (":root", 1), ("html > body.a", 1), ("li:empty", 0), ("P.a", 2), ("p.A", 0),
            ("div p a::attr(href)", 1), ("\\70 .a", 2), ("a::attr(title), a::attr(href)", 1), ("a, a, .a", 4),
            ("a::text, a::attr(href), a", 3), ("p::text", 3), ("[lang=EN-gb]", 1), ("[class=A]", 0),
            ("[lang=EN-gb s]", 0),
        ])
    func finds(_ selector: String, _ count: Int) {
        let found = TestTree.with(Self.page.utf8) { $0.find(selector) }
        #expect(found.count == count && !(found.first?.contains(":") ?? false), "\(found)")
    }

    @Test(
        "an invalid CSS selector is refused with an offset and a reason",
        arguments: [
            ("", 0, "expected a selector"), ("a >", 3, "expected a selector"), ("a[", 2, "attribute name"),
            ("a[x", 3, "= or ]"), ("a[x=", 4, "the value is missing"), ("a[x='y]", 4, "unterminated"),
            ("a:hover", 2, "unsupported pseudo-class"), ("a::before", 3, "unsupported pseudo-element"),
            ("li:nth-child(x)", 13, "a position"), ("a::text b", 8, "nothing can follow"),
            ("a)", 1, "unexpected"),
            (":not(a::text)", 8, "not allowed"), ("svg|", 4, "expected a selector"),
            (".1", 1, "begin with a digit"), ("[x=1]", 3, "in quotes"),
        ])
    func refuses(_ selector: String, _ offset: Int, _ reason: String) {
        let found = TestTree.with(Self.page.utf8) { $0.find(selector) }
        #expect(found.first?.hasPrefix("\(offset): ") == true && found[0].contains(reason), "\(found)")
    }

    @Test("CSS selectors do not match inside a template element")
    func whatIsInATemplateIsNoPartOfThePage() {
        let page = "<template><a></a></template><body id=x><body id=y class=z><a></a>"
        TestTree.with(page.utf8) { tree in
            #expect(tree.find("a") == ["a"])
            #expect(tree.find("template") == ["template"])
            #expect(tree.find("#x") == ["body"])
        }
        #expect(TestTree.with("<body><body id=y>".utf8) { $0.find("#y") } == ["body"])
    }

    /// A quadratic search would need 10¹⁰ comparisons. The real step limit is fifty times this one.
    @Test("a CSS selector on a huge page finishes or fails within its work limit")
    func aPageCannotMakeASearchTakeForever() {
        let page = String(repeating: "<i>", count: 1) + String(repeating: "<a></a>", count: 100_000)
        TestTree.with(page.utf8) { tree in
            #expect(tree.find("b ~ a", steps: 1_000_000) == [])
            #expect(tree.find("b ~ a", steps: 100) == ["failed"])
            #expect(tree.find("a:nth-last-of-type(7)", steps: 1_000_000) == ["a"])
        }
        // One tag with many attributes, opened again in each paragraph.
        let tag = "<p><b" + String(repeating: " a", count: 100_000) + ">"
        TestTree.with((tag + String(repeating: "<p>x", count: 50_000)).utf8) { tree in
            #expect(tree.find(".price", steps: 1_000_000) == ["failed"])
        }
    }
}

// Main-content selection finds a page's body text and keeps all of its parts.
import MocraContent
import Testing

private let prose = """
    <p>The ferry leaves the north quay at dawn, and it calls at both islands before it turns for home.</p>
    <p>Bicycles travel free of charge, but a car needs a ticket that was bought on the day before.</p>
    <p>In a storm the crossing is cancelled, and the harbour office hangs a red flag from its window.</p>
    """

private func article(_ part: String, head: String = "") -> String {
    """
    <title>The ferry</title>\(head)<nav><a href=/>Home</a> <a href=/news>News</a></nav>
    <article><h1>The ferry</h1>\(prose)\(part)\(prose.replacing("the", with: "that"))</article>
    <footer>Imprint</footer>
    """
}

/// An article whose elements have random names, and whose parts are numbered in order.
private struct RandomArticle {
    private static let names = """
        share social related sidebar aside ad promo banner footer no-footer nav menu comment widget cookie \
        newsletter meta author tags card modal hidden pagination breadcrumb button gutter header slider t4
        """.split(separator: " ")

    private var state: UInt64
    private(set) var numbers: [Int] = []
    private(set) var html = ""

    init(seed: UInt64) {
        state = seed
        var parts = ""
        for _ in 0..<4 { parts += part() + (random(below: 2) == 0 ? prose : "") }
        html = article(parts)
    }

    private mutating func random(below limit: Int) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(state >> 33) % limit
    }

    private mutating func name() -> String {
        let first = Self.names[random(below: Self.names.count)]
        let second = Self.names[random(below: Self.names.count)]
        return random(below: 2) == 0 ? "class='\(first) \(second)'" : "id=\(first)-\(second)"
    }

    private mutating func number() -> Int {
        numbers.append(100 + numbers.count)
        return 99 + numbers.count
    }

    private mutating func part() -> String {
        let wrapper = name()
        let own = name()
        var inner = ""
        let kind = random(below: 4)
        for _ in 0..<3 {
            let (label, first, second) = (name(), number(), number())
            switch kind {
            case 0: inner += "<tr \(label)><td>\(first)<td>\(second) km"
            case 1: inner += "<li \(label)>Deck \(first) has seats for \(second)"
            case 2: inner += "fare(\(first), \(second))\n"
            default: inner += "<tr><td \(label)><span>\(first)</span><span>\(second)</span><td>open"
            }
        }
        let tag = ["table", "ul", "pre", "table"][kind]
        return "<div \(wrapper)><\(tag) \(own)>\(inner)</\(tag)></div>"
    }
}

struct BodyTests {
    @Test("main-content extraction keeps all of an article's text, whatever its class names")
    func namesInTheBodyLoseNoNumber() {
        for seed in UInt64(0)..<500 {
            let page = RandomArticle(seed: seed)
            let markdown = SelectedPage(page.html).markdown
            let found = markdown.split { !$0.isNumber }.compactMap { Int($0) }
            #expect(found == page.numbers, "seed \(seed): \(page.html)")
        }
    }

    @Test(
        "warnings, inline buttons and tables inside an article stay in the main content",
        arguments: [
            (
                "<div class=warning><h3>Warning</h3><p>Never share a ticket.</p></div>",
                "Never share a ticket."
            ),
            ("<div class=related-share><p>Dogs must stay on the deck.</p></div>", "Dogs must stay"),
            ("<p>Buy a <button aria-haspopup=dialog>return</button> ticket.</p>", "a return ticket."),
            ("<blockquote><p>Never late.</p><footer>The pilot</footer></blockquote>", "The pilot"),
            (
                "<h3><button aria-expanded=false>Pets?</button></h3><div hidden><p>Yes.</p></div>",
                "Pets?\n\nYes."
            ),
            ("<div><button><b>409</b><p>The boat is full</p></button></div>", "409"),
            (
                "<div class=labels><label for=a>Bus</label><label for=b>Car</label></div><pre>go</pre>",
                "Bus Car"
            ),
            ("<ul class=nav><li><a role=tab href=#a>Bus</a><li><a role=tab href=#b>Car</a></ul>", "[Car]"),
            ("<aside class=tip>Sit aft</aside>", "Sit aft"),
            ("<ol><li>Maps<li><div class=card><a href=/t>Tides</a></div><li>Charts</ol>", "3. Charts"),
            ("<table><tr><th>Bar<th>Bunks<tr><td><svg aria-label=No></svg><td>2</table>", "| No | 2 |"),
        ])
    func partsOfTheBodyStay(part: String, expected: String) {
        let page = SelectedPage(article(part))
        #expect(page.has(expected) && !page.has("Imprint"), "\(page.markdown)")
    }

    @Test("a notice that two sections of an article repeat is extracted in both")
    func aNoticeStaysInEachSection() {
        let notice = "<p>This crossing is new and may be withdrawn without notice.</p>"
        let sections =
            "<h2>North</h2>\(notice)<details open><summary><h2>South</h2></summary>\(notice)</details>"
        #expect(SelectedPage(article(sections)).markdown.ranges(of: "withdrawn").count == 2)
    }

    @Test("main-content extraction keeps the reference tables of an API manual")
    func aManualKeepsItsReferenceTables() {
        let rows = (1...30).map { "<tr class='memitem:3ad\($0)'><td><a href=#\($0)>sail\($0)</a><td>()" }
        let page = SelectedPage(
            """
            <div class=menu><a href=/a>Index</a> <a href=/b>Files</a></div>
            <div class=contents><div>\(prose)</div><table>\(rows.joined())</table>
            <h2 class=groupheader>Members</h2><dl><dt>Returns<dd>knots</dl></div>
            """)
        #expect(page.has("sail30") && page.has("Members") && page.has("knots") && !page.has("Files"))
    }

    @Test("main-content extraction keeps a product page's price and specifications")
    func aProductKeepsItsPriceAndSpecifications() {
        let page = SelectedPage(
            """
            <title>Oar</title><meta property=og:type content=product><main><div><h1>Oar</h1>
            <div class=price>$49</div><button>Add to cart</button></div>
            <div class=description>\(prose)\(prose)</div>
            <div class=more-tools><a href=/a>Ask</a></div>
            <div class=extras><dl><dt>Length<dd>2 m<dt>Wood<dd>Ash</dl></div></main>
            """)
        #expect(page.has("$49") && page.has("Ash") && !page.has("cart"), "\(page.markdown)")
    }

    @Test("a page too large for the main-content classifier falls back to its <main> element")
    func aPageTooLargeForTheModelKeepsItsLandmark() {
        let rows = String(repeating: "<tr><td>1<td>2", count: 101_000)
        let page = SelectedPage(
            "<p>Outside<main><nav>Menu</nav><p class=ad>Inside<table>\(rows)</table></main>")
        #expect(page.markdown.hasPrefix("Inside\n\n| | |") && page.markdown.utf8.count > 1_000_000)
        #expect(!page.isDoubtful)
        #expect(SelectedPage("<pre>sail()</pre><main><table>\(rows)</table></main>").isDoubtful)
    }

    @Test(arguments: [
        ("<title>Oars - The Boat Handbook</title><h1>The Boat Handbook</h1><main><h2>Oars</h2>", "Oars"),
        ("<title>Oars: Boat Reference</title><main><h2>Oars</h2>", "Oars"),
        (
            "<title>Oars | Boats 2.1 Manual</title><header><h1>Boats 2.1 manual</h1></header><h2>Oars</h2>",
            "Oars"
        ),
        (
            "<title>Oars | Boat v2 Manual</title><header><h1>Boat v2 user manual</h1></header><h2>Oars</h2>",
            "Oars"
        ),
        ("<title>Boat Manual: Oars</title><header><h1>Boat Manual</h1></header><h2>Oars</h2>", "Oars"),
        ("<title>Boat - Paddles</title><article><h1>Paddles</h1><h2>Boat</h2>", "Paddles"),
        ("<title>Oars</title><main><h1>Oars<a href=#oars>#</a></h1>", "Oars"),
    ])
    func headlineExtractionPicksThePageHeadingOverTheSiteName(start: String, expected: String) {
        #expect(SelectedPage(start + prose).metadata["headline"] == expected)
    }

    @Test(
        "author extraction strips a byline's prefix, such as 'Von' or 'por', in many languages",
        arguments: [
            ("es", "<div itemprop=author><span>por </span><a href=/p/1>Ann Lee</a></div>"),
            ("fi", "<div class=byline><span>Kirjoittanut</span> <a rel=author href=/p/1>Ann Lee</a></div>"),
            ("hu", "<div class=author><b>Szerző:</b> Ann Lee</div>"),
            ("it", "<div class=author>di Ann Lee</div>"),
            ("fr", "<div class=author>Écrit par Ann Lee</div>"),
            ("de-AT", "<p>Von Ann Lee</p>"),
            ("nl", "<p><span>Door</span> <b>Ann Lee</b></p>"),
            ("ru", "<p>Автор: Ann Lee</p>"),
        ])
    func aBylineLosesItsLabelInAnyLanguage(language: String, byline: String) {
        let page = SelectedPage("<html lang=\(language)><main><h1>The ferry</h1>\(byline)\(prose)")
        #expect(page.metadata["author"] == "Ann Lee")
    }

    @Test(
        "an author's name that starts like a byline prefix, such as 'Di Stefano', is extracted whole",
        arguments: ["Di Stefano", "Per Olsson", "de Gaulle"])
    func aNameThatBeginsLikeALabelStaysWhole(name: String) {
        let page = SelectedPage("<main><h1>The ferry</h1><div class=author>\(name)</div>\(prose)")
        #expect(page.metadata["author"] == name)
    }

    @Test(
        "a name that the text only mentions is not taken as the author",
        arguments: [
            "<p>Door Handles And Locks</p>",
            "<p>On the crossing we read aloud from <em>The Reef</em> by Ann Lee</p>",
            "<p><em>The Reef</em> by Ann Lee into a <code>Buffer</code></p>",
            "<dl><dt id=io.StreamWriter>StreamWriter<dd>Writes.</dl>",
        ])
    func aMentionIsNoAuthor(part: String) {
        #expect(SelectedPage("<main><h1>The ferry</h1>\(part)\(prose)").metadata["author"] == nil)
    }
}

// Selection keeps the region that spans a page's content, however that is marked up.
import TestSupport
import Testing

private let sentences = [
    "The ferry leaves the north quay at dawn, and it calls at both islands before it turns for home",
    "Bicycles travel free of charge, but a car needs a ticket that was bought on the day before",
    "In a storm the crossing is cancelled, and the harbour office hangs a red flag from its window",
]

private let prose = sentences.map { "<p>\($0).</p>" }.joined()

/// A manual page with random markup. Each of its headings, paragraphs, listings and rows has a number.
private struct RandomManual {
    private static let names = """
        share social related sidebar aside ad promo banner footer nav menu comment widget cookie newsletter \
        meta author tags card modal hidden pagination breadcrumb button header slider section box t4
        """.split(separator: " ")

    private static let controls = [
        "", "<button>Save</button>", "<input type=checkbox>", "<form><input><button>Go</button></form>",
        "<form><label>Email</label><input type=email><button>Subscribe</button></form>",
    ]

    private let hasControls: Bool
    private var state: UInt64
    private var paragraphTag = "p"
    private var wordsMax = Int.max
    private var namedPercent = 0
    private var stop = "."
    private(set) var numbers: [Int] = []
    private(set) var html = ""

    init(seed: UInt64, hasControls: Bool) {
        self.hasControls = hasControls
        state = seed
        paragraphTag = pick(["p", "div"])
        wordsMax = pick([2, 4, 8, .max])
        namedPercent = pick([0, 30, 100])
        stop = pick([".", ".", ""])
        var body = "<h1>The ferry</h1>" + paragraph()
        for _ in 0..<pick([1, 2, 3, 5]) { body += section(level: 2) }
        let (tag, attribute) = pick([("main", ""), ("article", ""), ("div", " id=content"), ("div", "")])
        let menu = String(repeating: "<li><a href=/>Another page</a>", count: pick([3, 40]))
        html = """
            <title>The ferry</title><nav><ul>\(menu)</ul></nav>
            <\(tag)\(attribute)>\(body)</\(tag)><footer>Imprint</footer>
            """
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return values[Int(state >> 33) % values.count]
    }

    private mutating func number() -> Int {
        numbers.append(100 + numbers.count)
        return 99 + numbers.count
    }

    private mutating func element(_ tag: String, _ content: String) -> String {
        let isNamed = pick([0, 25, 50, 75]) < namedPercent
        return "<\(tag)\(isNamed ? " class=" + pick(Self.names) : "")>\(content)</\(tag)>"
    }

    private mutating func wrapped(_ content: String) -> String {
        var html = content
        for _ in 0..<pick([0, 1, 2]) {
            let control = hasControls ? pick(Self.controls) : ""
            html = pick([control + html, html + control])
            // Forms do not nest.
            let mayBeForm = hasControls && html.firstRange(of: "<form") == nil
            html = element(pick(["div", "section", mayBeForm ? "form" : "div"]), html)
        }
        return html
    }

    private mutating func list() -> String {
        let (start, end) = pick([
            ("", ""), ("<input type=checkbox> ", ""), ("<label><input type=checkbox> ", "</label>"),
            ("", " <button>Add</button>"),
        ])
        return element("ul", (0..<3).map { _ in "<li>\(start)\(number()) g salt\(end)" }.joined())
    }

    private mutating func paragraph() -> String {
        var words = pick(sentences).split(separator: " ").prefix(wordsMax).map(String.init)
        if pick([true, false, false, false]) { words[0] = "<a href=/>\(words[0])</a>" }
        return element(paragraphTag, "\(words.joined(separator: " ")) at \(number())\(stop)")
    }

    private mutating func section(level: Int) -> String {
        let title = pick(["Route", "Fares", "Related work", "Comments", "Notes"])
        var html = element("h\(level)", "\(title) \(number())")
        html += paragraph()
        for _ in 0..<pick([0, 1, 2, 3]) {
            switch pick(["pre", "table", "list", "box", "text", "text"]) {
            case "list": html += wrapped(list())
            case "box": html += wrapped(paragraph())
            case "pre": html += wrapped(element("pre", "fare(\(number()))\nsail()"))
            case "table":
                let rows = "<tr><th>Deck<th>Seats<tr><td>Fore<td>\(number())<tr><td>Aft<td>\(number())"
                html += wrapped(element("table", rows))
            default: html += paragraph()
            }
        }
        if level == 2, pick([true, false, false]) { html += section(level: 3) }
        return wrapped(html)
    }
}

struct RegionTests {
    @Test(
        "main-content extraction keeps all body text of a documentation page with random markup",
        arguments: [false, true])
    func noSpellingOfABodyLosesText(hasControls: Bool) {
        for seed in UInt64(0)..<TestSize.pick(200, full: 1_000) {
            let manual = RandomManual(seed: seed, hasControls: hasControls)
            let page = SelectedPage(manual.html)
            let found = page.markdown.split { !$0.isNumber }.compactMap { Int($0) }
            #expect(found == manual.numbers, "seed \(seed): \(manual.html)")
            #expect(!page.has("Imprint") && !page.has("Another") && !page.isDoubtful, "seed \(seed)")
        }
    }

    @Test(
        "main-content extraction keeps a footnote outside <main> if the text refers to it",
        arguments: [
            ("<sup><a href=#n1>1</a></sup>", "<footer><ol><li id=n1><p>Not in May.</ol><p>Imprint</footer>"),
            ("<sup><a href=page#n1>1</a></sup>", "<footer><ol><li id=n1>Not in May.</ol><p>Imprint</footer>"),
            (
                "<sup><a href=#n%C3%A9>1</a></sup>",
                "<footer><ol><li id=né>Not in May.</ol><p>Imprint</footer>"
            ),
            ("<a href=#n1>¹</a>", "<footer><ol><li id=n1>Not in May.</ol><p>Imprint</footer>"),
            ("<a href=#n1>[1]</a>", "<aside><p><a name=n1></a>Not in May.<p><a href=/>Imprint</a></aside>"),
            (
                "<a role=doc-noteref href=#n1>1</a>",
                "<footer><div><h5><a id=n1>(1)</a></h5><p>Not in May.</div><p>Imprint</footer>"
            ),
            ("<a href=#n1>[1]</a>", "<div id=n1 hidden>Not in May.</div><footer>Imprint</footer>"),
            ("<a href=#n1>[1]</a>", "<ol hidden=css><li id=n1>Not in May.<li id=n2>Imprint</ol>"),
            ("<a href=#n1>[1]</a>", "<dialog id=n1><p>Not in May.</dialog><footer>Imprint</footer>"),
            (
                "<a href=#n1>[1]</a>",
                "<footer><p>Notes: <span id=n1>Not in May.</span><p><a href=/>Imprint</a>"
            ),
            ("<a href=#n1>[1]</a>", "<footer><p id=n1>On weekdays.<p>Not in May.<p><a href=/>Imprint</a>"),
            ("<a href=#n1>[1]</a>", "<footer><ol><li><p id=n1>On weekdays.<p>Not in May.</ol><p>Imprint"),
        ])
    func aReferenceKeepsItsNote(reference: String, notes: String) {
        func page(_ mark: String) -> SelectedPage {
            SelectedPage("<main><h1>The ferry</h1><p>It sails daily.\(mark)\(prose)</main>\(notes)")
        }
        #expect(page(reference).has("Not in May.") && !page(reference).has("Imprint"))
        #expect(!page("<a href=#n1>More</a>").has("Not in May."))
    }

    @Test(arguments: [
        "<div class=type-signature>class <a href=/a>PassengerFerry</a> extends <a href=/b>Kept</a></div>",
        "<div class=code><button>Copy</button><div class=line>sail(Kept)</div></div>",
        "<table><tr><td class=src><a href=/a>Kept</a> <a href=/b>Ferry</a><tr><td><p>Fore<p>Aft</table>",
        "<div class=module-item><a href=/a>is_crossing_cancelled</a> Kept</div>",
        "<section><h2>Fares</h2><div>Kept free</div><form><input><button>Go</button></form></section>",
        "<h2>Install</h2><div><span>npm install Kept</span><button>Copy</button></div>",
        "<h2>Bring</h2><div><input type=checkbox checked> Kept</div><div><input type=checkbox> Map</div>",
        "<form><table><tr><td>Kept<td>10 EUR<td><input><tr><td>Child<td>5 EUR<td><input></table></form>",
        "<div class=tags><p>See:<ul><li><a href=/a>cancel_crossing</a><li><a href=/b>book_crossing</a></ul>"
            + "<p>Since:<ul><li>Kept</ul></div>",
        "<div class=decl><a href=/a>Ferry</a> <a href=/b>Kept</a></div>",
        "<div class=itemizedlist><ul><li><img src=/a.png>Fore<li><img src=/b.png>Kept</ul></div>",
        "<div class=related><h2>See also</h2><a href=/a>Tides</a>, <a href=/b>Kept</a></div>",
        "<aside class=sidebar><p>Cyclists board first, as <a href=/a>the plan</a> shows. Kept.</aside>",
        "<table><tr><th>a<th>b<tr><td>Fore<td>1<tr id=r2 style=display:none><td>Kept<td>2</table>",
    ])
    func mainContentExtractionKeepsArticleTextThatResemblesBoilerplate(part: String) {
        let page = SelectedPage("<main><h1>The ferry</h1>\(prose)\(part)\(prose.uppercased())</main>")
        #expect(page.has("Kept"), "\(page.markdown)")
    }

    @Test("a hidden inline footnote is extracted if the text links to it")
    func aHiddenNoteInItsParagraphIsShown() {
        let note = "<p>It sails daily<sup><a href=#n1>1</a></sup> <span id=n1 hidden>Not in May</span>"
        let page = SelectedPage("<main><h1>The ferry</h1>\(note) <span hidden>Loading</span>\(prose)</main>")
        #expect(page.has("Not in May") && !page.has("Loading"), "\(page.markdown)")
    }

    @Test(
        "main-content extraction keeps an article's own footer and drops the site's footer",
        arguments: [
            "<footer><p>Kept fares include the tax.</footer>",
            "<footer><small>* Kept only in May</small></footer>",
            "<footer class=entry-footer><ol><li>Kept tide tables</ol><a href=/d>4 May 2020</a></footer>",
            "<section><h2>Fares</h2><p>Cheap.<footer>Kept for all decks</footer></section>",
            "<aside><div>Kept cyclists board first</div></aside>",
            "<aside class=sidebar><h3>Tip</h3><div>Kept cyclists board first</div></aside>",
            "<form><textarea name=code>Kept()\n  sail()</textarea><button>Run</button></form>",
            "<div><textarea>Kept()</textarea><button>Copy</button></div>",
            "<div><h2>Stop</h2><div><h3>Types</h3><div>Pid</div></div><div>Kept</div></div>",
            "<div><h2><div>Codes</div></h2><div><ul><li>Kept<li>eacces</ul></div></div>",
        ], ["article", "main"])
    func theEndOfAnArticleStays(end: String, landmark: String) {
        let body = "<h1>The ferry</h1>\(prose)\(prose.uppercased())"
        for article in [body + end, "<div>\(body)</div>\(end)"] {
            let page = SelectedPage("<\(landmark)>\(article)</\(landmark)><footer>Run by the town</footer>")
            #expect(page.has("Kept") && !page.has("the town"), "\(page.markdown)")
        }
    }

    @Test(
        "main-content extraction drops form fields, copyright lines and topic lists after an article",
        arguments: [
            "<form><label>Comment</label><textarea>Dropped</textarea><button>Send</button></form>",
            "<div><textarea readonly>https://example.org/Dropped</textarea></div>",
            "<footer>Dropped, copyright 2020. All rights reserved.</footer>",
            "<aside><table><tr><th>Topic<th>Posts"
                + String(repeating: "<tr><td><a href=/t>Dropped anchor in the bay</a><td>3", count: 3)
                + "</table></aside>",
        ])
    func fieldsAndListsOfOtherPagesDoNot(end: String) {
        let page = SelectedPage("<main><h1>The ferry</h1>\(prose)\(prose.uppercased())\(end)</main>")
        #expect(!page.has("Dropped"), "\(page.markdown)")
    }

    @Test("a paragraph that two FAQ answers share is extracted in both")
    func twoAnswersMayShareAStep() {
        let step = "<p>Show your ticket at the gate on the north quay."
        let answers = "<details><summary>On foot</summary>\(step)</details>"
        let page = SelectedPage(
            "<main><h1>The ferry</h1>\(answers)<details><summary>By car</summary>\(step)\(prose)</details>")
        #expect(page.markdown.split(separator: "\n").count { $0.hasPrefix("Show your") } == 2)
    }

    @Test("main-content extraction keeps the dates and text of changelog entries that resemble forum posts")
    func aChangelogIsNoForum() {
        let entries = (1...3).map {
            """
            <div class=post><time>2024-0\($0)-01</time><h3><a href=#v\($0)>v1.\($0)</a></h3>
            <div>Fix leak \($0)</div><pre>up \($0)</pre></div>
            """
        }
        let page = SelectedPage("<main><h1>The ferry</h1>\(prose)<h2>Releases</h2>\(entries.joined())</main>")
        #expect(page.has("2024-02-01") && page.has("Fix leak 2"), "\(page.markdown)")
    }

    @Test(
        "main-content extraction keeps a section with code or a table next to the article",
        arguments: ["<pre>Kept</pre>", "<table><tr><th>Deck<th>Seats<tr><td>Kept<td>10</table>"])
    func aSectionWithDataStaysBesideTheArticle(data: String) {
        let article = "<article><h1>The ferry</h1>\(prose)\(prose.uppercased())</article>"
        let page = SelectedPage("<main>\(article)<section><h2>Fares</h2>\(data)</section></main>")
        #expect(page.has("Fares") && page.has("Kept") && !page.isDoubtful, "\(page.markdown)")
        let outside = SelectedPage("<main>\(article)</main><div>\(data)</div>")
        #expect(outside.has("Kept") || outside.isDoubtful)
    }

    @Test("main-content extraction does not mistake illustrated instructions for teaser links")
    func stepsWithPicturesAreNoTeasers() {
        let steps = (1...3).map {
            "<div class=step><img src=/\($0).png><div>Open <a href=/\($0)>Settings</a> tab \($0)</div></div>"
        }
        let page = SelectedPage("<main><h1>The ferry</h1>\(prose)<h2>Steps</h2>\(steps.joined())</main>")
        #expect(page.has("tab 1") && page.has("tab 3"), "\(page.markdown)")
    }

    @Test("main-content extraction keeps the introduction under an <hgroup> outside <main>")
    func theTextUnderAHeadingGroupIsKept() {
        let page = SelectedPage(
            "<title>Ferry</title><div><hgroup><h1>Ferry</h1><a href=/api.json>api.json</a></hgroup>"
                + "<div><p>Books seats on board.</div></div><main><h2>Seats</h2><p>List all seats</main>")
        #expect(page.has("Books seats") && page.has("List all seats"), "\(page.markdown)")
    }

    @Test("main-content extraction flags its result as doubtful if it omits code or much text")
    func leavingOutCodeOrMuchTextIsDoubtful() {
        func page(_ rest: String) -> SelectedPage {
            SelectedPage("<main><h1>The ferry</h1>\(prose)</main>\(rest)")
        }
        #expect(page("<footer><pre>sail()</pre></footer>").isDoubtful)
        let other = prose.replacing("the", with: "our") + prose.replacing("the", with: "one")
        let sidebar = page("<aside><a href=/>More</a>\(other)</aside>")
        #expect(sidebar.has("our north quay") != sidebar.isDoubtful)
        #expect(!page("<aside><a href=/>More</a>\(prose)\(prose)</aside>").isDoubtful)
        #expect(!page("<footer>\(other)</footer>").isDoubtful)
        #expect(!page("<aside><p>Tickets are sold on board.</aside>").isDoubtful)
        #expect(page("<footer><textarea>sail()</textarea></footer>").isDoubtful)
    }

    @Test("extracted content is flagged as doubtful if only the classifier omitted text from a long page")
    func aLongPageDoesNotExcuseTextThatOnlyTheModelLeftOut() {
        let body = (1...40).map { "<p>\(sentences[$0 % 3]) on day \($0)." }.joined()
        let rest = (1...30).map { "<div>Pier \($0) is shut</div>" }.joined()
        let page = SelectedPage("<main><h1>The ferry</h1>\(body)</main><div>\(rest)</div>")
        #expect(!page.has("Pier") && page.isDoubtful)
    }
}

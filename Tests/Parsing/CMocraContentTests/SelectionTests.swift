// What main-content selection keeps and drops on each kind of page.
import Testing

private let tides = [
    "The harbour empties twice a day, and the boats that stayed too long lie on the mud until evening.",
    "Nobody in the village needs a table for this. They read the colour of the channel, and they know.",
    "In spring the water climbs over the lower quay, so the fish market moves up to the church square.",
    "A new wall was planned for years, but the council could not agree on its height or on who would pay.",
    "Last winter a storm settled the matter, and work began as soon as the road was open again.",
]

private func paragraphs(_ range: Range<Int>) -> String {
    tides[range].map { "<p>\($0)</p>" }.joined()
}

/// A page inside a site's boilerplate. Every boilerplate text contains the word "Frame".
private func site(_ title: String, _ content: String) -> String {
    func links(_ name: String) -> String {
        (1...8).map { "<li><a href='/\(name)/\($0)'>Frame \(name) \($0)</a></li>" }.joined()
    }
    return """
        <title>\(title) | Example</title>
        <header class=site-header><a href=/><img src=/Frame.png></a>
        <nav><ul>\(links("menu"))</ul></nav></header>
        <div class='page with-sidebar'>\(content)
        <aside class=sidebar><h3>Frame popular</h3><ul>\(links("story"))</ul></aside></div>
        <div class=cookie-consent><p>Frame: we use cookies to count visits. Read our privacy terms.</p></div>
        <footer><ul>\(links("about"))</ul><p>Frame copyright 2020 Example. All rights reserved.</p></footer>
        """
}

private func expect(
    _ html: String, keeps: [String], drops: [String] = [], sourceLocation: SourceLocation = #_sourceLocation
) {
    let page = SelectedPage(html)
    #expect(keeps.filter { !page.has($0) } == [], "\(page.markdown)", sourceLocation: sourceLocation)
    #expect((drops + ["Frame"]).filter(page.has) == [], "\(page.markdown)", sourceLocation: sourceLocation)
}

@Suite struct SelectionTests {
    @Test("main-content extraction drops an article's share links, related stories and comment form")
    func anArticleLosesItsSharingLinksTeasersAndComments() {
        let teasers = (1...4).map { "<div class=card><h3><a href=/\($0)>Teaser number \($0)</a></h3></div>" }
        let content = """
            <main><article><h1>The harbour wall</h1><div class=entry-content>\(paragraphs(0..<3))
            <div class=share-buttons><a href=//a.example>Share on Facebook</a></div>
            <h2>The storm</h2>\(paragraphs(3..<5))</div></article>
            <section class=related-posts><h2>Related stories</h2>\(teasers.joined())</section>
            <section id=comments><h2>Leave a comment</h2>
            <form><label>Your email</label><input></form></section>
            </main>
            """
        expect(
            site("The harbour wall", content), keeps: tides + ["# The harbour wall", "## The storm"],
            drops: ["Facebook", "Teaser", "Related", "Your email"])
    }

    @Test("main-content extraction keeps the description beside a headline that precedes <main>")
    func aHeadlineBeforeTheMainLandmarkKeepsItsDescription() {
        let html = """
            <header><p>Frame motto of the site, in a sentence.</p></header>
            <div><h1>Tides</h1><div><p>Predicts the water.</p></div></div>
            <main><h2>Harbour</h2>\(paragraphs(0..<2))</main>
            """
        let page = SelectedPage(html)
        #expect(page.has("Predicts the water.") && page.has(tides[0]) && !page.has("Frame"))
    }

    @Test("text that a headless browser found hidden by CSS is left out of the main content")
    func textThatABrowserFoundHiddenStaysHidden() {
        func page(_ value: String) -> SelectedPage {
            let hidden = "<div role=region hidden='\(value)'>\(paragraphs(2..<4))</div>"
            return SelectedPage(
                "<main><h1>Tides</h1>\(paragraphs(0..<2))\(hidden)\(paragraphs(4..<5))</main>")
        }
        #expect(page("").has(tides[2]))
        #expect(page("css").has(tides[4]) && !page("css").has(tides[2]))
    }

    @Test("main-content extraction does not mistake an element with the class no-footer for a footer")
    func aClassThatDeniesAFooterMarksNone() {
        let table = "<table><tr><th>Day<th>High<tr><td>Monday<td>4.1</table>"
        let html = "<h1>Tides</h1><div class='list no-footer'>\(table)</div><div class=footer>Frame</div>"
        expect(html, keeps: ["Monday"])
    }

    @Test("main-content extraction keeps an article's figures, tables, code and lists intact")
    func structuresInTheContentStayWhole() {
        let content = """
            <article><h1>Tides</h1>\(paragraphs(0..<2))
            <figure><img src=/quay.jpg alt=Quay><figcaption>Photo: Ann Lee</figcaption></figure>
            <table><tr><th>Day<th>High<th>Note
            <tr><td>1<td><td><a href=/n>Share</a><tr><td>2<td>4.1<td>-</table>
            \(paragraphs(2..<3))<pre><code><div>high = 4.1</div><div class=comment># metres</div></code></pre>
            <p>The range is <script type=math/tex>h - l</script> on any day of the year.</p>
            <ul><li><a href=/a>Charts</a><li>Buoys and lights<li><a href=/c>Login</a></ul>
            <div class=advert><img src=/banner.gif></div><hr>\(paragraphs(3..<5))</article>
            """
        expect(
            site("Tides", content),
            keeps: [
                "![Quay](/quay.jpg)", "| 1 | | [Share](/n) |", "| 2 | 4.1 | - |", "high = 4.1\n# metres",
                "$h - l$", "- [Charts](/a)\n- Buoys and lights\n- [Login](/c)", "\n---\n",
            ], drops: ["banner"])
    }

    @Test("main-content extraction keeps the notes and footnotes of a documentation page")
    func documentationKeepsNotesAndFootnotes() {
        let content = """
            <div class=document><div role=main><h1>Tide tables</h1>\(paragraphs(0..<3))
            <dl><dt>high(day)<dd><p>Returns metres.</dl>\(paragraphs(3..<5))
            <div class='admonition seealso'><p>See also</p><p><a href=/moon>Module moon</a></div>
            <aside class=footnote role=note><p>Measured at the quay.</aside></div></div>
            """
        expect(
            site("Tide tables", content),
            keeps: tides + ["high(day)", "Returns metres.", "Module moon", "Measured at the quay."])
    }

    @Test("main-content extraction keeps every post of a forum thread")
    func aForumKeepsEveryPost() {
        let posts = tides.enumerated().map { number, text in
            """
            <div class=post><div class=user-profile><a href=/u/\(number)>sailor\(number)</a>
            <div>Joined: Mar 2011</div><div>Posts: 31\(number)</div></div>
            <div class=post-body><div class=content>\(text)</div></div>
            <ul class=post-actions><li><a href=/r>Reply</a><li><a href=/q>Report</a></ul></div>
            """
        }
        let content = "<div class=thread><h1>When is low water?</h1>\(posts.joined())</div>"
        expect(site("When is low water?", content), keeps: tides, drops: ["Joined", "Report"])
    }

    @Test("main-content extraction keeps a product's description and drops recommended products")
    func aProductKeepsItsDescriptionAndDetails() {
        let others = (1...6).map {
            "<div class=product-card><a href=/p/\($0)>Other pan \($0)</a><div class=price>$2\($0)</div></div>"
        }
        let description = [
            "This pan is cast in one piece, so the handle cannot work loose, even in the oven.",
            "The surface is seasoned with linseed oil. Rinse it, dry it, and it lasts for life.",
        ]
        let content = """
            <main><div class=product><h1>Iron pan</h1><form><button>Add to cart</button></form>
            <div class=product-description><p>\(description[0])<p>\(description[1])
            <ul><li>Diameter: 28 cm<li>Weight: 2.4 kg</ul></div></div>
            <div class=recommended><h2>You may also like</h2>\(others.joined())</div></main>
            """
        expect(
            site("Iron pan", content), keeps: description + ["# Iron pan", "Weight: 2.4 kg"],
            drops: ["Add to cart", "Other pan"])
    }

    @Test("main-content extraction keeps the entries of a listing page and drops its pagination")
    func aListingKeepsItsEntries() {
        let entries = tides.enumerated().map {
            "<article class=card><h2><a href=/\($0)>Harbour diary, part \($0)</a></h2><p>\($1)</p></article>"
        }
        let content = """
            <main><h1>Diary</h1><div class=list>\(entries.joined())</div>
            <nav class=pagination><a href=/2>Next page</a></nav></main>
            """
        expect(site("Diary", content), keeps: tides + ["part 0", "part 4"], drops: ["Next page"])
    }

    @Test(
        "main-content extraction finds text in non-Latin scripts without hints from the markup",
        arguments: [
            ["港口每天两次退潮，来不及离开的小船只好停在泥滩上，一直等到傍晚。", "村里的人不用看潮汐表，他们看一眼水道的颜色，就知道还有多少时间。"],
            ["港の水は一日に二度引き、帰りそびれた小舟は夕方まで泥の上で待つことになる。", "村の人は潮見表を使わない。水路の色を見れば、残りの時間が分かるからだ。"],
            [
                "Гавань пустеет дважды в день, и опоздавшие лодки лежат на иле до самого вечера.",
                "Жителям деревни не нужна таблица: они смотрят на цвет протоки и всё понимают.",
            ],
        ])
    func otherScriptsNeedNoMarkupHints(_ texts: [String]) {
        let menu = (1...40).map { "<div><a href=/\($0)>Frame link \($0)</a></div>" }.joined()
        let body = (1...6).map { "<p>\(texts[$0 % 2]) \($0)</p>" }.joined()
        expect("<div>\(menu)</div><div>\(body)</div><div>\(menu)</div>", keeps: texts)
    }

    @Test("text that a page duplicates for mobile screens is extracted once")
    func aCopyForOtherScreensAppearsOnce() {
        let copy = "<div class=mobile>\(paragraphs(0..<1))</div>"
        let page = SelectedPage(site("Tides", "<article><h1>Tides</h1>\(paragraphs(0..<5))\(copy)</article>"))
        #expect(page.markdown == (["# Tides"] + tides).joined(separator: "\n\n"))
    }

    @Test(
        "a very short page keeps its text as the main content",
        arguments: [
            ("<h1>Hello</h1><p>A short page.</p>", "# Hello\n\nA short page."),
            ("<header><h1>Hello</h1></header><p>Text</p><footer>Legal</footer>", "# Hello\n\nText"),
            ("<ul><li><a href=/a>One</a><li><a href=/b>Two</a></ul>", "- [One](/a)\n- [Two](/b)"),
            ("<nav><a href=/>Home</a></nav>Closed today", "Closed today"),
            ("<p>Please enable the alarm.</p><p hidden>Saved</p>", "Please enable the alarm."),
        ])
    func aSmallPageIsItsOwnContent(_ html: String, _ markdown: String) {
        #expect(SelectedPage(html).markdown == markdown)
    }

    @Test("main-content extraction reveals an article that is hidden until a script runs")
    func contentThatAScriptWouldShowIsRevealed() {
        let article = "<article><h1>Tides</h1>\(paragraphs(0..<5))<p hidden>Saved</p></article>"
        #expect(SelectedPage(site("Tides", "<div hidden>\(article)</div>")).revealed == 1)
        #expect(SelectedPage(site("Tides", article)).revealed == 0)
    }

    @Test("main-content extraction keeps the links of an index page that has nothing else")
    func anIndexKeepsItsLinks() {
        let links = (1...200).map { "<li><a href=/\($0)>Chapter \($0)</a>" }.joined()
        expect(site("Index", "<h1>Index</h1><ul>\(links)</ul>"), keeps: ["[Chapter 1]", "[Chapter 200]"])
    }

    @Test(arguments: [
        "", "<div id=app></div><script>start()</script>", "<div id=app>Loading…</div>",
        "<noscript>You need to enable JavaScript to run this app.</noscript><div id=root></div>",
        "<header><h1><a href=/>Example</a></h1><nav><a href=/a>About</a></nav></header><div id=app></div>",
        site("Empty", "<main></main>"),
    ])
    func aPageWithoutContentYieldsEmptyMarkdown(_ html: String) {
        #expect(SelectedPage(html).markdown == "")
    }

    @Test("main-content extraction handles 40,000 nested elements without a stack overflow")
    func deepNestingDoesNotExhaustTheStack() {
        let html = String(repeating: "<div class=a><span>", count: 20_000) + paragraphs(0..<5)
        expect(html, keeps: tides)
    }
}

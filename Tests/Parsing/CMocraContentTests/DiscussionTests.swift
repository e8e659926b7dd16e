// The content of a page is its document: without readers' comments and skip links, but with a discussion.
import MocraContent
import Testing

private let post = "The ferry to the island will not run on Monday, because the slipway is being repaired."

private let said = [
    "I saw the same on the older model, but only when its housing was warm.",
    "The switch trips early, because the bracket presses it against the motor.",
    "Move the switch to the second hole of the bracket, and then reset it.",
]

private func paragraphs(_ count: Int) -> String {
    (0..<count).map {
        "<p>Berth \($0) was dredged in the autumn, and the work is to end before the boats return. "
            + "Anyone who keeps a boat at berth \($0) should move it this week, and tell the office.</p>"
    }.joined()
}

private let comments =
    "<div id=comments><h2>3 comments</h2><ol>"
    + said.enumerated().map {
        "<li class=comment><div><b>Guest \($0)</b> <a href=#c\($0)>March \($0 + 3), 2026</a></div>"
            + "<div class=comment-text><p>\($1)</p></div></li>"
    }.joined() + "</ol></div>"

private let answers = said.enumerated().map {
    "<div class=change><h3><a href=#n\($0)>comment \($0)</a> by fitter\($0), \($0 + 2) days ago</h3>"
        + "<div class=comment><p>\($1)</p></div></div>"
}.joined()

private func reply(_ number: Int, _ body: String, post: String = "row", message: String = "text") -> String {
    "<div class=\(post)><div class=post-author><a href=/u\(number)>fitter\(number)</a> "
        + "March \(number + 3), 2026</div><div class=\(message)>\(body)</div></div>"
}

/// Three ordinary replies, between `opening` and `last`.
private func thread(opening: String = "", last: String = "") -> SelectedPage {
    let replies = said.enumerated().map {
        reply(
            $0,
            "<p>\($1)</p><p>My pump number \($0) has run for a week since then, and I have had no more "
                + "trouble with it, although the tank is filled twice a day.</p>")
    }
    return SelectedPage(
        "<title>Pump stops early</title><div><h1>Pump stops early</h1><p>Workshop</p></div>"
            + "\(opening)<div>\(replies.joined())\(last)</div>")
}

private let advice = "<p>The maker has a drawing of the bracket, which shows both holes.</p>"

@Suite struct DiscussionTests {
    @Test("an article's comments are dropped without a warning, however short it is", arguments: [0, 1, 8])
    func commentsOfAnArticle(length: Int) {
        let page = SelectedPage(
            "<title>Ferry</title><body class=showing-comments><main><article><h1>Ferry</h1><p>\(post)</p>"
                + "\(paragraphs(length))</article>\(comments)</main>")
        #expect(page.has(post))
        #expect(!said.contains(where: page.has))
        #expect(!page.isDoubtful)
    }

    @Test("the same markup keeps its comments on a page that declares a thread")
    func commentsOfAThread() {
        let page = SelectedPage(
            "<title>Ferry</title><link rel=canonical href=https://example.org/threads/12>"
                + "<main><article><h1>Ferry</h1>\(paragraphs(8))</article>\(comments)</main>")
        #expect(said.allSatisfy(page.has))
    }

    @Test("a ticket keeps its answers, however long its description is", arguments: [1, 16])
    func answersOfATicket(length: Int) {
        let page = SelectedPage(
            "<title>Pump</title><div><div><h1>Pump</h1><div>\(paragraphs(length))</div></div></div>"
                + "<div><div>\(answers)</div></div>")
        #expect(said.allSatisfy(page.has))
    }

    @Test("a short post stays although it has a class of its own")
    func highlightedPost() {
        #expect(thread(last: reply(3, "<p>Same here</p>", post: "accepted")).has("Same here"))
    }

    @Test("a dated teaser after the posts goes, since it has no message")
    func teaserAmongPosts() {
        let teaser = reply(3, "<a href=/t9>Valves for sale</a>", post: "promoted", message: "teaser")
        #expect(!thread(last: teaser).has("Valves for sale"))
    }

    @Test("a message in an inline wrapper keeps its last link")
    func wrappedMessage() {
        let body = "<span class=rich>\(advice)<p><a href=https://example.com/d>The drawing</a></p></span>"
        #expect(thread(last: reply(3, body)).has("The drawing"))
    }

    @Test("the site's links in a wrapped message go, even in an inline element", arguments: ["div", "span"])
    func toolsInWrappedMessage(tag: String) {
        let tools = "<\(tag) class=tools><p><a href=/r>Report</a> <a href=/q>Quote</a></p></\(tag)>"
        #expect(!thread(last: reply(3, "<span class=rich>\(advice)\(tools)</span>")).has("Report"))
    }

    @Test(
        "the preview of a pasted URL leaves only its link, and an advertisement leaves nothing",
        arguments: [("preview", true), ("sponsor", false)])
    func linkPreview(name: String, isKept: Bool) {
        let aside =
            "<aside class=\(name)><h3><a href=https://example.com/d>Pump drawings</a></h3>"
            + "<p>All our parts</p></aside>"
        let page = thread(last: reply(3, advice + aside))
        #expect(page.has("https://example.com/d") == isKept)
        #expect(!page.has("All our parts"))
    }

    @Test(
        "a linked opening post stays with its replies, but a notice or a teaser in its place goes",
        arguments: [("question", "?", true), ("notice", "?", false), ("question", "...", false)])
    func openingPost(name: String, ending: String, isKept: Bool) {
        let opening =
            "<div class=\(name)><div class=author><a href=/q><p>My pump stops after a minute, although I "
            + "have cleaned it with warm water. Does anyone know why it does that, and what I can try next"
            + "\(ending)</p></a></div></div>"
        #expect(thread(opening: opening).has("My pump stops") == isKept)
    }

    @Test(
        "a forum's comments stay if they have the class of a long opening post, but not under an article",
        arguments: [("div", "rich", true), ("article", "rich", false), ("div", "note", false)])
    func repliesLikeTheOpening(tag: String, name: String, isKept: Bool) {
        let replies = said.enumerated().map {
            "<div class=comment-item><div><a href=/u\($0)>Guest \($0)</a> March \($0 + 3), 2026</div>"
                + "<div class=\(name)><p>\($1)</p></div></div>"
        }
        let page = SelectedPage(
            "<title>Ferry</title><div class=forum><\(tag)><h1>Ferry</h1><div class=rich>\(paragraphs(16))"
                + "</div></\(tag)><div class=comment-list>\(replies.joined())</div></div>")
        #expect(said.count(where: page.has) == (isKept ? said.count : 0))
    }

    @Test("an article's body stays although its wrapper is named for its open comments")
    func wrapperNamedForComments() {
        let page = SelectedPage(
            "<title>Ferry</title><article><h1>Ferry</h1><p>\(post)</p><div class=comments-open>"
                + "\(paragraphs(4))<p>Written on March 3, 2026</p></div></article>")
        #expect(page.has("Berth 3"))
    }

    @Test("links to the page's own menu and search box go, and those to its sections stay")
    func skipLinks() {
        let page = SelectedPage(
            "<title>Berths</title><main><h1>Berths</h1><div><div>A notice of the harbour board</div>"
                + "<a href=#menu>To the menu</a> <a href=#find>To the search</a> "
                + "<a href=#work>To the work</a><div>\(paragraphs(2))"
                + "<h2 id=work>Work</h2><p>\(post) <a href=#menu>Our menu</a> has more.</p>"
                + "</div></div></main><nav id=menu><a href=/a>Home</a><form><input id=find></form></nav>")
        #expect(!page.has("To the menu"))
        #expect(!page.has("To the search"))
        #expect(page.has("To the work"))
        #expect(page.has("Our menu"))
    }

    @Test("a line with a page's file, date and editor is no lost content")
    func bylineIsNoLoss() {
        let page = SelectedPage(
            "<title>Berths</title><main><div><h1>Berths</h1>\(paragraphs(3))</div><div class=about>"
                + "<span>harbour/repairs_to_the_wall_the_ramp_and_the_pier.text</span> · "
                + "Saved on 2026/03/02 09:15 by <span>harbourmaster</span></div></main>")
        #expect(page.has("Berth 2"))
        #expect(!page.isDoubtful)
    }

    @Test(
        "the time of the request is no date of publication, but that of the last edit is",
        arguments: [
            ("<div class=footer>made by <a href=/v>Shelf 2</a> at 2026-03-02 09:15:00 +0000</div>", nil),
            ("<p>It is currently 2 March 2026 09:15</p>", nil),
            ("<footer>This page was last edited on 2 March 2026, at 09:15.</footer>", "2026-03-02"),
            ("<article><footer>2 March 2026, 09:15</footer></article>", "2026-03-02"),
        ] as [(String, String?)])
    func serverTime(line: String, expected: String?) {
        #expect(SelectedPage("<h1>Berths</h1>\(paragraphs(1))\(line)").metadata["published"] == expected)
    }

    @Test("Cloudflare's placeholder is decoded in code, and nowhere else")
    func obfuscatedText() {
        func placeholder(_ digits: String) -> String {
            "<a href=/cdn-cgi/l/email-protection data-cfemail=\(digits)>[hidden]</a>"
        }
        let name = placeholder("422302707E")
        #expect(WrittenPage(.markdown, "<pre>get \(name)</pre>").text == "```\nget a@2<\n```")
        #expect(WrittenPage(.markdown, "<p>Run <code>get \(name)</code>").text == "Run `get a@2<`")
        #expect(WrittenPage(.html, "<p>Run <code>\(name)</code>").text == "<p>Run <code>a@2&lt;</code></p>")
        #expect(
            WrittenPage(.text, "<p>Run <code>\(name)</code>, or ask \(name)").text
                == "Run a@2<, or ask [hidden]")
        for digits in ["42", "42230", "42zz"] {
            #expect(WrittenPage(.text, "<pre>\(placeholder(digits))</pre>").text == "[hidden]")
        }
    }
}

// Main-content extraction keeps what a page's structure marks as content, whatever its wording.
import Testing

private let headline: String = "<h1>Harbour board</h1>"

private func prose(_ count: Int) -> String {
    let sentences = [
        "The board meets once a month, and anyone who keeps a boat here may come and listen",
        "Work on the slipway has stopped for the winter, because the concrete would not set",
        "Fees stay as they were last year, although the dredging has cost more than we planned",
    ]
    return (1...count).map { "<p>\(sentences[$0 % 3]), as item \($0) records. \(sentences[$0 / 3 % 3]).</p>" }
        .joined()
}

private func page(_ main: String, outside: String = "", isPrecise: Bool = false) -> SelectedPage {
    SelectedPage(
        """
        <title>Harbour board</title><nav><a href=/>Home</a> <a href=/news>News</a></nav>
        <main>\(main)</main>\(outside)<footer>Imprint</footer>
        """, isPrecise: isPrecise)
}

private func article(_ end: String = "") -> String { "<article>\(headline)\(prose(9))\(end)</article>" }

private func cards(_ suffix: String) -> String {
    let cards = (1...5).map {
        "<div class=card><img src=/\($0).png><a href='/\($0)\(suffix)'>The Leeds report \($0)</a></div>"
    }
    return "<div class=related>\(cards.joined())</div>"
}

private func post(_ message: String, top: String = "") -> String {
    """
    <div class=post><div class=user><img src=/u.png><a href=/u>sailor</a> <span>Member</span></div>
    <div class=cell>\(top)<div><a href=#p>23 May 2026</a></div><div class=words>\(message)</div></div></div>
    """
}

private let replies: String = [
    "Mine leaked too", "<a href=https://pumps.test/>Catalogue</a>",
    "<div class=file><a href=/f/1>seal.jpg</a></div>",
].map { post($0) }.joined()

struct StructureTests {
    @Test(
        "documents and facts are kept anywhere in the main landmark, but not in the site's sidebar",
        arguments: [
            cards(".PDF?v=2"), cards("?file=a.docx"), cards(".pdf/view"),
            "<dl><dt>Fee<dd>£85<dt>Place<dd>Leeds</dl>",
            "<ul><li>Fee: £85<li>Place: Leeds<li>Date: 3 May</ul>",
            "<table><tr><th>Fee<td>£85<tr><th>Place<td>Leeds</table>",
        ])
    func documentsAndFacts(part: String) {
        let aside = "<aside><h2>More</h2>\(part)</aside>"
        #expect(page(article(part)).has("Leeds"))
        #expect(page(article() + aside).has("Leeds"))
        #expect(!page(article(), outside: aside).has("Leeds"))
    }

    @Test("teasers of other pages are still dropped", arguments: [".html", ".pdfs", ".doc.test/"])
    func teasers(suffix: String) {
        #expect(!page(article(cards(suffix))).has("Leeds"))
    }

    @Test("a host's name is no document")
    func hosts() {
        #expect(!page(article(cards(".pdf/").replacing("href='/", with: "href='https://a"))).has("Leeds"))
    }

    @Test("a table of labels and values needs no heading", arguments: ["th", "td"])
    func factTable(label: String) {
        let aside = "<aside><table><tr><\(label)>Fee<td>£85<tr><\(label)>Place<td>Leeds</table></aside>"
        #expect(page(article() + aside).has("Leeds"))
        #expect(!page(article(), outside: aside).has("Leeds"))
    }

    @Test("an icon that repeats on each line makes no teaser")
    func icons() {
        let lines = (1...5).map {
            "<p><img src=/i.png><a href=/view/\($0)>Minutes of meeting number \($0)</a></p>"
        }
        #expect(page(article("<div>\(lines.joined())</div>")).has("/view/3"))
    }

    @Test(
        "every reply with the markup of a kept post is kept",
        arguments: [
            headline + post(prose(40)) + replies, post(prose(40), top: headline) + replies,
            headline + post("<div class=rich>\(prose(40))</div>") + "<div>\(replies)</div>",
        ])
    func shortReplies(thread: String) {
        let selected = page(thread)
        for reply in ["Mine leaked too", "Catalogue", "seal.jpg"] { #expect(selected.has(reply)) }
    }

    @Test("the same replies are dropped as comments under an article")
    func comments() {
        #expect(!page(article() + "<div class=comments>\(replies)</div>").has("Mine leaked too"))
    }

    @Test("a price just before the headline is kept, but not the basket's in a menu")
    func priceBeforeHeadline() {
        let price = "<span class=price>EUR 19.50</span><button>Buy</button>"
        #expect(page("<div><div class=buy>\(price)</div>\(headline)\(prose(5))</div>").has("19.50"))
        #expect(!page("<nav>\(price)</nav>" + article()).has("19.50"))
    }

    @Test("a result of headings alone falls back to the main landmark")
    func headingsAlone() {
        let archive =
            "<nav>" + (1...60).map { "<div><a href=/\($0)>Minutes \($0)</a></div>" }.joined() + "</nav>"
        #expect(page(headline + archive).has("Minutes 60"))
        #expect(!page(headline + archive).has("Home"))
        #expect(!page(article() + archive).has("Minutes 60"))
    }

    @Test("a precise selection drops doubtful text, and keeps the prose and its code")
    func precision() {
        let offer =
            "<div class=newsletter><p>Subscribe to our newsletter, and accept the privacy policy.</p></div>"
        let main = article("<pre>tide --table</pre>" + offer)
        let precise = page(main, isPrecise: true)
        #expect(page(main).has("Subscribe"))
        #expect(!precise.has("Subscribe"))
        for part in ["# Harbour board", "item 1 ", "item 9 ", "tide --table"] { #expect(precise.has(part)) }
    }
}

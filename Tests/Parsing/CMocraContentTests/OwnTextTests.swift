// The content is what the page itself says, once: with a ticket's notes, and without copies and teasers.
import MocraContent
import Testing

private let first = "The kettle in the canteen trips the fuse every morning, although its cable is new."
private let second = "It works at the other socket, which suggests that the fault is in the wall."

private func prose(_ subject: String, count: Int = 3) -> String {
    (0..<count).map {
        "<p>On day \($0) the \(subject) was checked by the caretaker, who found nothing wrong with it. "
            + "He has asked the office to order part \($0), and expects it before the end of term.</p>"
    }.joined()
}

private func main(_ body: String) -> SelectedPage {
    SelectedPage("<title>Kettle</title><nav><a href=/>Home</a></nav><main><h1>Kettle</h1>\(body)</main>")
}

private func cards(ending: String, count: Int = 3) -> String {
    "<div class=row>"
        + (0..<count).map {
            "<div class=card><h3><a href=/news/\($0)>Room \($0) gets new windows</a></h3><p>The windows of "
                + "room \($0) are replaced next week, while classes meet outside\(ending)</p></div>"
        }.joined() + "</div>"
}

private func notes(_ texts: [String]) -> String {
    "<div id=log><ul><li><a href=?all>All</a><li><a href=?notes>Notes</a></ul><div>"
        + texts.enumerated().map {
            "<div class=journal><div><a href=#n\($0)>#\($0)</a></div><h4>Updated by <a href=/u\($0)>Kim</a> "
                + "<a href=/day>about a month</a> ago</h4><div class=wiki><p>\($1)</p></div></div>"
        }.joined() + "</div></div>"
}

extension SelectedPage {
    fileprivate func count(of line: String) -> Int { markdown.split(separator: "\n").count { $0 == line } }
}

@Suite struct OwnTextTests {
    @Test(
        "a post's hidden source is dropped without a warning, before or after the post",
        arguments: ["class='source x-hidden'", "hidden", "class=d-none"], [false, true])
    func hiddenSource(hiding: String, comesFirst: Bool) {
        let shown = "<div><p>\(first)</p><h2>So far</h2><p>\(second)</p></div>"
        let source = "<div \(hiding)>\(first)\n\n## So far\n\n\(second)</div>"
        let page = main("<div>\(comesFirst ? source + shown : shown + source)</div>")
        #expect(page.markdown == "# Kettle\n\n\(first)\n\n## So far\n\n\(second)")
        #expect(!page.isDoubtful)
    }

    @Test("a hidden source with code and a link is dropped")
    func sourceWithCode() {
        let code = "heater.set_power(watts=1200)\nheater.wait_until(temperature=95)\nheater.switch_off()"
        let page = main(
            "<div><div><p>\(first)</p><pre>\(code)</pre><p>\(second) <a href=/w>Wiring</a></p></div>"
                + "<div class=hidden>\(first)\n\n```py\n\(code)\n```\n\n\(second) [Wiring](/w)</div></div>")
        #expect(page.count(of: first) == 1)
        #expect(!page.has("\\`"))
    }

    @Test("a hidden variant with another number is kept", arguments: ["class=d-none", "class=hidden"])
    func variant(hiding: String) {
        let page = main(
            "<div><div><p>Monthly, 12 EUR<p>\(first)<p>\(second)</div>"
                + "<div \(hiding)><p>Monthly, 19 EUR<p>\(first)<p>\(second) It is 19.</div></div>")
        #expect(page.has("Monthly, 12 EUR"))
        #expect(page.has("Monthly, 19 EUR"))
    }

    @Test("a closed dialog that asks nothing is kept")
    func biography() {
        let page = main(
            "<p>\(first)</p><p>\(second)</p><div class=modal><div class=modal-header>Kim Lee</div>"
                + "<div class=modal-body><p>Kim has run the canteen since it opened.</p></div></div>")
        #expect(page.has("Kim has run"))
    }

    @Test("the hidden whole of a shortened text is kept")
    func shortenedText() {
        let page = main(
            "<p>\(first) \(second)</p><p class=hidden>\(first) \(second) Use that one for now.</p>")
        #expect(page.has("Use that one for now."))
    }

    @Test("a dialog that only a class marks is dropped unless it is open", arguments: ["", " is-active"])
    func dialog(state: String) {
        let page = main(
            "<p>\(first)</p><p>\(second)</p><div class='modal\(state)'><div>Are you sure?</div>"
                + "<p>A closed thread cannot be opened again by its members.</p></div>")
        #expect(page.has("cannot be opened") == !state.isEmpty)
        #expect(page.has(second))
    }

    @Test("a short article has neither its teasers nor their title", arguments: [0, 3])
    func teasers(count: Int) {
        let page = SelectedPage(
            "<title>Kettle</title><div><article><h1>Kettle</h1><p>Kim, May 4, 2026</p><p>\(first)</p>"
                + "</article><div><h2>Related</h2>\(cards(ending: "...", count: count))</div></div>")
        #expect(page.markdown == "# Kettle\n\nKim, May 4, 2026\n\n\(first)")
    }

    @Test("a listing with an introduction keeps its cards")
    func listing() {
        let page = SelectedPage(
            "<title>News</title><div><article><h1>News</h1><p>All that happens at our school.</p></article>"
                + "<div><h2>Latest</h2>\(cards(ending: "..."))</div></div>")
        #expect(page.has("room 2 are replaced"))
    }

    @Test("a ticket keeps notes that no class names as messages", arguments: [1, 2])
    func ticket(count: Int) {
        let texts = Array([first, second].prefix(count))
        let page = SelectedPage(
            "<title>Kettle</title><div id=content><div class=details><h3>Kettle</h3><div class=description>"
                + "\(prose("kettle", count: 6))</div></div>\(notes(texts))</div><div id=footer>Tracker</div>")
        #expect(texts.allSatisfy { page.count(of: $0) == 1 })
    }

    @Test("an author's section about comments is kept", arguments: [0, 2])
    func sectionAboutComments(paragraphsAfter: Int) {
        let page = SelectedPage(
            "<title>Plan</title><article><h1>Plan</h1>\(prose("roof"))<div class=public-comments>"
                + "<h2>Comments</h2><p>Open until 5 March 2027</p><p>Send them to the office in writing, and "
                + "quote the number of the plan.</p></div>\(prose("gate", count: paragraphsAfter))</article>")
        #expect(page.has("Send them to the office"))
    }

    @Test("a theme's class on the root names no author")
    func themeClass() {
        let page = SelectedPage(
            "<html class=writer-html5><title>Kettle</title><nav><a href=/>Canteen</a></nav><h1>Kettle</h1>"
                + "<p>\(first)</p><footer><p class=lastupdated>Last updated on 2026-05-06.</p></footer>")
        #expect(page.metadata["author"] == nil)
    }
}

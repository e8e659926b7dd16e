// Main-content extraction drops controls and links but not the text beside them. It keeps text that
// structured data declares as content, and counts the text that it leaves out.
import Testing

private let sentences = [
    "The oven needs an hour to heat, so light it before you begin to weigh anything",
    "A wet dough is hard to shape, but it gives the open crumb that most people want",
    "Let the loaf cool on a rack, because it goes on baking for a while after it comes out",
]

private func prose(_ days: ClosedRange<Int>) -> String {
    days.map { "<p>\(sentences[$0 % 3]), as we found on day \($0).</p>" }.joined()
}

private let lines = ["400 g flour", "9 g sea salt", "2 dl crème fraîche"]

private func list(_ start: String = "", _ end: String = "") -> String {
    "<ul>" + lines.map { "<li>\(start)\($0)\(end)" }.joined() + "</ul>"
}

private func page(
    top: String = "<h1>Bread</h1>", middle: String = "", end: String = "", after: String = "",
    linkedData: String = "{}"
) -> SelectedPage {
    SelectedPage(
        """
        <title>Bread</title><script type=application/ld+json>\(linkedData)</script>
        <nav><a href=/>Home</a></nav>
        <main><article>\(top)<div>\(prose(1...12))\(middle)\(prose(13...24))\(end)</div></article></main>
        \(after)<footer>Imprint</footer>
        """)
}

private let portrait = "<a href=/ann><img src=/ann.jpg>Ann</a>"

struct InsertTests {
    @Test(
        "main-content extraction drops a button but keeps the list beside it",
        arguments: [
            "<div class=card>\(portrait)<button>Press</button><h2>You need</h2>\(list())</div>",
            "<div class=no-ads>\(portrait)<button>Press</button>\(list("<input type=checkbox> "))</div>",
            "<form>\(list("<label><input type=checkbox> ", "</label>"))<button>Press</button></form>",
            "<form>\(list("<input type=checkbox><label for=a>", "</label>"))<button>Press</button></form>",
            "<form><h2>You need</h2>\(list())<input type=email><button>Press</button></form>",
            "<h2>You need</h2>\(list("<span><input type=checkbox></span><div><label>", "</label></div>"))",
            "<form><h2>You need</h2><p>\(lines.joined(separator: "<p>"))</p><input type=email></form>",
        ])
    func aButtonGoesAndItsListStays(box: String) {
        for page in [page(middle: box), page(end: box)] {
            #expect(lines.allSatisfy(page.has), "\(page.markdown)")
            #expect(!page.has("Press"))
        }
    }

    @Test(
        "main-content extraction drops an email sign-up form but keeps the text beside it",
        arguments: ["newsletter", "modal", "comment"])
    func anEmailFormIsDroppedAndTheTextBesideItIsKept(name: String) {
        let form = "<form class=\(name)><label>Email</label><input type=email></form>"
        let page = page(end: "<div class=\(name)><p>Serves four.</p>\(form)</div>")
        #expect(page.has("Serves four."))
        #expect(!page.has("Email"))
    }

    @Test("main-content extraction keeps short paragraphs in a box with class 'share' after an article")
    func shortParagraphsInAShareBoxAfterAnArticleAreKept() {
        let paragraphs = lines.map { "<p>\($0)</p>" }.joined()
        let page = page(end: "<div class=share><h2>You need</h2>\(paragraphs)\(portrait)</div>")
        #expect(lines.allSatisfy(page.has), "\(page.markdown)")
    }

    @Test(arguments: ["teaser", "share", "meta", "header"])
    func aLeadParagraphBesideTheHeadlineStaysInTheMainContent(name: String) {
        let top = "<div class=\(name)><h1>Bread</h1><p>Rye is back.</p>\(portrait)<button>Go</button></div>"
        #expect(page(top: top).markdown.hasPrefix("# Bread\n\nRye is back."))
    }

    @Test("main-content extraction drops a row of share links but keeps the paragraph beside it")
    func aRowOfShareLinksIsDroppedAndTheParagraphBesideItIsKept() {
        let row = (1...9).map { "<a href=/\($0)>Network\($0)</a> " }.joined()
        let box = "<div class=share><p>Serves four.</p><div class=row>\(row)</div></div>"
        let page = page(top: "<h1>Bread</h1>\(box)")
        #expect(page.has("Serves four."))
        #expect(!page.has("Network"))
    }

    @Test("main-content extraction does not mistake pictured ingredients for teaser links")
    func picturedIngredientsAreNoTeasers() {
        let tiles = lines.map { "<div class=t><a href=/i><img src=/i.jpg>\($0.prefix(7))</a></div>" }
        #expect(page(middle: "<h2>You need</h2><div>\(tiles.joined())</div>").has("9 g sea"))
    }

    @Test func aListOfFactsInAnAsideStaysInTheMainContent() {
        #expect(lines.allSatisfy(page(top: "<h1>Bread</h1><aside><img src=/a.jpg>\(list())</aside>").has))
    }

    @Test(arguments: [
        "<div><button>Up</button><div role=tooltip>Dropped if it is useful.</div></div>",
        "<form><label><input type=checkbox> Dropped name</label><button>Send</button></form>",
        "<button><span class=sr-only>Dropped: save this recipe to your own collection now</span></button>",
    ])
    func mainContentExtractionDropsTooltipsAndButtonLabels(control: String) {
        #expect(!page(top: "<h1>Bread</h1>\(control)").has("Dropped"))
    }

    @Test("main-content extraction does not mistake a review's dated verdict for a reader comment")
    func aVerdictWithADateAndAButtonIsNoComment() {
        let box = "<div class=review><h2 class=review>Verdict</h2>3 March 2026\(list())<button>Press</button>"
        #expect(page(top: "<h1>Bread</h1>\(box)</div>").has("400 g flour"))
    }

    @Test("main-content extraction drops the checkbox labels of a sign-up form")
    func theOptionsOfAFormAreNoChecklist() {
        let option = "<label><input type=checkbox>Send me offers</label>"
        let form = "<form><label>Name</label><input>\(option)\(option)<button>Go</button></form>"
        #expect(!page(top: "<h1>Bread</h1>\(form)").has("offers"))
    }
}

struct DeclaredTextTests {
    private static let text = "Brush the crust with salted butter &amp; honey while it is still warm"
    private static let string =
        #""<p>Brush the crust with salted butter \u0026 honey while it is still warm""#
    private static let ingredients =
        #"{"recipeIngredient": ["flour, 400 g", "9 g Sea Salt", "2 dl cr\u00e8me fra&icirc;che"]}"#

    private func sidebar(_ content: String) -> String { "<aside>\(portrait)\(content)</aside>" }

    @Test(
        "main-content extraction keeps sidebar text only if JSON-LD declares it as content",
        arguments: [
            (#"{"articleBody": TEXT}"#, true),
            (#"{"@graph": [{"recipeInstructions": [{"itemListElement": [{"text": TEXT}]}]}]}"#, true),
            (#"[{"@type": "HowTo", "step": [{"text": TEXT}]}];"#, true),
            (#"{"mainEntity": [{"acceptedAnswer": {"text": TEXT}}]}"#, true),
            (#"{"description": TEXT, "@type": ["Product"]}"#, true),
            (#"{"@type": "WebSite", "description": TEXT}"#, false),
            (#"{"@type": "Recipe", "comment": [{"text": TEXT}]}"#, false),
            (#"{"articleBody": TEXT, {}"#, false),
        ])
    func linkedDataKeepsOnlyWhatItNamesAsContent(json: String, isKept: Bool) {
        let page = page(
            after: sidebar("<p>\(Self.text)"), linkedData: json.replacing("TEXT", with: Self.string))
        #expect(page.has("Brush the crust") == isKept)
        #expect(!page.has("Ann"))
    }

    @Test(
        "main-content extraction keeps sidebar text only if microdata declares it as content",
        arguments: [
            ("<div itemprop=articleBody>", true), ("<div itemprop='suggestedAnswer acceptedAnswer'>", true),
            ("<div itemtype=https://schema.org/Product><div itemprop=description>", true),
            ("<div itemtype=https://schema.org/Person><div itemprop=description>", false),
            ("<div itemprop=recipeInstructions hidden>", false),
            ("<div itemprop=articleBody class=d-none>", false),
            ("<div itemprop=articleBody class='hidden md:block'>", true),
            ("<p itemtype=/Product>Pan</p><div itemtype=/Product><div itemprop=description>", false),
        ])
    func microdataKeepsOnlyWhatItNamesAsContent(start: String, isKept: Bool) {
        #expect(page(after: sidebar("\(start)<p>\(Self.text)")).has("Brush the crust") == isKept)
    }

    @Test("recipe ingredients listed in JSON-LD are extracted once, even if the page repeats them")
    func shortLinesAreKeptOnce() {
        #expect(!page(after: sidebar(list())).has("flour"))
        for end in ["", list()] {
            let page = page(end: end, after: sidebar(list() + list()), linkedData: Self.ingredients)
            #expect(lines.map { page.markdown.ranges(of: $0).count } == [1, 1, 1])
        }
    }

    @Test(
        "an ingredient that a recipe's structured data lists twice is extracted twice",
        arguments: [
            ("<p>", #"{"recipeIngredient": ["2 eggs", "9 g salt", "9 g salt", "3 apples"]}"#),
            ("<p itemprop=recipeIngredient>", "{}"),
        ])
    func anIngredientThatIsDeclaredTwiceIsKeptTwice(tag: String, json: String) {
        let lists = "<div>\(tag)2 eggs\(tag)9 g salt</div><div>\(tag)9 g salt\(tag)3 apples</div>"
        let page = page(after: sidebar(lists), linkedData: json)
        #expect(page.markdown.ranges(of: "9 g salt").count == 2)
    }

    @Test(
        "ingredients listed in JSON-LD are extracted even if <br> tags or buttons separate them",
        arguments: ["<br>", "<button>Press</button><li>"])
    func linesMatchBetweenBreaksAndButtons(separator: String) {
        let json = #"{"recipeIngredient": ["400 g flour", "9 g sea salt", "2 dl crème fraîche"]}"#
        let page = page(
            after: sidebar("<ul><li>\(lines.joined(separator: separator))</ul>"), linkedData: json)
        #expect(lines.allSatisfy(page.has), "\(page.markdown)")
        #expect(!page.has("Press"))
    }

    @Test("main-content extraction drops a menu link even if its text matches a JSON-LD ingredient")
    func aMenuEntryIsNoIngredient() {
        let menu = "<ul><li><a href=/s>Salt</a><li><a href=/c>Cakes</a></ul>"
        #expect(!page(after: sidebar(menu), linkedData: #"{"recipeIngredient": ["salt"]}"#).has("Salt"))
    }

    @Test("main-content extraction drops a sidebar even inside itemprop=articleBody")
    func aDeclaredBodyStillLosesItsInserts() {
        let body = "<div itemprop=articleBody>\(prose(30...32))\(sidebar("<p>Sale"))\(prose(33...35))</div>"
        #expect(!page(middle: body).has("Sale"))
    }
}

struct LeftOutTests {
    @Test("main-content extraction reports how many letters and digits it omitted")
    func theCountIsThatOfTheLostLettersAndDigits() {
        let rest = (10...39).map { "<div>Mill \($0) is shut</div>" }.joined()
        #expect(page(after: "<div>\(rest)</div>").leftOut == 30 * 12)
    }

    @Test("an aside that main-content extraction drops from an article counts as omitted text")
    func textThatIsDroppedInsideTheRegionCounts() {
        let notes = (10...39).map { "<div>Mill \($0) is shut</div>" }.joined()
        let page = page(top: "<h1>Bread</h1><aside>\(portrait)\(notes)</aside>")
        #expect(!page.has("Mill"))
        #expect(page.leftOut == 30 * 12)
    }

    @Test(
        "dropped teaser cards count as omitted text only if they fill much of the page",
        arguments: [(3, 0), (15, 480)])
    func droppedTeasersCountAsOmittedTextOnlyIfTheyFillMuchOfThePage(count: Int, leftOut: Int) {
        let cards = (10..<10 + count).map { (number: Int) -> String in
            let link = "<a href=/\(number)>"
            let title = "<h3>\(link)Stoneground flour from mill number \(number)</a></h3>"
            return "<div class=card>\(link)<img src=/\(number).jpg></a>\(title)</div>"
        }
        let body = "<div>\(prose(1...18))</div><div class=grid>\(cards.joined())</div>"
        let page = SelectedPage("<title>Bread</title><main><h1>Bread</h1>\(body)</main>")
        #expect(!page.has("Stoneground"))
        #expect(page.leftOut == leftOut)
    }

    @Test("main-content extraction drops reader comments without counting them as omitted text")
    func droppedReaderCommentsDoNotCountAsOmittedText() {
        let comments = (1...9).map {
            """
            <li class=comment><div class=author>\(portrait)</div><div>\($0) May 2024</div>
            <p>Thanks, I have made this \($0) times now and my whole family loves it!<pre>\($0) stars</pre>
            """
        }
        let page = page(after: "<div id=comments><h2>Comments</h2><ol>\(comments.joined())</ol></div>")
        #expect(!page.has("Thanks"))
        #expect(page.leftOut == 0)
    }
}

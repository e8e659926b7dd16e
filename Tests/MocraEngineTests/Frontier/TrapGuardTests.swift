// Tests a host's trap guard: which URL patterns it blocks, after how many pages, and which it allows.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A host whose pages are fetched unless the guard blocks them. Each page's parent has the same URL pattern,
/// and each page links to a new URL.
private struct GuardedHost {
    var guardMachine = TrapGuardMachine()
    var fetched = 0
    var read = 0
    /// The guard's finding for the last page.
    var finding: TrapGuardMachine.Finding?

    /// Returns whether the page was fetched.
    @discardableResult
    mutating func visit(_ target: String, _ html: String) throws -> Bool {
        let url = try WebURL("http://a.test" + target)
        guard !guardMachine.refuses(url, parent: url) else { return false }
        fetched += 1
        finding = nil
        guard guardMachine.started(url, depth: fetched) else { return true }
        read += 1
        let reading = guardMachine.read(url, PageText(Array(html.utf8).span, of: url), parent: url)
        finding = reading.finding
        if let repetition = reading.repetition {
            finding = guardMachine.generated(by: url, repetition, parent: url, depth: fetched)
        }
        return true
    }
}

private let filler = """
    <nav><a href="/">Home</a> <a href="/news">News of the day</a> <a href="/about">About all of us</a></nav>
    <p>Choose a day to see what happens, or go on to the next one and see what happens then.</p>
    """

private let words = [
    "harbour", "lantern", "copper", "meadow", "signal", "winter", "ladder", "engine", "garden", "thread",
    "marble", "window", "kettle", "compass", "feather", "anchor", "bridge", "candle", "drawer", "ember",
]

private let allWords = words.joined(separator: " ")

/// A distinct name for each number below 8,000.
private func name(_ number: Int, _ between: String = " ") -> String {
    [number / 400, number / 20 % 20, number % 20].map { words[$0 % 20] }.joined(separator: between)
}

@Suite("Trap guard")
struct TrapGuardTests {
    struct Kind: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var target: @Sendable (Int) -> String
        var html: @Sendable (Int) -> String
    }

    private static let traps = [
        Kind(testDescription: "days by path") {
            "/calendar/\(2000 + $0 / 365)/\($0 % 12 + 1)/\($0 % 28 + 1)"
        } html: {
            "<title>\($0 % 28 + 1) \(words[$0 % 12]) 2024</title>\(filler)"
        },
        Kind(testDescription: "pages by query") {
            "/list?page=\($0)"
        } html: {
            "<title>Page \($0)</title>\(filler)"
        },
        Kind(testDescription: "sessions by path") {
            "/s/\(String($0 * 7_919 + 1_000_000_007, radix: 16))/\(["home", "help"][$0 % 2]).html"
        } html: {
            "<title>\(["Home", "Help"][$0 % 2])</title>\(filler)"
        },
        Kind(testDescription: "names made of words, which the pages repeat") {
            "/tags/\(name($0, "-"))"
        } html: {
            "<title>\(name($0))</title><h1>Nothing about \(name($0)) yet</h1>\(filler)\(allWords)"
        },
        Kind(testDescription: "folders in folders") {
            "/shop/all/" + String($0 + 8, radix: 2).map { $0 == "1" ? "new/" : "old/" }.joined()
        } html: { _ in
            filler
        },
        Kind(testDescription: "filters in any order") { number in
            "/find?"
                + words.indices.filter { number >> $0 & 1 == 1 }.map { "\(words[$0])=\(number)" }.joined(
                    separator: "&")
        } html: { number in
            filler + words.indices.filter { number >> $0 & 1 == 0 }.map { "<li>One \(words[$0])" }.joined()
        },
    ]

    @Test(arguments: traps)
    func `trap detection cuts off an endless series of similar pages within 160 fetches`(_ trap: Kind) throws
    {
        var host = GuardedHost()
        for number in 0..<2_000 { try host.visit(trap.target(number), trap.html(number)) }
        #expect((80...160).contains(host.fetched), "\(host.fetched) pages")
        #expect(host.guardMachine.closed.count == 1)
    }

    private static let sites = [
        Kind(testDescription: "items by number") {
            "/item/\($0)"
        } html: {
            "<title>Shop</title>\(filler)<p>\(name($0))</p>"
        },
        Kind(testDescription: "items by query") {
            "/index.php?page=item&id=\($0)"
        } html: {
            "<title>Shop</title>\(filler)<p>\(name($0))</p>"
        },
        Kind(testDescription: "pictures") {
            "/photo/\($0)"
        } html: {
            "<title>Picture \($0)</title>\(filler)<img class=large src=\"/files/\($0).jpg?v=1\">"
        },
        Kind(testDescription: "pages with hardly a word") {
            "/number/\($0)"
        } html: {
            "<title>\($0)</title><a href=\"\($0 + 1)\">next</a>"
        },
        Kind(testDescription: "items of which two in three are sold out") {
            "/item/\($0)"
        } html: {
            filler + ($0 % 3 == 0 ? "<p>\(name($0))</p>" : "<p>Sold out</p>")
        },
    ]

    @Test(arguments: sites)
    func `trap detection allows thousands of distinct pages, and inspects the text of only a few`(
        _ site: Kind
    )
        throws
    {
        var host = GuardedHost()
        for number in 0..<8_000 { try host.visit(site.target(number), site.html(number)) }
        #expect(host.fetched == 8_000)
        #expect(host.guardMachine.closed.isEmpty)
        if !site.testDescription.contains("sold out") { #expect(host.read <= 8_000 / 16 + 8) }
    }

    @Test(arguments: [
        ("/iiif/scan#/full/max/0/default.jpg", true), ("/show.php?size=2&amp;id=#", true),
        ("/_next/image?url=%2Fscans%2F#&amp;w=640", true), ("/resize?u=/scans/#.jpg", true),
        ("/view?photo_id=#&amp;cb=#", true), ("/head.jpg?x=#", false), ("/hit.php?url=/day/#", false),
        ("/c/#/p.gif", false), ("/pixel.png?id=#", false), ("/#/captcha.jpg", false),
    ])
    func `a picture's folder or query keeps a gallery open, and a cache buster no calendar`(
        source: String, isGallery: Bool
    ) throws {
        var host = GuardedHost()
        for number in 0..<2_000 {
            let picture = source.map { $0 == "#" ? "\(number + 7_000)" : "\($0)" }.joined()
            try host.visit("/page/\(number)", "\(filler)<img src=\"\(picture)\">")
        }
        #expect((host.fetched == 2_000) == isGallery, "\(host.fetched) pages")
    }

    @Test func `trap detection cuts off endless empty pages after a list's last entry`() throws {
        var host = GuardedHost()
        for page in 0..<3_000 {
            try host.visit("/list?page=\(page)", filler + (page < 1_000 ? name(page) : "Nothing more here"))
        }
        #expect((1_050...1_150).contains(host.fetched), "\(host.fetched) pages")
    }

    @Test
    func `a crawler trap whose pages differ only by a timing is cut off, except for links from an index`()
        throws
    {
        var host = GuardedHost()
        for page in 0..<2_000 { try host.visit("/list?page=\(page)", filler + "took \(9_000 + page) ms") }
        #expect((1_500...1_700).contains(host.fetched))
        let (url, index) = (try WebURL("http://a.test/list?page=5000"), try WebURL("http://a.test/"))
        #expect(!host.guardMachine.refuses(url, parent: index))
    }

    @Test
    func `a crawler trap is cut off even if each of its pages links to a leaf page with new text`() throws {
        var host = GuardedHost()
        for month in 0..<2_000 {
            guard try host.visit("/month/\(month)", filler) else { break }
            let (leaf, parent) = (
                try WebURL("http://a.test/login/\(month)"), try WebURL("http://a.test/month/1")
            )
            guard host.guardMachine.started(leaf, depth: month) else { continue }
            let html = Array((filler + name(month)).utf8)
            _ = host.guardMachine.read(leaf, PageText(html.span, of: leaf), parent: parent)
        }
        #expect((1_000...1_700).contains(host.fetched))
    }

    @Test func `several crawler traps on one host are blocked without affecting its other pages`() throws {
        var host = GuardedHost()
        for number in 0..<1_000 {
            try host.visit("/login?next=\(number)", "<h1>Log in</h1>" + filler)
            try host.visit("/register?next=\(number)", "<h1>Register</h1>" + filler)
            try host.visit("/forgotten?next=\(number)", "<h1>Forgotten</h1>" + filler)
        }
        #expect(host.guardMachine.closed.count == 3)
        #expect(try host.visit("/about", filler))
        #expect(try host.visit("/login", filler))
    }

    @Test func `a URL pattern blocked as a trap stays blocked after a restart`() throws {
        var host = GuardedHost()
        for number in 0..<500 { try host.visit("/list?page=\(number)", filler) }
        let row = StoredHost(closedShapes: Array(host.guardMachine.closed))
        let stored = unsafe try StoredHost(row.encoded.span.bytes)
        #expect(stored == row)
        var next = GuardedHost()
        next.guardMachine.close(stored.closedShapes)
        #expect(try !next.visit("/list?page=501", filler))
        #expect(try next.visit("/list?page=1&all=1", filler))
    }

    /// No single process sees enough pages to detect the trap.
    @Test
    func `a crawler trap is detected even if the crawl is killed and resumed every sixty pages`() throws {
        var known = StoredHost()
        var fetched = 0
        for first in stride(from: 0, to: 2_000, by: 60) {
            var host = GuardedHost()
            host.guardMachine.close(known.closedShapes)
            host.guardMachine.suspect(known.suspects)
            for number in first..<first + 60 {
                guard try host.visit("/list?page=\(number)", "<title>Page \(number)</title>\(filler)") else {
                    continue
                }
                fetched += 1
                switch host.finding {
                case .closed(let shape): known.closedShapes.append(shape)
                case .suspected(let shapes): known.suspects.merge(shapes) { $1 }
                case nil: break
                }
            }
            known = unsafe try StoredHost(known.encoded.span.bytes)
        }
        #expect(fetched <= 200 && known.closedShapes.count == 1, "\(fetched) pages, \(known)")
    }

    @Test func `a host row stored in format 1 loads with no URL patterns blocked as traps`() throws {
        var writer = RowWriter(capacity: 16)
        writer.byte(1)
        writer.number(2_000)
        writer.signed(77)
        let stored = unsafe try StoredHost(writer.bytes.span.bytes)
        #expect(
            stored == StoredHost(crawlDelayMs: 2_000, blockedUntil: WallClockInstant(milliseconds: 77)))
    }

    @Test func `trap detection uses bounded memory however varied a host's URLs are`() throws {
        var host = GuardedHost()
        for number in 0..<20_000 {
            try host.visit(
                "/\(name(number % 8_000, "/"))/\(number)?\(name(number / 3, "="))", name(number * 7))
        }
        #expect(host.guardMachine.crowdCount <= TrapGuardMachine.crowdsMax)
    }

    // MARK: The frontier

    @Test func `queued URLs of a detected crawler trap are skipped, but seed URLs are not`() throws {
        var frontier = VirtualFrontier { $0.delayMs = 0 }
        for number in 0..<300 {
            let url = try WebURL("http://a.test/list?page=\(number + 1)")
            _ = frontier.machine.discover(
                FrontierCandidate(
                    url: url, identity: url.fingerprint, depth: number + 1, priority: 0,
                    parent: try WebURL("http://a.test/list?page=\(number)"), payload: url.href))
        }
        var skipped = 0
        while case let action = frontier.next(), action != .idle {
            switch action {
            case .fetch(let id):
                frontier.machine.fetchEnded(id, sentAt: nil)
                let entry = frontier.machine.entry(id)
                if entry.isTextWanted {
                    let (text, parent) = (
                        PageText(Array(filler.utf8).span, of: entry.url), entry.subject.parent
                    )
                    let reading = frontier.machine.hosts[entry.host].traps?.read(
                        entry.url, text, parent: parent)
                    if let repetition = reading?.repetition, let parent {
                        _ = frontier.machine.hosts[entry.host].traps?.generated(
                            by: entry.url, repetition, parent: parent, depth: entry.depth)
                    }
                }
                frontier.machine.finish(id)
            case .skip(let id, .trap):
                skipped += 1
                frontier.machine.refuse(id, .trap)
            default: throw Unexpected(action: action)
            }
        }
        #expect((150...220).contains(skipped), "\(skipped) skipped")
        #expect(frontier.machine.skips == [.trap: skipped])
        #expect(frontier.machine.ledger.isBalanced && frontier.machine.ledger.done == 300 - skipped)
        try frontier.discover("http://a.test/list?page=1000", depth: 0)
        #expect(try frontier.crawl() == "http://a.test/list?page=1000")
    }
}

@Suite("Trap guard: URLs and texts")
struct TrapGuardPartsTests {
    private func shape(_ target: String) throws -> URLShape { URLShape(try WebURL("http://a.test" + target)) }

    @Test(arguments: [
        ("/item/1", "/item/1000000"), ("/a/2024-01-31.html", "/a/1999-12-01.html"),
        ("/s/0f3a99cc71/x", "/s/77e1b2c4d5f6/x"), ("/x?a=1&b=2", "/x?b=other&a="),
        ("/x?f[1]=2", "/x?f[20]=y"),
        ("/t/abcdefghijklmnopqrstuvwxyz", "/t/zyxwvutsrqponmlkjihgfedcba"),
        ("/s/0f3a99cc71/home.html", "/s/77e1b2c4d5f6/help.html?all"),
    ]) func `trap detection groups URLs that differ only in numbers, tokens or query values and order`(
        one: String, other: String
    )
        throws
    {
        #expect(try shape(one) == shape(other))
    }

    @Test(arguments: [
        ("/item/1", "/items/1"), ("/item/1", "/item/1/"), ("/x?a=1", "/x?b=1"), ("/x?a=1", "/x?a=1&a=1"),
        ("/x?a=1", "/x"), ("/item/one", "/item/two"),
    ]) func `trap detection keeps apart URLs with different path words or parameter names`(
        one: String, other: String
    ) throws {
        #expect(try shape(one).keys[0] != shape(other).keys[0])
    }

    @Test func `each coarser level of a URL pattern in trap detection matches more paths`() throws {
        let (one, other) = (try shape("/a/b/c/d?x=1"), try shape("/a/b/e/f?y=1"))
        #expect((0..<URLShape.levels).map { one.keys[$0] == other.keys[$0] } == [false, false, false, true])
        let beside = try shape("/a/b/c/e")
        #expect((0..<URLShape.levels).map { one.keys[$0] == beside.keys[$0] } == [false, false, true, true])
        #expect(try shape("/a/b/c/d?z").keys[URLShape.pathLevel] == one.keys[URLShape.pathLevel])
        #expect(URLShape(try WebURL("http://a.test:81/a")) != (try shape("/a")))
    }

    @Test(arguments: [
        ("/a/again/again/again/again/again/again/", true), ("/again/again/again/again/again/x", false),
        ("/x/y1/z2/y1/z2/y1/z2/y1/z2/y1/z2/y1/z2", true), ("/tiles/0/0/0/0/0/0/0/0/0/0.html", false),
        ("/files/a/a/a/a/a/a/a/a.html", false), (String(repeating: "/ab/cd/ef/gh/ij", count: 2), false),
        ((0...50).map { "/p\($0)" }.joined(), true), ((0..<50).map { "/p\($0)" }.joined(), false),
        ("//////", false), ("/", false),
    ]) func `a URL with endlessly repeated or too many path segments is recognized as a crawler trap`(
        path: String, isEndless: Bool
    ) throws {
        #expect(URLShape.isEndless(try WebURL("http://a.test" + path)) == isEndless)
    }

    private func text(_ html: String, at target: String = "/") throws -> PageText {
        PageText(Array(html.utf8).span, of: try WebURL("http://a.test" + target))
    }

    @Test(arguments: [
        ("<p>On 3 May 2024", "<p>On 17 May 2031"), ("<b class=a>x</b>", "<b id=\"z\">x</b>"),
        ("<a href=/1>next</a>", "<a href=/2>Next</a>"), ("<p>token ab12cd34ef", "<p>token 99zz00"),
        ("<img src=/a/logo.png>", "<IMG alt='' src='/b/logo.png?77'>"),
    ]) func `trap detection compares page text without its numbers, tokens, tags and links`(
        one: String, other: String
    ) throws {
        #expect(try text(one).pieces == text(other).pieces)
    }

    @Test(arguments: [
        ("<p>one thing", "<p>other thing"), ("<p>1 < 2 yes", "<p>1 < 2 no"),
        ("<img src=/a/1.png>", "<img src=/a/2.png>"), ("<script>a('x')</script>", "<script>a('y')</script>"),
    ]) func `pages with different content have different text hashes`(one: String, other: String) throws {
        #expect(try text(one).pieces != text(other).pieces)
    }

    @Test func `trap detection can compare page text without the words that echo the page's URL`() throws {
        let one = try text("<h1>The word: Übung macht</h1><p>word", at: "/word/%C3%9Cbung-macht")
        let other = try text("<h1>The word: silence</h1>", at: "/word/silence")
        #expect(one.pieces.map(\.bare) == other.pieces.map(\.bare) && one.words == other.words)
        #expect(one.pieces.map(\.whole) != other.pieces.map(\.whole))
    }

    @Test(arguments: ["a", "Seven", "eightish", "Überlänge", "straße", "internationalization"])
    func `a word has the same hash at the end of a page, inside it and in its URL`(word: String) throws {
        #expect(try text("<p>" + word).pieces == text("<p>\(word), <p>1234567890").pieces)
        #expect(try text("<p>" + word).pieces != text("<p>\(word.dropLast())x").pieces)
        #expect(try text("<p>\(word), <p>1234567890", at: "/" + word).words == 0)
    }

    @Test func `one changed sentence changes the text hashes of a large page`() throws {
        let sentences = (0..<5_000).map { "<p>\(name($0)) \(name($0 / 3))</p>" }
        let known = try text(sentences.joined())
        #expect(known.pieces.count <= 2 * PageText.piecesMax)
        for place in stride(from: 0, to: 5_000, by: 499) {
            var changed = sentences
            changed[place] = "<p>something else</p>"
            let other = try text(changed.joined())
            let new = Set(other.pieces.map(\.whole)).subtracting(known.pieces.map(\.whole))
            #expect((1...3).contains(new.count))
        }
    }

    @Test func `trap detection's page text hashing tolerates random bytes`() throws {
        var random = SystemRandomNumberGenerator()
        for _ in 0..<2_000 {
            let bytes = (0..<Int.random(in: 0..<60, using: &random)).map { _ in
                Array("<>img src=\"/'?%a9!\u{FC} ".utf8).randomElement(using: &random) ?? 0
            }
            let text = PageText(bytes.span, of: try WebURL("http://a.test/%a?%zz%"))
            #expect(text.pieces.count <= bytes.count)
        }
    }
}

/// Finds a missing author and date in the visible page. A candidate scores by its markup and by its distance
/// from the headline.
struct BylineSearch: ~Escapable {
    private struct Finding {
        /// The score of a fact that the page declares.
        static let settled = 1000

        var value: [UInt8] = []
        var score: Int
        /// Each candidate's text is read, so their number is limited.
        var candidatesLeft = 200

        mutating func admits(_ candidate: Int) -> Bool {
            guard candidate > score, candidatesLeft > 0 else { return false }
            candidatesLeft -= 1
            return true
        }
    }

    private static let textBytesMax = 120
    private static let nameWordsMax = 8
    /// The search ends this many texts after the headline.
    private static let distanceMax = 600

    private let tree: PageTree
    private let language: Bytes
    private let isMonthFirst: Bool
    /// Whether a tag may mark an author or a date.
    private let markers: PageTree.TagCache<Bool>
    /// What the distance from the headline takes off a candidate's score.
    private var penalty = 0
    private var author: Finding
    private var date: Finding

    /// Searches near `heading`, or else near the start of the main content.
    static func run(
        in tree: PageTree, keep: Span<UInt8>, heading: Node?, site: Site, facts: inout DeclaredFacts
    ) {
        let declared = facts[.author]
        let language = facts[.language]
        // A site that names itself as the author of every page may still credit someone in a byline.
        let isSite = facts.rank(of: .author) <= .tag && site.isNamed(by: declared.span)
        let isDated = facts.rank(of: .published) > .missing
        let author = Finding(score: isSite ? 85 : facts.rank(of: .author) > .weak ? Finding.settled : 30)
        if author.score == Finding.settled, isDated { return }
        var search = BylineSearch(
            tree, language: language.span, isMonthFirst: facts.isMonthFirst, author: author,
            date: Finding(score: isDated ? Finding.settled : 30))
        search.read(around: tree.textCount(before: heading, keep: keep), isHeading: heading != nil)
        let name = search.author.value
        let date = search.date.value
        // Without a date, a name far from the headline is more often a reviewer's or the author of a teaser.
        if isDated || !date.isEmpty || search.author.score >= 88 {
            facts.offer(name.span, as: .author, .definitive)
        }
        facts.offer(date.span, as: .published, .tag)
    }

    @_lifetime(copy tree, copy language)
    private init(_ tree: PageTree, language: Bytes, isMonthFirst: Bool, author: Finding, date: Finding) {
        self.tree = tree
        self.language = language
        self.isMonthFirst = isMonthFirst
        self.author = author
        self.date = date
        markers = PageTree.TagCache(for: tree, repeating: false)
    }

    /// Positions count the visible texts.
    private mutating func read(around anchor: Int, isHeading: Bool) {
        var position = 0
        var label = Bytes()
        var node: Node = 0
        while let next = tree.nextVisible(after: node) {
            node = next
            let distance = position >= anchor ? position - anchor : (anchor - position) * (isHeading ? 4 : 1)
            // Far after the headline, only a clearly marked author or date counts.
            penalty = distance <= 40 ? distance : position > anchor ? 60 : 100
            let isOpen = 115 - penalty > min(author.score, date.score)
            if position > anchor, !isOpen || distance > Self.distanceMax { return }
            guard tree[node].isText else {
                if isOpen { read(element: node, isRepeatable: position >= anchor) }
                continue
            }
            let text = tree.source(node).trimmed()
            guard !text.isEmpty else { continue }
            if isOpen, text.count <= Self.textBytesMax { read(text, of: node, after: label) }
            label = text
            position += 1
        }
    }

    /// From the headline on the penalty never falls, so a tag that has marked nothing can be skipped.
    private mutating func read(element node: Node, isRepeatable: Bool) {
        guard isRepeatable else {
            _ = read(element: node)
            return
        }
        let slot = markers.slot(of: node, in: tree)
        guard !slot.isFilled || markers.values[slot.index] else { return }
        let isMarker = read(element: node)
        markers.values[slot.index] = isMarker
    }

    /// Returns whether the tag may mark an author or a date.
    private mutating func read(element node: Node) -> Bool {
        var strength = 0
        var isDate = tree.source(node).equals("time")
        var attribute = tree.attributes(of: node)
        while attribute.advance() {
            let name = attribute.name
            let value = attribute.value
            if 110 - penalty > author.score { strength = max(strength, Self.authorStrength(of: name, value)) }
            if name.equals("datetime") { isDate = true }
            if name.equals(anyOf: ["class", "itemprop"]),
                value.contains(anyOf: ["date", "publish", "timestamp", "posted"])
            {
                isDate = true
            }
        }
        guard strength > 0 || isDate else { return false }
        let tag = tree[node].tag
        // Classes such as "author-jane" on the page or article itself mark no byline.
        if tag == .body || tag == .article || tag == .main { return true }
        // The anchor of a section or of a documented name, such as "StreamWriter", repeats its title.
        if !isDate, tag == .section || tag == .dt || tag.headingLevel != nil,
            Self.authorStrength(of: Bytes("class"), tree.attribute("class", of: node)) == 0,
            tree.attribute("itemprop", of: node).isEmpty
        {
            return true
        }
        if strength > 0, author.admits(strength - penalty) { read(authorIn: node, strength: strength) }
        guard isDate, date.admits(115 - penalty) else { return true }
        let holders: [_ of StaticString] = ["datetime", "content", "title"]
        for index in holders.indices {
            let value = ShortText(value: tree.attribute(holders[index], of: node))
            if offer(date: value.span, context: tree.markup(node), strength: 115) { return true }
        }
        let text = ShortText(node, in: tree)
        _ = offer(date: text.span, context: tree.markup(node), strength: 110)
        return true
    }

    private static func authorStrength(of name: Bytes, _ value: Bytes) -> Int {
        switch name {
        case "itemprop", "rel": return value.contains("author") ? 110 : 0
        case "href":
            guard
                value.contains(anyOf: [
                    "/author/", "/authors/", "/user/", "/users/", "/member", "/profile/", "/profile.", "/u/",
                ]),
                !value.contains(anyOf: ["youtube", "bsky", "login", "sign", "regist", "account", "password"])
            else { return 0 }
            return value.contains("/author") ? 105 : 85
        case "class", "id", "data-testid":
            guard value.contains(anyOf: ["author", "byline", "username", "user-name", "writer"]),
                !value.contains("authori")
            else { return 0 }
            // An identifier with a dot or colon names something in a program.
            if name.equals("id"), value.contains(anyOf: [".", ":", "writer"]) { return 0 }
            return value.contains("name") ? 105 : 95
        default: return 0
        }
    }

    /// An element about an author may have a job title or biography too, so its parts are tried in order: the
    /// name is the first text or link that can be one.
    private mutating func read(authorIn root: Node, strength: Int) {
        let nodesMax = 40
        var node = root
        for _ in 0..<nodesMax where node != 0 {
            let mayBeName = tree[node].isText || tree[node].tag == .a
            if tree[node].tag == .meta, tree.attribute("itemprop", of: node).equals("name") {
                let text = ShortText(value: tree.attribute("content", of: node))
                if !text.isCut, offer(author: text.span, strength: strength) { return }
            } else if mayBeName {
                let text = ShortText(node, in: tree)
                if !text.isCut, text.span.count > 1, !isLabel(text.span, of: node, within: root),
                    offer(author: text.span, strength: strength)
                {
                    return
                }
            }
            let skips = mayBeName || tree.isOpaque(node)
            node = skips ? tree.next(skipping: node, within: root) : tree.next(after: node, within: root)
        }
    }

    /// `previous` is the text before, which may say what this one is.
    private mutating func read(_ text: Bytes, of node: Node, after previous: Bytes) {
        let label = previous.count > 30 ? Bytes() : previous.trimmed(of: " :")
        if 100 - penalty > author.score {
            let lead = text.leadLength(language: language)
            let isLed = lead > 0 && lead < text.count && !text[lead].isSmallLetter
            let followsLead = !label.isEmpty && label.leadLength(language: language) == label.count
            if isLed || followsLead, author.admits(100 - penalty), !tree.isMidSentence(node) {
                let decoded = ShortText(node, in: tree)
                let names = decoded.span.dropFirst(isLed ? decoded.span.leadLength(language: language) : 0)
                    .authorNames()
                if names.readsAsName { _ = offer(author: names, strength: 100) }
            }
        }
        guard text.hasYear, !tree.isMidSentence(node), !tree.showsServerTime(node, label: label),
            date.admits(100 - penalty)
        else { return }
        let decoded = ShortText(node, in: tree)
        _ = offer(date: decoded.span, context: label, strength: text.count > 60 ? 70 : 100)
    }

    /// Returns whether the text has a name.
    private mutating func offer(author text: Bytes, strength: Int) -> Bool {
        let names = text.authorNames()
        guard !names.isEmpty, names.wordCount <= Self.nameWordsMax else { return false }
        author.value = names.array
        author.score = strength - penalty
        return true
    }

    /// Returns whether the text has a date. `context` is the markup or the words around it.
    private mutating func offer(date text: Bytes, context: Bytes, strength: Int) -> Bool {
        func mentions<let n: Int>(_ words: [n of StaticString]) -> Bool {
            text.contains(anyOf: words) || context.contains(anyOf: words)
        }
        guard text.count <= Self.textBytesMax, let found = PageDate(in: text, isMonthFirst: isMonthFirst),
            !mentions(["join", "regist", "since", "注册"])
        else { return false }
        var score = strength - penalty
        if !mentions(["publish", "posted", "creat", "发布", "发表"]) {
            score -= mentions(["updat", "modif", "edited", "更新"]) ? 25 : 10
        }
        if score > date.score {
            date.value = found.text
            date.score = score
        }
        return true
    }

    /// In any language, a text is a label if it ends in a colon. So is a short phrase before an element that
    /// is declared to be the name, in lower case before a link, or before a full name.
    private func isLabel(_ text: Bytes, of label: Node, within root: Node) -> Bool {
        let wordsMax = 3
        let nodesMax = 6
        if text.last == ":" || (text.count > 3 && text.hasSuffix("：")) { return true }
        let words = text.wordCount
        // A known label may have the name in its own text.
        guard tree[label].isText, words <= wordsMax,
            !(1..<text.count).contains(text.leadLength(language: language))
        else { return false }
        var node = label
        for _ in 0..<nodesMax {
            node = tree.next(after: node, within: root)
            guard node != 0 else { break }
            guard !tree[node].isText else { continue }
            if introduces(text, of: label, node, within: root) { return true }
            if tree.attribute("rel", of: node).equals("author")
                || tree.attribute("itemprop", of: node).equals("name")
            {
                return words <= 2
            }
            if tree[node].tag == .a { return words <= 2 && text.first.isSmallLetter }
        }
        return false
    }

    /// Whether a capitalized phrase introduces the name in an element after it. A given name is capitalized
    /// too, so the element has to read as a name, and to stand out as a link or within the phrase's line.
    private func introduces(_ phrase: Bytes, of label: Node, _ element: Node, within root: Node) -> Bool {
        guard phrase.last >= UInt8(ascii: "A"), !tree[element].tag.isSpecial else { return false }
        if let space = phrase.dropLast().firstIndex(of: " "), !phrase[space + 1].isSmallLetter {
            return false
        }
        let isLink = tree[element].tag == .a
        let isInLine = tree[element].previous == label
        let isByline = tree.markup(root).contains("byline")
        guard isLink || isInLine || isByline else { return false }
        let name = ShortText(element, in: tree)
        return name.span.readsAsFullName(mayBeOneWord: isLink && isInLine && isByline)
    }
}

extension PageTree {
    @inline(__always)
    fileprivate func nextVisible(after node: Node) -> Node? {
        let skips =
            !self[node].isText && (self[node].tag == .nav || isOpaque(node) || source(node).equals("label"))
        let next = skips ? next(skipping: node) : next(after: node)
        return next == 0 ? nil : next
    }

    /// The number of visible texts before a heading, or else before the main content.
    fileprivate func textCount(before heading: Node?, keep: Span<UInt8>) -> Int {
        var position = 0
        var content: Int?
        var node: Node = 0
        while heading != nil || content == nil, let next = nextVisible(after: node) {
            node = next
            if node == heading { return position }
            guard self[node].isText, !source(node).isAllSpace else { continue }
            if content == nil, keep[Int(node)] != 0 { content = position }
            position += 1
        }
        return content ?? 0
    }

    /// Applications print the time of the request in the page's footer, or call it the current time. A footer
    /// that gives the time of the page's last change says so.
    fileprivate func showsServerTime(_ node: Node, label: Bytes) -> Bool {
        let text = source(node)
        func mentions<let n: Int>(_ words: [n of StaticString]) -> Bool {
            text.contains(anyOf: words) || label.contains(anyOf: words)
        }
        guard text.hasTimeOfDay, !mentions(["publish", "posted", "updat", "modif", "edited", "chang"]) else {
            return false
        }
        if mentions(["generated", "rendered", "currently", "current time", "time now", "server time"]) {
            return true
        }
        let depthMax = 32
        var isInFooter = false
        var node = node
        for _ in 0..<depthMax where node != 0 {
            node = self[node].parent
            if self[node].tag == .article || self[node].tag == .main { return false }
            if isFooter(node) { isInFooter = true }
        }
        return isInFooter
    }

    private func isFooter(_ node: Node) -> Bool {
        self[node].tag == .footer || attribute("role", of: node).equals("contentinfo")
            || attribute("id", of: node).contains("footer")
            || attribute("class", of: node).equals(anyOf: ["footer", "site-footer", "page-footer"])
    }

    /// Whether a text goes on from a sentence, as "by" does in "a novel by".
    fileprivate func isMidSentence(_ text: Node) -> Bool {
        let wordsBeforeBytesMin = 25
        let nodesMax = 4
        let parent = self[text].parent
        if self[parent].tag == .code || self[parent].tag == .tt { return true }
        var node = self[text].previous == 0 ? parent : text
        for _ in 0..<nodesMax {
            guard !self[node].tag.isSpecial, self[node].previous != 0 else { return false }
            node = self[node].previous
            guard self[node].isText else { continue }
            let words = source(node).trimmed(of: " \t\r\n\0")
            if words.count >= wordsBeforeBytesMin, !words.hasYear { return true }
        }
        return false
    }
}

extension Span<UInt8> {
    fileprivate var hasTimeOfDay: Bool {
        indices.contains { self[$0] == ":" && self[orZero: $0 - 1].isDigit && self[orZero: $0 + 1].isDigit }
    }

    fileprivate var hasYear: Bool {
        indices.dropFirst().contains {
            (self[$0] == "0" && self[$0 - 1] == "2") || (self[$0] == "9" && self[$0 - 1] == "1")
        }
    }

    @_lifetime(copy self)
    private func lastWord() -> Bytes { dropFirst(dropLast { $0 != " " }.count) }

    /// Unmarked text counts as a name only without function words, which rules out "Jane Doe wrote into a".
    fileprivate var readsAsName: Bool {
        guard !isEmpty,
            !contains(anyOf: [" a ", " the ", " into ", " to ", " is ", " was ", " that ", " which "])
        else { return false }
        return lastWord().count == count || !lastWord().first.isSmallLetter
    }

    /// Two to four words without digits or signs, of which the first and the last are not in lower case.
    fileprivate func readsAsFullName(mayBeOneWord: Bool) -> Bool {
        let last = lastWord()
        guard (1...4).contains(wordCount), !last.isEmpty,
            firstIndex(where: { $0 < UInt8(ascii: "A") && !$0.isOne(of: " .-'") }) == nil
        else { return false }
        return last.count == count ? mayBeOneWord : !first.isSmallLetter && !last.first.isSmallLetter
    }
}

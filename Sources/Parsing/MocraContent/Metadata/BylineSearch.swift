internal import CMocraHTML

/// Finds a missing author and date in the visible page. A candidate scores by its markup and by its distance
/// from the headline.
struct BylineSearch: ~Escapable {
    /// How far each kind of evidence is trusted, before its penalties.
    private enum Score {
        /// A fact that the page declares.
        static let settled = 1000
        /// An attribute of an element that is marked as a date. No candidate has more.
        static let dateAttribute = 115
        /// The text of such an element.
        static let dateElement = 110
        /// `rel` or `itemprop` says "author". No author has more.
        static let authorProperty = 110
        /// A link to an author's page, or a class such as "author-name".
        static let authorName = 105
        /// A name after a word such as "by", or a date in a short text.
        static let text = 100
        /// A class such as "byline".
        static let authorClass = 95
        /// A link to a user's profile.
        static let profileLink = 85
        /// A date in a text of over `shortTextBytesMax`.
        static let longText = 70
        /// What a candidate has to exceed: always, and where the site declares itself as the author.
        static let floor = 30
        static let siteAsAuthor = 85
        /// What an author needs on a page without a date.
        static let undatedAuthorMin = 88
    }

    private enum Penalty {
        /// Up to this distance from the headline, each text costs one point.
        static let nearMax = 40
        /// Far after the headline, only a clearly marked author or date counts. Far before it, none does.
        static let farAfter = 60
        static let farBefore = 100
        /// How many times a text before the headline counts.
        static let beforeFactor = 4
        /// A date that is not said to be the publication's, and one that is said to be a change's.
        static let unlabelledDate = 10
        static let modifiedDate = 25
    }

    /// What an attribute says about its element.
    private struct Marking: BitwiseCopyable {
        /// The score of an author in it, or 0.
        var author = 0
        var isDate = false
    }

    private struct Finding {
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
    private static let shortTextBytesMax = 60
    private static let labelBytesMax = 30
    private static let nameWordsMax = 8
    /// The search ends this many texts after the headline.
    private static let distanceMax = 600

    private let tree: PageTree
    private let language: Bytes
    private let isMonthFirst: Bool
    /// Whether a tag may mark an author or a date.
    private let markers: PageTree.TagCache<Bool>
    private let classes: PageTree.MarkupCache<Marking>
    /// What the distance from the headline takes off a candidate's score.
    private var penalty = 0
    private var author: Finding
    private var date: Finding

    /// Searches near `heading`, or else near the start of the main content.
    static func run(
        in tree: PageTree, main: MainContent, heading: Node?, site: Site, facts: inout DeclaredFacts
    ) {
        let declared = facts[.author]
        let language = facts[.language]
        // A site that names itself as the author of every page may still credit someone in a byline.
        let isSite = facts.rank(of: .author) <= .tag && site.isNamed(by: declared.span)
        let isDated = facts.rank(of: .published) > .missing
        let isCredited = facts.rank(of: .author) > .weak
        let author = Finding(score: isSite ? Score.siteAsAuthor : isCredited ? Score.settled : Score.floor)
        if author.score == Score.settled, isDated { return }
        var search = BylineSearch(
            tree, language: language.span, isMonthFirst: facts.isMonthFirst, author: author,
            date: Finding(score: isDated ? Score.settled : Score.floor))
        let anchor =
            heading.flatMap { heading in tree.textCount { $0 == heading } }
            ?? tree.textCount { tree[$0].isText && !tree.isBlank($0) && main.has($0) }
        search.read(around: anchor ?? 0, isHeading: heading != nil)
        let name = search.author.value
        let date = search.date.value
        // Without a date, a name far from the headline is more often a reviewer's or the author of a teaser.
        if isDated || !date.isEmpty || search.author.score >= Score.undatedAuthorMin {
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
        classes = PageTree.MarkupCache(for: tree, repeating: Marking())
    }

    /// Positions count the visible texts.
    private mutating func read(around anchor: Int, isHeading: Bool) {
        let beforeFactor = isHeading ? Penalty.beforeFactor : 1
        var position = 0
        var label = Bytes()
        var node: Node = 0
        while let next = tree.nextVisible(after: node) {
            node = next
            let distance = position >= anchor ? position - anchor : (anchor - position) * beforeFactor
            let far = position > anchor ? Penalty.farAfter : Penalty.farBefore
            penalty = distance <= Penalty.nearMax ? distance : far
            let isOpen = Score.dateAttribute - penalty > min(author.score, date.score)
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
        let number = tree.tagNumber(of: node)
        guard markers[number] != false else { return }
        let isMarker = read(element: node)
        markers.store(isMarker, at: number)
    }

    /// Returns whether the tag may mark an author or a date.
    private mutating func read(element node: Node) -> Bool {
        let seeksAuthor = Score.authorProperty - penalty > author.score
        var strength = 0
        var isDate = tree.source(node).equals("time")
        var attribute = tree.attributes(of: node)
        while attribute.advance() {
            let marking = marking(of: attribute, seeksAuthor: seeksAuthor)
            if seeksAuthor { strength = max(strength, marking.author) }
            if marking.isDate { isDate = true }
        }
        guard strength > 0 || isDate else { return false }
        let tag = tree[node].tag
        // Classes such as "author-jane" on the page or article itself mark no byline.
        if tag == .html || tag == .body || tag == .article || tag == .main { return true }
        // The anchor of a section or of a documented name, such as "StreamWriter", repeats its title.
        if !isDate, tag == .section || tag == .dt || tag.headingLevel != nil,
            Self.authorScore(ofName: tree.attribute(.classes, of: node)) == 0,
            tree.attribute(.itemprop, of: node).isEmpty
        {
            return true
        }
        if strength > 0, author.admits(strength - penalty) { read(authorIn: node, strength: strength) }
        guard isDate, date.admits(Score.dateAttribute - penalty) else { return true }
        let holders: [_ of StaticString] = ["datetime", "content", "title"]
        for index in holders.indices {
            let value = ShortText(value: tree.attribute(holders[index], of: node))
            if offer(date: value.span, context: tree.markup(node), strength: Score.dateAttribute) {
                return true
            }
        }
        let text = ShortText(node, in: tree)
        _ = offer(date: text.span, context: tree.markup(node), strength: Score.dateElement)
        return true
    }

    @inline(__always)
    private mutating func marking(of attribute: PageTree.Attributes, seeksAuthor: Bool) -> Marking {
        let value = attribute.value
        switch attribute.name {
        case .classes:
            return classes.value(of: attribute, in: tree) {
                Marking(author: Self.authorScore(ofName: $0), isDate: Self.namesDate($0))
            }
        case .datetime: return Marking(isDate: true)
        case .itemprop:
            return Marking(
                author: value.contains("author") ? Score.authorProperty : 0, isDate: Self.namesDate(value))
        case _ where !seeksAuthor: return Marking()
        case .rel: return Marking(author: value.contains("author") ? Score.authorProperty : 0)
        case .href: return Marking(author: Self.authorScore(ofLink: value))
        case .dataTestid: return Marking(author: Self.authorScore(ofName: value))
        case .id:
            let score = Self.authorScore(ofName: value)
            // An identifier with a dot or colon names something in a program.
            return Marking(author: score > 0 && !value.contains(anyOf: [".", ":", "writer"]) ? score : 0)
        default: return Marking()
        }
    }

    private static func namesDate(_ name: Bytes) -> Bool {
        name.contains(anyOf: ["date", "publish", "timestamp", "posted"])
    }

    private static func authorScore(ofName name: Bytes) -> Int {
        guard name.contains(anyOf: ["author", "byline", "username", "user-name", "writer"]),
            !name.contains("authori")
        else { return 0 }
        return name.contains("name") ? Score.authorName : Score.authorClass
    }

    private static func authorScore(ofLink url: Bytes) -> Int {
        // The compiler unrolls the search only for a few words, so a short list rules most links out.
        guard url.contains(anyOf: ["/author", "/u", "/member", "/profile"]),
            url.contains(anyOf: [
                "/author/", "/authors/", "/user/", "/users/", "/member", "/profile/", "/profile.", "/u/",
            ]),
            !url.contains(anyOf: ["youtube", "bsky", "login", "sign", "regist", "account", "password"])
        else { return 0 }
        return url.contains("/author") ? Score.authorName : Score.profileLink
    }

    /// An element about an author may have a job title or biography too, so its parts are tried in order: the
    /// name is the first text or link that can be one.
    private mutating func read(authorIn root: Node, strength: Int) {
        let nodesMax = 40
        var node = root
        for _ in 0..<nodesMax where node != 0 {
            let mayBeName = tree[node].isText || tree[node].tag == .a
            if tree[node].tag == .meta, tree.attribute(.itemprop, of: node).equals("name") {
                let text = ShortText(value: tree.attribute(.content, of: node))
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
        let label = previous.count > Self.labelBytesMax ? Bytes() : previous.trimmed(of: " :")
        if Score.text - penalty > author.score {
            let lead = text.leadLength(language: language)
            let isLed = lead > 0 && lead < text.count && !text[lead].isLowerASCII
            let followsLead = !label.isEmpty && label.leadLength(language: language) == label.count
            if isLed || followsLead, author.admits(Score.text - penalty), !tree.isMidSentence(node) {
                let decoded = ShortText(node, in: tree)
                let names = decoded.span.dropFirst(isLed ? decoded.span.leadLength(language: language) : 0)
                    .authorNames()
                if names.readsAsName { _ = offer(author: names, strength: Score.text) }
            }
        }
        guard text.hasYear, !tree.isMidSentence(node), !tree.showsServerTime(node, label: label),
            date.admits(Score.text - penalty)
        else { return }
        let decoded = ShortText(node, in: tree)
        let strength = text.count > Self.shortTextBytesMax ? Score.longText : Score.text
        _ = offer(date: decoded.span, context: label, strength: strength)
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
            let isChange = mentions(["updat", "modif", "edited", "更新"])
            score -= isChange ? Penalty.modifiedDate : Penalty.unlabelledDate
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
            if tree.attribute(.rel, of: node).equals("author")
                || tree.attribute(.itemprop, of: node).equals("name")
            {
                return words <= 2
            }
            if tree[node].tag == .a { return words <= 2 && text.first.isLowerASCII }
        }
        return false
    }

    /// Whether a capitalized phrase introduces the name in an element after it. A given name is capitalized
    /// too, so the element has to read as a name, and to stand out as a link or within the phrase's line.
    private func introduces(_ phrase: Bytes, of label: Node, _ element: Node, within root: Node) -> Bool {
        guard phrase.last >= UInt8(ascii: "A"), !tree[element].tag.isSpecial else { return false }
        if let space = phrase.dropLast().firstIndex(of: " "), !phrase[space + 1].isLowerASCII {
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
        var next = skips ? next(skipping: node) : next(after: node)
        while self[next].isSpace { next = self.next(skipping: next) }
        return next == 0 ? nil : next
    }

    /// The number of visible texts before the first visible node that is wanted; nil if there is none.
    @inline(__always)
    fileprivate func textCount(before isWanted: (Node) -> Bool) -> Int? {
        var position = 0
        var node: Node = 0
        while let next = nextVisible(after: node) {
            node = next
            if isWanted(node) { return position }
            if self[node].isText, !source(node).isAllSpace { position += 1 }
        }
        return nil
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
        self[node].tag == .footer || attribute(.role, of: node).equals("contentinfo")
            || attribute(.id, of: node).contains("footer")
            || attribute(.classes, of: node).equals(anyOf: ["footer", "site-footer", "page-footer"])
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
        contains(anyOf: ["20", "19"])
    }

    @_lifetime(copy self)
    private func lastWord() -> Bytes { dropFirst(dropLast { $0 != " " }.count) }

    /// Unmarked text counts as a name only without function words, which rules out "Jane Doe wrote into a".
    fileprivate var readsAsName: Bool {
        guard !isEmpty,
            !contains(anyOf: [" a ", " the ", " into ", " to ", " is ", " was ", " that ", " which "])
        else { return false }
        return lastWord().count == count || !lastWord().first.isLowerASCII
    }

    /// Two to four words without digits or signs, of which the first and the last are not in lower case.
    fileprivate func readsAsFullName(mayBeOneWord: Bool) -> Bool {
        let last = lastWord()
        guard (1...4).contains(wordCount), !last.isEmpty,
            firstIndex(where: { $0 < UInt8(ascii: "A") && !$0.isOne(of: " .-'") }) == nil
        else { return false }
        return last.count == count ? mayBeOneWord : !first.isLowerASCII && !last.first.isLowerASCII
    }
}

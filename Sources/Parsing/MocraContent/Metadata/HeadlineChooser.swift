internal import CMocraHTML

/// Chooses among a page's declared titles and its headings, without the site's name that titles often add.
struct HeadlineChooser: ~Escapable {
    private enum Place { case unmarked, banner, content }

    /// A heading with its score. An `h1` has a bonus if it is in the main content.
    private struct Candidate {
        let node: Node
        let score: Int
        var bonus = 0
    }

    private static let headingsMax = 48
    private static let headlineBytesMax = 500
    private static let titlePartsMax = 8
    private static let siteNameWordsMax = 5

    private let tree: PageTree
    private let main: MainContent
    private let site: Site
    /// The whole `title` element.
    private let title: Bytes
    /// The three declared titles without the site's name, in order of preference.
    private var shared: Bytes
    private let linked: Bytes
    private let shortTitle: Bytes

    /// `heading` is the element that shows the headline.
    static func choose(in tree: PageTree, main: MainContent, site: Site, facts: DeclaredFacts) -> (
        text: [UInt8], heading: Node?
    ) {
        let title = facts[.title]
        let shared = facts[.sharedTitle]
        let linked = facts[.headline]
        return HeadlineChooser(
            tree, main: main, site: site, title: title.span, shared: shared.span, linked: linked.span
        ).choose()
    }

    @_lifetime(copy tree, copy site, copy title, copy shared, copy linked)
    private init(_ tree: PageTree, main: MainContent, site: Site, title: Bytes, shared: Bytes, linked: Bytes)
    {
        self.tree = tree
        self.main = main
        self.site = site
        self.title = title
        self.shared = shared.without(site)
        self.linked = linked.without(site)
        shortTitle = title.without(site)
        // Some sites give every page one title for sharing.
        if !shortTitle.isEmpty, self.shared.overlap(with: title) == 0,
            self.shared.overlap(with: self.linked) == 0
        {
            self.shared = Bytes()
        }
    }

    private func choose() -> (text: [UInt8], heading: Node?) {
        var declared = shared
        if !linked.isEmpty, declared.isEmpty || site.isNamed(by: declared) { declared = linked }
        if !shortTitle.isEmpty, declared.isEmpty || site.isNamed(by: declared) { declared = shortTitle }
        var headings: [Node] = []
        var hasMain = false
        let nodes = tree.listed()
        for index in nodes.indices {
            let tag = tree[nodes[index]].tag
            if tag == .main { hasMain = true }
            if tag.headingLevel != nil { headings.append(nodes[index]) }
        }
        let best =
            headingBelowSiteName(among: headings).map { Candidate(node: $0, score: .max) }
            ?? bestHeading(among: headings, hasMain: hasMain, isDeclared: !declared.isEmpty)
        guard let best else { return (declared.trimmed(of: " |").array, nil) }
        let heading = reaches(100, best) ? best.node : nil
        guard declared.isEmpty || reaches(140, best) || (site.isNamed(by: declared) && main.has(best.node))
        else {
            return (declared.trimmed(of: " |").array, heading)
        }
        let text = ShortText(best.node, in: tree)
        return (text.span.withoutPermalink().trimmed(of: " |").array, heading)
    }

    private func reaches(_ score: Int, _ candidate: Candidate) -> Bool {
        candidate.score >= score || (candidate.score + candidate.bonus >= score && main.has(candidate.node))
    }

    private func beats(_ candidate: Candidate, _ best: Candidate?) -> Bool {
        guard let best else { return reaches(1, candidate) }
        return candidate.score > best.score + best.bonus
            || (reaches(best.score + 1, candidate)
                && (!main.has(best.node) || reaches(best.score + best.bonus + 1, candidate)))
    }

    private func bestHeading(among headings: [Node], hasMain: Bool, isDeclared: Bool) -> Candidate? {
        var best: Candidate?
        var seen = (firstLevel: 0, lower: 0)
        var followsSiteName = false
        let lastPart = title.lastPart()
        let lastFirstLevel = headings.last { tree[$0].tag == .h1 } ?? 0
        for node in headings {
            // No later heading could score more.
            if node > lastFirstLevel, best?.score ?? 0 >= 200 { break }
            let isFirstLevel = tree[node].tag == .h1
            if isFirstLevel { seen.firstLevel += 1 } else { seen.lower += 1 }
            guard isFirstLevel ? seen.firstLevel <= Self.headingsMax : seen.lower <= Self.headingsMax else {
                continue
            }
            let text = ShortText(node, in: tree)
            let heading = text.span.withoutPermalink()
            guard heading.count <= Self.headlineBytesMax, heading.wordCount > 0 else { continue }
            var score = agreement(of: heading)
            if score < 200, isDeclared, site.isNamed(by: heading) { continue }
            if heading.hasSameWords(as: lastPart), (hasMain && !isInMain(node)) || !main.has(node) {
                followsSiteName = true
                continue
            }
            if followsSiteName, score < 200, heading.hasSameWords(as: title.firstPart()), main.has(node) {
                score = 200
            }
            if seen == (0, 1), startsTitle(heading), main.has(node) { score = 180 }
            if !isFirstLevel, score < 180 { score = !isDeclared && main.has(node) ? 1 : 0 }
            let candidate =
                isFirstLevel
                ? Candidate(node: node, score: score + 70, bonus: 30) : Candidate(node: node, score: score)
            if beats(candidate, best) { best = candidate }
        }
        return best
    }

    /// How well a heading agrees with the declared titles, from 0 to 200. They are often the same.
    private func agreement(of heading: Bytes) -> Int {
        var best = heading.likeness(to: shared)
        if !linked.isIdentical(with: shared) { best = max(best, heading.likeness(to: linked)) }
        if !shortTitle.isIdentical(with: shared), !shortTitle.isIdentical(with: linked) {
            best = max(best, heading.likeness(to: shortTitle))
        }
        return best
    }

    /// Whether the title is the heading, followed by the name of a manual as in "Timers: Reference Manual".
    private func startsTitle(_ heading: Bytes) -> Bool {
        title.prefix(heading.count).isIdentical(with: heading)
            && title.dropFirst(heading.count).hasPrefix(anyOf: [": ", " ("])
    }

    private func isInMain(_ node: Node) -> Bool {
        var node = node
        while node != 0, tree[node].tag != .main { node = tree[node].parent }
        return node != 0
    }

    /// The header of an article is no banner.
    private func place(of node: Node) -> Place {
        let depthMax = 32
        var place = Place.unmarked
        var node = node
        for _ in 0..<depthMax where node != 0 {
            let tag = tree[node].tag
            if tag == .main || tag == .article { return .content }
            if tag == .header || tag == .nav || tree.attribute(.id, of: node).equals("header")
                || tree.attribute(.role, of: node).equals("banner")
            {
                place = .banner
            }
            node = tree[node].parent
        }
        return place
    }

    /// A title has the names of the page and of the site, in either order. If the first heading repeats one
    /// and the next heading of the content the other, returns the latter, which is the page's.
    private func headingBelowSiteName(among headings: [Node]) -> Node? {
        let rest = headings.drop { tree[$0].tag != .h1 }
        guard let first = rest.first, rest.count > 1, case let place = place(of: first), place != .content
        else {
            return nil
        }
        func next(repeating part: Bytes) -> Node? {
            guard let second = rest.dropFirst().first(where: main.has) else { return nil }
            let lower = ShortText(second, in: tree)
            let heading = lower.span.withoutPermalink()
            return !site.isNamed(by: heading) && heading.hasSameWords(as: part) ? second : nil
        }
        let upper = ShortText(first, in: tree)
        let name = upper.span
        // Fewer titles begin with the site's name, so that needs more evidence.
        let mayLead = place == .banner && name.wordCount <= Self.siteNameWordsMax
        // Versions and words such as "manual" differ between a site's name in the title and in a heading.
        let likenessMin = 140
        var cutsLeft = Self.titlePartsMax
        for at in title.indices.dropFirst() where cutsLeft > 0 {
            guard
                let length = place == .banner && title.hasPrefix(": ", at: at)
                    ? 2 : title.separatorLength(at: at)
            else { continue }
            cutsLeft -= 1
            let before = title.prefix(at)
            let after = title.dropFirst(at + length)
            if name.likeness(to: after) >= likenessMin, let second = next(repeating: before) { return second }
            if mayLead, name.likeness(to: before) >= likenessMin, let second = next(repeating: after) {
                return second
            }
        }
        return nil
    }
}

// MARK: The parts of a title

extension Span<UInt8> {
    /// Chinese titles are divided by a bare hyphen or underscore.
    fileprivate func separatorLength(at start: Int) -> Int? {
        guard !self[start].isAlphanumeric else { return nil }
        if (0xe3..<0xf0).contains(self[orZero: start - 3]), self[start].isOne(of: "-_|") { return 1 }
        guard !self[orZero: start + 1].isAlphanumeric else { return nil }
        return dropFirst(start).prefixLength(among: [
            " | ", " - ", " – ", " — ", " · ", " • ", " :: ", " » ", " / ", "｜", "| ",
        ])
    }

    /// What comes before the first separator, or all of the title.
    @_lifetime(copy self)
    fileprivate func firstPart() -> Bytes {
        prefix(indices.dropFirst().first { separatorLength(at: $0) != nil } ?? count)
    }

    /// What follows the last separator, where sites put their name. Empty without a separator.
    @_lifetime(copy self)
    fileprivate func lastPart() -> Bytes {
        for at in indices.dropFirst().reversed() {
            if let length = separatorLength(at: at) { return dropFirst(at + length) }
        }
        return Bytes()
    }

    @_lifetime(copy self)
    fileprivate func without(_ site: Site) -> Bytes {
        var start = 0
        var at = 1
        while at < count {
            guard let length = separatorLength(at: at) else {
                at += 1
                continue
            }
            let before = extracting(start..<at)
            let after = dropFirst(at + length)
            let isStrong = length == 1 || extracting(at..<at + length).contains(byte: "|")
            if start == 0, !after.isEmpty, site.isNamed(by: before) {
                start = at + length
            } else if before.count >= Swift.min(after.count, isStrong ? 12 : 24) || site.isNamed(by: after) {
                return before.trimmed(of: " ")
            }
            at += length
        }
        return dropFirst(start)
    }

    /// Documentation generators end headings with a link sign.
    @_lifetime(copy self)
    fileprivate func withoutPermalink() -> Bytes {
        var heading = self
        if heading.count > 2, heading.hasSuffix("¶") { heading = heading.dropLast(2) }
        if heading.count > 2, heading.hasSuffix(" #") { heading = heading.dropLast(2) }
        return heading.trimmed(of: " ")
    }
}

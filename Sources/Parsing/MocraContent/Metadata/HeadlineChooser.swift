internal import CMocraHTML

/// Chooses among a page's declared titles and its headings, without the site's name that titles often add.
struct HeadlineChooser: ~Escapable {
    private enum Place { case unmarked, banner, content }

    private static let headingsMax = 48
    private static let headlineBytesMax = 500
    private static let titlePartsMax = 8
    private static let siteNameWordsMax = 5

    private let tree: PageTree
    private let keep: Span<UInt8>
    private let site: Site
    /// The whole `title` element.
    private let title: Bytes
    /// The three declared titles without the site's name, in order of preference.
    private var shared: Bytes
    private let linked: Bytes
    private let shortTitle: Bytes

    /// `heading` is the element that shows the headline.
    static func choose(in tree: PageTree, keep: Span<UInt8>, site: Site, facts: DeclaredFacts) -> (
        text: [UInt8], heading: Node?
    ) {
        let title = facts[.title]
        let shared = facts[.sharedTitle]
        let linked = facts[.headline]
        return HeadlineChooser(
            tree, keep: keep, site: site, title: title.span, shared: shared.span, linked: linked.span
        ).choose()
    }

    @_lifetime(copy tree, copy keep, copy site, copy title, copy shared, copy linked)
    private init(_ tree: PageTree, keep: Span<UInt8>, site: Site, title: Bytes, shared: Bytes, linked: Bytes)
    {
        self.tree = tree
        self.keep = keep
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
        func isWanted(_ tag: Tag) -> Bool { tag.headingLevel ?? 6 <= 3 || tag == .main }
        tree.forEach(where: isWanted) { node in
            if tree[node].tag == .main { hasMain = true } else { headings.append(node) }
        }
        let best =
            headingBelowSiteName(among: headings).map { (node: $0, score: Int.max) }
            ?? bestHeading(among: headings, hasMain: hasMain, isDeclared: !declared.isEmpty)
        guard let best else { return (declared.trimmed(of: " |").array, nil) }
        let heading = best.score >= 100 ? best.node : nil
        guard best.score >= 140 || declared.isEmpty || (isKept(best.node) && site.isNamed(by: declared))
        else {
            return (declared.trimmed(of: " |").array, heading)
        }
        let text = ShortText(best.node, in: tree)
        return (text.span.withoutPermalink().trimmed(of: " |").array, heading)
    }

    private func isKept(_ node: Node) -> Bool { keep[Int(node)] != 0 }

    private func bestHeading(among headings: [Node], hasMain: Bool, isDeclared: Bool) -> (
        node: Node, score: Int
    )? {
        var best: (node: Node, score: Int)?
        var seen = (firstLevel: 0, lower: 0)
        var followsSiteName = false
        let lastFirstLevel = headings.last { tree[$0].tag == .h1 } ?? 0
        for node in headings {
            // No later heading could score more.
            if best?.score ?? 0 >= (node > lastFirstLevel ? 200 : 300) { break }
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
            if !isKept(node) || (hasMain && !isInMain(node)), heading.hasSameWords(as: title.lastPart()) {
                followsSiteName = true
                continue
            }
            if isKept(node), followsSiteName, heading.hasSameWords(as: title.firstPart()) { score = 200 }
            if isKept(node), seen == (0, 1), startsTitle(heading) { score = 180 }
            if isFirstLevel {
                score += isKept(node) ? 100 : 70
            } else if score < 180 {
                score = isKept(node) && !isDeclared ? 1 : 0
            }
            if score > best?.score ?? 0 { best = (node, score) }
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
        guard let first = rest.first, let second = rest.dropFirst().first(where: { isKept($0) }) else {
            return nil
        }
        let place = place(of: first)
        guard place != .content else { return nil }
        let upper = ShortText(first, in: tree)
        let lower = ShortText(second, in: tree)
        let name = upper.span
        let heading = lower.span.withoutPermalink()
        guard !site.isNamed(by: heading) else { return nil }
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
            if heading.hasSameWords(as: before), name.likeness(to: after) >= likenessMin { return second }
            if mayLead, heading.hasSameWords(as: after), name.likeness(to: before) >= likenessMin {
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

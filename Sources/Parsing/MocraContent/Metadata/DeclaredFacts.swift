internal import CMocraHTML

/// What a page declares about itself, in `title`, `meta`, `link` and `script` elements.
struct DeclaredFacts {
    enum Fact: Int, CaseIterable {
        /// The `title` element, and the title for sharing, as in Open Graph.
        case title, sharedTitle
        case headline, author, published, modified, language, description, siteName, canonical, image
    }

    /// How far a source is trusted. Of two sources of one rank, the first in the page wins.
    enum Rank: Comparable {
        case missing, weak, linkedPage, tag, preferredTag, linkedWork, definitive
    }

    private var entries = [(value: [UInt8], rank: Rank)](
        repeating: ([], .missing), count: Fact.allCases.count)

    /// Empty if the page does not state it.
    subscript(fact: Fact) -> [UInt8] { entries[fact.rawValue].value }

    func rank(of fact: Fact) -> Rank { entries[fact.rawValue].rank }

    /// Whether the page's language writes the month before the day.
    var isMonthFirst: Bool {
        let language = self[.language]
        return language.span.equals(anyOf: ["", "en", "en-us"])
    }

    init(_ tree: PageTree) {
        let nodes = tree.listed()
        for index in nodes.indices where tree[nodes[index]].isHTMLElement { read(nodes[index], in: tree) }
    }

    @inline(never)
    private mutating func read(_ node: Node, in tree: PageTree) {
        switch tree[node].tag {
        case .meta: read(meta: node, in: tree)
        case .html:
            var language = ShortText(value: tree.attribute("lang", of: node))
            if language.span.isEmpty { language = ShortText(value: tree.attribute("xml:lang", of: node)) }
            offer(language, as: .language, .definitive)
        case .title where rank(of: .title) == .missing: offer(ShortText(node, in: tree), as: .title, .tag)
        case .link where rank(of: .canonical) < .definitive:
            guard tree.attribute(.rel, of: node).equals("canonical") else { return }
            offer(ShortText(value: tree.attribute(.href, of: node)), as: .canonical, .definitive)
        case .script where tree[tree[node].firstChild].isText:
            let type = tree.attribute(.type, of: node)
            guard type.hasPrefix("application/ld"), type.contains("json") else { return }
            LinkedDataReader.read(tree.source(tree[node].firstChild), into: &self)
        default: break
        }
    }

    mutating func set(_ fact: Fact, to value: [UInt8], _ rank: Rank) {
        entries[fact.rawValue] = (value, rank)
    }

    mutating func offer(_ value: borrowing ShortText, as fact: Fact, _ rank: Rank) {
        // A truncated URL would point elsewhere.
        if value.isCut, fact == .canonical || fact == .image { return }
        offer(value.span, as: fact, rank)
    }

    /// Stores a value if it is valid for the fact and outranks the present one.
    mutating func offer(_ value: Bytes, as fact: Fact, _ rank: Rank) {
        guard rank > self.rank(of: fact), !value.isEmpty else { return }
        let cleaned: [UInt8] =
            switch fact {
            case .author: value.authorNames().array
            case .published, .modified:
                value.count > 100 ? [] : PageDate(in: value, isMonthFirst: isMonthFirst)?.text ?? []
            case .language: Self.languageTag(value)
            case .canonical, .image: value.hasPrefix(anyOf: ["data:", "javascript:"]) ? [] : value.array
            default: value.array
            }
        if !cleaned.isEmpty { set(fact, to: cleaned, rank) }
    }

    /// The first tag of a list, with hyphens. Empty unless it has the form of a BCP 47 tag.
    private static func languageTag(_ list: Bytes) -> [UInt8] {
        let tag = list.prefix { $0 != "," && $0 != " " }
        let letters = tag.length { $0.isLetter }
        guard (2...3).contains(letters), tag.count <= 35, !tag.hasPrefix("utf"),
            !tag[orZero: letters].isDigit,
            tag.length(while: { $0.isAlphanumeric || $0 == "-" || $0 == "_" }) == tag.count
        else { return [] }
        return tag.indices.map {
            $0 < letters ? tag[$0].lowercased : tag[$0] == "_" ? UInt8(ascii: "-") : tag[$0]
        }
    }

    private mutating func read(meta node: Node, in tree: PageTree) {
        var attribute = tree.attributes(of: node)
        while attribute.advance() {
            let name = attribute.name
            let isMicrodata = name == .itemprop
            guard isMicrodata || name == .name || name == .property || name == .httpEquiv,
                let (fact, namedRank) = Self.meaning(of: attribute.value)
            else { continue }
            // Microdata may describe any item in the page, such as a review.
            let rank = isMicrodata && fact != .published ? .weak : namedRank
            let isCoauthor = fact == .author && rank == .preferredTag && self.rank(of: .author) == rank
            guard isCoauthor || rank > self.rank(of: fact) else { return }
            let value = ShortText(value: tree.attribute(.content, of: node))
            return isCoauthor ? add(author: value.span.authorNames()) : offer(value, as: fact, rank)
        }
    }

    /// Scholarly pages have one element for each author.
    private mutating func add(author name: Bytes) {
        let authors = self[.author]
        guard !name.isEmpty, authors.count + name.count + 3 <= ShortText.bytesMax,
            name.overlap(with: authors.span) < 100
        else { return }
        set(
            .author, to: authors + Array((name.contains(byte: ",") ? "; " : ", ").utf8) + name.array,
            .preferredTag)
    }

    private static func meaning(of name: Bytes) -> (Fact, Rank)? {
        switch name {
        case "og:title": (.sharedTitle, .preferredTag)
        case "twitter:title": (.sharedTitle, .tag)
        case "dc.title": (.sharedTitle, .weak)
        case "citation_title": (.headline, .tag)
        case "author", "article:author", "og:article:author", "dc.creator", "dcterms.creator",
            "parsely-author", "sailthru.author":
            (.author, .tag)
        case "citation_author": (.author, .preferredTag)
        case "article:published_time", "og:article:published_time", "og:published_time":
            (.published, .preferredTag)
        case "citation_publication_date", "citation_date", "datepublished", "dc.date.issued",
            "dcterms.issued", "dcterms.created", "parsely-pub-date":
            (.published, .tag)
        case "date", "dc.date", "dcterms.date", "sailthru.date", "datecreated": (.published, .weak)
        case "article:modified_time", "og:updated_time", "datemodified": (.modified, .tag)
        case "content-language": (.language, .preferredTag)
        case "og:locale": (.language, .tag)
        case "dc.language": (.language, .weak)
        case "description": (.description, .definitive)
        case "og:description": (.description, .preferredTag)
        case "twitter:description": (.description, .tag)
        case "og:site_name": (.siteName, .definitive)
        case "application-name": (.siteName, .weak)
        case "og:url": (.canonical, .tag)
        case "og:image": (.image, .definitive)
        case "og:image:url", "og:image:secure_url": (.image, .preferredTag)
        case "twitter:image", "twitter:image:src": (.image, .tag)
        // Publishing systems have many names for it, such as "pubdate" and "publish-time".
        default: name.contains("pub") && name.contains(anyOf: ["date", "time"]) ? (.published, .weak) : nil
        }
    }
}

import MocraFastPath

/// What a page has shown about one of its links. The note travels with the request, so that it is
/// stored with the queued URL and with the links that a recrawl replays.
///
/// ```
/// kind | tier | flags | source | profile | base | text, separated by tabs
/// ```
struct LinkNote: LinkAnnotation {
    enum Kind: Int, Sendable {
        case link
        /// A profile knows it as a view of a document.
        case view
        /// A profile knows it as an archive or another list of documents.
        case list
        /// A profile's sitemap, which may account for the documents in its lists.
        case sitemap
        /// Only views link to it, and it recombines known path segments and values.
        case recombined
        /// It has a return address, and others that differ only in theirs have given one text.
        case returning
    }

    /// How far the URL has been put back. Each tier follows all URLs of the earlier ones.
    enum Tier: Int, Sendable {
        case new, unnamed, suspect
        /// Its group is closed. It may be fetched as a further sample.
        case audit
        /// It is left out, unless the samples or the sitemaps have shown that it is needed.
        case last

        /// The priorities of the URLs that were put behind their host's others.
        static let demoted: ClosedRange<Int> = Tier.last.priority...Tier.suspect.priority

        /// From `suspect` on, below that of every page and sitemap that a sitemap lists.
        var priority: Int { -10 - rawValue }
    }

    /// Units: Unicode scalars.
    static let textMax: Int = 40
    private static let stored: RequestNote<String> = RequestNote(.link)
    /// The lowest result of `priority(of:)`.
    static let priorityMin: Int = -7

    var kind: Kind = .link
    var tier: Tier = .new
    /// Whether a link without `nofollow` has a text that no earlier URL of the host had.
    var isNamed: Bool = false
    var isNofollow: Bool = false
    /// Whether the URL is about the page that links to it.
    var isAboutPage: Bool = false
    /// Whether it is a view by a name that the linking page has given, and not by the profile's patterns.
    var isInViewNamespace: Bool = false
    /// The pattern of the page without an item that first led here.
    var source: UInt64?
    /// For a kind that a profile knows, the profile's name and the path of the application's base.
    var profile: String = ""
    var base: String = ""
    var text: String = ""

    init() {}

    init?(_ request: Request) {
        guard let stored = request.notes[Self.stored] else { return nil }
        let parts: [Substring] = stored[...].utf8
            .split(separator: UInt8(ascii: "\t"), omittingEmptySubsequences: false).map(Substring.init)
        guard parts.count == 7, let kind = Int(parts[0]).flatMap(Kind.init),
            let tier = Int(parts[1]).flatMap(Tier.init), let flags = Int(parts[2])
        else { return nil }
        self.kind = kind
        self.tier = tier
        isNamed = flags & 1 != 0
        isNofollow = flags & 2 != 0
        isAboutPage = flags & 4 != 0
        isInViewNamespace = flags & 8 != 0
        source = UInt64(parts[3])
        profile = String(parts[4])
        base = String(parts[5])
        text = String(parts[6])
    }

    func attach(to request: inout Request) {
        let flags: Int = [isInViewNamespace, isAboutPage, isNofollow, isNamed].reduce(0) {
            $0 << 1 | ($1 ? 1 : 0)
        }
        let source: String = source.map { String($0) } ?? ""
        request.notes[Self.stored] =
            "\(kind.rawValue)\t\(tier.rawValue)\t\(flags)\t\(source)\t\(profile)\t\(base)\t\(text)"
    }

    /// Named URLs go first, and then those with fewer parameters.
    func priority(of url: WebURL) -> Int {
        kind == .sitemap ? 0 : -min(3, url.queryPairs.count) - (isNamed ? 0 : 4)
    }

    /// The pattern as a user reads it: the link's text, and the shape of its URL.
    func pattern(of url: WebURL) -> String {
        "\"\(text)\" \(url.patternShape)" + (isNofollow ? " (nofollow)" : "")
    }

    /// Identifies the pattern on the URL's host.
    func patternKey(of url: WebURL) -> UInt64 { pattern(of: url)[...].stableHash ^ url.host.stableHash }

    /// Why `frontier.documents` leaves such a URL out. Nil if it never does.
    func exclusion(of url: WebURL) -> (subject: String, cause: String)? {
        switch kind {
        case .view: ("\(profile) views", "the profile \(profile) knows such URLs as views of documents")
        case .list: ("\(profile) lists", "the site's sitemap has the documents that such pages list")
        case .link where tier == .last: (pattern(of: url), "each sample of this pattern was noindex")
        case .recombined:
            ("links of views \(url.coarseShape)", "only views link to such URLs, which recombine known parts")
        case .returning:
            ("return addresses \(url.patternShape)", "such URLs gave one text, whichever page they return to")
        case .link, .sitemap: nil
        }
    }
}

extension FrontierConfiguration {
    /// Whether likely documents may go before other URLs at all.
    var reordersLinks: Bool { !isStrategySet }
    /// Whether they may do so across levels. With a depth limit, the order decides which pages are within it.
    var ranksLinks: Bool { reordersLinks && maxDepth == nil }
}

// The links and metadata of an HTML page, and the limits on extracting them.
public import MocraFastPath

/// What a crawl needs from one HTML page.
///
/// Shape: links in document order, repeats included, every one absolute and http or https.
public struct PageFacts: Sendable {
    /// The text of the first `title` element outside SVG, white space collapsed; nil when it is missing or
    /// blank.
    public var title: String?
    /// The links of the page.
    public var links: [PageLink]
    /// The serialised URL of the first `link rel=canonical` that parses.
    public var canonical: String?
    /// What relative links were resolved against: the first `base[href]`, or the document's own URL.
    public var baseURL: WebURL
    /// References that are not among `links`: not http or https, not a URL, or too long.
    public var skippedLinks: Int
    /// The `meta` elements with robots directives, in document order.
    public var robots: [PageRobotsMeta]
    /// True when a limit ended the extraction, so that links may be missing.
    public var isTruncated: Bool

    /// Creates the facts of a page, which are empty by default.
    public init(
        title: String? = nil, links: [PageLink] = [], canonical: String? = nil, baseURL: WebURL,
        skippedLinks: Int = 0, robots: [PageRobotsMeta] = [], isTruncated: Bool = false
    ) {
        self.title = title
        self.links = links
        self.canonical = canonical
        self.baseURL = baseURL
        self.skippedLinks = skippedLinks
        self.robots = robots
        self.isTruncated = isTruncated
    }
}

/// A `meta` element whose content has a robots directive, for any crawler.
public struct PageRobotsMeta: Sendable, Equatable {
    /// `robots` for all crawlers, or the name of one, as written.
    public var name: String
    /// The directives, as written.
    public var content: String

    /// An element of that name and content.
    public init(name: String, content: String) {
        self.name = name
        self.content = content
    }
}

/// One reference from a page to a URL.
public struct PageLink: Sendable, Equatable {
    /// The element that made the reference.
    public enum Kind: String, Sendable, CaseIterable {
        case a
        case area
        case iframe
        case frame
        /// `link` with `rel` next or prev.
        case link
        /// `meta http-equiv=refresh` with a URL.
        case metaRefresh
    }

    /// Where the reference points, fragment included.
    public var url: WebURL
    /// The element that made it.
    public var kind: Kind
    /// True when the element's own `rel` names `nofollow`.
    public var nofollow: Bool

    /// A reference to `url`.
    public init(url: WebURL, kind: Kind, nofollow: Bool = false) {
        self.url = url
        self.kind = kind
        self.nofollow = nofollow
    }
}

/// Limits on the extraction from one page. Past a link limit, the links found so far are returned and marked
/// as truncated.
package struct ExtractionLimits: Sendable {
    /// The maximum number of links.
    package var linksMax: Int
    /// The maximum total length of the links' URLs. Each short link expands to include the base URL, so the
    /// page's size alone does not bound memory.
    package var linkBytesMax: Int
    /// The maximum length of the title. A longer one is cut at a character boundary.
    package var titleBytesMax: Int

    /// Creates the default limits, which ordinary pages stay far below.
    package init(
        linksMax: Int = 100_000, linkBytesMax: Int = 32 << 20, titleBytesMax: Int = 1_024
    ) {
        precondition(linksMax >= 0 && linkBytesMax >= 0 && titleBytesMax >= 0, "a limit below nought")
        self.linksMax = linksMax
        self.linkBytesMax = linkBytesMax
        self.titleBytesMax = titleBytesMax
    }
}

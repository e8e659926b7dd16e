public import MocraFastPath
import Synchronization

/// A response, which a step's `parse` borrows.
///
/// Ownership: holds the received buffers until it is destroyed, which is when `parse` returns; copy what you
/// need later.
public struct Response: ~Copyable, Sendable {
    /// The request that led to it, with its `meta`.
    public let request: Request
    /// The depth from a seed URL: 0 for a seed, one more than its page for a link, and unchanged by a
    /// redirect.
    public let depth: Int
    /// The page that had the link; nil for a seed URL.
    public let parent: WebURL?
    /// The URLs that redirected to this one, the first one first.
    public let redirectChain: [WebURL]
    /// How long the fetch took from its start to the end of the body.
    /// Units: milliseconds.
    public let fetchMs: Int
    /// When the response was complete.
    public let fetchedAt: WallClockInstant
    /// Why its URL fails despite the response, as in a redirect loop; nil otherwise.
    public package(set) var failure: FetchFailure?

    /// Whether its step will use `document`. The pass that builds it then also finds the title and links.
    package var expectsTree: Bool = false

    /// Set if it counts as a redirect, because its page only forwards to this URL.
    package var forwardTarget: WebURL?

    package let download: Download
    package let facts = FactsMemory()
    private let robotsPolicy: PageRobotsPolicy

    package init(
        _ download: consuming Download, pending: PendingRequest, depth: Int, fetchMs: Int,
        fetchedAt: WallClockInstant, robotsPolicy: PageRobotsPolicy = .ignoring
    ) {
        self.robotsPolicy = robotsPolicy
        request = pending.request
        parent = pending.parent
        redirectChain = pending.redirectChain
        self.depth = depth
        self.fetchMs = fetchMs
        self.fetchedAt = fetchedAt
        self.download = download
    }

    /// The same fetch with other content.
    package init(_ answer: OwnedAnswer, pending: PendingRequest, replacing other: borrowing Response) {
        self.init(
            Download(answer), pending: pending, depth: other.depth, fetchMs: other.fetchMs,
            fetchedAt: other.fetchedAt, robotsPolicy: other.robotsPolicy)
        expectsTree = other.expectsTree
        forwardTarget = other.forwardTarget
    }
}

extension Response {
    /// The URL that was fetched, without its fragment.
    public var url: WebURL { request.url }
    public var meta: [String: String] { request.meta }
    public var status: Int { download.status }
    package var isHTTP2: Bool { download.isHTTP2 }
    /// Whether a large media body was not downloaded.
    package var isBodySkipped: Bool { download.isBodySkipped }
    /// The size of the decoded body.
    public var bodyBytes: Int { download.bodyBytes }
    /// The size of the head and body as received, before decoding.
    public var wireBytes: Int { download.wireBytes }
    /// Whether the body was cut at `download_config.max_response_size`.
    public var isTruncated: Bool { download.isTruncated }
    public var timing: DownloadTiming { download.timing }
    /// Whether it was fetched or cached.
    public var origin: AnswerOrigin { download.origin }
    /// Nil unless a browser rendered the page. The body is then its DOM, and `json` queries this result.
    public var rendering: RenderResult? { download.rendering }
    public var isSuccess: Bool { (200..<300).contains(status) }

    /// The first field of that name, nil when there is none. Give the name in lower case.
    public borrowing func header(_ name: String) -> String? {
        download.header(name)
    }

    /// Calls `visit` with name and value of each field, in the order received.
    public borrowing func forEachHeader(_ visit: (String, String) -> Void) {
        download.forEachHeader(visit)
    }

    /// Lends the decoded body. Complexity: O(1), or one copy when the body spans several buffers.
    public borrowing func withBody<Result, Failure: Error>(
        _ read: (RawSpan) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try download.withBody(read)
    }

    /// The parsed Content-Type, or nil if it is missing or invalid. Of several, the last valid one counts.
    package var contentType: ContentType? { download.declaredType }

    /// Whether the body is HTML: by its media type, or by its first bytes if that is unknown or XML.
    public var isHTML: Bool { download.isHTML }

    /// The redirect's target, if the status is 301, 302, 303, 307 or 308 and Location is an http or https
    /// URL. Otherwise nil.
    ///
    /// Source: RFC 9110 §15.4. The request's fragment is not inherited, since fragments are never sent.
    public var redirectTarget: WebURL? { writtenRedirectTarget?.foldingSpelling }

    /// Title, links and base of an HTML page, or the links of a Markdown document. A `Refresh` header and
    /// `Link: rel="next"` add a link to a response of any type.
    ///
    /// Complexity: one pass over the body, the first time; then O(1).
    public var page: PageFacts { facts.value { scan.facts } }

    /// As `page`, without resolving each link.
    package var scan: PageScan { facts.scan { scan(at: url) } }

    /// Scans the response as if it had come from this URL.
    func scan(at url: WebURL) -> PageScan {
        let scan = bodyScan(at: url)
        if let target = refreshTarget(at: url) {
            scan.links.prepend(PageLink(url: target, kind: .metaRefresh))
        }
        if let next = writtenHeaderLink("next") { scan.links.prepend(PageLink(url: next, kind: .link)) }
        return scan
    }

    private func bodyScan(at url: WebURL) -> PageScan {
        let type = download.bodyType
        guard type?.isHTML == true else {
            if MarkdownLinks.isMarkdown(type, url: url) {
                return withBody { body in MarkdownLinks.scan(body, url: url, charset: type?.charset) }
            }
            return PageScan(summary: PageFacts(baseURL: url), links: PageLinks(base: url))
        }
        let isXML = type?.isXHTML ?? false
        let built = facts.searched.withLock { $0.html }
        let tree = url != self.url ? nil : expectsTree ? document : built
        if let tree, let scan = HTMLExtractor.scan(tree, isXML: isXML) { return scan }
        return withBody { body in
            HTMLExtractor.scan(body, documentURL: url, charset: type?.charset, isXML: isXML)
        }
    }

    /// The URL in a `Refresh` header, which has the syntax of the `meta` element.
    private func refreshTarget(at url: WebURL) -> WebURL? {
        guard let field = header("refresh") else { return nil }
        let bytes = Array(field.utf8)
        guard let range = RefreshDirective.urlRange(in: bytes.span) else { return nil }
        return Redirects.target(of: String(decoding: bytes[range], as: UTF8.self), from: url)
    }

    /// The page's directives for this crawler, from X-Robots-Tag and meta elements. Empty if
    /// `politeness.robots` is "ignore".
    ///
    /// Complexity: as for `page`, if directives are obeyed.
    public var robots: RobotsDirectives {
        guard robotsPolicy.obeysDirectives else { return RobotsDirectives() }
        var headers: [String] = []
        // The header is rare, but may be repeated.
        if header("x-robots-tag") != nil {
            forEachHeader { name, value in
                if name.lowercased() == "x-robots-tag" { headers.append(value) }
            }
        }
        return robotsPolicy.directives(headers: headers, metas: heading.robots)
    }

    /// The links that the page lets this crawler follow: all, unless its `robots` say otherwise.
    public var followableLinks: [PageLink] {
        allowsAllLinks ? page.links : Array(followable(among: scan.links))
    }

    package func followable(among links: PageLinks) -> PageLinks {
        let robots = robots
        if robotsPolicy.followsAll(robots) { return links }
        return links.filtered { robotsPolicy.follows(isNofollow: $0, robots) }
    }

    /// Whether `followableLinks` has all links of the page.
    package var allowsAllLinks: Bool { robotsPolicy.followsAll(robots) }

    /// The page's title; nil when it has none or is not HTML.
    public var title: String? { heading.title }

    /// Reads `title` and `robots` now, in a pass that ignores links. Links would then take a second pass.
    ///
    /// The pass cannot stop at the title, because a robots `meta` element may follow anywhere.
    package func scanWithoutLinks() {
        let type = download.bodyType
        guard type?.isHTML == true else { return }
        let heading = withBody {
            HTMLExtractor.heading(of: $0, charset: type?.charset, isXML: type?.isXHTML ?? false)
        }
        facts.searched.withLock { $0.heading = heading }
    }

    private var heading: PageHeading {
        if let heading = facts.searched.withLock({ $0.heading }) { return heading }
        let scan = scan
        return (scan.summary.title, scan.summary.robots)
    }

    /// The page as a tree, for selectors.
    ///
    /// Complexity: one pass over the body and a copy of it, the first time; then O(1).
    public var document: HTMLDocument {
        facts.document {
            let type = contentType
            return withBody {
                HTMLDocument(
                    $0, url: url, contentType: type, faults: facts.faults, recordsLinks: !facts.isScanned,
                    storage: download.ownedBody)
            }
        }
    }

    /// What a CSS selector matches on the page: elements, or with `::text` and `::attr(NAME)` at its end
    /// texts and values.
    ///
    /// Errors: a selector that is wrong, or takes too long on this page, matches nothing, and fails the page
    /// once `parse` has returned.
    public func css(_ selector: String) -> HTMLSelection { recorded(document.css(selector)) }

    func recorded(_ selection: HTMLSelection) -> HTMLSelection {
        facts.faults.selectors.record(selection.selector, isMatched: !selection.nodes.isEmpty)
        return selection
    }

    /// The page's links in document order, absolute, repeats included.
    public func links() -> [PageLink] { page.links }
}

/// Caches what has been extracted from a page, so that its title and links share one pass.
package final class FactsMemory: Sendable {
    /// Results that few pages need.
    struct Searched {
        var heading: PageHeading?
        var html: HTMLDocument?
        var json: Result<JSONDocument, ExtractionError>?
        var text: [UInt8]?
        var contents: [String: PageContent] = [:]
        /// The document format detected in a body that was saved to a file.
        var savedFormat: DocumentFormat?
        var savedCopy: SavedFile?
        var converted: Result<ConvertedDocument, ContentError>?
        var faults: ExtractionFaults?
        /// Set once the language has been detected, also if the result is nil.
        var language: String??
    }

    private let memory = Mutex<PageFacts?>(nil)
    private let scanned = Mutex<PageScan?>(nil)
    let searched = Mutex(Searched())

    /// Whether a pass has found the page's links, or its heading in their place.
    var isScanned: Bool { scanned.withLock { $0 != nil } || searched.withLock { $0.heading != nil } }

    /// Returns the cached facts, computing them on first use. `compute` runs outside the lock, so concurrent
    /// callers may compute the same value twice.
    func value(_ compute: () -> PageFacts) -> PageFacts {
        if let known = memory.withLock({ $0 }) { return known }
        let fresh = compute()
        memory.withLock { $0 = fresh }
        return fresh
    }

    /// As `value`.
    func scan(_ make: () -> PageScan) -> PageScan {
        if let known = scanned.withLock({ $0 }) { return known }
        let fresh = make()
        scanned.withLock { $0 = fresh }
        return fresh
    }

    /// As `value`.
    func document(_ make: () -> HTMLDocument) -> HTMLDocument {
        if let known = searched.withLock({ $0.html }) { return known }
        let fresh = make()
        searched.withLock { $0.html = fresh }
        return fresh
    }
}

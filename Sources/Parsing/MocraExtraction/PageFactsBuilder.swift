// HTML's rules for which elements refer to a URL, and for choosing a page's base URL and title.
// A parser feeds it element by element.
import MocraFastPath

/// Collects what a parser reports of one page, and resolves its links at the end of the input.
///
/// References are kept as written until then, since a `base` also governs the links before it.
///
/// Shape: one arena of bytes for all references, so that a page of thousands of links costs a few allocations
/// until they are resolved.
struct PageFactsBuilder {
    private struct Reference {
        var kind: PageLink.Kind
        var nofollow: Bool
        var start: Int
        var end: Int
    }

    private let limits: ExtractionLimits
    private let queryEncoding: URLQueryEncoding
    private let linksExpected: Int
    private var arena: [UInt8] = []
    private var references: [Reference] = []
    private var skippedLinks = 0
    private(set) var isTruncated = false
    private var baseHref: [UInt8]?
    private var canonicals: [Range<Int>] = []
    private var title: [UInt8] = []
    private var titleState = TitleState.awaited
    private var titleNeedsSpace = false
    private var robots: [PageRobotsMeta] = []

    private enum TitleState { case awaited, open, done }

    /// The maximum number of canonical links to try, which bounds the cost of a page full of them.
    private static let canonicalsMax = 8

    /// Limits on the number of robots `meta` elements, and on the size of each. Real pages have one or two.
    private static let robotsMax = 32
    private static let robotsBytesMax = 512

    /// `queryEncoding` is the page's original encoding. Link queries arrive as UTF-8 and are encoded back to
    /// it.
    init(limits: ExtractionLimits, queryEncoding: URLQueryEncoding, linksExpected: Int) {
        self.linksExpected = min(max(16, linksExpected), 2_048)
        self.limits = limits
        self.queryEncoding = queryEncoding
    }

    // MARK: What the parser reports

    /// Adds the `href` of an `a` or `area`, or the `src` of an `iframe` or `frame`.
    mutating func reference(_ kind: PageLink.Kind, to url: Span<UInt8>, rel: Span<UInt8>?) {
        // An empty src shows about:blank (HTML Standard, section 7.3.2.1); an empty href is the page itself.
        if url.isEmpty, kind == .iframe || kind == .frame { return }
        append(kind, url, nofollow: rel?.relations.isNofollow ?? false)
    }

    /// A `link` element.
    mutating func link(rel: Span<UInt8>, href: Span<UInt8>) {
        guard !href.isEmpty else { return }
        let relations = rel.relations
        if relations.isCanonical, canonicals.count < Self.canonicalsMax, fits(href) {
            canonicals.append(store(href))
        }
        if relations.isNeighbour { append(.link, href, nofollow: relations.isNofollow) }
    }

    /// Adds the URL of a `meta http-equiv=refresh` element as a link.
    mutating func meta(httpEquiv: Span<UInt8>, content: Span<UInt8>) {
        guard httpEquiv.equals(ignoringCase: "refresh") else { return }
        guard let range = RefreshDirective.urlRange(in: content) else { return }
        append(.metaRefresh, content.extracting(range), nofollow: false)
    }

    /// Keeps a `meta` element whose content has a robots directive. The crawler's name is not known here, so
    /// any name is accepted, even `description`.
    mutating func meta(name: Span<UInt8>, content: Span<UInt8>) {
        guard robots.count < Self.robotsMax, name.count + content.count <= Self.robotsBytesMax,
            Self.hasRobotsDirective(content)
        else { return }
        robots.append(
            PageRobotsMeta(
                name: String(decoding: Self.copy(name), as: UTF8.self),
                content: String(decoding: Self.copy(content), as: UTF8.self)))
    }

    private static func hasRobotsDirective(_ content: Span<UInt8>) -> Bool {
        // A quick filter: the second letter of every directive is "o" or "n".
        for index in 0..<max(0, content.count - 1) where content[index + 1] | 0x21 == UInt8(ascii: "o") {
            if content.hasPrefix(ignoringCase: "noindex", at: index)
                || content.hasPrefix(ignoringCase: "nofollow", at: index)
                || content.hasPrefix(ignoringCase: "none", at: index)
                || content.hasPrefix(ignoringCase: "unavailable_after", at: index)
            {
                return true
            }
        }
        return false
    }

    /// A `base` element with `href`. The first one decides, even when it turns out not to parse.
    mutating func base(href: Span<UInt8>) {
        guard baseHref == nil else { return }
        baseHref = []
        if fits(href) { baseHref = Self.copy(href) }
    }

    /// The start of a `title` element outside SVG.
    mutating func titleOpened() {
        if titleState == .awaited { titleState = .open }
    }

    /// Text inside the title; ignored elsewhere.
    mutating func text(_ bytes: Span<UInt8>) {
        guard titleState == .open else { return }
        title.reserveCapacity(min(bytes.count, limits.titleBytesMax))
        for index in bytes.indices {
            let byte = bytes[index]
            if ASCII.isWhitespace(byte) {
                titleNeedsSpace = !title.isEmpty
                continue
            }
            // Keep one byte beyond the limit, so that `boundedTitle` can tell whether it cuts a character.
            guard title.count <= limits.titleBytesMax else { return }
            if titleNeedsSpace { title.append(UInt8(ascii: " ")) }
            titleNeedsSpace = false
            title.append(byte)
        }
    }

    /// The end of a `title` element outside SVG.
    mutating func titleClosed() {
        if titleState == .open { titleState = .done }
    }

    /// True while the text of the title is wanted.
    var isTitleOpen: Bool { titleState == .open }

    /// The number of references collected, before they are resolved.
    var referenceCount: Int { references.count }

    // MARK: Result

    var heading: PageHeading { (boundedTitle(), robots) }

    /// Ends the page: determines its base URL, and builds its links and facts within the limits.
    consuming func finish(documentURL: WebURL) -> PageScan {
        var base = documentURL
        if let baseHref, !baseHref.isEmpty,
            let url = try? WebURL(utf8: baseHref.span, base: documentURL, queryEncoding: queryEncoding)
        {
            base = url  // One that does not parse leaves the document's URL (HTML Standard, section 2.4.2).
        }
        var facts = PageFacts(baseURL: base)
        let links = PageLinks(
            base: base, queryEncoding: queryEncoding, arena: arena, capacity: references.count)
        facts.skippedLinks = skippedLinks
        facts.robots = robots
        facts.isTruncated = isTruncated
        var linkBytes = 0
        let baseBytes = base.href.utf8.count
        let bytes = arena.span
        for reference in references {
            let length = links.append(
                reference.start..<reference.end, kind: reference.kind, nofollow: reference.nofollow)
            // A short link costs the length of the base as well, even one like ".." that leaves little of it.
            linkBytes += max(length ?? 0, baseBytes)
            guard linkBytes <= limits.linkBytesMax else {
                if length != nil { links.removeLast() }
                facts.isTruncated = true
                break
            }
            if length == nil { facts.skippedLinks += 1 }
        }
        for range in canonicals where facts.canonical == nil {
            let url = try? WebURL(utf8: bytes.extracting(range), base: base, queryEncoding: queryEncoding)
            facts.canonical = url?.href  // One that does not parse is ignored.
        }
        facts.title = boundedTitle()
        return PageScan(summary: facts, links: links)
    }

    /// The title, cut to its limit at a character boundary.
    private func boundedTitle() -> String? {
        var end = min(title.count, limits.titleBytesMax)
        while end > 0, end < title.count, title[end] & 0xC0 == 0x80 { end -= 1 }
        while end > 0, title[end - 1] == UInt8(ascii: " ") { end -= 1 }
        return end == 0 ? nil : String(decoding: title[..<end], as: UTF8.self)
    }

    private mutating func append(_ kind: PageLink.Kind, _ url: Span<UInt8>, nofollow: Bool) {
        guard fits(url) else {
            skippedLinks += 1
            return
        }
        guard references.count < limits.linksMax else {
            isTruncated = true
            return
        }
        if references.isEmpty {
            // Reserve enough for most pages in one step.
            references.reserveCapacity(linksExpected)
            arena.reserveCapacity(32 * linksExpected)
        }
        let range = store(url)
        references.append(
            Reference(kind: kind, nofollow: nofollow, start: range.lowerBound, end: range.upperBound))
    }

    private func fits(_ url: Span<UInt8>) -> Bool { url.count <= WebURL.lengthBytesMax }

    private mutating func store(_ bytes: Span<UInt8>) -> Range<Int> {
        let start = arena.count
        unsafe bytes.withUnsafeBufferPointer { unsafe arena.append(contentsOf: $0) }
        return start..<arena.count
    }

    private static func copy(_ bytes: Span<UInt8>) -> [UInt8] {
        unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) }
    }
}

extension Span<UInt8> {
    /// What a `rel` attribute says. "previous" is an old name of "prev" (HTML Standard, section 4.6.7.16).
    fileprivate var relations: (isCanonical: Bool, isNeighbour: Bool, isNofollow: Bool) {
        var found = (isCanonical: false, isNeighbour: false, isNofollow: false)
        var end = 0
        while case let start = skippingWhitespace(from: end), start < count {
            end = start + 1
            while end < count, !ASCII.isWhitespace(self[end]) { end += 1 }
            @inline(__always) func isToken(_ token: StaticString) -> Bool {
                end - start == token.utf8CodeUnitCount && hasPrefix(ignoringCase: token, at: start)
            }
            if isToken("canonical") { found.isCanonical = true }
            if isToken("next") || isToken("prev") || isToken("previous") { found.isNeighbour = true }
            if isToken("nofollow") { found.isNofollow = true }
        }
        return found
    }
}

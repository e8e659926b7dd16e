// Maps the elements of sitemaps, RSS, Atom and OPML to entries. `SitemapScanner` tokenises the XML, and
// `SitemapParser` decompresses and decodes it.

/// Turns the tags of one XML file into entries.
///
/// Namespace URIs are ignored, because sites often get them wrong. An element is recognized by its name and
/// its position in the entry. It must have the entry's prefix or none, so `image:loc` is not `loc`.
struct SitemapReader: Sendable {
    private enum Field: Sendable { case location, reserve, date, priority, image }

    /// What is known of the entry being read.
    private struct Open: Sendable {
        var kind: SitemapEntry.Kind
        var name: [UInt8]
        var prefix: [UInt8]
        var depth: Int
        var location: [UInt8] = []
        /// The fallback for a missing location: a nested `loc`, or a feed entry's id.
        var reserve: [UInt8] = []
        /// The `href` of a link in RSS, which counts if no link has text.
        var alternate: [UInt8] = []
        /// The values of `xml:base` for its location, the outermost first.
        var bases: [String]
        /// The name of the last element that began in it.
        var previous: String = ""
        /// Text directly in the entry, since some sites write `<sitemap>URL</sitemap>`.
        var own: [UInt8] = []
        var date: [UInt8] = []
        var priority: [UInt8] = []
        var files: [(location: [UInt8], type: [UInt8])] = []
        var translations: [SitemapEntry.Translation] = []
        var field: Field?
        /// The depth of the element that holds the field.
        var fieldDepth = 0
    }

    private static let smallBytesMax = 128
    /// The limit of the image extension to the sitemap protocol.
    static let filesMax: Int = 1_000

    private static let basesMax: Int = 8
    /// The elements with which a script's error message may precede the XML.
    private static let noticeRoots: Set<String> = ["b", "br", "div", "font", "p", "pre", "span", "table"]
    private static let relationPrefix: String = "http://www.iana.org/assignments/relation/"

    private let limits: SitemapLimits
    private(set) var format: SitemapFormat?
    /// The name of the first element.
    private(set) var root: String?
    private(set) var skipped = 0
    private var depth = 0
    private var entry: Open?
    /// The open elements that have an `xml:base`.
    private var bases: [(depth: Int, reference: String)] = []

    /// Whether the file stops in the middle of an entry.
    var isInEntry: Bool { entry != nil }
    var isInElement: Bool { depth > 0 }

    init(_ limits: SitemapLimits) {
        self.limits = limits
    }

    mutating func take(_ event: SitemapScanner.Event, _ found: (SitemapEntry) -> Void) {
        switch event {
        case .opened(let prefix, let name, let attributes, let isEmpty):
            opened(prefix, name, attributes, found)
            if isEmpty { closed(prefix, name, found) }
        case .closed(let prefix, let name): closed(prefix, name, found)
        case .text(let bytes): if format == .opml { strayOutline(in: bytes, found) } else { text(bytes) }
        }
    }

    /// Ends the input. An unclosed entry is skipped, because its URL may be truncated.
    mutating func finish() {
        if entry != nil { skipped += 1 }
    }

    // MARK: Tags

    private mutating func opened(
        _ prefix: [UInt8], _ name: [UInt8], _ attributes: SitemapScanner.Attributes,
        _ found: (SitemapEntry) -> Void
    ) {
        let text = String(decoding: name, as: UTF8.self)
        if format == nil {
            format = Self.format(ofRoot: text)
            root = text
        } else if format == .unknown, Self.noticeRoots.contains(root ?? ""),
            ["rss", "rdf", "feed", "opml", "urlset", "sitemapindex"].contains(text)
        {
            (format, root, depth) = (Self.format(ofRoot: text), text, 0)
        }
        depth += 1
        while let last = bases.last, last.depth >= depth { bases.removeLast() }
        if let base = attributes.base, bases.count < Self.basesMax,
            bases.reduce(base.count, { $0 + $1.reference.utf8.count }) <= limits.locationBytesMax
        {
            bases.append((depth, Self.trimmed(base)))
        }
        if format == .opml {
            if text == "outline" { outline(attributes, found) }
        } else if let kind = kind(ofEntry: text), entry == nil || prefix == entry?.prefix {
            // Entries do not nest, so an entry that is still open lacks its end tag.
            close(found)
            entry = Open(kind: kind, name: name, prefix: prefix, depth: depth, bases: bases.map(\.reference))
            if format == .rss, let about = attributes.about { entry?.reserve = about }
        } else if var open = entry.take() {
            begin(text, prefix, attributes, in: &open)
            entry = open
        }
    }

    /// An outline without a URL is a folder.
    private mutating func outline(_ attributes: SitemapScanner.Attributes, _ found: (SitemapEntry) -> Void) {
        let locations = [attributes.xmlURL, attributes.htmlURL, attributes.url].map { Self.trimmed($0 ?? []) }
        guard let index = locations.firstIndex(where: { !$0.isEmpty }) else { return }
        guard locations[index].utf8.count <= limits.locationBytesMax else {
            skipped += 1
            return
        }
        let kind: SitemapEntry.Kind = index == 0 ? .sitemap : .page
        found(SitemapEntry(kind: kind, location: locations[index], bases: bases.map(\.reference)))
    }

    /// Unescaped HTML in an attribute ends an outline's tag early, so that the later attributes are text.
    private mutating func strayOutline(in text: [UInt8], _ found: (SitemapEntry) -> Void) {
        let parts = text.split(separator: UInt8(ascii: "\""), omittingEmptySubsequences: false)
        for (name, value) in zip(parts, parts.dropFirst())
        where name.suffix(7).map(ASCII.lowercased).elementsEqual("xmlurl=".utf8) {
            outline(SitemapScanner.Attributes(xmlURL: Array(value)), found)
        }
    }

    private mutating func begin(
        _ name: String, _ prefix: [UInt8], _ attributes: SitemapScanner.Attributes, in open: inout Open
    ) {
        let isOwn = prefix == open.prefix || prefix.isEmpty
        let isDirect = depth == open.depth + 1
        var field: Field?
        switch (format, name) {
        case (.atom, "link") where isOwn && isDirect, (.rss, "link") where isDirect:
            var relation = Self.trimmed(attributes.rel ?? Array("alternate".utf8)).lowercased()[...]
            if relation.hasPrefix(Self.relationPrefix) { relation.removeFirst(Self.relationPrefix.count) }
            if relation == "enclosure" { Self.add(attributes.href, attributes.type, to: &open) }
            if format == .rss, isOwn, relation != "enclosure", open.location.isEmpty { field = .location }
            guard relation == "alternate", open.location.isEmpty else { break }
            if let href = attributes.href {
                if format == .atom { keep(href, in: &open.location) }
                if format == .rss, open.alternate.isEmpty { keep(href, in: &open.alternate) }
            } else if isOwn {
                field = .location
            }
            open.bases = bases.map(\.reference)
        case (.sitemap, "link") where open.translations.count < limits.translationsMax:
            guard let href = attributes.href, href.count <= limits.locationBytesMax,
                let language = attributes.hreflang
            else { break }
            open.translations.append(
                SitemapEntry.Translation(
                    location: Self.trimmed(href), rel: Self.trimmed(attributes.rel ?? []),
                    language: Self.trimmed(language)))
        case (.rss, "enclosure"): Self.add(attributes.url, attributes.type, to: &open)
        case (.rss, "content"), (.atom, "content"):
            // The element of Media RSS.
            if !isOwn { Self.add(attributes.url, attributes.type, to: &open) }
        case (.sitemap, "loc")
        where !isOwn && (prefix.elementsEqual("image".utf8) || open.previous == "image"):
            if open.files.count < Self.filesMax { field = .image }
            Self.add([], Array("image/*".utf8), to: &open)
        case (.atom, "updated") where isOwn && isDirect:
            open.date = []
            field = .date
        case (.atom, "published") where isOwn && isDirect && open.date.isEmpty: field = .date
        case (.atom, "id") where isOwn && isDirect && open.reserve.isEmpty: field = .reserve
        case (.rss, "guid") where isOwn && isDirect:
            let isPermanent = attributes.isPermaLink.map { !$0.span.equals(ignoringCase: "false") } ?? true
            if isPermanent, open.reserve.isEmpty { field = .reserve }
        case (.rss, "pubdate"), (.rss, "date"): if isDirect, open.date.isEmpty { field = .date }
        case (.sitemap, "loc") where isOwn:
            if isDirect, open.location.isEmpty { field = .location }
            if !isDirect, open.reserve.isEmpty { field = .reserve }
        case (.sitemap, "lastmod") where isOwn && isDirect && open.date.isEmpty: field = .date
        case (.sitemap, "priority") where isOwn && isDirect && open.priority.isEmpty: field = .priority
        default: break
        }
        // Assign even nil. Fields have no child elements, so a field that is still open lacks its end tag.
        open.field = field
        open.fieldDepth = depth
        open.previous = name
    }

    private static func add(_ location: [UInt8]?, _ type: [UInt8]?, to open: inout Open) {
        guard let location, open.files.count < filesMax else { return }
        open.files.append((location, Array((type ?? []).prefix(smallBytesMax))))
    }

    private mutating func closed(_ prefix: [UInt8], _ name: [UInt8], _ found: (SitemapEntry) -> Void) {
        if let open = entry {
            if open.name == name, open.prefix == prefix {
                depth = open.depth - 1
                return close(found)
            }
            if depth <= open.fieldDepth { entry?.field = nil }
        }
        // A stray end tag must not take the depth below that of the open entry, or below 0.
        depth = max(depth - 1, entry.map { $0.depth } ?? 0)
    }

    private static func format(ofRoot name: String) -> SitemapFormat {
        switch name {
        // A file that starts with an entry is a sitemap without its root element.
        case "urlset", "sitemapindex", "url", "sitemap": .sitemap
        case "rss", "rdf", "channel": .rss
        case "feed": .atom
        case "opml": .opml
        default: .unknown
        }
    }

    private func kind(ofEntry name: String) -> SitemapEntry.Kind? {
        switch (format, name) {
        case (.sitemap, "url"), (.rss, "item"), (.atom, "entry"): .page
        case (.sitemap, "sitemap"): .sitemap
        default: nil
        }
    }

    // MARK: Text

    private mutating func text(_ bytes: [UInt8]) {
        guard var open = entry.take() else { return }
        switch open.field {
        case .location: keep(bytes, in: &open.location)
        case .reserve: keep(bytes, in: &open.reserve)
        case .date: Self.keepSmall(bytes, in: &open.date)
        case .priority: Self.keepSmall(bytes, in: &open.priority)
        case .image: keep(bytes, in: &open.files[open.files.count - 1].location)
        case nil:
            if depth == open.depth, format == .sitemap { keep(bytes, in: &open.own) }
        }
        entry = open
    }

    /// Appends without leading white space. Keeps one byte beyond the limit to mark an overlong location.
    private func keep(_ bytes: [UInt8], in target: inout [UInt8]) {
        let fresh = target.isEmpty ? bytes.drop { ASCII.isWhitespace($0) } : bytes[...]
        target += fresh.prefix(limits.locationBytesMax + 1 - target.count)
    }

    private static func keepSmall(_ bytes: [UInt8], in target: inout [UInt8]) {
        target += bytes.prefix(smallBytesMax - target.count)
    }

    // MARK: The end of an entry

    private mutating func close(_ found: (SitemapEntry) -> Void) {
        guard let open = entry.take() else { return }
        // A feed's ids are often opaque.
        let hasReserve =
            format == .sitemap || SitemapEntry.isHTTP(open.reserve)
            || open.reserve.contains(UInt8(ascii: "/")) && !open.reserve.contains(UInt8(ascii: ":"))
        var location: String = Self.trimmed(open.location)
        if location.isEmpty { location = Self.trimmed(open.alternate) }
        if location.isEmpty, hasReserve { location = Self.trimmed(open.reserve) }
        if location.isEmpty { location = Self.trimmed(open.own) }
        let bytesMax = limits.locationBytesMax
        let files = open.files.map {
            SitemapEntry.File(location: Self.trimmed($0.location), type: Self.trimmed($0.type))
        }
        .filter { (1...bytesMax).contains($0.location.utf8.count) }
        // A podcast's episode may have no page.
        guard location.utf8.count <= bytesMax, !location.isEmpty || format != .sitemap && !files.isEmpty
        else {
            skipped += 1
            return
        }
        let weight = open.priority.isEmpty ? nil : Double(Self.trimmed(open.priority))
        found(
            SitemapEntry(
                kind: open.kind, location: location,
                lastModified: CalendarDate.parse(Self.trimmed(open.date)),
                priority: weight.flatMap { (0...1).contains($0) ? $0 : nil }, files: files,
                translations: open.translations, bases: open.bases))
    }

    private static func trimmed(_ bytes: [UInt8]) -> String {
        String(String(decoding: bytes, as: UTF8.self)[...].trimmed)
    }
}

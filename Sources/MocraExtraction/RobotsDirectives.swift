// Parses noindex, nofollow and unavailable_after from X-Robots-Tag and meta elements.
// `PageRobotsPolicy` decides how a crawl applies them.

/// The robots directives of one page for one crawler.
///
/// Fields and meta elements that address the crawler, or all crawlers, add up: what one of them forbids,
/// another cannot allow. What is not known means nothing.
///
/// Source: the Robots Exclusion Protocol's page level as the large search engines document it; no RFC has it.
public struct RobotsDirectives: Sendable, Equatable {
    /// The page must not be indexed, so it yields no item.
    public var noindex = false
    /// The page's links are not to be followed.
    public var nofollow = false
    /// From this time on, the page is treated as `noindex`.
    public var unavailableAfter: WallClockInstant?

    /// Creates directives that forbid nothing.
    public init() {}

    /// Whether the page must not be indexed at `moment`.
    public func forbidsIndexing(at moment: WallClockInstant) -> Bool {
        if noindex { return true }
        return unavailableAfter.map { moment >= $0 } ?? false
    }

    // MARK: Reading

    /// Bytes of one field or attribute that are read.
    static let bytesMax = 4_096

    /// Adds the value of an X-Robots-Tag field.
    ///
    /// A name and a colon in front address one crawler: `mocra: noindex, nofollow, otherbot: none`. They hold
    /// up to the next name.
    package mutating func add(header value: String, productToken: String) {
        var isAddressed = true
        var rest = Self.bounded(value)
        while let segment = Self.nextSegment(&rest) {
            var text = segment
            if let (name, value) = Self.name(in: text), !Self.isDirectiveWithValue(name) {
                isAddressed = Self.isProduct(name, productToken) || name == "*"
                text = value
            }
            if isAddressed { add(text, rest: &rest) }
        }
    }

    /// Adds a `meta` element with that name and content.
    package mutating func add(metaNamed name: String, content: String, productToken: String) {
        guard Self.isProduct(name[...], "robots") || Self.isProduct(name[...], productToken) else { return }
        var rest = Self.bounded(content)
        while let segment = Self.nextSegment(&rest) { add(segment, rest: &rest) }
    }

    /// Adds what stands between two commas; a date may reach into what follows.
    private mutating func add(_ segment: Substring, rest: inout Substring) {
        if let (name, value) = Self.name(in: segment) {
            guard name == "unavailable_after" else { return }
            var date = CalendarDate.parse(value)
            if date == nil, let comma = Self.dateWithComma(value, rest) {
                date = comma.date
                rest = comma.rest
            }
            // One that cannot be read says nothing.
            if let date { unavailableAfter = min(unavailableAfter ?? date, date) }
            return
        }
        // Commas separate; people write spaces and semicolons as well.
        for word in segment.split(whereSeparator: { $0 == " " || $0 == "\t" || $0 == ";" || $0.isNewline }) {
            switch word {
            case "noindex": noindex = true
            case "nofollow": nofollow = true
            case "none": (noindex, nofollow) = (true, true)
            default: break
            }
        }
    }

    // MARK: Text

    /// In lower case. What lies beyond the bound is not read.
    private static func bounded(_ text: String) -> Substring {
        String(decoding: text.utf8.prefix(bytesMax), as: UTF8.self).lowercased()[...]
    }

    /// Takes the text up to the next comma; nil at the end.
    private static func nextSegment(_ rest: inout Substring) -> Substring? {
        guard !rest.isEmpty else { return nil }
        let end = rest.firstIndex(of: ",") ?? rest.endIndex
        let segment = rest[..<end]
        rest = end == rest.endIndex ? rest[end...] : rest[rest.index(after: end)...]
        return segment.trimmed
    }

    /// What stands before and behind a colon, if the former is one word.
    private static func name(in segment: Substring) -> (name: Substring, value: Substring)? {
        guard let colon = segment.firstIndex(of: ":") else { return nil }
        let name = segment[..<colon].trimmed
        guard !name.isEmpty, !name.contains(where: { $0 == " " || $0 == "\t" }) else { return nil }
        return (name, segment[segment.index(after: colon)...].trimmed)
    }

    private static func isDirectiveWithValue(_ name: Substring) -> Bool {
        name == "unavailable_after" || name.hasPrefix("max-")
    }

    /// A name in lower case, with or without a version behind a slash.
    private static func isProduct(_ name: Substring, _ token: String) -> Bool {
        let bare = name.prefix { $0 != "/" }.trimmed
        return !bare.isEmpty && bare.lowercased() == token.lowercased()
    }

    /// `Sunday, 06-Nov-94 …` has a comma of its own.
    private static func dateWithComma(
        _ day: Substring, _ rest: Substring
    ) -> (date: WallClockInstant, rest: Substring)? {
        var behind = rest
        guard let more = nextSegment(&behind), let date = CalendarDate.parse(day + ", " + more) else {
            return nil
        }
        return (date, behind)
    }
}

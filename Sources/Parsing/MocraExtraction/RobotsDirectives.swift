// Parses noindex, nofollow and unavailable_after from X-Robots-Tag and meta elements.
// `PageRobotsPolicy` decides how a crawl applies them.

/// The robots directives of one page for one crawler.
///
/// Header fields and meta elements for this crawler or for all crawlers accumulate: none can lift another's
/// restriction. Unknown directives are ignored.
///
/// Source: the large search engines' documentation of page-level robots rules. No RFC defines them.
public struct RobotsDirectives: Sendable, Equatable {
    /// The page must not be indexed, so it yields no item.
    public var noindex = false
    /// The page's links are not to be followed.
    public var nofollow = false
    /// From this time on, the page is treated as `noindex`.
    public var unavailableAfter: WallClockInstant?
    /// An image must not be indexed.
    package private(set) var noimageindex: Bool = false
    /// Those of `noai` and `noimageai` that it has. Only a crawl with a purpose obeys them.
    package private(set) var aiRefusals: [String] = []

    /// Creates directives that forbid nothing.
    public init() {}

    /// Whether the page must not be indexed at `moment`.
    public func forbidsIndexing(at moment: WallClockInstant) -> Bool {
        if noindex { return true }
        return unavailableAfter.map { moment >= $0 } ?? false
    }

    // MARK: Reading

    /// The most bytes to read of one field or attribute.
    static let bytesMax = 4_096

    /// Adds the value of an X-Robots-Tag field.
    ///
    /// A `name:` prefix addresses one crawler, up to the next prefix: `mocra: noindex, nofollow, otherbot:
    /// none`.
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

    /// Adds one comma-separated segment. A date that contains a comma also consumes the next segment.
    private mutating func add(_ segment: Substring, rest: inout Substring) {
        if let (name, value) = Self.name(in: segment) {
            guard name == "unavailable_after" else { return }
            var date = CalendarDate.parse(value)
            if date == nil, let comma = Self.dateWithComma(value, rest) {
                date = comma.date
                rest = comma.rest
            }
            // An invalid date is ignored.
            if let date { unavailableAfter = min(unavailableAfter ?? date, date) }
            return
        }
        // The separator is a comma, but pages also use spaces and semicolons.
        for word in segment.split(whereSeparator: { $0 == " " || $0 == "\t" || $0 == ";" || $0.isNewline }) {
            switch word {
            case "noindex": noindex = true
            case "nofollow": nofollow = true
            case "noimageindex": noimageindex = true
            case "none": (noindex, nofollow) = (true, true)
            case "noai", "noimageai":
                if !aiRefusals.contains(String(word)) { aiRefusals.append(String(word)) }
            default: break
            }
        }
    }

    // MARK: Text

    /// The first `bytesMax` bytes, in lower case.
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

    /// Splits `name: value`. Nil unless the name is one word.
    private static func name(in segment: Substring) -> (name: Substring, value: Substring)? {
        guard let colon = segment.firstIndex(of: ":") else { return nil }
        let name = segment[..<colon].trimmed
        guard !name.isEmpty, !name.contains(where: { $0 == " " || $0 == "\t" }) else { return nil }
        return (name, segment[segment.index(after: colon)...].trimmed)
    }

    private static func isDirectiveWithValue(_ name: Substring) -> Bool {
        name == "unavailable_after" || name.hasPrefix("max-")
    }

    /// Whether the name equals the token, ignoring case and any version after a slash.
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

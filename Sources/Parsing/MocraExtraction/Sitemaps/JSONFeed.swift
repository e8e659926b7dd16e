/// Reads the entries of a JSON Feed as its bytes arrive. It only matches brackets and quotes, and keeps
/// nothing but the current entry's URLs and dates.
///
/// Source: jsonfeed.org/version/1.1.
package struct JSONFeed: Sendable {
    enum Item {
        case entry(SitemapEntry)
        /// It has neither a usable URL nor a file.
        case unusable
    }

    /// How many arrays and objects enclose a value.
    private enum Depth {
        static let feed: Int = 1
        static let items: Int = 2
        static let item: Int = 3
        static let attachments: Int = 4
        static let attachment: Int = 5
    }

    private static let itemMembers: Set<String> = [
        "id", "url", "external_url", "date_modified", "date_published",
    ]
    private static let element: String = "[]"
    private static let quote: UInt8 = UInt8(ascii: "\"")
    private static let backslash: UInt8 = UInt8(ascii: "\\")

    /// Whether the text is known to be a feed. Until then, its entries are passed over.
    private(set) var isFeed: Bool
    private let valueBytesMax: Int
    private var depth: Int = 0
    /// For the outer containers, `element` or the current member's name, which is nil until it has been read.
    private var path: [String?] = []
    /// The open string as it is written. Nil between strings.
    private var literal: [UInt8]?
    private var isEscaped: Bool = false
    /// Nil between items.
    private var item: [String: String]?
    private var attachment: [String: String] = [:]
    private var files: [SitemapEntry.File] = []

    init(_ limits: SitemapLimits, isFeed: Bool) {
        valueBytesMax = limits.locationBytesMax
        self.isFeed = isFeed
    }

    /// Whether a body is a feed, wherever its `version` is.
    package static func isFeed(_ body: Span<UInt8>, declaredAs type: ContentType?) -> Bool {
        let start = body.skippingWhitespace(from: body.hasPrefix(ignoringCase: "\u{FEFF}") ? 3 : 0)
        guard body.hasPrefix(ignoringCase: "{", at: start) else { return false }
        if type?.essence == "application/feed+json" { return true }
        guard body.contains(ignoringCase: "jsonfeed.org") else { return false }
        var feed = JSONFeed(SitemapLimits(), isFeed: false)
        for index in start..<body.count {
            _ = feed.read(body[index])
            if feed.isFeed { return true }
        }
        return false
    }

    /// Whether the text so far ends within the feed.
    var isCut: Bool { depth > 0 }

    /// Returns the item that the byte completes.
    mutating func read(_ byte: UInt8) -> Item? {
        if literal != nil {
            readString(byte)
            return nil
        }
        if ASCII.isWhitespace(byte) { return nil }
        var finished: Item?
        if depth == Depth.items, isInItems {
            if byte == UInt8(ascii: ",") || byte == UInt8(ascii: "]") {
                finished = finishItem()
            } else if item == nil {
                item = [:]
            }
        }
        switch byte {
        case Self.quote: literal = []
        case UInt8(ascii: "{"), UInt8(ascii: "["):
            depth += 1
            if depth <= Depth.attachment { path.append(byte == UInt8(ascii: "[") ? Self.element : nil) }
        case UInt8(ascii: "}"), UInt8(ascii: "]"):
            if depth == Depth.attachment { finishAttachment() }
            if depth == path.count { _ = path.popLast() }
            depth = max(0, depth - 1)
        case UInt8(ascii: ","):
            if depth > 0, depth == path.count, path[depth - 1] != Self.element { path[depth - 1] = nil }
        default: break
        }
        return finished
    }

    private var isInItems: Bool { isFeed && path[0] == "items" && path[1] == Self.element }

    private mutating func readString(_ byte: UInt8) {
        guard byte == Self.quote, !isEscaped else {
            isEscaped = !isEscaped && byte == Self.backslash
            // An escape takes up to six bytes for one.
            if literal?.count ?? 0 <= 6 * valueBytesMax { literal?.append(byte) }
            return
        }
        guard let bytes = literal.take(), depth > 0, depth == path.count else { return }
        guard let name = path[depth - 1] else {
            path[depth - 1] = value(of: bytes).flatMap { $0 == Self.element ? nil : $0 } ?? ""
            return
        }
        switch depth {
        case Depth.feed where name == "version":
            if value(of: bytes)?.lowercased().contains("jsonfeed.org/version") == true { isFeed = true }
        case Depth.item where isInItems && Self.itemMembers.contains(name):
            let text: String? = value(of: bytes)
            item?[name] = text
        case Depth.attachment where isInItems && path[Depth.items] == "attachments":
            if name == "url" || name == "mime_type" { attachment[name] = value(of: bytes) }
        default: break
        }
    }

    /// Nil if the string is empty, too long or invalid.
    private func value(of literal: [UInt8]) -> String? {
        guard literal.count <= 6 * valueBytesMax else { return nil }
        let written = String(decoding: literal, as: UTF8.self)
        let text: String? =
            literal.contains(Self.backslash) ? try? JSONDocument("\"\(written)\"").root.text : written
        guard let trimmed = text?[...].trimmed, (1...valueBytesMax).contains(trimmed.utf8.count) else {
            return nil
        }
        return String(trimmed)
    }

    private mutating func finishAttachment() {
        let members = exchange(&attachment, with: [:])
        guard let url = members["url"], files.count < SitemapReader.filesMax else { return }
        files.append(SitemapEntry.File(location: url, type: members["mime_type"] ?? ""))
    }

    private mutating func finishItem() -> Item? {
        guard let members = item.take() else { return nil }
        let files = exchange(&files, with: [])
        let id: String? = members["id"].flatMap { SitemapEntry.isHTTP(Array($0.utf8)) ? $0 : nil }
        let location: String? = members["url"] ?? members["external_url"] ?? id
        guard location != nil || !files.isEmpty else { return .unusable }
        let date: String = members["date_modified"] ?? members["date_published"] ?? ""
        return .entry(
            SitemapEntry(
                kind: .page, location: location ?? "", lastModified: CalendarDate.parse(date), files: files))
    }
}

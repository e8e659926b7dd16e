/// Reads the entries of a sitemap, a feed or OPML that someone has supplied. Unlike `SitemapParser`, it has
/// no limit on their number, and does not decompress.
package struct XMLList: Sendable {
    /// Enough for a declaration, a style sheet and a licence comment.
    package static let headBytes: Int = 8 << 10

    private var decoder: SitemapDecoder = SitemapDecoder()
    private var scanner: SitemapScanner
    private var reader: SitemapReader

    package init() {
        let limits = SitemapLimits()
        scanner = SitemapScanner(valueBytesMax: limits.locationBytesMax + 1)
        reader = SitemapReader(limits)
    }

    /// The root element of the XML or HTML that starts with these bytes, and what it lists. Nil for other
    /// text, including a URL in angle brackets.
    package static func root(of head: some Collection<UInt8>) -> (name: String, format: SitemapFormat)? {
        let bytes = Array(head.prefix(headBytes))
        var (decoder, text) = (SitemapDecoder(), [UInt8]())
        decoder.feed(bytes.span, into: &text)
        decoder.finish(into: &text)
        guard text.first(where: { !ASCII.isWhitespace($0) }) == UInt8(ascii: "<") else { return nil }
        var list = XMLList()
        for byte in text where list.reader.root == nil { list.scan(byte) { _ in } }
        guard let name = list.reader.root, !name.isEmpty, !name.utf8.contains(UInt8(ascii: ".")),
            let format = list.reader.format
        else { return nil }
        return (name, format)
    }

    /// The entries without a usable location so far.
    package var skipped: Int { reader.skipped }

    /// Whether the text so far ends before its root element does.
    package var isCut: Bool { scanner.isInMarkup || reader.isInElement }

    /// The entries that these bytes complete.
    package mutating func read(_ bytes: [UInt8], isLast: Bool) -> [SitemapEntry] {
        var (text, entries) = ([UInt8](), [SitemapEntry]())
        decoder.feed(bytes.span, into: &text)
        if isLast { decoder.finish(into: &text) }
        for byte in text { scan(byte) { entries.append($0) } }
        return entries
    }

    private mutating func scan(_ byte: UInt8, _ found: (SitemapEntry) -> Void) {
        var events: [SitemapScanner.Event] = []
        scanner.feed(byte) { events.append($0) }
        for event in events { reader.take(event, found) }
    }
}

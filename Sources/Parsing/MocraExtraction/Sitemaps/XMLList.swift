/// Reads the entries of a sitemap, a feed, OPML or bookmarks that someone has supplied. Unlike
/// `SitemapParser`, it has no limit on their number, and does not decompress.
package struct XMLList: Sendable {
    /// Enough for a declaration, a style sheet and a licence comment.
    package static let headBytes: Int = 8 << 10

    private var decoder: SitemapDecoder = SitemapDecoder()
    private var scanner: SitemapScanner
    private var reader: SitemapReader
    /// Takes the place of `reader`.
    private var bookmarks: BookmarkReader?

    /// - Parameter head: The start of the file, which `read` must get too.
    package init(head: [UInt8]) {
        let limits = SitemapLimits()
        scanner = SitemapScanner(valueBytesMax: limits.locationBytesMax + 1)
        reader = SitemapReader(limits)
        bookmarks = BookmarkReader(head: Array(head.prefix(Self.headBytes)), limits)
    }

    /// The root element of the XML or HTML that starts with these bytes, and whether it is a list. Nil
    /// for other text, including a URL in angle brackets.
    package static func root(of head: some Collection<UInt8>) -> (name: String, isList: Bool)? {
        let bytes = Array(head.prefix(headBytes))
        var (decoder, text) = (SitemapDecoder(), [UInt8]())
        decoder.feed(bytes.span, into: &text)
        decoder.finish(into: &text)
        guard text.first(where: { !ASCII.isWhitespace($0) }) == UInt8(ascii: "<") else { return nil }
        let list = XMLList(head: bytes)
        var (scanner, reader) = (list.scanner, list.reader)
        scanner.feed(text.span) { if reader.root == nil { reader.take($0) { _ in } } }
        guard let name = reader.root, !name.isEmpty, !name.utf8.contains(UInt8(ascii: ".")),
            let format = reader.format
        else { return nil }
        return (name, format != .unknown || list.bookmarks != nil)
    }

    /// The entries without a usable location so far.
    package var skipped: Int { bookmarks?.skipped ?? reader.skipped }

    /// Whether the text so far ends before its root element does.
    package var isCut: Bool { scanner.isInMarkup || bookmarks?.isInFolder ?? reader.isInElement }

    /// The entries that these bytes complete.
    package mutating func read(_ bytes: [UInt8], isLast: Bool) -> [SitemapEntry] {
        var (text, entries) = ([UInt8](), [SitemapEntry]())
        decoder.feed(bytes.span, into: &text)
        if isLast { decoder.finish(into: &text) }
        if bookmarks == nil {
            scanner.feed(text.span) { reader.take($0) { entries.append($0) } }
        } else {
            scanner.feed(text.span) { bookmarks?.take($0) { entries.append($0) } }
        }
        return entries
    }
}

import MocraFastPath

/// The hyperlinks of an HTML page, for its item.
///
/// Shape: `[{"url": …, "text": …, "rel": […]}]`, in document order and with repeats.
struct Outlinks: JSONRepresentable {
    private struct Link: Sendable {
        let url: String
        let text: String
        let rel: [String]
    }

    /// An unclosed `a` element can hold the rest of its page. Units: Unicode scalars.
    private static let textLengthMax: Int = 1_000

    private var links: [Link] = []

    init(of response: borrowing Response, _ output: inout NodeOutput) {
        let document = response.document
        let limits = ExtractionLimits()
        var bytes = 0
        var isTruncated = false
        for element in document.css("a[href], area[href]").nodes {
            guard let url = element["href"].flatMap({ document.resolve($0) }) else { continue }
            let rel = element["rel"] ?? ""
            let link = Link(
                url: url.withoutCredentials.href, text: Self.text(of: element),
                rel: rel.lowercased().split(whereSeparator: \.isWhitespace).map(String.init))
            bytes += link.url.utf8.count + link.text.utf8.count + rel.utf8.count
            isTruncated = links.count == limits.linksMax || bytes > limits.linkBytesMax
            if isTruncated { break }
            links.append(link)
        }
        guard response.takeExtractionFault() != nil || isTruncated else { return }
        output.warn(
            CrawlWarning("outlinks_incomplete", example: response.url.href))
    }

    /// The anchor text. For an `area` or a linked image, it is the `alt` text.
    private static func text(of element: HTMLNode) -> String {
        var text = element.meteredText
        if text.isEmpty, let alt = element["alt"] ?? element.css("img[alt]").nodes.first?["alt"] {
            text = alt.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        }
        return text.utf8.count <= textLengthMax ? text : String(text.unicodeScalars.prefix(textLengthMax))
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginArray()
        for link in links {
            writer.beginObject()
            writer.field("url", link.url)
            writer.field("text", link.text)
            writer.field("rel", link.rel)
            writer.endObject()
        }
        writer.endArray()
    }
}

internal import CMocraHTML
internal import MocraContent
import MocraFastPath

extension HTMLDocument {
    /// The page's own markup for callers who run selectors on it: elements keep their names and attributes,
    /// and references become absolute. Scripts, styles, frames and event handlers are left out.
    ///
    /// Complexity: linear in the page.
    package func filteredHTML(wholePage: Bool, tags: TagFilter) -> PageContent {
        var keep = wholePage ? [UInt8](repeating: 1, count: nodeCount) : contentSelection().mask
        tags.apply(to: &keep, in: self)
        var writer = MarkupWriter(document: self, keep: keep)
        writer.write()
        var content = PageContent(body: String(decoding: writer.bytes, as: UTF8.self))
        content.isTruncated = unsafe writer.bytes.count >= textBytesMax || tree.pointee.is_cut
        content.lettersLeftOut = wholePage ? 0 : contentSelection().lettersLeftOut
        return content
    }
}

private struct MarkupWriter {
    private static let omitted: Set<String> = [
        "head", "script", "style", "noscript", "template", "iframe", "frame", "frameset", "object", "embed",
        "applet", "base", "link", "meta", "svg", "noembed", "noframes", "xmp", "plaintext",
    ]
    private static let references: Set<String> = [
        "href", "src", "action", "formaction", "poster", "cite", "xlink:href",
    ]

    private let document: HTMLDocument
    private let keep: [UInt8]
    private let resolver: LinkResolver
    private(set) var bytes: [UInt8] = []

    init(document: HTMLDocument, keep: [UInt8]) {
        (self.document, self.keep) = (document, keep)
        resolver = LinkResolver(base: document.baseURL, queryEncoding: document.queryEncoding)
    }

    mutating func write() {
        // The elements that are open. One whose tags are not written has no name.
        var open: [(number: UInt32, name: String?)] = []
        var number = document.node(0).first_child
        while number != 0, bytes.count < document.textBytesMax {
            let (node, element) = (document.node(number), HTMLNode(document: document, number: number))
            while let last = open.last, last.number != node.parent { close(open.removeLast().name) }
            let name = node.is_text ? "" : element.name
            guard keep[Int(number)] != 0, !Self.omitted.contains(name) else {
                number = document.node(skipping: number)
                continue
            }
            if node.is_text {
                escape(element.decodedText(node))
            } else if Self.isPlain(name) {
                writeTag(name, of: number)
                let traits = UInt32(mocra_html_element_traits(mocra_html_element(UInt32(node.element))))
                open.append((number, traits & MOCRA_HTML_EMPTY.rawValue == 0 ? name : nil))
            } else {
                open.append((number, nil))
            }
            number = document.node(behind: number)
        }
        for element in open.reversed() { close(element.name) }
    }

    private mutating func writeTag(_ name: String, of number: UInt32) {
        var attributes: [(name: String, value: String)] = []
        document.forEachAttribute(of: number) { [document] name, value in
            attributes.append(
                (
                    document.decoded(name.start..<name.end, MOCRA_HTML_FORM_NAME),
                    document.decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE)
                ))
            return true
        }
        bytes += "<\(name)".utf8
        for (name, written) in attributes where Self.isPlain(name) && !name.hasPrefix("on") {
            guard let value = Self.references.contains(name) ? absolute(written) : written else { continue }
            bytes += " \(name)=\"".utf8
            escape(value, quotes: true)
            bytes.append(UInt8(ascii: "\""))
        }
        bytes.append(UInt8(ascii: ">"))
    }

    /// Nil for a reference that could run a script.
    private func absolute(_ reference: String) -> String? {
        resolver.url(reference)
            ?? (["mailto:", "tel:"].contains(where: reference.hasPrefix) ? reference : nil)
    }

    private mutating func close(_ name: String?) {
        if let name { bytes += "</\(name)>".utf8 }
    }

    private mutating func escape(_ text: String, quotes: Bool = false) {
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "&"): bytes += "&amp;".utf8
            case UInt8(ascii: "<"): bytes += "&lt;".utf8
            case UInt8(ascii: ">"): bytes += "&gt;".utf8
            case UInt8(ascii: "\"") where quotes: bytes += "&quot;".utf8
            default: bytes.append(byte)
            }
        }
    }

    private static func isPlain(_ name: String) -> Bool {
        name.utf8.first.map(ASCII.isLetter) == true
            && name.utf8.allSatisfy { ASCII.isLetter($0) || ASCII.isDigit($0) || "-_:.".utf8.contains($0) }
    }
}

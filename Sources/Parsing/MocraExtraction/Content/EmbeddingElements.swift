internal import CMocraHTML
internal import Glibc
import MocraFastPath

/// Finds the elements that may name an asset.
///
/// It reads each element's attributes once, which a selector with all these alternatives would not.
enum EmbeddingElements {
    private static let known: [Bool] = {
        let elements: [mocra_html_element] = [
            MOCRA_HTML_IMG, MOCRA_HTML_IMAGE, MOCRA_HTML_SOURCE, MOCRA_HTML_SCRIPT, MOCRA_HTML_LINK,
            MOCRA_HTML_INPUT, MOCRA_HTML_STYLE, MOCRA_HTML_EMBED, MOCRA_HTML_OBJECT, MOCRA_HTML_TRACK,
            MOCRA_HTML_TEMPLATE, MOCRA_HTML_IFRAME,
        ]
        return (0...UInt32(UInt8.max)).map { elements.contains(mocra_html_element($0)) }
    }()

    /// Those for which the parser has no number.
    private static let others: [StaticString] = ["video", "audio", "amp-img", "use", "feimage"]

    /// The attributes of SVG that take a `url()`, as their CSS properties do.
    private static let paintAttributes: [StaticString] = [
        "fill", "stroke", "filter", "mask", "clip-path", "marker-start", "marker-mid", "marker-end", "cursor",
    ]

    /// In document order, without the content of templates. A truncated tree also gets a fault.
    static func within(_ root: HTMLNode) -> [HTMLNode] {
        let document: HTMLDocument = root.document
        if unsafe document.tree.pointee.is_cut { document.faults.note(.tooCostly(selector: "*")) }
        var found: [HTMLNode] = []
        let end: UInt32 = document.node(skipping: root.number)
        var number: UInt32 = document.node(root.number).first_child
        while number != 0, number != end {
            if mayEmbed(number, in: document) { found.append(HTMLNode(document: document, number: number)) }
            number = document.node(behind: number)
        }
        return found
    }

    /// The values of the element's attributes that are CSS.
    static func styles(of node: HTMLNode) -> [String] {
        let document: HTMLDocument = node.document
        let element: mocra_html_node = document.node(node.number)
        var names: [String] = []
        document.forEachAttribute(of: node.number) { name, value in
            guard isStyle(name, value, of: element, in: document) else { return true }
            let text: String = document.written(name.start..<name.end).lowercased()
            if !names.contains(text) { names.append(text) }
            return true
        }
        return names.compactMap { node[$0] }
    }

    /// Whether the bytes of a page may have an `embed`, an `object` or a `track`, also in a `srcdoc`.
    static func mayEmbedFile(_ page: RawSpan) -> Bool {
        unsafe page.withUnsafeBytes { raw in
            guard let start = raw.baseAddress else { return false }
            let bytes: Span<UInt8> = unsafe raw.assumingMemoryBound(to: UInt8.self).span
            var at: Int = 0
            var hasFrame: Bool = false
            while let hit = unsafe memchr(start + at, Int32(UInt8(ascii: "<")), bytes.count - at) {
                at = unsafe start.distance(to: UnsafeRawPointer(hit)) + 1
                guard at < bytes.count else { break }
                switch ASCII.lowercased(bytes[at]) {
                // UTF-16, in which the names have other bytes.
                case 0: return true
                case UInt8(ascii: "e") where bytes.hasPrefix(ignoringCase: "embed", at: at): return true
                case UInt8(ascii: "o") where bytes.hasPrefix(ignoringCase: "object", at: at): return true
                case UInt8(ascii: "t") where bytes.hasPrefix(ignoringCase: "track", at: at): return true
                case UInt8(ascii: "i") where !hasFrame && bytes.hasPrefix(ignoringCase: "iframe", at: at):
                    hasFrame = true
                    if bytes.extracting(at...).contains(ignoringCase: "srcdoc") { return true }
                default: break
                }
            }
            return false
        }
    }

    private static func mayEmbed(_ number: UInt32, in document: HTMLDocument) -> Bool {
        let node: mocra_html_node = document.node(number)
        guard !node.is_text else { return false }
        if known[Int(node.element)] { return true }
        if node.element == MOCRA_HTML_OTHER.rawValue,
            others.contains(where: { isWritten($0, at: node.content, in: document) })
        {
            return true
        }
        var isFound: Bool = false
        document.forEachAttribute(of: number) { name, value in
            isFound =
                isStyle(name, value, of: node, in: document)
                || isWritten("background", at: name, in: document)
            return !isFound
        }
        return isFound
    }

    /// Every function of CSS needs a parenthesis, which an attribute may spell as a character reference.
    private static func isStyle(
        _ name: mocra_html_range, _ value: mocra_html_range, of node: mocra_html_node,
        in document: HTMLDocument
    ) -> Bool {
        let isCSS: Bool =
            isWritten("style", at: name, in: document)
            || node.space != MOCRA_HTML_SPACE_HTML.rawValue
                && paintAttributes.contains { isWritten($0, at: name, in: document) }
        return unsafe isCSS
            && document.withMeaning(value, MOCRA_HTML_FORM_ATTRIBUTE) {
                unsafe $0.contains(UInt8(ascii: "("))
            }
    }

    private static func isWritten(_ word: StaticString, at range: mocra_html_range, in document: HTMLDocument)
        -> Bool
    {
        let count: Int = Int(range.end - range.start)
        guard count == word.utf8CodeUnitCount, let data = unsafe document.tree.pointee.data else {
            return false
        }
        let bytes = unsafe UnsafeBufferPointer(start: data + Int(range.start), count: count)
        return unsafe bytes.span.equals(ignoringCase: word)
    }
}

internal import CMocraHTML

/// An XML document as the HTML parser reads it.
///
/// Version 0.1.0 parsed every response as HTML. Selectors that work around that, such as
/// `link/following-sibling::text()` for the link of an RSS item, are evaluated on this tree.
final class HTMLReading: Sendable {
    private let document: HTMLDocument
    /// Elements by the offset of their tag, which is the same in both trees.
    private let elements: [UInt32: UInt32]

    init(_ document: HTMLDocument) {
        self.document = document
        var elements: [UInt32: UInt32] = [:]
        for number in (0..<UInt32(document.nodeCount)).reversed() where !document.node(number).is_text {
            elements[document.node(number).content.start] = number
        }
        self.elements = elements
    }

    /// The node of this HTML tree that corresponds to an element, or the root, of the XML tree.
    func node(for original: HTMLNode) -> HTMLNode? {
        elements[UInt32(original.offset)].map { HTMLNode(document: document, number: $0) }
    }

    /// Repeats a search on the HTML tree if it found no content in the XML tree and its selector looks
    /// written for the HTML parser. Otherwise returns `found`.
    static func retry(
        _ found: HTMLSelection, from node: HTMLNode, _ search: (HTMLNode) -> HTMLSelection
    ) -> HTMLSelection {
        guard found.fault == nil, found.nodes.allSatisfy(isBlank) else { return found }
        let words = found.selector.split { !$0.isLetter }
        let namesImplied =
            words.contains("tbody") || ["html ", "body "].contains { found.selector.hasPrefix($0) }
        guard namesImplied || (words.contains("text") && (node.name == "item" || words.contains("item"))),
            let start = node.document.htmlReading.node(for: node)
        else { return found }
        let other = search(start)
        let content = other.nodes.filter { !isBlank($0) }
        let fits =
            namesImplied
            ? node.number == 0 && node.document.css("body").isEmpty : content.allSatisfy(isLinkOfItem)
        return fits && !content.isEmpty ? other : found
    }

    private static func isBlank(_ node: HTMLNode) -> Bool {
        node.document.node(node.number).is_text && node.text.allSatisfy(\.isWhitespace)
    }

    private static func isLinkOfItem(_ node: HTMLNode) -> Bool {
        let text = node.document.node(node.number)
        return text.is_text && HTMLNode(document: node.document, number: text.previous).name == "link"
            && HTMLNode(document: node.document, number: text.parent).name == "item"
    }
}

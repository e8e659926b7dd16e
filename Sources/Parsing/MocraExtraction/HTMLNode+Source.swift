internal import CMocraHTML
package import MocraFastPath

extension HTMLNode {
    /// False for a text, an attribute and a value that XPath computed.
    package var isElement: Bool { value == nil && computed == nil && !document.node(number).is_text }

    /// Whether this is a text between other nodes, such as the indentation of tags.
    package var isTextAmongOthers: Bool {
        let node = document.node(number)
        return computed == nil && node.is_text && (node.previous != 0 || node.next != 0)
    }

    /// Whether this is an element that holds markup as text: a feed's description, or a script template.
    package var holdsMarkupAsText: Bool {
        isElement && number != 0 && (document.isXML || name == "script")
            && writtenText.utf8.contains(UInt8(ascii: "<"))
    }

    /// Keeps the texts and the blank cells. A blank cell replaces the white-space texts inside it.
    static func textsAndEmptyCells(in nodes: [HTMLNode]) -> [HTMLNode] {
        var emptyCell: HTMLNode?
        return nodes.filter { node in
            if let emptyCell, node.isWithin(emptyCell) { return false }
            guard node.isElement else { return true }
            emptyCell = node.meteredText.allSatisfy(\.isWhitespace) ? node : nil
            return emptyCell != nil
        }
    }

    /// The element that contains this node; nil at the root.
    package var parent: HTMLNode? {
        let parent = value != nil ? number : document.node(number).parent
        return parent == 0 ? nil : HTMLNode(document: document, number: parent)
    }

    /// The lowercase name of an attribute; nil for any other node.
    package var attributeName: String? {
        guard let start = value?.lowerBound else { return nil }
        var found: String?
        document.forEachAttribute(of: number) { name, value in
            if value.start == start { found = document.decoded(name.start..<name.end, MOCRA_HTML_FORM_NAME) }
            return found == nil
        }
        return found
    }

    /// The node's link target, unresolved. For a `srcset`, that is its largest candidate.
    package var link: String? {
        var link: String?
        if isElement {
            link = self["href"] ?? imageSource
        } else {
            let text = text
            let isSourceSet =
                text.utf8.contains(where: ASCII.isWhitespace) && attributeName?.hasSuffix("srcset") == true
            link = isSourceSet ? SourceSet(text).largest : text.asLink
        }
        guard document.isXML else { return link }
        return (link ?? self["url"] ?? linkText).map(applyingXMLBase)
    }

    /// An image's `src`. If that is missing or a lazy-loading placeholder, its `srcset` or `data-src`.
    private var imageSource: String? {
        let source = self["src"]
        if let source, !source.isEmpty, !source.hasPrefix("data:") { return source }
        let set = (self["data-srcset"] ?? self["srcset"]).flatMap { SourceSet($0).largest }
        return set ?? self["data-src"] ?? source
    }

    /// The markup of an element as it was parsed, without comments. Of any other node, its text.
    ///
    /// Source: HTML Standard, section 13.3.
    public var html: String {
        guard isElement else { return text }
        var html = ""
        var at = number
        while html.utf8.count < document.textBytesMax {
            let node = document.node(at)
            if at != 0 { html += HTMLNode(document: document, number: at).opening }
            if node.first_child != 0 {
                at = node.first_child
                continue
            }
            while true {
                if at != 0 { html += HTMLNode(document: document, number: at).closing }
                guard at != number else { return html }
                if document.node(at).next != 0 { break }
                at = document.node(at).parent
            }
            at = document.node(at).next
        }
        document.faults.note(.tooCostly(selector: name))
        return ""
    }

    private var tagName: String {
        let content = document.node(number).content
        return document.isXML ? document.written(content.start..<content.end) : name
    }

    private var opening: String {
        let node = document.node(number)
        guard !node.is_text else {
            let text = decodedText(node)
            let isRaw = !document.isXML && ["script", "style"].contains(parent?.name)
            return isRaw ? text : Self.escaped(text, quotes: false)
        }
        var tag = "<" + tagName
        document.forEachAttribute(of: number) { name, value in
            let form = document.isXML ? MOCRA_HTML_FORM_RAW : MOCRA_HTML_FORM_NAME
            let text = document.decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE)
            tag += " \(document.decoded(name.start..<name.end, form))=\"\(Self.escaped(text, quotes: true))\""
            return true
        }
        return tag + ">"
    }

    private var closing: String {
        let node = document.node(number)
        let traits = UInt32(mocra_html_element_traits(mocra_html_element(UInt32(node.element))))
        let isVoid = node.space == 0 && traits & MOCRA_HTML_EMPTY.rawValue != 0
        return node.is_text || isVoid ? "" : "</\(tagName)>"
    }

    private static func escaped(_ text: String, quotes: Bool) -> String {
        var escaped = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "&": escaped += "&amp;"
            case "<": escaped += "&lt;"
            case ">": escaped += "&gt;"
            case "\"" where quotes: escaped += "&quot;"
            default: escaped.unicodeScalars.append(scalar)
            }
        }
        return escaped
    }
}

extension HTMLDocument {
    /// A piece of HTML from inside a response, such as a JSON string.
    package static func fragment(_ text: String, base: WebURL, faults: ExtractionFaults) -> HTMLDocument {
        let start = text.utf8.drop(while: ASCII.isWhitespace).prefix(8).map(ASCII.lowercased)
        let tag = String(decoding: start.dropFirst().prefix(while: ASCII.isLetter), as: UTF8.self)
        // The parser drops these tags outside a table.
        let isRows =
            start.first == UInt8(ascii: "<") && ["tr", "td", "th", "tbody", "thead", "tfoot"].contains(tag)
        return HTMLDocument(isRows ? "<table>" + text : text, url: base, faults: faults)
    }
}

internal import CMocraHTML

/// The element or text node that a value was read from. Its markup says how to read a number or date.
package struct TextOrigin: Sendable, Equatable {
    private static let tagBytesMax = 16 << 10

    package let document: HTMLDocument
    let number: UInt32

    package static func == (left: TextOrigin, right: TextOrigin) -> Bool {
        left.number == right.number && left.document === right.document
    }

    /// The language of the text. Nil if readers do not see the text, since data for programs has no locale.
    ///
    /// - Parameter fallback: The language if the page declares none.
    ///
    /// Source: HTML Standard, section 3.2.6.2.
    package func language(fallback: @autoclosure () -> String?) -> String? {
        guard !document.isXML else { return nil }
        let own = document.node(number)
        let element = own.is_text ? own.parent : number
        let kind = mocra_html_element(UInt32(document.node(element).element))
        guard kind != MOCRA_HTML_SCRIPT, kind != MOCRA_HTML_STYLE else { return nil }
        var at = element
        // The limit keeps the cost of a value constant on a page with huge tags.
        var bytesLeft = Self.tagBytesMax
        while document.node(at).parent != 0 {
            let node = document.node(at)
            bytesLeft -= Int(node.attributes.end - node.attributes.start)
            if bytesLeft >= 0 {
                if at == element, document.attribute("hidden", of: at) != nil { return nil }
                if let language = document.attribute("lang", of: at) { return language }
            }
            at = node.parent
        }
        return document.declaredLanguage ?? fallback()
    }
}

extension HTMLNode {
    /// Nil for an attribute, and for a computed value that is not a piece of the page's text.
    package var textOrigin: TextOrigin? {
        guard value == nil, computed == nil || computedFrom != 0 else { return nil }
        return TextOrigin(document: document, number: computed == nil ? number : computedFrom)
    }
}

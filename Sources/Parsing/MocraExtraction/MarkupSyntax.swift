internal import CMocraHTML

/// The parser that a response needs.
package enum MarkupSyntax {
    case html, xhtml, xml

    /// The root elements of feeds and sitemaps, which are parsed as XML whatever their media type.
    private static let feedRoots: Set = ["rss", "feed", "rdf:rdf", "urlset", "sitemapindex"]

    /// Chooses by the media type and the root element.
    package init(of text: UnsafeBufferPointer<UInt8>, contentType: ContentType?) {
        let range = unsafe mocra_html_xml_root(text.baseAddress, text.count)
        let root = unsafe String(decoding: text[Int(range.start)..<Int(range.end)], as: UTF8.self)
            .lowercased()
        let hasDeclaration = unsafe text.starts(with: "<?xml".utf8)
        let isLabelledXML = contentType?.isXML ?? false
        if Self.feedRoots.contains(root) {
            self = .xml
        } else if root.isEmpty || root == "html" {
            self = isLabelledXML ? .xhtml : .html
        } else if contentType?.isHTML ?? false {
            let isHTMLElement = unsafe mocra_html_element_named(root, root.utf8.count) != MOCRA_HTML_OTHER
            self = hasDeclaration && !isHTMLElement ? .xml : isLabelledXML ? .xhtml : .html
        } else {
            self = isLabelledXML || hasDeclaration ? .xml : .html
        }
    }
}

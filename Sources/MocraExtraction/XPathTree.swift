internal import CMocraHTML
internal import CMocraXML
internal import MocraFastPath

/// A copy of an `HTMLDocument`'s tree for XPath, which refers back to the nodes that it was made from.
///
/// Guard of `@unchecked Sendable`: the lock of the document that it belongs to.
@safe final class XPathTree: @unchecked Sendable {
    private let tree: OpaquePointer
    /// The remaining memory budget. Reopened formatting elements repeat their attributes, so the copy can far
    /// exceed the page's size.
    private var bytesLeft: Int
    private var vocabulary = XMLVocabulary()
    private var resolutions: [XPathExpression.Source: XMLVocabulary.Resolution] = [:]
    /// XML only: the number of namespace declarations in scope at each node. libxml2 searches them in turn.
    private var declarationCounts: [Int]

    private var isCut: Bool { bytesLeft < 0 }

    init(_ document: HTMLDocument) {
        unsafe tree = mocra_xml_tree_new(UInt32(document.nodeCount))
        bytesLeft = 64 << 20 + 64 * document.bytesCount
        declarationCounts = document.isXML ? Array(repeating: 0, count: document.nodeCount) : []
        copy(document)
        unsafe mocra_xml_tree_finish(tree)
    }

    deinit { unsafe mocra_xml_tree_free(tree) }

    func evaluate(_ expression: XPathExpression, from node: HTMLNode, wantsFirst: Bool)
        throws(ExtractionError) -> [HTMLNode]
    {
        let document = node.document
        var text = expression.description
        guard !isCut else { throw .tooCostly(selector: text) }
        if document.isXML || expression.names.hasPrefixes {
            let resolution = resolve(expression, in: document)
            for (prefix, uri) in resolution.bindings { unsafe mocra_xml_bind_prefix(tree, prefix, uri) }
            text = resolution.text
        }
        let status = unsafe mocra_xml_evaluate(tree, text, node.number, wantsFirst)
        if let error = unsafe ExtractionError(status, in: expression.description) { throw error }
        let count = unsafe status.results_count
        return (0..<count).map { result(at: $0, in: document) }
    }

    private func resolve(_ expression: XPathExpression, in document: HTMLDocument) -> XMLVocabulary.Resolution
    {
        if let known = resolutions[expression.source] { return known }
        let resolution = vocabulary.resolve(expression)
        resolutions[expression.source] = resolution
        for prefix in resolution.unknownPrefixes {
            document.faults.warn(
                CrawlWarning("unknown_namespace_prefix", subject: prefix, example: document.url.href))
        }
        return resolution
    }

    private func result(at index: Int, in document: HTMLDocument) -> HTMLNode {
        let result = unsafe mocra_xml_result_at(tree, index)
        let (number, tag, isAttribute) = unsafe (result.node, result.tag, result.is_attribute)
        var node = HTMLNode(document: document, number: number)
        if let text = unsafe result.text {
            node.computed = unsafe String(cString: text)
            node.isNumber = unsafe result.is_number
        }
        if isAttribute { node.value = UInt32(truncatingIfNeeded: tag)..<UInt32(tag >> 32) }
        return node
    }

    // MARK: Copying

    private func copy(_ document: HTMLDocument) {
        // libxml2 walks adjacent text nodes to sort them, so each costs more than the one before.
        var textsInRow = 0
        var number = document.node(behind: 0)
        while number != 0, !isCut {
            let node = document.node(number)
            if !node.is_text {
                textsInRow = 0
                bytesLeft -= 128
                copyElement(number, of: document)
            } else if !node.continues {
                textsInRow += 1
                bytesLeft -= 128 + textsInRow
                copyText(number, of: document)
            }
            number = document.node(behind: number)
        }
    }

    private func copyText(_ number: UInt32, of document: HTMLDocument) {
        let node = document.node(number)
        if node.next != 0, document.node(node.next).continues {
            let text = HTMLNode(document: document, number: number).text
            bytesLeft -= text.utf8.count
            unsafe mocra_xml_add_text(tree, number, node.parent, text, text.utf8.count)
            return
        }
        unsafe document.withMeaning(node.content, mocra_html_form(UInt32(node.form))) { text in
            bytesLeft -= text.count
            unsafe mocra_xml_add_text(tree, number, node.parent, text.baseAddress, text.count)
        }
    }

    private func copyElement(_ number: UInt32, of document: HTMLDocument) {
        let node = document.node(number)
        let element = mocra_html_element(UInt32(node.element))
        if document.isXML || element == MOCRA_HTML_OTHER {
            let name = name(at: node.content, of: document, isAttribute: false)
            unsafe mocra_xml_add_element(tree, number, node.parent, name)
        } else {
            unsafe mocra_xml_add_element(tree, number, node.parent, mocra_html_element_name(element))
        }
        var declarations = document.isXML ? declarationCounts[Int(node.parent)] : 0
        var count = 0
        document.forEachAttribute(of: number) { range, value in
            let name = name(at: range, of: document, isAttribute: true)
            count += 1
            bytesLeft -= 256 + count + Int(value.end - value.start)
            if document.isXML, name == "xmlns" || name.hasPrefix("xmlns:") {
                let prefix = String(name.dropFirst(6))
                let uri = document.decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE)
                vocabulary.declare(prefix, uri)
                declarations += 1
                unsafe mocra_xml_declare_namespace(tree, prefix, uri)
                return !isCut
            }
            let tag = UInt64(value.start) | UInt64(value.end) << 32
            unsafe document.withMeaning(value, MOCRA_HTML_FORM_ATTRIBUTE) { text in
                unsafe mocra_xml_add_attribute(tree, name, text.baseAddress, text.count, tag)
            }
            return !isCut
        }
        guard document.isXML else { return }
        declarationCounts[Int(number)] = declarations
        bytesLeft -= declarations * (1 + count)
        if !isCut { unsafe mocra_xml_resolve_namespaces(tree) }
    }

    /// Lower case in HTML, and as written in XML.
    private func name(at range: mocra_html_range, of document: HTMLDocument, isAttribute: Bool) -> String {
        let form = document.isXML ? MOCRA_HTML_FORM_RAW : MOCRA_HTML_FORM_NAME
        let name = document.decoded(range.start..<range.end, form)
        if document.isXML || name.utf8.contains(UInt8(ascii: ":")) {
            vocabulary.add(name, isAttribute: isAttribute)
        }
        return name
    }
}

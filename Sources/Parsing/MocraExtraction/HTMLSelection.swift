// The results of a selector: elements, text nodes or attribute values.
internal import CMocraHTML
public import MocraFastPath
internal import Synchronization

/// What a selector matched, in the order of the page.
public struct HTMLSelection: Sequence, Sendable {
    /// The selector, for messages.
    public let selector: String
    package let nodes: [HTMLNode]
    package let fault: ExtractionError?
    let faults: ExtractionFaults

    init(
        selector: String, nodes: [HTMLNode], faults: ExtractionFaults, fault: ExtractionError? = nil
    ) {
        self.selector = selector
        self.nodes = nodes
        self.faults = faults
        self.fault = fault
    }

    package init(_ nodes: [HTMLNode], faults: ExtractionFaults) {
        self.init(selector: "", nodes: nodes, faults: faults)
    }

    /// Creates an empty selection for a failed query, and records the error in `faults`.
    init(_ selector: String, _ fault: ExtractionError, _ faults: ExtractionFaults) {
        self.init(selector: selector, nodes: [], faults: faults, fault: fault)
        faults.note(fault)
    }

    public var count: Int { nodes.count }
    /// Whether nothing matched. A crawl does not report a selector that is tested like this as unmatched.
    public var isEmpty: Bool {
        if nodes.isEmpty { faults.selectors.forget(selector) }
        return nodes.isEmpty
    }
    public subscript(index: Int) -> HTMLNode { nodes[index] }
    public func makeIterator() -> IndexingIterator<[HTMLNode]> { nodes.makeIterator() }

    /// The text of the first match.
    ///
    /// Errors: `ExtractionError.missing` if nothing matched, so that a changed site does not go unnoticed.
    public func first() throws(ExtractionError) -> String {
        if let fault { throw fault }
        guard let first = nodes.first else { throw .missing(selector: selector) }
        return first.text
    }

    /// The text of each match. If the texts total hundreds of times the page's size, the result is empty and
    /// the page fails.
    public var texts: [String] {
        var texts: [String] = []
        texts.reserveCapacity(nodes.count)
        var bytesLeft = nodes.first?.document.textBytesMax ?? 0
        for node in nodes {
            let (text, cost) = node.readText()
            texts.append(text)
            bytesLeft -= cost
            if bytesLeft < 0 {
                faults.note(.tooCostly(selector: selector))
                return []
            }
        }
        return texts
    }

    /// The absolute URLs that the nodes link to. A text or attribute is the link itself. An element gives its
    /// `href`, `src` or `srcset`, and in XML also its `url` or text. A `srcset` gives its largest candidate.
    /// Schemes other than http(s) are omitted.
    public var urls: [WebURL] {
        guard let document = nodes.first?.document else { return [] }
        let base = document.baseURL
        return links.compactMap { document.resolve($0, against: base) }
    }

    /// The links of `urls`, unresolved.
    package var links: [String] {
        nodes.compactMap(\.link)
    }

    /// The selector's matches within each node, without duplicates.
    public func css(_ selector: String) -> HTMLSelection {
        var outer: HTMLNode?
        // Skip a node inside one that is already searched, since it adds no matches.
        let nodes = nodes.filter { node in
            if let outer, node.isWithin(outer) { return false }
            outer = node
            return true
        }
        return union(selector, nodes.lazy.map { $0.css(selector) })
    }

    /// Merges the nodes' selections, removing duplicates.
    func union(_ selector: String, _ selections: some Sequence<HTMLSelection>) -> HTMLSelection {
        var seen: Set<HTMLNode.Key> = []
        var fault = fault
        var found: [HTMLNode] = []
        for selection in selections {
            fault = fault ?? selection.fault
            found += selection.nodes.filter { $0.computed != nil || seen.insert($0.place).inserted }
        }
        return HTMLSelection(selector: selector, nodes: found, faults: faults, fault: fault)
    }
}

/// An element, text node or attribute value of a page. Two values are equal if they are the same node.
public struct HTMLNode: Sendable, Hashable {
    /// Identifies a node within its document.
    struct Key: Hashable, Sendable {
        var number: UInt32
        var value: UInt32?
    }

    package let document: HTMLDocument
    let number: UInt32
    /// For an attribute, the range of its value.
    var value: Range<UInt32>?
    /// A value that XPath computed: a number, string or Boolean.
    var computed: String?
    /// Whether `computed` is a number, whose point is a decimal point in every locale.
    package var isNumber = false
    /// The element or text node that `computed` is a piece of, or 0.
    var computedFrom: UInt32 = 0

    var place: Key { Key(number: number, value: value?.lowerBound) }

    /// The element's name in lower case; empty for a text.
    public var name: String {
        let node = document.node(number)
        let element = mocra_html_element(UInt32(node.element))
        if element != MOCRA_HTML_OTHER {
            return unsafe String(cString: mocra_html_element_name(element))
        }
        return document.written(node.content.start..<node.content.end).lowercased()
    }

    /// The value of a text or attribute, unchanged. For an element, all its text without scripts and styles,
    /// with white space collapsed.
    public var text: String { readText().text }

    /// As `text`, but charged to the page's text budget. Past the budget, it is empty and the page fails.
    package var meteredText: String {
        guard document.textBytesLeft.load(ordering: .relaxed) >= 0 else {
            document.faults.note(.tooCostly(selector: isElement ? name : parent?.name ?? "text"))
            return ""
        }
        let (text, cost) = readText()
        document.textBytesLeft.subtract(cost, ordering: .relaxed)
        return text
    }

    package var isComputed: Bool { computed != nil }

    /// The text and its cost, which counts the source bytes read and the nodes visited.
    package func readText() -> (text: String, cost: Int) {
        if let computed { return (computed, computed.utf8.count) }
        if let value {
            let text = document.decoded(value, MOCRA_HTML_FORM_ATTRIBUTE)
            return (text, text.utf8.count)
        }
        if let own = ownText(number) { return (own, own.utf8.count) }
        let element = document.node(number)
        if element.first_child != 0, case let child = document.node(element.first_child), child.is_text,
            child.next == 0
        {
            return unsafe document.withMeaning(child.content, mocra_html_form(UInt32(child.form))) {
                unsafe (CollapsedText.text(of: $0), $0.count + 8)
            }
        }
        var text = CollapsedText()
        let nodes = forEachText { number in
            let node = document.node(number)
            if node.is_text { document.collect(node, &text) } else { text.separate() }
        }
        return (text.text, text.bytesRead + 8 * nodes)
    }

    /// Calls `body` with each text node of the element's text, and with each element where its start or end
    /// separates words. Returns the number of nodes visited.
    @discardableResult
    @inline(__always)
    func forEachText(_ body: (UInt32) -> Void) -> Int {
        var nodes = 0
        var at = document.node(number).first_child
        while at != 0 {
            nodes += 1
            var node = document.node(at)
            if node.is_text {
                body(at)
            } else if !Self.isUnread(node) || isData(node) {
                if Self.standsApart(node) { body(at) }
                if node.first_child != 0 {
                    at = node.first_child
                    continue
                }
            }
            while true {
                if !node.is_text, Self.standsApart(node) { body(at) }
                if node.next != 0 || node.parent == number { break }
                at = node.parent
                node = document.node(at)
            }
            at = node.next
        }
        return nodes
    }

    /// The value of an attribute; nil where it is missing.
    public subscript(attribute: String) -> String? { document.attribute(attribute, of: number) }

    /// The selector's matches within this element. `::text` and `::attr(NAME)` also apply to the element
    /// itself.
    public func css(_ selector: String) -> HTMLSelection {
        guard computed == nil else {
            return HTMLSelection(selector: selector, nodes: [], faults: document.faults)
        }
        return document.css(selector, within: number)
    }

    /// As above, with a compiled selector.
    public func css(_ selector: HTMLSelector) -> HTMLSelection {
        guard computed == nil else {
            return HTMLSelection(selector: selector.description, nodes: [], faults: document.faults)
        }
        return document.css(selector, within: number)
    }

    /// The first match of a selector. The search stops there.
    package func first(_ selector: HTMLSelector) -> HTMLNode? {
        computed == nil ? document.first(selector, within: number) : nil
    }

    public static func == (left: HTMLNode, right: HTMLNode) -> Bool {
        left.place == right.place && left.computed == right.computed && left.document === right.document
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(place) }

    // MARK: Helpers

    /// The offset of the element's name in the source. Units: bytes.
    package var offset: Int { Int(document.node(number).content.start) }

    /// The element's direct text children, with white space preserved. For a script, that is its source.
    package var writtenText: String {
        guard value == nil, computed == nil, !document.node(number).is_text else { return text }
        var text = ""
        var child = document.node(number).first_child
        while child != 0 {
            let node = document.node(child)
            if node.is_text { text += decodedText(node) }
            child = node.next
        }
        return text
    }

    /// The text of an XML element such as `<link>` or `<loc>`, unless it is empty.
    var linkText: String? {
        let text = writtenText[...].trimmed
        return text.isEmpty ? nil : String(text)
    }

    /// Resolves a link against the `xml:base` attributes around this node, if there are any.
    func applyingXMLBase(to link: String) -> String {
        var bases: [String] = []
        var at = number
        // The limit keeps the cost of a link constant on a page with huge tags.
        var bytesLeft = 16 << 10
        while at != 0 {
            let node = document.node(at)
            bytesLeft -= Int(node.attributes.end - node.attributes.start)
            if bytesLeft >= 0, let base = document.attribute("xml:base", of: at) { bases.append(base) }
            at = node.parent
        }
        guard !bases.isEmpty else { return link }
        let base = bases.reversed().reduce(document.url) { document.resolve($1, against: $0) ?? $0 }
        return document.resolve(link, against: base)?.href ?? link
    }

    /// In XML, `<style>` and `<script>` are ordinary elements, except inside embedded HTML.
    private func isData(_ node: mocra_html_node) -> Bool {
        document.isXML && document.node(node.parent).element == MOCRA_HTML_OTHER.rawValue
    }

    package func isWithin(_ other: HTMLNode) -> Bool {
        var at = number
        while at != 0, at != other.number { at = document.node(at).parent }
        return at == other.number
    }

    /// A text node joined with its continuations, which ignored tags split off. Nil for an element.
    private func ownText(_ number: UInt32) -> String? {
        var node = document.node(number)
        guard node.is_text else { return nil }
        var text = decodedText(node)
        while node.next != 0, document.node(node.next).continues {
            node = document.node(node.next)
            text += decodedText(node)
        }
        return text
    }

    /// Decodes a text node and drops its NUL characters (HTML Standard, section 13.2.6.4.7).
    func decodedText(_ node: mocra_html_node) -> String {
        let form = mocra_html_form(UInt32(node.form))
        let text = document.decoded(node.content.start..<node.content.end, form)
        guard form == MOCRA_HTML_FORM_DATA, text.utf8.contains(0) else { return text }
        return text.filter { $0 != "\0" }
    }

    private static func isUnread(_ node: mocra_html_node) -> Bool {
        let element = mocra_html_element(UInt32(node.element))
        return element == MOCRA_HTML_SCRIPT || element == MOCRA_HTML_STYLE || element == MOCRA_HTML_TEMPLATE
    }

    /// Whether the element separates words, as blocks, cells, options and line breaks do.
    static func standsApart(_ node: mocra_html_node) -> Bool {
        let element = mocra_html_element(UInt32(node.element))
        if element == MOCRA_HTML_BR || element == MOCRA_HTML_HR { return true }
        let traits = UInt32(mocra_html_element_traits(element))
        let parts = MOCRA_HTML_SPECIAL.rawValue | MOCRA_HTML_BLOCK.rawValue | MOCRA_HTML_ENDS_IMPLIED.rawValue
        return traits & parts != 0 && traits & MOCRA_HTML_EMPTY.rawValue == 0 && !isUnread(node)
    }
}

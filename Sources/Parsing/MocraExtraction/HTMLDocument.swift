internal import CMocraHTML
internal import MocraContent
public import MocraFastPath
internal import MocraXPath
internal import Synchronization

/// A page of HTML, with the elements that a browser without scripts would show, or an XML response.
///
/// ```swift
/// for row in document.css("table.prices tr") {
///     let name = try row.css("td:first-child::text").first()
/// }
/// ```
///
/// Ownership: keeps the bytes of the page, so the document and its nodes may outlive the response.
///
/// Errors: none; any bytes are a document.
///
/// Complexity: linear in the bytes, once; a selector then costs a pass over the elements.
///
/// Source: HTML Standard, section 13.2.6; Selectors Level 4.
///
/// Guard of `@unchecked Sendable`: the text and tree are immutable; mutable state is locked or atomic.
@safe public final class HTMLDocument: @unchecked Sendable {
    @safe private struct State {
        var search: mocra_html_search
        var baseURL: WebURL?
        var language: String??
        var hasJSONScript: Bool?
    }

    /// The page's URL. Relative links resolve against it, unless the page has a `base`.
    public let url: WebURL
    private let text: UnsafeMutableBufferPointer<UInt8>
    /// The body that `text` lies in, which is never changed and so never moves. Nil if `text` is a copy.
    private let storage: ArraySlice<UInt8>?
    /// The page's length. `text` may continue with merged attributes.
    let bytesCount: Int
    let tree: UnsafeMutablePointer<mocra_html_tree>
    /// What `HTMLExtractor` would read of the page. Incomplete unless it was asked for.
    let linkTokens: mocra_html_link_tokens
    let syntax: MarkupSyntax
    private let state: Mutex<State>
    /// Built on the first XPath query.
    private let xpathDocument = Mutex<XPathDocument?>(nil)
    let jsonBlocks = SearchMemory<HTMLNode.Key, JSONBlock>()
    let scriptValues = SearchMemory<String, JSONSelection>()
    let textSearches = TextSearches()
    /// What `HTMLNode.meteredText` may still read.
    let textBytesLeft: Atomic<Int>
    /// Cached matches of whole-page selectors. They are node numbers, since nodes would form a retain cycle.
    private let selections = SearchMemory<String, [(number: UInt32, value: Range<UInt32>?)]>()
    package let queryEncoding: URLQueryEncoding
    let faults: ExtractionFaults
    /// The result of `contentSelection`, which both the content and a recrawl's comparison need.
    let mainContent = Mutex<ContentSelection?>(nil)

    /// - Parameters:
    ///   - charset: The `charset` parameter of Content-Type.
    ///   - isXHTML: Whether any tag may close itself, as in `<script src="a.js"/>`.
    public convenience init(_ bytes: RawSpan, url: WebURL, charset: String? = nil, isXHTML: Bool = false) {
        let (copy, queryEncoding) = unsafe HTMLText.with(bytes, charset: charset) {
            unsafe (Self.copy($0), $1)
        }
        unsafe self.init(copy, url, queryEncoding, isXHTML ? .xhtml : .html, ExtractionFaults())
    }

    /// A response body, which may be HTML or XML.
    ///
    /// - Parameter recordsLinks: Whether `HTMLExtractor.scan` is to get the page's links from the document.
    /// - Parameter storage: The array that `bytes` are lent from. A page in UTF-8 stays there.
    package convenience init(
        _ bytes: RawSpan, url: WebURL, contentType: ContentType?, faults: ExtractionFaults,
        recordsLinks: Bool = false, storage: ArraySlice<UInt8>? = nil
    ) {
        var shared: ArraySlice<UInt8>?
        var syntax = MarkupSyntax.html
        var entities: XMLEntities?
        let (copy, queryEncoding) = unsafe HTMLText.with(bytes, charset: contentType?.charset) {
            text, encoding in
            syntax = unsafe MarkupSyntax(of: text, contentType: contentType)
            if syntax == .xml { entities = unsafe XMLEntities(expanding: text) }
            if let entities { return unsafe (Self.copy(entities.text), encoding) }
            guard let storage, unsafe Self.isEnd(text, of: storage) else {
                return unsafe (Self.copy(text), encoding)
            }
            shared = storage
            return unsafe (UnsafeMutableBufferPointer(mutating: text), encoding)
        }
        unsafe self.init(copy, url, queryEncoding, syntax, faults, recordsLinks: recordsLinks, in: shared)
        if entities?.isComplete == false {
            faults.warn(
                CrawlWarning("xml_entity", example: url.href))
        }
        if unsafe tree.pointee.is_malformed {
            faults.warn(
                CrawlWarning("malformed_xml", example: url.href))
        }
    }

    /// Parses HTML that is already decoded.
    public convenience init(_ text: String, url: WebURL) {
        self.init(text, url: url, faults: ExtractionFaults())
    }

    convenience init(_ text: String, url: WebURL, faults: ExtractionFaults) {
        unsafe self.init(Self.copy(text.utf8), url, .utf8, .html, faults)
    }

    private static func copy(_ text: some Collection<UInt8>) -> UnsafeMutableBufferPointer<UInt8> {
        let copy = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: max(1, text.count))
        _ = unsafe copy.initialize(from: text)
        return unsafe UnsafeMutableBufferPointer(rebasing: copy[..<text.count])
    }

    /// Whether the text is the last bytes of the storage itself, and not a decoded copy.
    private static func isEnd(_ text: UnsafeBufferPointer<UInt8>, of storage: ArraySlice<UInt8>) -> Bool {
        guard !text.isEmpty, text.count <= storage.count else { return false }
        return unsafe storage.suffix(text.count).withUnsafeBufferPointer {
            unsafe $0.baseAddress == text.baseAddress
        }
    }

    private init(
        _ text: UnsafeMutableBufferPointer<UInt8>, _ url: WebURL, _ queryEncoding: URLQueryEncoding,
        _ syntax: MarkupSyntax, _ faults: ExtractionFaults, recordsLinks: Bool = false,
        in storage: ArraySlice<UInt8>? = nil
    ) {
        self.syntax = syntax
        textBytesLeft = Atomic(64 << 20 + 64 * text.count)
        self.url = url
        self.faults = faults
        bytesCount = text.count
        self.queryEncoding = queryEncoding
        unsafe tree = .allocate(capacity: 1)
        var links = unsafe mocra_html_link_tokens()
        let data = text.baseAddress
        let result =
            if syntax == .xml {
                unsafe mocra_html_tree_init_xml(tree, data, text.count)
            } else if recordsLinks {
                unsafe mocra_html_tree_init_with_links(tree, data, text.count, syntax == .xhtml, &links)
            } else {
                unsafe mocra_html_tree_init(tree, data, text.count, syntax == .xhtml)
            }
        unsafe linkTokens = links
        precondition(result == 0, "no memory for a page of \(text.count) bytes")
        let isMerged = unsafe tree.pointee.late_count > 0
        unsafe self.text = isMerged ? RepeatedTags.merge(in: tree, text) : text
        if isMerged, storage == nil { unsafe text.deallocate() }
        self.storage = isMerged ? nil : storage
        var search = unsafe mocra_html_search()
        unsafe mocra_html_search_init(&search, tree)
        state = Mutex(unsafe State(search: search))
    }

    deinit {
        state.withLock { unsafe mocra_html_search_free(&$0.search) }
        var links = unsafe linkTokens
        unsafe mocra_html_link_tokens_free(&links)
        unsafe mocra_html_tree_free(tree)
        unsafe tree.deallocate()
        if storage == nil { unsafe text.deallocate() }
    }

    /// The selector's matches, in document order. An invalid selector matches nothing, and fails the page
    /// once the module returns.
    public func css(_ selector: String) -> HTMLSelection { css(selector, within: 0) }

    /// As above, with a compiled selector.
    public func css(_ selector: HTMLSelector) -> HTMLSelection { css(selector, within: 0) }

    package var isXML: Bool { syntax == .xml }

    /// The first error of a query on this page, or nil.
    public var fault: ExtractionError? { faults.fault }

    /// The URL against which relative links resolve: the page's `base`, or its own URL.
    ///
    /// Complexity: a search for `base`, the first time; then O(1).
    public var baseURL: WebURL {
        if let known = state.withLock({ $0.baseURL }) { return known }
        let href = css("base[href]::attr(href)").nodes.first?.text
        // An invalid `base` falls back to the document's URL (HTML Standard, section 2.4.2).
        let base = href.flatMap {
            try? WebURL(utf8: Array($0.utf8).span, base: url, queryEncoding: queryEncoding)
        }
        state.withLock { $0.baseURL = base ?? url }
        return base ?? url
    }

    /// Resolves a link of the page. Nil unless the result is an http or https URL.
    public func resolve(_ link: String, against base: WebURL? = nil) -> WebURL? {
        try? WebURL(utf8: link.utf8.span, base: base ?? baseURL, queryEncoding: queryEncoding)
    }

    // MARK: Searching

    func css(_ text: String, within root: UInt32) -> HTMLSelection {
        do throws(ExtractionError) {
            return css(try HTMLSelector.known(text), within: root)
        } catch {
            return HTMLSelection(text, error, faults)
        }
    }

    package var root: HTMLNode { HTMLNode(document: self, number: 0) }

    func css(_ selector: HTMLSelector, within root: UInt32) -> HTMLSelection {
        let known = root == 0 ? selections[selector.compiled.text] : nil
        guard let matches = known ?? search(selector, within: root) else {
            return HTMLSelection(selector.description, .tooCostly(selector: selector.description), faults)
        }
        if root == 0, known == nil { selections[selector.compiled.text] = matches }
        var nodes = matches.map { HTMLNode(document: self, number: $0.number, value: $0.value) }
        if selector.selectsCells { nodes = HTMLNode.textsAndEmptyCells(in: nodes) }
        return HTMLSelection(selector: selector.description, nodes: nodes, faults: faults)
    }

    /// The first of the selector's matches under `root`. The search stops there.
    func first(_ selector: HTMLSelector, within root: UInt32) -> HTMLNode? {
        guard !selector.selectsCells else { return css(selector, within: root).nodes.first }
        var first: HTMLNode?
        let isComplete = search(selector, within: root) { number, value in
            first = HTMLNode(document: self, number: number, value: value)
            return false
        }
        if !isComplete { faults.note(.tooCostly(selector: selector.description)) }
        return isComplete ? first : nil
    }

    /// The selector's matches under `root`; nil if the search or the parser hit a limit.
    private func search(_ selector: HTMLSelector, within root: UInt32) -> [(
        number: UInt32, value: Range<UInt32>?
    )]? {
        var matches: [(number: UInt32, value: Range<UInt32>?)] = []
        let isComplete = search(selector, within: root) { number, value in
            matches.append((number, value))
            return true
        }
        return isComplete ? matches : nil
    }

    /// Calls `body` with each match until it returns false. False if the search or the parser hit a limit.
    @inline(__always)
    private func search(
        _ selector: HTMLSelector, within root: UInt32, _ body: (UInt32, Range<UInt32>?) -> Bool
    ) -> Bool {
        state.withLock { state in
            unsafe mocra_html_search_begin(&state.search)
            var match = mocra_html_match()
            while unsafe mocra_html_search_next(&state.search, selector.compiled.pointer, root, &match) {
                let isAttribute = match.selects == MOCRA_HTML_SELECTS_ATTRIBUTE
                guard body(match.node, isAttribute ? match.value.start..<match.value.end : nil) else { break }
            }
            return unsafe !state.search.is_failed && !tree.pointee.is_cut
        }
    }

    @inline(__always)
    func withXPath<Result: Sendable>(_ body: (XPathDocument) throws(XPathError) -> Result) throws(XPathError)
        -> Result
    {
        try xpathDocument.withLock { known throws(XPathError) in
            let document = known ?? XPathDocument(unsafe Markup(tree, bytesCount: text.count, isXML: isXML))
            known = document
            defer {
                while let prefix = document.unknownPrefixes.popLast() {
                    faults.warn(CrawlWarning("unknown_namespace_prefix", subject: prefix, example: url.href))
                }
            }
            return try body(document)
        }
    }

    /// The language that the root element or a `meta` element declares.
    var declaredLanguage: String? {
        if let known = state.withLock({ $0.language }) { return known }
        let html = css(":root").nodes.first
        let language =
            html?["lang"] ?? html?["xml:lang"]
            ?? css("meta[http-equiv=content-language i]::attr(content)").nodes.last?.text
        state.withLock { $0.language = .some(language) }
        return language
    }

    /// Whether any script of the page is JSON or contains a JavaScript object or array literal.
    var hasJSONScript: Bool {
        if let known = state.withLock({ $0.hasJSONScript }) { return known }
        let found = css("script").lazy.map(\.jsonBlock).contains {
            (try? $0.document.get()) != nil || !$0.literals.isEmpty
        }
        state.withLock { $0.hasJSONScript = found }
        return found
    }

    // MARK: Nodes

    /// The most text that one selection may extract. Nested elements repeat their text, so a small page could
    /// otherwise yield far more than its size.
    package var textBytesMax: Int { unsafe 16 << 20 + 8 * text.count }

    package var source: [UInt8] { unsafe Array(text[..<bytesCount]) }
    var nodeCount: Int { unsafe Int(tree.pointee.count) }

    func node(_ number: UInt32) -> mocra_html_node { unsafe tree.pointee.nodes[Int(number)] }

    /// The next node in document order, skipping the content of templates; 0 at the end.
    func node(behind number: UInt32) -> UInt32 {
        let node = node(number)
        let isTemplate = node.element == MOCRA_HTML_TEMPLATE.rawValue && node.space == 0
        return unsafe isTemplate
            ? mocra_html_tree_skip(tree, number, 0) : mocra_html_tree_next(tree, number, 0)
    }

    /// The node after this one and its descendants; 0 at the end.
    func node(skipping number: UInt32) -> UInt32 { unsafe mocra_html_tree_skip(tree, number, 0) }

    /// Calls `body` with each attribute's raw name and value, including duplicates, until it returns false.
    func forEachAttribute(of number: UInt32, _ body: (mocra_html_range, mocra_html_range) -> Bool) {
        let range = node(number).attributes
        var at = range.start
        var attribute = mocra_html_attribute()
        while unsafe mocra_html_attribute_next(tree.pointee.data, &at, range.end, &attribute),
            body(attribute.name, attribute.value)
        {}
    }

    /// Calls `body` with the decoded bytes of a range of the source.
    @unsafe
    func withMeaning<Result>(
        _ range: mocra_html_range, _ form: mocra_html_form, _ body: (UnsafeBufferPointer<UInt8>) -> Result
    ) -> Result {
        let written = unsafe UnsafeBufferPointer(rebasing: text[Int(range.start)..<Int(range.end)])
        guard !written.isEmpty, let start = written.baseAddress,
            unsafe !mocra_html_text_is_plain(start, written.count, form)
        else { return unsafe body(written) }
        let capacity = written.count * Int(MOCRA_HTML_TEXT_GROWTH_MAX)
        let meaning = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            guard let out = buffer.baseAddress else { return }
            count = unsafe mocra_html_text_decode(start, written.count, form, out)
        }
        return unsafe meaning.withUnsafeBufferPointer(body)
    }

    /// The decoded text of a range of the source.
    func decoded(_ range: Range<UInt32>, _ form: mocra_html_form) -> String {
        let length = range.count
        guard length > 0, let base = unsafe text.baseAddress else { return "" }
        let start = unsafe base + Int(range.lowerBound)
        if unsafe mocra_html_text_is_plain(start, length, form) {
            return unsafe String(decoding: UnsafeBufferPointer(start: start, count: length), as: UTF8.self)
        }
        let capacity = length * Int(MOCRA_HTML_TEXT_GROWTH_MAX)
        return unsafe String(unsafeUninitializedCapacity: capacity) { buffer in
            unsafe mocra_html_text_decode(start, length, form, buffer.baseAddress)
        }
    }

    /// Appends a text node's decoded content to `text`.
    func collect(_ node: mocra_html_node, _ text: inout CollapsedText) {
        let form = mocra_html_form(UInt32(node.form))
        let length = Int(node.content.end - node.content.start)
        guard length > 0, let base = unsafe self.text.baseAddress else { return }
        let start = unsafe base + Int(node.content.start)
        guard unsafe mocra_html_text_is_plain(start, length, form) else {
            var decoded = decoded(node.content.start..<node.content.end, form)
            return decoded.withUTF8 { unsafe text.append($0) }
        }
        unsafe text.append(UnsafeBufferPointer(start: start, count: length))
    }

    /// A range of the source, without decoding.
    func written(_ range: Range<UInt32>) -> String {
        unsafe String(
            decoding: UnsafeBufferPointer(text)[Int(range.lowerBound)..<Int(range.upperBound)], as: UTF8.self)
    }

    func attribute(_ name: String, of number: UInt32) -> String? {
        var value = mocra_html_range()
        var name = name.utf8.span.isWithin(0x5B...0x7F) ? name : name.lowercased()
        let isThere = name.withUTF8 { bytes in
            unsafe bytes.withMemoryRebound(to: CChar.self) {
                unsafe mocra_html_tree_attribute(tree, number, $0.baseAddress, $0.count, &value)
            }
        }
        return isThere ? decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE) : nil
    }
}

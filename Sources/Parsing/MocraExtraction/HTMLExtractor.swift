// Extracts a page's links and title from the tokens of CMocraHTML. `PageFactsBuilder` has HTML's rules for
// links.
internal import CMocraHTML
package import MocraFastPath

/// The part of `PageFacts` that does not depend on links.
package typealias PageHeading = (title: String?, robots: [PageRobotsMeta])

/// Extracts a page's `PageFacts` without building a tree.
///
/// Errors: none. Invalid input at worst yields no links.
///
/// Complexity: linear in the bytes.
package enum HTMLExtractor {
    /// Finds title, links, canonical URL and base URL.
    ///
    /// - Parameters:
    ///   - bytes: The decoded body (no content coding left), borrowed for the call.
    ///   - documentURL: The URL that the body came from, after redirects.
    ///   - charset: The `charset` parameter of Content-Type. A byte order mark overrides it, and an unknown
    ///     label is ignored. The fallbacks are the page's `meta` declaration, UTF-8, and a guess.
    ///   - isXML: Whether the media type is XHTML.
    ///   - limits: Bounds on links and memory.
    package static func facts(
        of bytes: RawSpan, documentURL: WebURL, charset: String?, isXML: Bool = false,
        limits: ExtractionLimits = ExtractionLimits()
    ) -> PageFacts {
        scan(bytes, documentURL: documentURL, charset: charset, isXML: isXML, limits: limits).facts
    }

    /// As `facts`, leaving most links unresolved.
    package static func scan(
        _ bytes: RawSpan, documentURL: WebURL, charset: String?, isXML: Bool,
        limits: ExtractionLimits = ExtractionLimits()
    ) -> PageScan {
        builder(of: bytes, charset: charset, isXML: isXML, limits: limits).finish(documentURL: documentURL)
    }

    /// The same result without another pass over the page. Nil unless the document has recorded its links.
    package static func scan(_ document: HTMLDocument, isXML: Bool) -> PageScan? {
        defer { withExtendedLifetime(document) {} }
        let recorded = unsafe document.linkTokens
        guard unsafe recorded.is_complete, document.syntax == (isXML ? .xhtml : .html),
            let data = unsafe document.tree.pointee.data
        else { return nil }
        var builder = PageFactsBuilder(
            limits: ExtractionLimits(), queryEncoding: document.queryEncoding,
            linksExpected: unsafe Int(recorded.count))
        let page = HTMLPage(isXML: isXML, readsLinks: true)
        for index in unsafe 0..<Int(recorded.count) {
            unsafe page.take(recorded.tokens[index], data, &builder)
        }
        return builder.finish(documentURL: document.url)
    }

    /// The page's title and robots directives, without the cost of its links.
    package static func heading(
        of bytes: RawSpan, charset: String?, isXML: Bool
    ) -> PageHeading {
        builder(of: bytes, charset: charset, isXML: isXML, limits: ExtractionLimits(), readsLinks: false)
            .heading
    }

    /// The number of link references on the page, before they are resolved. For benchmarks.
    package static func referenceCount(in bytes: RawSpan) -> Int {
        builder(of: bytes, charset: nil, isXML: false, limits: ExtractionLimits()).referenceCount
    }

    private static func builder(
        of bytes: RawSpan, charset: String?, isXML: Bool, limits: ExtractionLimits, readsLinks: Bool = true
    ) -> PageFactsBuilder {
        unsafe HTMLText.with(bytes, charset: charset) { text, queryEncoding in
            var builder = PageFactsBuilder(
                limits: limits, queryEncoding: queryEncoding, linksExpected: text.count / 128)
            let page = HTMLPage(isXML: isXML, readsLinks: readsLinks)
            unsafe page.read(text, into: &builder)
            return builder
        }
    }
}

/// Tokenizes a page, and passes its links and title to the builder.
private struct HTMLPage {
    let isXML: Bool
    let readsLinks: Bool
    /// The number of `srcdoc` attributes around the text. Only the links of such a document count.
    var nesting: Int = 0

    func read(_ text: UnsafeBufferPointer<UInt8>, into builder: inout PageFactsBuilder) {
        guard let data = text.baseAddress else { return }
        // A reader has kilobytes of contexts, which need no zeroing.
        unsafe withUnsafeTemporaryAllocation(of: mocra_html_reader.self, capacity: 1) { memory in
            guard let reader = memory.baseAddress else { return }
            unsafe mocra_html_reader_init(reader, data, text.count)
            unsafe reader.pointee.is_xml = isXML
            unsafe read(reader, data, into: &builder)
        }
    }

    private func read(
        _ reader: UnsafeMutablePointer<mocra_html_reader>, _ data: UnsafePointer<UInt8>,
        into builder: inout PageFactsBuilder
    ) {
        var token = mocra_html_token()
        var element = MOCRA_HTML_OTHER
        var isForeign = false
        var anchor = HTMLLinkAttributes()
        while true {
            while !builder.isTitleOpen, unsafe mocra_html_reader_skip_to_anchor(reader, &anchor.found) {
                if readsLinks { unsafe refer(.a, MOCRA_HTML_WITH_HREF, anchor, data, &builder) }
            }
            unsafe mocra_html_reader_next(reader, &token, &element, &isForeign)
            if token.kind == MOCRA_HTML_END { return }
            if token.kind == MOCRA_HTML_START_TAG, unsafe reader.pointee.templates > 0 { continue }
            unsafe take(
                mocra_html_link_token(token: token, element: element, is_foreign: isForeign), data, &builder)
        }
    }

    /// Handles any token but a start tag in a template. link_tokens.c must record all that have an effect.
    @inline(__always)
    func take(
        _ read: mocra_html_link_token, _ data: UnsafePointer<UInt8>, _ builder: inout PageFactsBuilder
    ) {
        switch read.token.kind {
        case MOCRA_HTML_START_TAG where read.element != MOCRA_HTML_OTHER:
            unsafe started(read.element, read.token, data, isForeign: read.is_foreign, &builder)
        case MOCRA_HTML_END_TAG:
            if read.element == MOCRA_HTML_TITLE, !read.is_foreign { builder.titleClosed() }
        case MOCRA_HTML_TEXT where builder.isTitleOpen:
            unsafe withDecoded(data, read.token.content, as: read.token.form) { builder.text($0) }
        default: break
        }
    }

    private func started(
        _ element: mocra_html_element, _ token: mocra_html_token, _ data: UnsafePointer<UInt8>,
        isForeign: Bool, _ builder: inout PageFactsBuilder
    ) {
        var found: HTMLLinkAttributes { unsafe HTMLLinkAttributes(token, data) }
        switch element {
        case MOCRA_HTML_TITLE where nesting > 0, MOCRA_HTML_META where nesting > 0,
            MOCRA_HTML_BASE where nesting > 0, MOCRA_HTML_LINK where nesting > 0:
            break
        case MOCRA_HTML_TITLE where !isForeign: builder.titleOpened()
        case MOCRA_HTML_META where !isForeign: unsafe meta(found, data, &builder)
        case _ where !readsLinks: break
        case MOCRA_HTML_A where isForeign:
            unsafe refer(.a, MOCRA_HTML_WITH_HREF, or: MOCRA_HTML_WITH_XLINK_HREF, found, data, &builder)
        case MOCRA_HTML_A: unsafe refer(.a, MOCRA_HTML_WITH_HREF, found, data, &builder)
        // Inside SVG or MathML, the remaining names are not HTML elements.
        case _ where isForeign: break
        case MOCRA_HTML_AREA: unsafe refer(.area, MOCRA_HTML_WITH_HREF, found, data, &builder)
        case MOCRA_HTML_IFRAME:
            unsafe refer(.iframe, MOCRA_HTML_WITH_SRC, found, data, &builder)
            unsafe readInnerDocument(of: token, data, &builder)
        case MOCRA_HTML_FRAME: unsafe refer(.frame, MOCRA_HTML_WITH_SRC, found, data, &builder)
        case MOCRA_HTML_LINK:
            unsafe with(found, data, MOCRA_HTML_WITH_REL, MOCRA_HTML_WITH_HREF, &builder) {
                $0.link(rel: $1, href: $2)
            }
        case MOCRA_HTML_BASE:
            guard let href = found[MOCRA_HTML_WITH_HREF] else { return }
            unsafe withDecoded(data, href) { builder.base(href: $0) }
        default: break
        }
    }

    @inline(never)
    private func readInnerDocument(
        of frame: mocra_html_token, _ data: UnsafePointer<UInt8>, _ builder: inout PageFactsBuilder
    ) {
        guard nesting < PageAsset.nestingMax else { return }
        var (position, attribute) = (frame.attributes.start, mocra_html_attribute())
        while unsafe mocra_html_attribute_next(data, &position, frame.attributes.end, &attribute) {
            let name = unsafe UnsafeBufferPointer(
                start: data + Int(attribute.name.start), count: Int(attribute.name.end - attribute.name.start)
            )
            guard unsafe name.span.equals(ignoringCase: "srcdoc") else { continue }
            let inner = HTMLPage(isXML: false, readsLinks: true, nesting: nesting + 1)
            return unsafe withDecoded(data, attribute.value) { text in
                unsafe text.withUnsafeBufferPointer { unsafe inner.read($0, into: &builder) }
            }
        }
    }

    private func meta(
        _ found: HTMLLinkAttributes, _ data: UnsafePointer<UInt8>, _ builder: inout PageFactsBuilder
    ) {
        unsafe with(found, data, MOCRA_HTML_WITH_HTTP_EQUIV, MOCRA_HTML_WITH_CONTENT, &builder) {
            $0.meta(httpEquiv: $1, content: $2)
        }
        unsafe with(found, data, MOCRA_HTML_WITH_NAME, MOCRA_HTML_WITH_CONTENT, &builder) {
            $0.meta(name: $1, content: $2)
        }
    }

    private func refer(
        _ kind: PageLink.Kind, _ attribute: mocra_html_link_attribute,
        or other: mocra_html_link_attribute? = nil, _ found: HTMLLinkAttributes,
        _ data: UnsafePointer<UInt8>, _ builder: inout PageFactsBuilder
    ) {
        guard let url = found[attribute] ?? other.flatMap({ found[$0] }) else { return }
        unsafe withDecoded(data, url) { url in
            guard let rel = found[MOCRA_HTML_WITH_REL] else {
                return builder.reference(kind, to: url, rel: nil)
            }
            unsafe withDecoded(data, rel) { builder.reference(kind, to: url, rel: $0) }
        }
    }

    /// Calls `body` with both attributes if the tag has both.
    private func with(
        _ found: HTMLLinkAttributes, _ data: UnsafePointer<UInt8>, _ first: mocra_html_link_attribute,
        _ second: mocra_html_link_attribute, _ builder: inout PageFactsBuilder,
        _ body: (inout PageFactsBuilder, Span<UInt8>, Span<UInt8>) -> Void
    ) {
        guard let one = found[first], let other = found[second] else { return }
        unsafe withDecoded(data, one) { one in unsafe withDecoded(data, other) { body(&builder, one, $0) } }
    }
}

/// The source ranges of a tag's link attributes.
private struct HTMLLinkAttributes {
    var found = mocra_html_link_attributes()

    init() {}

    init(_ token: mocra_html_token, _ data: UnsafePointer<UInt8>) {
        unsafe mocra_html_link_attributes_find(data, token.attributes, &found)
    }

    subscript(attribute: mocra_html_link_attribute) -> mocra_html_range? {
        guard found.present & 1 << attribute.rawValue != 0 else { return nil }
        return switch attribute {
        case MOCRA_HTML_WITH_CONTENT: found.values.0
        case MOCRA_HTML_WITH_HREF: found.values.1
        case MOCRA_HTML_WITH_HTTP_EQUIV: found.values.2
        case MOCRA_HTML_WITH_NAME: found.values.3
        case MOCRA_HTML_WITH_REL: found.values.4
        case MOCRA_HTML_WITH_SRC: found.values.5
        default: found.values.6
        }
    }
}

/// Calls `body` with the meaning of a range of the source. Most ranges need no decoding, and are not copied.
@inline(__always)
private func withDecoded(
    _ data: UnsafePointer<UInt8>, _ range: mocra_html_range,
    as form: mocra_html_form = MOCRA_HTML_FORM_ATTRIBUTE,
    _ body: (Span<UInt8>) -> Void
) {
    // Longer values are truncated. No useful value is that long, and decoding a huge one would be wasteful.
    let bytesMax = 1 << 20
    let length = min(Int(range.end - range.start), bytesMax)
    let start = unsafe data + Int(range.start)
    if unsafe mocra_html_text_is_plain(start, length, form) {
        let written = unsafe UnsafeBufferPointer(start: start, count: length)
        return unsafe body(written.span)
    }
    let capacity = length * Int(MOCRA_HTML_TEXT_GROWTH_MAX)
    let decoded = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
        guard let out = buffer.baseAddress else { return }
        count = unsafe mocra_html_text_decode(start, length, form, out)
    }
    body(decoded.span)
}

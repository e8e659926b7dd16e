import MocraEngine
import MocraFastPath

/// A page in the form of Firecrawl's `Document`.
struct ScrapeDocument: JSONRepresentable {
    /// A page of results must fit into one message between cluster members.
    static let bytesMax = 15 << 20

    private static let gapCode: String = "document_incomplete"
    /// These are about a page's links or about the node, and say nothing about the document.
    private static let otherCodes: Set<String> = [
        "browser_protection", "pattern_limit", "seed_links_refused", "session_ids",
    ]

    private let json: [UInt8]
    let gaps: [CrawlWarning]
    /// Why the document has only metadata.
    let fault: APIFault?

    init(_ response: borrowing Response, _ options: DocumentOptions) {
        var writer = JSONWriter(capacity: response.bodyBytes / 2)
        var causes: [String]
        do {
            causes = try Self.write(response, options, to: &writer)
            fault = nil
        } catch {
            writer = JSONWriter()
            writer.beginObject()
            DocumentMetadata.write(of: response, nil, error: error.message, to: &writer)
            causes = [error.message]
            writer.endObject()
            fault = error
        }
        json = writer.bytes
        let url = response.url.href
        gaps = causes.map {
            CrawlWarning(code: Self.gapCode, example: url, cause: $0, remedy: "see each document's warning")
        }
    }

    /// A document's `warning`.
    @Sendable static func describe(_ gaps: PageGaps) -> String {
        gaps.warnings.filter { !otherCodes.contains($0.code) }
            .map { gap -> String in
                switch gap.code {
                case gapCode: gap.cause
                case "needs_javascript": "the page seems to need JavaScript: set waitFor to render it"
                case "render_unsettled": "the page was still changing"
                default: "\(gap.code): \(gap.cause) (\(gap.example))"
                }
            }
            .joined(separator: "; ")
    }

    func writeJSON(to writer: inout JSONWriter) { writer.raw(json.span) }

    /// Whether the response is text of any kind, or a PDF.
    static func canRead(_ response: borrowing Response) -> Bool {
        if response.hasContent { return true }
        return response.contentType?.isText == true
    }

    /// Returns what the document lacks.
    private static func write(
        _ response: borrowing Response, _ options: DocumentOptions, to writer: inout JSONWriter
    ) throws(APIFault) -> [String] {
        if response.isTruncated || response.isBodySkipped {
            throw APIFault(
                422, "too_large",
                "the page is too large (download_config.max_response_size), or its end did not arrive")
        }
        var (metadata, warnings) = (PageMetadata?.none, [String]())
        writer.beginObject()
        for (name, format) in [(DocumentOptions.Format.markdown, ContentFormat.markdown), (.html, .html)]
        where options.formats.contains(name) {
            let content = try content(of: response, as: format, options)
            writer.field(name.rawValue, content.body)
            if format == .markdown || !response.isHTML { metadata = content.metadata }
            if let gap = gap(in: content, as: format, of: response, options), !warnings.contains(gap) {
                warnings.append(gap)
            }
        }
        if response.isHTML, metadata == nil {
            metadata = response.document.content(as: .text, wholePage: false).metadata
        }
        if options.formats.contains(.rawHtml) {
            let isText = response.isHTML || response.contentType?.isText == true
            writer.field(
                "rawHtml", isText ? response.text() : try content(of: response, as: .html, options).body)
        }
        if options.formats.contains(.links) {
            var seen: Set<String> = []
            let allowed = response.isHTML ? options.tags.linkTargets(in: response.document) : nil
            let links = response.links().map(\.url.href)
            writer.field("links", links.filter { allowed?.contains($0) != false && seen.insert($0).inserted })
        }
        if let rendering = response.rendering {
            let screenshot = rendering.screenshot.map { "data:image/png;base64," + Base64.encode($0) }
            if options.formats.contains(.screenshot) { writer.field("screenshot", screenshot) }
            options.actions.writeResults(of: rendering, screenshot: screenshot, to: &writer)
        } else if options.render != nil {
            warnings.append("only successful HTML pages get waits, actions and screenshots")
        }
        let error = response.isSuccess ? nil : "the server returned status \(response.status)"
        DocumentMetadata.write(of: response, metadata, error: error, to: &writer)
        writer.endObject()
        guard writer.bytes.count <= bytesMax else {
            throw APIFault(
                422, "too_large", "the document is too large: its formats exceed \(bytesMax >> 20) MiB")
        }
        return warnings
    }

    private static func gap(
        in content: PageContent, as format: ContentFormat, of response: borrowing Response,
        _ options: DocumentOptions
    ) -> String? {
        if content.isTruncated { return "the end of the \(format) is missing: it is too long" }
        guard content.body.isEmpty else {
            let cause = content.warning(for: response.url)?.cause
            return content.isDoubtful
                ? cause.map { "\($0); to keep it, set onlyMainContent to false" } : cause
        }
        guard response.isSuccess else { return nil }
        if response.bodyBytes == 0 { return "the response is empty" }
        return options.tags.includes ? "no text matches includeTags" : "the page has no text"
    }

    private static func content(
        of response: borrowing Response, as format: ContentFormat, _ options: DocumentOptions
    )
        throws(APIFault) -> PageContent
    {
        guard response.isHTML, response.documentFormat == nil else {
            if !response.hasContent, canRead(response) || response.bodyBytes == 0 {
                return PageContent(plainText: response.text(), as: format)
            }
            do {
                return try response.loadedContent(format, wholePage: true)
            } catch {
                throw APIFault(422, error.code, error.description)
            }
        }
        let isWhole = !options.isMainContentOnly || options.tags.includes
        let document = response.document
        func convert(wholePage: Bool) -> PageContent {
            format == .html
                ? document.filteredHTML(wholePage: wholePage, tags: options.tags)
                : document.content(as: format, wholePage: wholePage, tags: options.tags)
        }
        var content = convert(wholePage: isWhole)
        if content.body.isEmpty, !isWhole { content = convert(wholePage: true) }
        if let fault = response.takeExtractionFault() { throw APIFault(422, "selector", "\(fault)") }
        return content
    }
}

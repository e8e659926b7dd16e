import MocraEngine
import MocraFastPath

/// A page in the form of Firecrawl's `Document`.
struct ScrapeDocument: JSONRepresentable {
    /// A page of results must fit into one message between cluster members.
    static let bytesMax = 15 << 20

    private static let remedies = ScrapedContent.Remedies(
        wholePage: "set onlyMainContent to false", render: "set waitFor")

    private let json: [UInt8]
    let gaps: [CrawlWarning]
    /// Why the document has only metadata.
    let fault: APIError?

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
        let url = response.url
        gaps = causes.map { ScrapedContent.warning($0, at: url) }
    }

    /// A document's `warning`.
    @Sendable static func describe(_ gaps: PageGaps) -> String {
        ScrapedContent.describe(gaps, remedies).joined(separator: "; ")
    }

    func writeJSON(to writer: inout JSONWriter) { writer.raw(json.span) }

    /// Returns what the document lacks.
    private static func write(
        _ response: borrowing Response, _ options: DocumentOptions, to writer: inout JSONWriter
    ) throws(APIError) -> [String] {
        if response.isTruncated || response.isBodySkipped {
            throw APIError(
                422, "too_large",
                "the page is too large (download_config.max_response_size), or its end did not arrive")
        }
        var (metadata, warnings) = (PageMetadata?.none, [String]())
        writer.beginObject()
        for (name, format) in [(DocumentOptions.Format.markdown, ContentFormat.markdown), (.html, .html)]
        where options.formats.contains(name) {
            let text = try text(of: response, as: format, options)
            writer.field(name.rawValue, text.content.body)
            if format == .markdown || !response.isHTML { metadata = text.content.metadata }
            if let gap = text.gap, !warnings.contains(gap) { warnings.append(gap) }
        }
        if response.isHTML, metadata == nil {
            metadata = response.document.content(as: .text, .main).metadata
        }
        if options.formats.contains(.rawHtml) {
            let isText = response.isHTML || response.contentType?.isText == true
            writer.field(
                "rawHtml", isText ? response.text() : try text(of: response, as: .html, options).content.body)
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
            throw APIError(
                422, "too_large", "the document is too large: its formats exceed \(bytesMax >> 20) MiB")
        }
        return warnings
    }

    private static func text(
        of response: borrowing Response, as format: ContentFormat, _ options: DocumentOptions
    )
        throws(APIError) -> ScrapedContent
    {
        var reading = ScrapedContent.Options(options.isMainContentOnly ? .main : .wholePage, remedies)
        reading.tags = options.tags
        reading.keepsMarkup = true
        let text: ScrapedContent
        do {
            text = try ScrapedContent(response, as: format, reading)
        } catch {
            throw APIError(422, error.code, error.description)
        }
        if let fault = response.takeExtractionFault() { throw APIError(422, "selector", "\(fault)") }
        return text
    }
}

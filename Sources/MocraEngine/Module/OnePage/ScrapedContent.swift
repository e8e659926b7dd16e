package import MocraFastPath

/// A page's content as `mocra scrape`, the scrape API and MCP deliver it, and what it may lack.
package struct ScrapedContent: Sendable {
    /// How the caller can ask for more, in the terms of its interface.
    package struct Remedies: Sendable {
        let wholePage: String
        let render: String

        package init(wholePage: String, render: String) {
            self.wholePage = wholePage
            self.render = render
        }
    }

    package struct Options: Sendable {
        let extent: ContentExtent
        package var tags: TagFilter = TagFilter()
        /// Whether HTML keeps the page's own elements and attributes.
        package var keepsMarkup: Bool = false
        let remedies: Remedies

        package init(_ extent: ContentExtent, _ remedies: Remedies) {
            self.extent = extent
            self.remedies = remedies
        }
    }

    private static let gapCode: String = "document_incomplete"
    /// These are about a page's links or about the machine, and say nothing about its content.
    private static let otherCodes: Set<String> = ["browser_protection", "links_refused", "pattern_limit"]

    package let content: PageContent
    package let gap: String?

    /// Reads a response whose document has been converted. Without main content, it takes the whole page.
    package init(_ response: borrowing Response, as format: ContentFormat, _ options: Options)
        throws(ContentError)
    {
        let extent = options.tags.includes ? .wholePage : options.extent
        var content = try Self.content(of: response, as: format, extent, options)
        if content.body.isEmpty, extent == .main {
            content = try Self.content(of: response, as: format, .wholePage, options)
        }
        self.content = content
        gap = Self.gap(in: content, as: format, of: response, options)
    }

    /// Whether the response is text of any kind, or a document that can be converted.
    package static func canRead(_ response: borrowing Response) -> Bool {
        if response.hasContent { return true }
        return response.contentType?.isText == true
    }

    /// The warning with which a step reports that its page's content lacks something.
    package static func warning(_ cause: String, at url: WebURL) -> CrawlWarning {
        CrawlWarning(gapCode, example: url.href, cause: cause)
    }

    /// A sentence for each gap that concerns the page's content.
    package static func describe(_ gaps: PageGaps, _ remedies: Remedies) -> [String] {
        gaps.warnings.filter { !otherCodes.contains($0.code) }.map { gap in
            switch gap.code {
            case gapCode: gap.cause
            case "needs_javascript": "the page seems to need JavaScript: \(remedies.render) to render it"
            case "render_unsettled": "the page was still changing"
            default: "\(gap.code): \(gap.cause) (\(gap.example))"
            }
        }
    }

    private static func content(
        of response: borrowing Response, as format: ContentFormat, _ extent: ContentExtent, _ options: Options
    ) throws(ContentError) -> PageContent {
        guard response.isHTML, response.documentFormat == nil else {
            if !response.hasContent, canRead(response) || response.bodyBytes == 0 {
                return PageContent(plainText: response.text(), as: format)
            }
            return try response.loadedContent(format, extent)
        }
        return format == .html && options.keepsMarkup
            ? response.document.filteredHTML(wholePage: extent == .wholePage, tags: options.tags)
            : response.document.content(as: format, extent, tags: options.tags)
    }

    private static func gap(
        in content: PageContent, as format: ContentFormat, of response: borrowing Response, _ options: Options
    ) -> String? {
        if content.isTruncated { return "the end of the \(format) is missing: it is too long" }
        guard content.body.isEmpty else {
            let cause = content.warning(for: response.url)?.cause
            return content.lettersLeftOut > 0
                ? cause.map { "\($0); to keep it, \(options.remedies.wholePage)" } : cause
        }
        guard response.isSuccess else { return nil }
        if response.bodyBytes == 0 { return "the response is empty" }
        return options.tags.includes ? "no text matches includeTags" : "the page has no text"
    }
}

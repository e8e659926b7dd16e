import MocraFastPath

/// What a site crawl does with the content of its pages.
package struct SiteContent: Sendable {
    package let format: ContentFormat
    package var extent: ContentExtent = .main
    /// Set to drop pages whose content an earlier page had.
    package var duplicates: SiteIndex?
    /// Set to write each page to a Markdown file.
    package var markdownDirectory: String?

    private var readsMetadata = true
    private var computesHash = true

    package init(format: ContentFormat) { self.format = format }

    /// Leaves out the work for the fields of an item that no output has a column for. Call it last.
    package mutating func limit(to columns: [String]) {
        guard markdownDirectory == nil else { return }
        readsMetadata = columns.contains(where: PageMetadata.fieldNames.contains)
        computesHash = duplicates != nil || columns.contains("content_hash")
    }

    /// The fields of one item.
    struct Fields: Sendable {
        let format: ContentFormat
        var content = PageContent(body: "")
        var hash: ContentHash?
        var markdownPath: String?
        var failure: FetchFailure?
        var isDuplicate = false

        func write(to writer: inout JSONWriter) {
            for (name, value) in content.metadata.fields { writer.field(name, value) }
            writer.field("content_hash", hash?.description)
            if content.lettersLeftOut > 0 { writer.field(PageContent.leftOutField, content.lettersLeftOut) }
            if let markdownPath { writer.field(MarkdownFile.pathField, markdownPath) }
            writer.field(format.description, content.body)
        }
    }

    package var fieldNames: [String] {
        PageMetadata.fieldNames + ["content_hash"]
            + (markdownDirectory == nil ? [] : [MarkdownFile.pathField])
            + [format.description, PageContent.leftOutField]
    }

    /// Nil for a media type without content.
    ///
    /// - Parameter tracksChanges: Whether the recrawl decides if an existing Markdown file is replaced.
    func fields(
        of response: borrowing Response, tracksChanges: Bool, _ output: inout NodeOutput
    ) async throws(OutputFailure) -> Fields? {
        guard response.hasContent else {
            if response.documentFormat != nil {
                output.warn(ContentError.unsupportedDocument.warning(for: response.url))
            }
            return nil
        }
        var fields = Fields(format: format)
        await response.convertDocument()
        do {
            fields.content = try response.loadedContent(format, extent, withMetadata: readsMetadata)
        } catch {
            output.warn(error.warning(for: response.url))
            fields.failure = FetchFailure(kind: .parse, message: error.description, isRetryable: false)
            return fields
        }
        if let warning = fields.content.warning(for: response.url) { output.warn(warning) }
        guard !fields.content.body.isEmpty, computesHash else { return fields }
        let hash = fields.content.hash
        fields.hash = hash
        output.notes[.heldCopy]?.contentHash = hash
        if let duplicates, output.notes[.heldCopy] == nil {
            let index = DuplicateIndex(index: duplicates)
            fields.isDuplicate = try await !index.claim(hash, for: response.url, tracksChanges: tracksChanges)
        }
        guard let markdownDirectory, !fields.isDuplicate else { return fields }
        let text = fields.content.withFrontMatter(url: response.url, title: response.title)
        let markdown = MarkdownFile(directory: markdownDirectory, url: response.url, text: Array(text.utf8))
        guard output.notes[.heldCopy] == nil else {
            output.notes[.heldCopy]?.file = markdown
            fields.markdownPath = MarkdownFile.usualPath(of: response.url)
            return fields
        }
        do {
            let file = tracksChanges ? try await markdown.writeIfNew(&output) : try await markdown.write()
            if let warning = file.warning(for: response.url) { output.warn(warning) }
            fields.markdownPath = file.path
        } catch {
            throw .file(error)
        }
        return fields
    }
}

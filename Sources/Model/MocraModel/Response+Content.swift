import MocraFastPath
internal import Synchronization

extension Response {
    /// The main content of an HTML page, or all of a plain-text, Markdown, PDF, DOCX, ODT or EPUB document.
    ///
    /// ```swift
    /// let content = try await response.content(.markdown)
    /// print(content.metadata.headline ?? "", content.body)
    /// ```
    /// A PDF needs `pdftotext`, and the last three need `pandoc`. The task waits for that child process.
    ///
    /// - Parameter wholePage: Keeps navigation, footers and the like.
    ///
    /// Errors: `ContentError` for another media type, and for a document without readable text.
    ///
    /// Complexity: linear in the page, on each call.
    public func content(
        _ format: ContentFormat = .markdown, wholePage: Bool = false
    ) async throws(ContentError) -> PageContent {
        await convertDocument()
        return try loadedContent(format, ContentExtent(isWholePage: wholePage))
    }

    /// Whether `content` supports the media type.
    package var hasContent: Bool {
        if let format = documentFormat { return format != .unsupported }
        return isHTML || isPlainText || isMislabelledHTML
    }

    /// Converts a PDF or office document for `loadedContent`, once. Does nothing for other responses.
    package func convertDocument() async {
        guard facts.searched.withLock({ $0.converted == nil }) else { return }
        var source: DocumentConverter.Source?
        if let spool = download.spool {
            let (found, whole) = await Self.document(in: spool)
            facts.searched.withLock { $0.savedFormat = found }
            source = whole
        }
        guard let format = documentFormat else { return }
        let converted = await DocumentConverter.convert(
            source ?? (isTruncated ? .truncated : .bytes(bodyCopy())), from: format)
        facts.searched.withLock { $0.converted = converted }
    }

    /// The format that a spool's bytes show, and where a converter finds them.
    private static func document(in spool: BodySpool) async -> (DocumentFormat?, DocumentConverter.Source) {
        if let path = spool.path, spool.file?.sealed == nil {
            return (await DocumentFormat.of(fileAt: path, size: spool.size), .file(path: path))
        }
        // A converter cannot read an encrypted file, so it gets a copy in memory.
        guard spool.size <= ResourcePlan.process.converterBytes / 4,
            let bytes = await BlockingPool.disk.run({ try? spool.read(bytesMax: spool.size) })
        else { return (nil, .truncated) }
        return (unsafe DocumentFormat.of(body: bytes.span.bytes, type: nil, name: ""), .bytes(bytes))
    }

    /// As `content`, after `convertDocument`.
    package func loadedContent(_ format: ContentFormat, _ extent: ContentExtent, withMetadata: Bool = true)
        throws(ContentError) -> PageContent
    {
        if let converted = facts.searched.withLock({ $0.converted }) {
            return try converted.get().content(as: format, url: url)
        }
        if isPlainText { return PageContent(plainText: text(), as: format) }
        let type = contentType
        guard isHTML || isMislabelledHTML else {
            throw ContentError(
                code: "unsupported_type", cause: "the response has the type \(type?.essence ?? "(none)")",
                remedy: "only HTML, plain text, Markdown, PDF, DOCX, ODT and EPUB have content")
        }
        return document.content(as: format, extent, withMetadata: withMetadata)
    }

    /// As `loadedContent`, computed once for several fields. An error becomes a warning about the page.
    package func sharedContent(_ format: ContentFormat, _ extent: ContentExtent) -> PageContent? {
        let key = "\(format) \(extent)"
        if let known = facts.searched.withLock({ $0.contents[key] }) { return known }
        do {
            let content = try loadedContent(format, extent)
            facts.searched.withLock { $0.contents[key] = content }
            return content
        } catch {
            facts.faults.report(error.warning(for: url))
            return nil
        }
    }

    /// The language of a page's text, or of a document after `convertDocument`. Nil if it is uncertain.
    package func language(by detector: LanguageDetector) -> String? {
        if let converted = facts.searched.withLock({ $0.converted }) {
            // A document that cannot be read has no language, and its content reports the error.
            let text = try? converted.get().content(as: .text, url: url).body
            return text.flatMap { detector.language(of: Array($0.utf8), isHTML: false) }
        }
        guard documentFormat == nil, hasContent else { return nil }
        if let known = facts.searched.withLock({ $0.language }) { return known }
        let language = detector.language(of: utf8Text, isHTML: !isPlainText)
        facts.searched.withLock { $0.language = .some(language) }
        return language
    }

    /// The file to which the body was written, or which got its place, after its download.
    package var savedCopy: SavedFile? { facts.searched.withLock { $0.savedCopy } }

    package func noteSavedCopy(_ file: SavedFile?) { facts.searched.withLock { $0.savedCopy = file } }

    package func bodyCopy() -> [UInt8] {
        withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
    }

    /// The format of a document that needs conversion, such as a PDF. Nil for HTML, plain text and other
    /// files.
    package var documentFormat: DocumentFormat? {
        if let saved = facts.searched.withLock({ $0.savedFormat }) { return saved }
        let (type, name) = (contentType, download.savedFile?.path ?? String(url.path))
        return withBody { body in DocumentFormat.of(body: body, type: type, name: name) }
    }

    private var isPlainText: Bool {
        let type = contentType
        if type?.essence == "text/plain" { return true }
        return MarkdownLinks.isMarkdown(type, url: url) && !isHTML
    }

    private var isMislabelledHTML: Bool {
        guard let type = contentType, !type.isText else { return false }
        return withBody { body in ContentType.sniffsAsHTML(body) }
    }
}

import MocraFastPath
internal import Synchronization

extension Response {
    /// The main content of an HTML page, or the text of a plain-text, Markdown or PDF document.
    ///
    /// ```swift
    /// let content = try await response.content(.markdown)
    /// print(content.metadata.headline ?? "", content.body)
    /// ```
    /// A PDF needs `pdftotext`, which runs in a child process while the task waits.
    ///
    /// - Parameter wholePage: Keeps navigation, footers and the like.
    ///
    /// Errors: `ContentError` for another media type, and for a PDF without readable text.
    ///
    /// Complexity: linear in the page, on each call.
    public func content(
        _ format: ContentFormat = .markdown, wholePage: Bool = false
    ) async throws(ContentError) -> PageContent {
        await loadPDFText()
        return try loadedContent(format, wholePage: wholePage)
    }

    /// Whether `content` supports the media type.
    package var hasContent: Bool { isHTML || isPlainText || isPDF }

    /// Reads a PDF's text for `loadedContent`, once. Does nothing for other responses.
    package func loadPDFText() async {
        guard isPDF, facts.searched.withLock({ $0.pdfText == nil }) else { return }
        let text: Result<String, ContentError>
        if let file = download.savedFile {
            text = await PDFText.read(.file(path: file.directory + "/" + file.path))
        } else if isTruncated {
            text = .failure(
                ContentError(
                    code: "pdf_truncated", cause: "the PDF was not downloaded in full",
                    remedy: "raise download_config.max_response_size, or crawl with --save"))
        } else {
            text = await PDFText.read(.bytes(bodyCopy()))
        }
        facts.searched.withLock { $0.pdfText = text }
    }

    /// As `content`, after `loadPDFText`.
    package func loadedContent(_ format: ContentFormat, wholePage: Bool) throws(ContentError) -> PageContent {
        if let text = facts.searched.withLock({ $0.pdfText }) {
            return PageContent(paragraphs: try text.get(), as: format, url: url)
        }
        if isPlainText { return PageContent(plainText: text(), as: format) }
        let type = contentType
        guard isHTML else {
            throw ContentError(
                code: "unsupported_type", cause: "the response has the type \(type?.essence ?? "(none)")",
                remedy: "only HTML, plain text, Markdown and PDF have content")
        }
        return document.content(as: format, wholePage: wholePage)
    }

    /// As `loadedContent`, computed once for several fields. An error becomes a warning about the page.
    package func sharedContent(_ format: ContentFormat, wholePage: Bool) -> PageContent? {
        let key = "\(format) \(wholePage)"
        if let known = facts.searched.withLock({ $0.contents[key] }) { return known }
        do {
            let content = try loadedContent(format, wholePage: wholePage)
            facts.searched.withLock { $0.contents[key] = content }
            return content
        } catch {
            facts.faults.report(error.warning(for: url))
            return nil
        }
    }

    package func bodyCopy() -> [UInt8] {
        withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
    }

    private var isPlainText: Bool {
        ["text/plain", "text/markdown", "text/x-markdown"].contains(contentType?.essence)
    }

    /// Servers often label a PDF as binary data, and the body may be on disk or skipped.
    private var isPDF: Bool {
        let type = contentType
        if type?.essence == "application/pdf" { return true }
        guard type?.isText != true else { return false }
        let hasSignature = withBody { body in
            unsafe body.withUnsafeBytes { unsafe $0.isEmpty ? nil : $0.starts(with: "%PDF-".utf8) }
        }
        return hasSignature ?? (download.savedFile?.path ?? String(url.path)).lowercased().hasSuffix(".pdf")
    }
}

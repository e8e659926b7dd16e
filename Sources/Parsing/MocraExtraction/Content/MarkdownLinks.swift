internal import MocraContent
package import MocraFastPath

/// Finds the links of a Markdown response.
package enum MarkdownLinks {
    /// Whether a response is Markdown. The path counts too, because servers label `llms.txt` and `.md` files
    /// as plain text, or not at all.
    package static func isMarkdown(_ type: ContentType?, url: WebURL) -> Bool {
        let essence = type?.essence ?? "text/plain"
        if essence == "text/markdown" || essence == "text/x-markdown" { return true }
        guard essence == "text/plain" || essence == "application/octet-stream" else { return false }
        let path = url.path.lowercased()
        return [".md", ".markdown", "/llms.txt", "/llms-full.txt"].contains { path.hasSuffix($0) }
    }

    /// Converts the body's links to HTML anchors, and scans those as a page. Complexity: O(n).
    package static func scan(_ body: RawSpan, url: WebURL, charset: String?) -> PageScan {
        let anchors: [UInt8] = MarkdownLinkScanner.anchors(of: Span(_bytes: body))
        return unsafe HTMLExtractor.scan(
            anchors.span.bytes, documentURL: url, charset: charset ?? "utf-8", isXML: false)
    }
}

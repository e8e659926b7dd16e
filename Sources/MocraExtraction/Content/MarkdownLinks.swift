internal import CMocraContent
internal import Glibc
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
        let anchors: [UInt8] = unsafe body.withUnsafeBytes { unsafe anchorElements(of: $0) }
        return unsafe HTMLExtractor.scan(
            anchors.span.bytes, documentURL: url, charset: charset ?? "utf-8", isXML: false)
    }

    private static func anchorElements(of body: UnsafeRawBufferPointer) -> [UInt8] {
        var output = unsafe mocra_content_output()
        let result = unsafe mocra_content_markdown_links(
            body.baseAddress?.assumingMemoryBound(to: UInt8.self), body.count, &output)
        precondition(result == 0, "no memory for the links of a page")
        defer { unsafe free(output.data) }
        return unsafe Array(UnsafeBufferPointer(start: output.data, count: output.length))
    }
}

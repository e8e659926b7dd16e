/// A page's content in one format.
package struct WrittenContent: Sendable {
    package enum Format: Sendable, CaseIterable {
        case text, markdown, html
    }

    /// Appends the absolute URL for a decoded reference, or nothing if the reference is invalid.
    package typealias Resolver = (_ reference: Span<UInt8>, _ url: inout TextBuffer) -> Void

    /// The limit of the output, given the size of the source that it is written from.
    package static func bytesMax(forSource bytes: Int) -> Int { (1 << 20) + 8 * bytes }

    /// Without a final line feed.
    package let text: String
    /// The parser or the writer reached a limit, and the rest is missing.
    package let isCut: Bool
}

extension PageTree {
    /// Complexity: linear in the subtree.
    ///
    /// - Parameters:
    ///   - root: The node to write with its descendants. It is written even if it is hidden.
    ///   - keep: One byte per node, or none. A node whose byte is 0 is skipped with its descendants. A
    ///     skipped block still separates its neighbours, and a skipped cell stays as an empty one. A script
    ///     that holds a formula is written if its parent is.
    ///   - reveals: Whether to write a hidden element, besides those that `keep` marks so. It must be false
    ///     for one without text, about which it may not be asked.
    package func write(
        _ format: WrittenContent.Format, root: Node = 0, keep: [UInt8] = [],
        resolve: @escaping WrittenContent.Resolver = { $1.append($0) }, reveals: ((Node) -> Bool)? = nil
    ) -> WrittenContent {
        precondition(keep.isEmpty || keep.count == count)
        var page = Page(self, root: root)
        var urls = URLSource(resolve)
        let sourceBytes = RolePass.run(on: page, keep: keep.span, reveals: reveals, urls: &urls)
        page.bytesMax = WrittenContent.bytesMax(forSource: sourceBytes)
        urls.bytesMax = page.bytesMax
        var out = TextBuffer()
        out.reserve(sourceBytes / 8)
        switch format {
        case .text: out = TextWriter.write(page, to: out)
        case .markdown: out = MarkdownWriter.write(page, urls: &urls, to: out)
        case .html: out = HTMLWriter.write(page, urls: &urls, to: out)
        }
        out.repair()
        let isShortened = out.cut(to: page.bytesMax, as: format)
        out.removeLast { $0 == "\n" }
        // The text has been repaired, and cut only between characters.
        let text = String(copying: unsafe UTF8Span(unchecked: out.span))
        return WrittenContent(text: text, isCut: isCut || isShortened || urls.isExhausted)
    }
}

extension TextBuffer {
    /// Returns whether it has removed anything.
    fileprivate mutating func cut(to limit: Int, as format: WrittenContent.Format) -> Bool {
        guard count > limit else { return false }
        var end = limit
        while span[end].isContinuation { end -= 1 }
        truncate(to: end)
        // Half a line could end inside a tag or a code span, and turn text into markup.
        if format != .text { removeLast { $0 != (format == .html ? ">" : "\n") } }
        return true
    }
}

internal import CMocraContent
internal import CMocraHTML
internal import Glibc
import MocraFastPath
internal import Synchronization

/// The main content of a page.
struct ContentSelection: Sendable {
    /// One byte for each node, which is 0 unless the node is main content or an ancestor of it.
    let mask: [UInt8]
    /// See `PageContent.lettersLeftOut`.
    let lettersLeftOut: Int
}

extension HTMLDocument {
    /// Complexity: linear in the page.
    package func content(as format: ContentFormat, _ extent: ContentExtent, tags: TagFilter = TagFilter())
        -> PageContent
    {
        let wholePage = extent == .wholePage
        let selection =
            extent == .precise
            ? withExtendedLifetime(self) { ContentTree(self).selection(isPrecise: true) } : contentSelection()
        var content = withExtendedLifetime(self) {
            ContentTree(self).content(as: format, keep: selection.mask, wholePage: wholePage) {
                tags.apply(to: &$0, in: self)
            }
        }
        content.lettersLeftOut = wholePage ? 0 : selection.lettersLeftOut
        return content
    }

    func contentSelection() -> ContentSelection {
        if let known = mainContent.withLock({ $0 }) { return known }
        let selection = withExtendedLifetime(self) { ContentTree(self).selection(isPrecise: false) }
        mainContent.withLock { $0 = selection }
        return selection
    }
}

extension HTMLNode {
    /// A whole element, without metadata.
    package func content(as format: ContentFormat) -> PageContent {
        withExtendedLifetime(document) { unsafe ContentTree(document).write(format, root: number, keep: nil) }
    }
}

extension ExtractionFaults {
    /// Adds a warning to the page, once.
    package func report(_ warning: CrawlWarning) { warn(warning) }
}

/// Runs CMocraContent on a document's tree. The document must outlive this value.
@safe private struct ContentTree {
    private let tree: UnsafePointer<mocra_html_tree>
    private let url: WebURL
    private let resolver: LinkResolver

    init(_ document: HTMLDocument) {
        unsafe tree = UnsafePointer(document.tree)
        url = document.url.withoutCredentials
        resolver = LinkResolver(base: document.baseURL, queryEncoding: document.queryEncoding)
    }

    func selection(isPrecise: Bool) -> ContentSelection {
        var keep = [UInt8](repeating: 0, count: unsafe Int(tree.pointee.count))
        let result = unsafe mocra_content_select(tree, isPrecise, &keep)
        Self.require(result)
        return ContentSelection(mask: keep, lettersLeftOut: Int(result))
    }

    func content(
        as format: ContentFormat, keep: [UInt8], wholePage: Bool, filter: (inout [UInt8]) -> Void
    ) -> PageContent {
        // The whole page includes the hidden parts that the selection keeps.
        var written = wholePage ? keep.map { max($0, 1) } : keep
        filter(&written)
        var content = unsafe written.withUnsafeBufferPointer {
            unsafe write(format, root: 0, keep: $0.baseAddress)
        }
        content.metadata = metadata(keep)
        return content
    }

    func write(_ format: ContentFormat, root: UInt32, keep: UnsafePointer<UInt8>?) -> PageContent {
        var options = unsafe mocra_content_options()
        unsafe options.format =
            format == .text
            ? MOCRA_CONTENT_TEXT : format == .markdown ? MOCRA_CONTENT_MARKDOWN : MOCRA_CONTENT_HTML
        unsafe options.root = root
        unsafe options.keep = keep
        unsafe options.resolve_context = Unmanaged.passUnretained(resolver).toOpaque()
        unsafe options.resolve = { context, reference, length, out, capacity in
            guard let context = unsafe context else { return 0 }
            return unsafe Unmanaged<LinkResolver>.fromOpaque(context).takeUnretainedValue().resolve(
                UnsafeBufferPointer(start: reference, count: length),
                into: UnsafeMutableBufferPointer(start: out, count: capacity))
        }
        var output = unsafe mocra_content_output()
        withExtendedLifetime(resolver) { Self.require(unsafe mocra_content_write(tree, &options, &output)) }
        defer { unsafe free(output.data) }
        let bytes = unsafe UnsafeBufferPointer(start: output.data, count: output.length)
        var content = PageContent(body: unsafe String(decoding: bytes, as: UTF8.self))
        content.isTruncated = unsafe output.is_cut || tree.pointee.is_cut
        return content
    }

    private func metadata(_ keep: [UInt8]) -> PageMetadata {
        var found = unsafe mocra_content_metadata()
        Self.require(unsafe mocra_content_metadata_read(tree, keep, url.href, url.href.utf8.count, &found))
        defer { unsafe mocra_content_metadata_free(&found) }
        func text(_ field: UnsafeMutablePointer<CChar>?) -> String? {
            unsafe field.map { unsafe String(cString: $0) }
        }
        return unsafe PageMetadata(
            headline: text(found.headline), author: text(found.author), published: text(found.published),
            language: text(found.language), description: text(found.description),
            canonical: text(found.canonical).flatMap(resolver.url), siteName: text(found.site_name),
            image: text(found.image).flatMap(resolver.url))
    }

    private static func require(_ result: Int32) {
        precondition(result >= 0, "no memory for the content of a page")
    }
}

internal import CMocraContent
internal import CMocraHTML
internal import Glibc
package import MocraFastPath

extension PageContent {
    /// Extracts the content of an HTML response. Complexity: linear in the bytes.
    package init(
        _ bytes: RawSpan, url: WebURL, contentType: ContentType?, as format: ContentFormat, wholePage: Bool
    ) {
        self = unsafe HTMLText.with(bytes, charset: contentType?.charset) { text, queryEncoding in
            var tree = unsafe mocra_html_tree()
            let isXHTML = contentType?.isXHTML ?? false
            let result = unsafe mocra_html_tree_init(&tree, text.baseAddress, text.count, isXHTML)
            precondition(result == 0, "no memory for a page of \(text.count) bytes")
            defer { unsafe mocra_html_tree_free(&tree) }
            return unsafe withUnsafePointer(to: &tree) {
                unsafe ContentTree($0, url: url, queryEncoding: queryEncoding)
                    .content(as: format, wholePage: wholePage)
            }
        }
    }
}

/// Runs CMocraContent on a tree, which must outlive this value.
@safe struct ContentTree {
    private let tree: UnsafePointer<mocra_html_tree>
    private let url: WebURL
    private let resolver: LinkResolver

    init(_ tree: UnsafePointer<mocra_html_tree>, url: WebURL, queryEncoding: URLQueryEncoding) {
        unsafe self.tree = tree
        self.url = url.withoutCredentials
        resolver = LinkResolver(url: self.url, base: unsafe Self.base(in: tree), queryEncoding: queryEncoding)
    }

    func content(as format: ContentFormat, wholePage: Bool) -> PageContent {
        var keep = [UInt8](repeating: 0, count: unsafe Int(tree.pointee.count))
        Self.require(unsafe mocra_content_select(tree, &keep))
        var content = unsafe keep.withUnsafeBufferPointer {
            unsafe write(format, root: 0, keep: wholePage ? nil : $0.baseAddress)
        }
        content.metadata = metadata(keep)
        return content
    }

    private func write(_ format: ContentFormat, root: UInt32, keep: UnsafePointer<UInt8>?) -> PageContent {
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

    /// The decoded `href` of the first `base` element that has one.
    private static func base(in tree: UnsafePointer<mocra_html_tree>) -> [UInt8]? {
        let nodes = unsafe UnsafeBufferPointer(start: tree.pointee.nodes, count: Int(tree.pointee.count))
        var value = mocra_html_range()
        for number in 0..<nodes.count {
            let node = unsafe nodes[number]
            guard node.element == MOCRA_HTML_BASE.rawValue, !node.is_text, node.space == 0,
                unsafe mocra_html_tree_attribute(tree, UInt32(number), "href", 4, &value)
            else { continue }
            let length = Int(value.end - value.start)
            var decoded = [UInt8](repeating: 0, count: length * Int(MOCRA_HTML_TEXT_GROWTH_MAX) + 1)
            let count = unsafe mocra_html_text_decode(
                tree.pointee.data + Int(value.start), length, MOCRA_HTML_FORM_ATTRIBUTE, &decoded)
            return Array(decoded[..<count])
        }
        return nil
    }

    private static func require(_ result: Int32) {
        precondition(result == 0, "no memory for the content of a page")
    }
}

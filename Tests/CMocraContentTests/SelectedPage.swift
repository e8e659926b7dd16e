import CMocraContent
import CMocraHTML
import Glibc
import TestSupport

/// The main content, as Markdown, and the metadata of a page. The input ends at a guard page.
struct SelectedPage {
    private(set) var markdown = ""
    /// Keyed by field name. Missing fields are omitted.
    private(set) var metadata: [String: String] = [:]
    /// The number of hidden elements that the selection asks a writer to show.
    private(set) var revealed = 0
    /// The letters that the selection reports as left out.
    private(set) var leftOut: Int32 = 0

    var isDoubtful: Bool { leftOut > 0 }

    init(_ html: String, url: String = "https://example.org/page", isPrecise: Bool = false) {
        self.init(bytes: Array(html.utf8), url: url, isPrecise: isPrecise)
    }

    init(bytes html: [UInt8], url: String = "https://example.org/page", isPrecise: Bool = false) {
        let guarded = GuardedBytes(capacity: html.count + 1)
        (markdown, metadata, revealed, leftOut) = unsafe guarded.with(html, .beforeGuard) { data, count in
            var tree = unsafe mocra_html_tree()
            let parsed = unsafe mocra_html_tree_init(&tree, data, count, false)
            precondition(parsed == 0, "no memory for a page")
            defer { unsafe mocra_html_tree_free(&tree) }
            var keep = unsafe [UInt8](repeating: 0xff, count: Int(tree.count))
            let selected = unsafe mocra_content_select(&tree, isPrecise, &keep)
            precondition(selected >= 0, "no memory for the selection")
            let revealed = keep.count { $0 == MOCRA_CONTENT_KEEP_HIDDEN }
            return unsafe (Self.markdown(&tree, keep), Self.metadata(&tree, keep, url), revealed, selected)
        }
    }

    func has(_ phrase: String) -> Bool {
        unsafe markdown.withCString { unsafe strstr($0, phrase) != nil }
    }

    private static func markdown(_ tree: UnsafePointer<mocra_html_tree>, _ keep: [UInt8]) -> String {
        var output = unsafe mocra_content_output()
        let written = unsafe keep.withUnsafeBufferPointer { keep in
            var options = unsafe mocra_content_options()
            unsafe options.format = MOCRA_CONTENT_MARKDOWN
            unsafe options.keep = keep.baseAddress
            return unsafe mocra_content_write(tree, &options, &output)
        }
        precondition(written == 0, "no memory for the output")
        defer { unsafe free(output.data) }
        return unsafe String(
            decoding: UnsafeBufferPointer(start: output.data, count: output.length), as: UTF8.self)
    }

    private static func metadata(
        _ tree: UnsafePointer<mocra_html_tree>, _ keep: [UInt8], _ url: String
    ) -> [String: String] {
        var found = unsafe mocra_content_metadata()
        let read = unsafe mocra_content_metadata_read(tree, keep, url, url.utf8.count, &found)
        precondition(read == 0, "no memory for the metadata")
        defer { unsafe mocra_content_metadata_free(&found) }
        var fields: [String: String] = [:]
        func add(_ name: String, _ value: UnsafeMutablePointer<CChar>?) {
            guard let value = unsafe value else { return }
            fields[name] = unsafe String(validatingCString: value) ?? "invalid UTF-8"
        }
        unsafe add("headline", found.headline)
        unsafe add("author", found.author)
        unsafe add("published", found.published)
        unsafe add("language", found.language)
        unsafe add("description", found.description)
        unsafe add("site_name", found.site_name)
        unsafe add("canonical", found.canonical)
        unsafe add("image", found.image)
        return fields
    }
}

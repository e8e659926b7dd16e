import CMocraContent
import CMocraHTML
import Glibc
import TestSupport

/// The output of `mocra_content_write`. The input ends at a guard page.
struct WrittenPage {
    let bytes: [UInt8]
    let isCut: Bool

    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// The element with the attribute `root` is the root, and those with `drop` are masked. The resolver puts
    /// `base` before each reference that starts with a slash.
    init(
        _ format: mocra_content_format, bytes html: [UInt8], base: String = "https://e.org"
    ) {
        let guarded = GuardedBytes(capacity: html.count + 1)
        (bytes, isCut) = unsafe guarded.with(html, .beforeGuard) { data, count in
            var tree = unsafe mocra_html_tree()
            let parsed = unsafe mocra_html_tree_init(&tree, data, count, false)
            precondition(parsed == 0, "no memory for a page")
            defer { unsafe mocra_html_tree_free(&tree) }
            func has(_ name: String, _ node: UInt32) -> Bool {
                var value = mocra_html_range()
                return unsafe mocra_html_tree_attribute(&tree, node, name, name.utf8.count, &value)
            }
            let nodes = unsafe 0..<tree.count
            let keep: [UInt8] = nodes.map { has("drop", $0) ? 0 : 1 }
            var options = unsafe mocra_content_options()
            unsafe options.format = format
            unsafe options.root = nodes.first { has("root", $0) } ?? 0
            unsafe options.resolve = resolveWrittenURL
            var output = unsafe mocra_content_output()
            let written = unsafe keep.withUnsafeBufferPointer { keep in
                unsafe base.withCString { base in
                    unsafe options.keep = keep.baseAddress
                    unsafe options.resolve_context = UnsafeMutableRawPointer(mutating: base)
                    return unsafe mocra_content_write(&tree, &options, &output)
                }
            }
            precondition(written == 0, "no memory for the output")
            defer { unsafe free(output.data) }
            return unsafe (
                Array(UnsafeBufferPointer(start: output.data, count: output.length)), output.is_cut
            )
        }
    }

    init(_ format: mocra_content_format, _ html: String) {
        self.init(format, bytes: Array(html.utf8))
    }
}

private func resolveWrittenURL(
    _ base: UnsafeMutableRawPointer?, _ reference: UnsafePointer<UInt8>?, _ length: Int,
    _ out: UnsafeMutablePointer<UInt8>?, _ capacity: Int
) -> Int {
    var url = unsafe Array(UnsafeBufferPointer(start: reference, count: length))
    if url.first == UInt8(ascii: "/"), let base = unsafe base {
        url = unsafe Array(String(cString: base.assumingMemoryBound(to: CChar.self)).utf8) + url
    }
    unsafe out?.update(from: url, count: min(url.count, capacity))
    return url.count
}

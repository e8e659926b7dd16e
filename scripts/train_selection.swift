// Gives train_selection.c the product's own text of a selection.
public import CMocraHTML

/// Writes up to `capacity` bytes, and returns their number.
@_cdecl("write_text")
public func writeText(
    _ tree: UnsafePointer<mocra_html_tree>, _ keep: UnsafePointer<UInt8>, _ out: UnsafeMutablePointer<UInt8>,
    _ capacity: Int
) -> Int {
    let mask = Array(UnsafeBufferPointer(start: keep, count: Int(tree.pointee.count)))
    let text = Array(PageTree.with(tree) { $0.write(.text, keep: mask) }.text.utf8.prefix(capacity))
    out.update(from: text, count: text.count)
    return text.count
}

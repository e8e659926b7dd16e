// sources: Parsing/MocraContent Parsing/MocraContent/Support Parsing/MocraContent/Metadata
// folder: Parsing/CMocraContent Parsing/CMocraHTML Parsing/CMocraJSON
// replay: yes
// libFuzzer entry for main-content selection and metadata. The first line is a URL, whose length also chooses
// the parser; the rest is a page. A kept node's parent must be kept, and each field must be clean and
// bounded.
internal import CMocraHTML

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = UnsafeBufferPointer(start: data, count: size)
    let lineEnd = input.firstIndex(of: UInt8(ascii: "\n"))
    let url = input.prefix(lineEnd ?? 0)
    let start = lineEnd.map { $0 + 1 } ?? 0
    var parsed = mocra_html_tree()
    let result =
        url.count == 1
        ? mocra_html_tree_init_xml(&parsed, data + start, size - start)
        : mocra_html_tree_init(&parsed, data + start, size - start, url.count == 2)
    precondition(result == 0)
    defer { mocra_html_tree_free(&parsed) }
    PageTree.with(&parsed) { tree in
        let selection = tree.selection(isPrecise: url.count % 4 == 3)
        precondition(selection.lettersLeftOut <= 3 * size)
        for (node, value) in selection.mask.enumerated() {
            precondition(value <= ContentSelection.keptHidden)
            precondition(value == 0 || selection.mask[Int(tree[Node(node)].parent)] != 0)
        }
        check(tree.metadata(keep: selection.mask, url: String(decoding: url, as: UTF8.self)))
    }
    return 0
}

private func check(_ metadata: StatedMetadata) {
    let fields = [
        metadata.headline, metadata.author, metadata.published, metadata.language, metadata.description,
        metadata.siteName, metadata.canonical, metadata.image,
    ]
    for case let field? in fields {
        precondition((1...2048).contains(field.utf8.count))
        precondition(field.utf8.first != 0x20 && field.utf8.last != 0x20)
        precondition(field.unicodeScalars.allSatisfy { (0x20..<0x7f).contains($0.value) || $0.value > 0xa0 })
    }
    guard let date = metadata.published?.prefix(while: { $0 != "T" }) else { return }
    let parts = date.split(separator: "-").compactMap { Int($0) }
    precondition(date.count == 10 && parts.count == 3)
    precondition(parts[0] > 1970 && (1...12).contains(parts[1]) && (1...31).contains(parts[2]))
}

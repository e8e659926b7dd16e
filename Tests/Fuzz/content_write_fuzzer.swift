// sources: Parsing/MocraContent/Support Parsing/MocraContent/Writing Parsing/MocraContent/Markdown
// folder: Parsing/CMocraContent Parsing/CMocraHTML Parsing/CMocraJSON
// replay: yes
// libFuzzer entry for the text, Markdown and HTML writers. The first byte chooses the parser, the root and
// the mask; the rest is a page. The output must have no control characters and stay within its limit, and
// clean HTML must parse to nothing that runs.
internal import CMocraHTML

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    guard size > 0 else { return 0 }
    let choice = data[0]
    var parsed = mocra_html_tree()
    let result =
        choice & 3 == 3
        ? mocra_html_tree_init_xml(&parsed, data + 1, size - 1)
        : mocra_html_tree_init(&parsed, data + 1, size - 1, choice & 1 != 0)
    precondition(result == 0)
    defer { mocra_html_tree_free(&parsed) }
    let base = [UInt8](
        repeating: UInt8(ascii: "/"), count: choice & 16 == 0 ? 0 : choice & 0x80 == 0 ? 8 : 100_000)
    PageTree.with(&parsed) { tree in
        let keep: [UInt8] = choice & 8 == 0 ? [] : (0..<tree.count).map { ($0 * 7 + size) % 11 == 0 ? 0 : 1 }
        for format in WrittenContent.Format.allCases {
            let written = tree.write(format, root: choice & 4 == 0 ? 0 : Node(size % tree.count), keep: keep)
            {
                guard base.isEmpty || $0.first != "!" else { return }
                $1.append(base.span)
                $1.append($0)
            }
            let bytes = Array(written.text.utf8)
            precondition(bytes.count <= WrittenContent.bytesMax(forSource: size))
            precondition(bytes.span.firstIndex { $0 < 0x20 && $0 != "\n" && $0 != "\t" } == nil)
            if format == .html { bytes.withUnsafeBufferPointer(check) }
        }
        for node in 1..<Node(tree.count) where !tree[node].isText {
            precondition(tree.iconLabel(of: node)?.unicodeScalars.count ?? 0 <= 200)
            _ = tree.isStruck(node)
        }
    }
    return 0
}

private func check(html: UnsafeBufferPointer<UInt8>) {
    var parsed = mocra_html_tree()
    let result = mocra_html_tree_init(&parsed, html.baseAddress, html.count, false)
    precondition(result == 0)
    defer { mocra_html_tree_free(&parsed) }
    PageTree.with(&parsed) { tree in
        for node in 1..<Node(tree.count) where !tree[node].isText {
            precondition(
                tree[node].isHTMLElement && ![.script, .style, .iframe, .form].contains(tree[node].tag))
            // The tree's index has only the names that it knows, so this reads the markup itself.
            var rest = tree.base.pointee.nodes[Int(node)].attributes
            var attribute = mocra_html_attribute()
            while rest.start < rest.end,
                mocra_html_attribute_next(html.baseAddress, &rest.start, rest.end, &attribute)
            {
                switch tree.source(attribute.name) {
                case "href", "src":
                    let value = tree.source(attribute.value).trimmed()
                    precondition(!value.hasPrefix(anyOf: ["javascript:", "data:"]))
                case "alt", "title", "class", "start", "type", "reversed", "value", "colspan", "rowspan":
                    break
                default: preconditionFailure("an attribute that is not on the list")
                }
            }
        }
    }
}

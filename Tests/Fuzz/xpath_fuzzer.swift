// sources: Parsing/MocraXPath
// folder: Parsing/CMocraHTML
// libFuzzer entry for XPath. The input's first line is an expression, and the rest is a page, which is read
// as both HTML and XML. A search that stops early must give the first result of the whole search.
internal import CMocraHTML

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    let line = input.prefix { $0 != UInt8(ascii: "\n") }
    let text = String(decoding: line, as: UTF8.self)
    do {
        let whole = try XPathProgram(text, namespaces: ["own": "urn:n"])
        let first = try XPathProgram(text, namespaces: ["own": "urn:n"], wantsFirst: true)
        let page = Array(String(decoding: input.dropFirst(line.count), as: UTF8.self).utf8)
        for isXML in [false, true] {
            unsafe page.withUnsafeBufferPointer { unsafe search($0, isXML: isXML, whole, first) }
        }
    } catch {
        guard case .invalid(let offset, _) = error else { preconditionFailure() }
        precondition(offset <= text.utf8.count)
    }
    return 0
}

private func search(
    _ page: UnsafeBufferPointer<UInt8>, isXML: Bool, _ whole: XPathProgram, _ first: XPathProgram
) {
    let tree = UnsafeMutablePointer<mocra_html_tree>.allocate(capacity: 1)
    defer { unsafe tree.deallocate() }
    let result =
        isXML
        ? unsafe mocra_html_tree_init_xml(tree, page.baseAddress, page.count)
        : unsafe mocra_html_tree_init(tree, page.baseAddress, page.count, false)
    precondition(result == 0)
    defer { unsafe mocra_html_tree_free(tree) }
    let markup = unsafe Markup(tree, bytesCount: page.count, isXML: isXML)
    let document = XPathDocument(markup)
    for number in 0..<UInt32(min(markup.nodeCount, 12)) {
        // A new document remembers nothing from the other nodes.
        guard let all = try? document.evaluate(whole, from: number),
            case .success(let one) = Result(catching: { try XPathDocument(markup).first(first, from: number) }
            )
        else { return }
        precondition(all.first == one)
    }
}

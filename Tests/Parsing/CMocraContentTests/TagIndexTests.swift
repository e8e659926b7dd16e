// The index of a page's tags gives what a direct reading of their attributes gives.
import CMocraHTML
import Testing

@Suite struct TagIndexTests {
    @Test(
        "every indexed value is the one that a direct reading finds",
        arguments: [
            "<p class=a CLASS=b id='c'>one<p class=a CLASS=b id='c'>two<p class=a CLASS=b id='d'>",
            "<img\n  data-src=\"a\" src = b srcset hidden/><img data-testid=x data-lazy-srcset=y>",
            "<body><b title=x><p>one<p>two</b><body class=late><svg><image href=a /></svg><image href=a />",
            (0..<400).map { "<a href=/\($0 % 150) rel=r\($0 % 7)>link</a>" }.joined(),
        ])
    func values(html: String) throws {
        var html = html
        try html.withUTF8 { bytes in
            let tree = UnsafeMutablePointer<mocra_html_tree>.allocate(capacity: 1)
            defer { unsafe tree.deallocate() }
            try #require(unsafe mocra_html_tree_init(tree, bytes.baseAddress, bytes.count, false) == 0)
            defer { unsafe mocra_html_tree_free(tree) }
            let names = (0..<mocra_html_name.dataTest.rawValue).compactMap(mocra_html_name.init)
            func values() -> [String?] {
                unsafe (0..<tree.pointee.count).flatMap { node in
                    names.map { name -> String? in
                        let range = unsafe mocra_html_tree_value(tree, node, name)
                        let value = unsafe bytes[Int(range.start)..<Int(range.end)]
                        return range.start == 0 ? nil : unsafe String(decoding: value, as: UTF8.self)
                    }
                }
            }
            let direct = values()
            let isBuilt = unsafe mocra_html_tree_tags(tree) != nil
            try #require(isBuilt)
            #expect(direct.contains { $0 != nil })
            #expect(values() == direct)
        }
    }

    @Test("the index lists every searched element in order, also beyond its first capacity")
    func listed() throws {
        var html = String(repeating: "<h3>a</h3><p>b<meta><h4>c</h4>", count: 200)
        try html.withUTF8 { bytes in
            let tree = UnsafeMutablePointer<mocra_html_tree>.allocate(capacity: 1)
            defer { unsafe tree.deallocate() }
            try #require(unsafe mocra_html_tree_init(tree, bytes.baseAddress, bytes.count, false) == 0)
            defer { unsafe mocra_html_tree_free(tree) }
            let tags = unsafe mocra_html_tree_tags(tree)!.pointee
            let elements = unsafe (0..<Int(tags.listed_count)).map {
                mocra_html_element(UInt32(unsafe tree.pointee.nodes[Int(tags.listed[$0])].element))
            }
            let repeated = repeatElement([MOCRA_HTML_H3, MOCRA_HTML_META], count: 200).joined()
            #expect(elements == [MOCRA_HTML_HTML, MOCRA_HTML_BODY] + repeated)
            // The document, html, head and body are implied.
            let count = unsafe tags.element_count
            #expect(count == 4 + 4 * 200)
        }
    }
}

import MocraContent

/// A page in one format. The input ends at a guard page.
struct WrittenPage {
    let text: String
    let isCut: Bool

    var bytes: [UInt8] { Array(text.utf8) }

    /// The element with the attribute `root` is the root, and those with `drop` are masked. The resolver puts
    /// `base` before each reference that starts with a slash.
    init(_ format: WrittenContent.Format, bytes html: [UInt8], base: String = "https://e.org") {
        let base = Array(base.utf8)
        let written = withGuardedPage(html) { tree, find in
            var keep = [UInt8](repeating: 1, count: tree.count)
            for node in find("drop") { keep[Int(node)] = 0 }
            return tree.write(format, root: find("root").first ?? 0, keep: keep) { reference, url in
                if !reference.isEmpty, reference[0] == UInt8(ascii: "/") { url.append(base.span) }
                url.append(reference)
            }
        }
        text = written.text
        isCut = written.isCut
    }

    init(_ format: WrittenContent.Format, _ html: String) {
        self.init(format, bytes: Array(html.utf8))
    }
}

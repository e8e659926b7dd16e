import Glibc
import MocraContent

/// The main content, as Markdown, and the metadata of a page. The input ends at a guard page.
struct SelectedPage {
    private(set) var markdown = ""
    /// Keyed by field name. Missing fields are omitted.
    private(set) var metadata: [String: String] = [:]
    /// The number of hidden elements that the selection asks a writer to show.
    private(set) var revealed = 0
    /// The letters that the selection reports as left out.
    private(set) var leftOut = 0

    var isDoubtful: Bool { leftOut > 0 }

    init(_ html: String, url: String = "https://example.org/page", isPrecise: Bool = false) {
        self.init(bytes: Array(html.utf8), url: url, isPrecise: isPrecise)
    }

    init(bytes html: [UInt8], url: String = "https://example.org/page", isPrecise: Bool = false) {
        let (selection, written, stated) = withGuardedPage(html) { tree, _ in
            let selection = tree.selection(isPrecise: isPrecise)
            return (
                selection, tree.write(.markdown, keep: selection.mask),
                tree.metadata(keep: selection.mask, url: url)
            )
        }
        markdown = written.text
        revealed = selection.mask.count { $0 == ContentSelection.keptHidden }
        leftOut = selection.lettersLeftOut
        let fields: [String: String?] = [
            "headline": stated.headline, "author": stated.author, "published": stated.published,
            "language": stated.language, "description": stated.description, "site_name": stated.siteName,
            "canonical": stated.canonical, "image": stated.image,
        ]
        metadata = fields.compactMapValues { $0 }
    }

    func has(_ phrase: String) -> Bool {
        unsafe markdown.withCString { unsafe strstr($0, phrase) != nil }
    }
}

package import MocraFastPath

/// The words, links and table rows of a page, to compare it before and after rendering.
package struct PageInventory: Sendable {
    private static let shownTexts: String =
        "//body//text()[not(ancestor::script or ancestor::style or ancestor::noscript or ancestor::template)]"
    private static let shownRows: String = "tr:has(td):not([hidden], [style*=none])"
    /// The fewest removed words that count as lost content. A message such as "Loading" has fewer.
    private static let lostWordsMin: Int = 16

    /// How often each word occurs, by its hash. A link counts once.
    private var entries: [Int: Int] = [:]
    private var rows: [Int] = []

    package init(_ page: borrowing Response) {
        let document = page.document
        // An unfilled template is no content.
        for text in document.xpath(Self.shownTexts).texts where !text.contains("{{") {
            for word in text.utf8.split(whereSeparator: ASCII.isWhitespace) {
                entries[Substring(word).hashValue, default: 0] += 1
            }
        }
        for link in page.links() where !link.url.href.contains("%7B%7B") { entries[link.url.hashValue] = 1 }
        rows = document.css(Self.shownRows).texts.map { $0.filter { !$0.isWhitespace }.hashValue }
    }

    /// Whether it has a word or a link that the earlier page lacks.
    package func adds(to earlier: PageInventory) -> Bool {
        entries.keys.contains { earlier.entries[$0] == nil }
    }

    /// Whether scripts have removed more than they added, or have cut a table into pages.
    package func isLess(than earlier: PageInventory) -> Bool {
        if !rows.isEmpty, rows.count < earlier.rows.count, Set(rows).isSubset(of: earlier.rows),
            earlier.rows.count - rows.count > 1 || rows.count >= 5
        {
            return true
        }
        let (lost, added) = (earlier.excess(over: self), excess(over: earlier))
        return entries.isEmpty ? lost > 0 : lost >= Self.lostWordsMin && lost > 2 * added
    }

    private func excess(over other: PageInventory) -> Int {
        entries.reduce(0) { $0 + max(0, $1.value - other.entries[$1.key, default: 0]) }
    }
}

extension CrawlWarning {
    /// `auto` has used the server's HTML, although the browser's had something else.
    package static func renderDiscarded(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("render_discarded", subject: String(url.host), example: url.href)
    }
}

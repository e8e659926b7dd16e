import MocraFastPath

/// Notices a list whose filter and sort links combine into many URLs with the same entries.
///
/// Such a list is finite, and a combination may hold the only link to an entry, so all are fetched.
struct FilterWatch {
    private struct List {
        var pages: Int = 0
        /// Consecutive pages that link to more combinations and have no new text or link.
        var stalePages: Int = 0
        /// Hashes of the sets of parameter names.
        var combinations: Set<Int> = []
        /// Hashes of text and of links to other paths.
        var content: Set<UInt32> = []
        var isReported: Bool = false
    }

    private static let listsMax: Int = 64
    /// A path's first pages are not read, so that most paths cost nothing.
    private static let unreadPages: Int = 8
    private static let stalePagesMax: Int = 20
    private static let combinationsMin: Int = 3
    /// A list with more content than this is not watched any longer.
    private static let contentMax: Int = 16_384

    private var lists: [String: List] = [:]

    /// Records a page. Returns a warning, once per path, when the path's combinations stop yielding new
    /// content.
    mutating func read(_ page: borrowing Response) -> CrawlWarning? {
        let url = page.url
        guard url.query?.utf8.contains(UInt8(ascii: "&")) == true else { return nil }
        let key = "\(url.host)\(url.path)"
        if lists[key] == nil, lists.count >= Self.listsMax,
            let least = lists.min(by: { $0.value.pages < $1.value.pages })
        {
            lists[least.key] = nil
        }
        var list = lists.removeValue(forKey: key) ?? List()
        defer { lists[key] = list }
        list.pages += 1
        guard !list.isReported, list.content.count < Self.contentMax else { return nil }
        if list.combinations.count < Self.combinationsMin {
            let names = url.queryParameters.map(\.name).filter { !ListURL.isPaging($0) }
            list.combinations.insert(names.hashValue)
            // Three filters that are always present multiply too.
            if names.count >= 3 { list.combinations.insert(list.pages) }
        }
        guard list.pages > Self.unreadPages, list.combinations.count >= Self.combinationsMin, page.isHTML,
            page.bodyBytes <= 1 << 20
        else { return nil }
        let links = page.links().map(\.url)
        let others = links.filter { $0.path != url.path }
        guard links.count - others.count >= 3 else { return nil }
        let before = list.content.count
        list.content.formUnion(others.map { UInt32(truncatingIfNeeded: $0.fingerprint.low) })
        let text = page.withBody { body in
            unsafe body.withUnsafeBytes { unsafe PageText($0.bindMemory(to: UInt8.self).span, of: url) }
        }
        // Condensed pieces differ with the order of the entries.
        if others.count < 10 { list.content.formUnion(text.pieces.map(\.bare)) }
        list.stalePages = list.content.count > before ? 0 : list.stalePages + 1
        guard list.stalePages >= Self.stalePagesMax else { return nil }
        (list.isReported, list.content) = (true, [])
        return .filterCombinations(url, count: list.pages)
    }
}

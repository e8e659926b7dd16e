/// Tells a host that blocks the crawler from one with a few forbidden pages, by its 403 responses in a row.
///
/// The first pages of a block finish like any forbidden page. They are remembered, so that they can still
/// become dead letters.
struct HostBlockMachine<Page: Sendable>: Sendable {
    /// 403 responses in a row that make a block.
    static var blockedAfter: Int { 12 }
    /// 403 responses in a row after which the host's queued URLs fail without a request.
    static var abandonedAfter: Int { 500 }
    private static var pauseMsMax: Int { 60_000 }
    private static var pagesMax: Int { 64 }

    private(set) var streak = 0
    /// Other responses since the last 403.
    private var served = 0
    private var pages: [Page] = []
    /// Up to two different first path segments of the streak.
    private var sections: Set<Substring> = []

    var isBlocked: Bool { streak >= Self.blockedAfter }
    /// One forbidden section, however large, says nothing about the URLs queued behind it.
    var isAbandoned: Bool { streak >= Self.abandonedAfter && sections.count > 1 }

    mutating func refused(path: Substring) {
        if sections.count < 2 { sections.insert(path.dropFirst().prefix { $0 != "/" }) }
        streak += 1
        served = 0
    }

    /// The host served a page. Returns whether the earlier 403s can be forgotten: with several requests in
    /// flight, a response from before a block may arrive after the block's first 403.
    mutating func servedPage(concurrency: Int) -> Bool {
        streak = 0
        sections = []
        served += 1
        return served >= concurrency
    }

    /// A page with status 403 was committed as done.
    mutating func finished(_ page: Page) {
        if pages.count == Self.pagesMax { pages.removeFirst() }
        pages.append(page)
    }

    /// The finished pages that turned out to belong to a block, each once.
    mutating func takeBlockedPages() -> [Page] {
        guard isBlocked else { return [] }
        defer { pages = [] }
        return pages
    }

    /// How long to pause a blocked host. The crawl continues slowly, because only one section of the site
    /// may be forbidden. Units: milliseconds.
    func pauseMs(delayMs: Int) -> Int { min(Self.pauseMsMax, 4 * delayMs + min(streak, 100)) }
}

import MocraFastPath

/// An *orphan*: a row of an upsert table that a lost history wrote, and that this history does not know.
struct OrphanRow: HistoryRow, Sendable {
    /// `ItemSource.store`.
    var store: String
    var step: String
    /// The page that it came from, and that page's host.
    var page: URLFingerprint
    var host: String
    var isKeyed: Bool
    /// As `ItemRow.json`.
    var json: [UInt8]
    /// When it was last found in a table.
    var listedAt: Int64 = 0
    /// When its page was found to lack it.
    var missedAt: Int64 = 0
    /// Whether that reading left no doubt.
    var isMissSure: Bool = false

    init(store: String, step: String, page: URLFingerprint, host: String, isKeyed: Bool, json: [UInt8]) {
        self.store = store
        self.step = step
        self.page = page
        self.host = host
        self.isKeyed = isKeyed
        self.json = json
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (store, step, host) = (try reader.text(), try reader.text(), try reader.text())
        page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        (isKeyed, isMissSure) = (try reader.byte() != 0, try reader.byte() != 0)
        (listedAt, missedAt, json) = (try reader.signed(), try reader.signed(), try reader.blob())
    }

    func write(to writer: inout RowWriter) {
        for text in [store, step, host] { writer.text(text) }
        for word in [page.high, page.low] { writer.sortable(word) }
        for flag in [isKeyed, isMissSure] { writer.byte(flag ? 1 : 0) }
        for time in [listedAt, missedAt] { writer.signed(time) }
        writer.blob(json)
    }
}

/// The last time that all upsert tables were searched for orphans.
struct TableSearchRow: HistoryRow {
    /// `TableWriter.crawl`.
    var crawl: String
    var at: Int64

    init(crawl: String, at: Int64) { (self.crawl, self.at) = (crawl, at) }

    init(_ reader: inout RowReader) throws(RowError) {
        (crawl, at) = (try reader.text(), try reader.signed())
    }

    func write(to writer: inout RowWriter) {
        writer.text(crawl)
        writer.signed(at)
    }
}

/// Decides which orphans of one host are removed. Show it the host's seeds and orphans, then ask about each.
///
/// The history cannot compare the site with what it was, so it may take a login wall for a complete pass.
/// That an orphan was not seen therefore proves nothing: its own page must be fetched twice, and lack it.
struct OrphanMachine: Sendable {
    enum Verdict: Sendable, Equatable {
        /// It waits for another reading.
        case wait
        case miss(isSure: Bool)
        case remove
        /// The site may be broken, so its removal needs a confirmation.
        case withhold
        /// Its page was not read.
        case unverified
    }

    private enum Reading {
        case absent, doubtful, sure
    }

    /// The host's `RemovalMachine`, to which all of the host's pages have been added.
    let pages: RemovalMachine
    private var hasDoubts: Bool = false

    private var pass: HistoryPass { pages.pass }
    /// Readings before this time do not count, because they may be older than the orphans.
    private var start: Int64 { max(pass.stamp, pass.restoredAt) }

    init(_ pages: RemovalMachine) { self.pages = pages }

    /// Notes a doubt if a seed is gone, redirects or leads nowhere: it may hide the list that an item moved
    /// to.
    mutating func add(seed: PageRow) {
        guard seed.triedAt >= start else { return }
        if !seed.hasContent || !seed.hasLinks && seed.itemCount == 0 { hasDoubts = true }
    }

    /// Notes a doubt if an orphan's page is empty, unhealthy or a redirect: it may hide items that moved
    /// there.
    mutating func add(pageOfOrphan page: PageRow?) {
        if reading(of: page) == .doubtful { hasDoubts = true }
    }

    func verdict(_ orphan: OrphanRow, page: PageRow?) -> Verdict {
        let reading = reading(of: page)
        guard let page, reading != .absent else {
            return pass.revisits != nil && page?.dueAt ?? 0 != 0 && page?.isFailing == false
                ? .wait : .unverified
        }
        // An unkeyed item is removed with its gone page, whether or not the host's lists were read.
        let goesWithPage = !orphan.isKeyed && page.goneSince > 0
        guard goesWithPage || !pass.module.listsPages && pages.hasReadLists else { return .unverified }
        guard page.readAt > orphan.missedAt, isCorroborated(orphan, page, goesWithPage) else { return .wait }
        let isSure = reading == .sure && (pass.module.listsPages || !hasDoubts)
        if orphan.missedAt == 0 { return .miss(isSure: isSure) }
        if pages.confirms || isSure && orphan.isMissSure { return .remove }
        return isSure ? .miss(isSure: true) : .withhold
    }

    private func reading(of page: PageRow?) -> Reading {
        guard let page, page.readAt >= start, !page.isFailing else { return .absent }
        // An empty page or a redirect can be a login wall. One that still has items is the real page.
        return page.goneSince > 0 || page.hasContent && page.wasHealthy && page.itemCount > 0
            ? .sure : .doubtful
    }

    /// Whether the host's other pages rule out an outage. Only a continuous run needs this: it reads its
    /// pages at different times, so an outage shows one page at a time.
    private func isCorroborated(_ orphan: OrphanRow, _ page: PageRow, _ goesWithPage: Bool) -> Bool {
        guard pass.revisits != nil else { return true }
        if page.goneSince > 0, orphan.missedAt == 0, pages.lastContentAt <= page.goneSince { return false }
        return goesWithPage || pages.oldestListReading > max(start - 1, orphan.missedAt)
    }
}

extension CrawlWarning {
    static func tableUnread(_ error: TableReadError) -> CrawlWarning {
        CrawlWarning("table_unread", subject: error.place, example: error.reason)
    }

    static func rowsUnowned(_ count: Int, module: String, key: String) -> CrawlWarning {
        CrawlWarning("rows_unowned", subject: module, count: count, example: key)
    }

    static func orphanWithheld(host: String, example: String) -> CrawlWarning {
        CrawlWarning(
            removalsWithheldCode, subject: host, example: example,
            cause:
                "items that only a lost history knew are missing, but a seed or a page is empty, gone or"
                + " redirected, so the site may be broken; none of them was removed",
            remedy: removalsWithheld(1, host: host, example: example).remedy)
    }

    static func rowsUnverified(_ count: Int, host: String, key: String) -> CrawlWarning {
        CrawlWarning("rows_unverified", subject: host, count: count, example: key)
    }
}

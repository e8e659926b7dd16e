import MocraFastPath

/// What lets a pass over documents skip the pages of one host.
struct RefreshedSources: Sendable {
    /// The change sources on which the pass relies.
    var keys: Set<UInt64> = []
    /// Whether the host's sitemaps have announced its changes so far.
    var trustsDates: Bool = false
    /// Whether every sitemap has had its turn, so that one which was not read vouches for nothing.
    var isFinal: Bool = false

    /// Whether the page is known not to have changed.
    func vouch(for page: PageRow, _ id: HistoryKeys.ID, _ pass: HistoryPass) -> Bool {
        guard Self.isSettled(page, pass) else { return false }
        if let coverage = page.coverage { return coverage.isCurrent && keys.contains(coverage.source) }
        // The page's visit reports a row that cannot be read.
        guard trustsDates, !page.isList, page.revisit.lastModified != 0, !page.revisit.isAnnounced,
            let date: DateRow = try? pass.reader.row(pass.keys.row(.date, id)), date.isInSitemap,
            date.date == page.revisit.lastModified
        else { return false }
        guard isFinal else { return true }
        let sitemap = try? pass.reader.page(HistoryKeys.ID(host: id.host, hash: date.source))
        return sitemap.map { $0.readAt >= pass.stamp && $0.hasContent } ?? false
    }

    /// Whether a request for the page needs no fetch.
    ///
    /// - Parameter isLink: False for a request of the history, which queues the lists that led to documents.
    func skip(_ page: PageRow, _ id: HistoryKeys.ID, isLink: Bool, _ pass: HistoryPass) -> Bool {
        guard page.coverage == nil else { return vouch(for: page, id, pass) }
        // The part of a sitemap has no item either, but is no view.
        guard isLink, !pass.plan.isFull, page.step != SiteSitemap.key.name else { return false }
        // A page's redirect has no item if it only leads a guest to a login.
        let isRead = page.hasContent || page.readAt != 0 && page.step == SitePage.key.name
        let isView = isRead && page.itemCount == 0 && page.goneSince == 0 && !page.revisit.isAnnounced
        return isView && Self.isSettled(page, pass) || vouch(for: page, id, pass)
    }

    private static func isSettled(_ page: PageRow, _ pass: HistoryPass) -> Bool {
        let awaitsRemoval = page.goneSince != 0 && page.itemCount > 0
        return !page.isFailing && !page.isHeld && !awaitsRemoval && page.readAt >= pass.restoredAt
            && !pass.isUndelivered(page.sentAt)
    }
}

extension RefreshedSources {
    init(of host: UInt64, _ pass: HistoryPass, isFinal: Bool = false) throws(StoreError) {
        self.init(
            keys: Set(try pass.sources(of: host).filter(pass.reliesOn).map(\.key)),
            trustsDates: pass.plan.isFull ? false : try pass.reader.site(host).rates.announcesAll,
            isFinal: isFinal)
    }

    /// Reads only what concerns one page.
    init(for page: PageRow, host: UInt64, _ pass: HistoryPass) throws(StoreError) {
        self.init()
        if let key = page.coverage?.source {
            if try pass.source(key, host: host).map(pass.reliesOn) == true { keys = [key] }
        } else if !pass.plan.isFull, page.revisit.lastModified != 0 {
            trustsDates = try pass.reader.site(host).rates.announcesAll
        }
    }
}

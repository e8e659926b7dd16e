import MocraFastPath

/// Decides which items of one host are removed. Show it all pages of the host, then ask about each item.
struct RemovalMachine: Sendable {
    enum Verdict: Sendable, Equatable {
        case keep
        /// It is missing from its page. This is its new number of misses.
        case miss(Int)
        case remove
        /// Its removal may not have been delivered.
        case resend
        /// Its removal is delivered, so its row can go.
        case forget
    }

    /// What is to be done about a page, once the host's items are dealt with.
    enum PageVerdict: Sendable, Equatable {
        case keep
        case forget
        /// Its items have been removed.
        case empty
        /// The host has served another page since this one went missing.
        case witness
        case expedite
    }

    let pass: HistoryPass
    let now: Int64
    /// Whether no page of the run has failed or been missed.
    let isComplete: Bool
    /// Whether a mass removal is emitted.
    let confirms: Bool
    /// Whether a page counts as gone that only an earlier pass has read.
    var acceptsEarlierReadings: Bool = false
    /// Whose pages this pass has skipped.
    var sources: RefreshedSources = RefreshedSources()
    /// Pages whose last attempt failed, in this pass.
    private(set) var failures = 0
    /// Pages with items that this pass has not read.
    private(set) var unread = 0
    /// Pages that are gone and still have items.
    private(set) var gone = 0
    /// Whether the items of some pages wait for the host to serve any other.
    private(set) var lacksWitness = false
    private(set) var example = ""
    private var lastContent: (id: HistoryKeys.ID, at: Int64)?
    private var latestGoneSince: Int64 = 0
    private(set) var oldestListReading = Int64.max

    /// In a continuous run, when the host last served a page.
    var lastContentAt: Int64 { lastContent?.at ?? 0 }
    var hasReadLists: Bool { isComplete && failures == 0 && unread == 0 }
    private var isContinuous: Bool { pass.revisits != nil }

    init(_ pass: HistoryPass, at now: Int64, isComplete: Bool, confirms: Bool) {
        self.pass = pass
        self.now = now
        self.isComplete = isComplete
        self.confirms = confirms
    }

    /// Whether `count` is all or more than a third of a host's items. So many rarely disappear or change at
    /// once unless the site is broken. Very small counts never qualify.
    static func isMass(_ count: Int, of total: Int) -> Bool {
        count >= 2 && count == total || count >= 5 && count * 3 > total
    }

    mutating func add(_ page: PageRow, _ id: HistoryKeys.ID) {
        if example.isEmpty { example = page.url }
        if page.isFailing, page.triedAt >= pass.stamp { failures += 1 }
        if !page.request.isEmpty, page.itemCount > 0, page.readAt < pass.stamp,
            now - page.readAt < HistoryPass.horizonMs
        {
            unread += 1
        }
        if page.goneSince > 0, page.itemCount > 0 {
            gone += 1
            if page.witnessedAt == 0 { latestGoneSince = max(latestGoneSince, page.goneSince) }
        }
        if page.hasContent, page.dueAt != 0, page.readAt > lastContent?.at ?? 0 {
            lastContent = (id, page.readAt)
        }
        if page.isList, page.dueAt != 0 { oldestListReading = min(oldestListReading, page.readAt) }
        lacksWitness = isContinuous && lastContent == nil && gone > 1
    }

    /// Whether `verdict` depends on the item's page.
    func needsPage(of item: ItemRow) -> Bool {
        guard item.kind != .removed else { return false }
        return pass.module.listsPages ? gone > 0 : isContinuous || item.seenAt < pass.stamp
    }

    /// Whether the item is missing, but the pass is too incomplete for that to count.
    func isPostponed(_ item: ItemRow, page: PageRow?) -> Bool {
        guard item.kind != .removed, !pass.module.listsPages, item.isKeyed || (page?.goneSince ?? 0) == 0
        else { return false }
        return isMissing(item, page: page) && !hasReadLists
    }

    func verdict(_ item: ItemRow, page: PageRow?) -> Verdict {
        if item.kind == .removed {
            if pass.isUndelivered(item.sentAt) { return .resend }
            return item.sentAt < max(pass.stamp, now - HistoryPass.horizonMs) ? .forget : .keep
        }
        if !item.isKeyed, let page, page.goneSince > 0 { return isSurelyGone(page) ? .remove : .keep }
        guard !pass.module.listsPages, isMissing(item, page: page), hasReadLists else { return .keep }
        if item.misses >= 2 { return .remove }
        if isContinuous {
            // Lists are read at different times, so a reading counts once all have been read since the last.
            if item.missedAt == 0 { return .miss(0) }
            guard oldestListReading > item.missedAt else { return .keep }
        } else if item.missedAt == pass.stamp {
            return .keep
        }
        return item.misses >= 1 ? .remove : .miss(1)
    }

    /// - Parameters:
    ///   - hasRemoved: Whether the host's removals were emitted.
    ///   - hasSuspects: Whether items wait for another reading of their lists.
    func verdict(_ page: PageRow, _ id: HistoryKeys.ID, hasRemoved: Bool, hasSuspects: Bool) -> PageVerdict {
        if page.goneSince > 0, page.itemCount > 0 {
            if isSurelyGone(page) { return hasRemoved ? .empty : .keep }
            if isContinuous, page.witnessedAt == 0, lastContent?.at ?? 0 > page.goneSince { return .witness }
        }
        if isContinuous {
            let isWitness = id == lastContent?.id && latestGoneSince >= page.readAt
            return isWitness || hasSuspects && page.isList ? .expedite : .keep
        }
        guard page.triedAt < pass.stamp, page.itemCount == 0 || page.request.isEmpty,
            !sources.skip(page, id, isLink: true, pass)
        else { return .keep }
        return pass.module.listsPages || isComplete || now - page.triedAt > HistoryPass.horizonMs
            ? .forget : .keep
    }

    private func isMissing(_ item: ItemRow, page: PageRow?) -> Bool {
        if isContinuous { return page?.readAt ?? 0 > item.seenAt }
        guard item.seenAt < pass.stamp else { return false }
        guard let page else { return item.scope == pass.scope }
        if page.readAt == pass.stamp { return true }
        return item.scope == pass.scope && (page.readAt > item.seenAt || page.request.isEmpty)
    }

    /// Whether a missing page counts as gone. In a continuous run an outage shows one page at a time, so the
    /// page must be missing both before and after its host has served another.
    private func isSurelyGone(_ page: PageRow) -> Bool {
        guard isContinuous else { return page.readAt == pass.stamp || acceptsEarlierReadings }
        if confirms || lastContent == nil && gone == 1 { return page.readAt > page.goneSince }
        return page.witnessedAt != 0 && page.readAt > page.witnessedAt
    }
}

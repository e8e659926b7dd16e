import MocraFastPath

/// Learns from one visit how its page and its site change, and files the page for the next one.
struct VisitFiler {
    let visit: PageVisit
    /// The page's row before the visit.
    let before: PageRow
    let isRead: Bool
    let hasChanged: Bool

    /// Returns false if the page was forgotten.
    func file(_ page: inout PageRow, _ filer: inout PageFiler, now: Int64) throws(StoreError) -> Bool {
        let (pass, id) = (filer.pass, visit.id)
        let isLongGone =
            page.itemCount == 0 && page.goneSince != 0 && now - page.goneSince > HistoryPass.horizonMs
        // No complete pass may ever come to drop these.
        if before.isCarried && visit.outcome == .refused && visit.items.isEmpty
            || isLongGone && pass.plan.isScheduled
        {
            filer.forget(page, id)
            return false
        }
        filer.weigh(visit.weight)
        if pass.module.listsPages, visit.page.isStart || visit.listing != nil { page.isList = true }
        if isRead {
            try learn(&page, &filer, now: now)
            try visit.listing?.apply(of: id, &filer)
        } else {
            page.revisit.failures = min(20, page.revisit.failures + 1)
        }
        // Among the pages of one pass, those near a seed go first.
        let time = pass.revisits == nil ? now + Int64(min(255, visit.depth)) : now
        try filer.file(&page, id, after: time, reading: visit.reading)
        if pass.revisits == nil { try watchForRemoval(&page, &filer) }
        return true
    }

    private func learn(_ page: inout PageRow, _ filer: inout PageFiler, now: Int64) throws(StoreError) {
        let pass = filer.pass
        page.revisit.failures = 0
        // Another definition changes every page.
        let isComparable = before.readAt != 0 && before.readAt < now && before.inputDigest == page.inputDigest
        if isComparable, before.goneSince == 0 || hasChanged {
            pass.machine.visited(
                &page.revisit, &filer.site.rates, sinceMs: now - before.readAt, hasChanged: hasChanged,
                isList: page.isList)
        }
        guard filer.site.hasDates else { return }
        let date: DateRow? = try filer.rows.row(pass.keys.row(.date, visit.id))
        let isEvidence = isComparable && !page.isList && page.goneSince == 0
        pass.machine.read(
            &page.revisit, &filer.site.rates, dated: date?.date ?? 0,
            hasChanged: isEvidence ? hasChanged : nil,
            now: now)
        // A pass that skips pages may have got a cache's copy, and must come back. Others will in any case.
        if pass.plan.isFull { page.revisit.isAnnounced = false }
    }

    /// An outage shows one page at a time. So a pass that sees only a part of a host needs a page to be
    /// missing both before and after the host has served another.
    private func watchForRemoval(_ page: inout PageRow, _ filer: inout PageFiler) throws(StoreError) {
        let (id, rows) = (visit.id, filer.rows)
        let (wasMissing, isMissing) = (before.goneSince != 0, page.goneSince != 0)
        // A page that was expected to be missing says nothing about the others.
        let isExpected = isMissing && (wasMissing || before.slot?.grade == ScheduleSlot.due)
        if isRead, before.unkeyedCount > 0, !page.isList, !isExpected {
            filer.site.addSample(isMissing: isMissing)
        }
        if isRead, page.hasContent, !isMissing {
            if !page.request.isEmpty, visit.isFetched { filer.site.witness = id.hash }
            // A request that was in flight when a page went missing may be from before an outage.
            let ageMs = Int64(visit.startedAt.milliseconds(to: .now()))
            let isLater = ageMs < abs(WallClockInstant.now().milliseconds - filer.site.missedAt)
            if filer.site.awaitsWitness { rows.hasNewDuePages = true }
            if before.hasContent, visit.isFetched, isLater {
                filer.site.served += 1
                filer.site.servedAt = filer.pass.stamp
                filer.site.awaitsWitness = false
            }
        } else if filer.site.witness == id.hash {
            filer.site.witness = nil
        }
        guard isMissing || wasMissing else { return }
        let key = filer.pass.keys.row(.missing, id)
        guard isMissing else { return rows.delete(key) }
        guard isRead, page.unkeyedCount > 0 else { return }
        if var missing: MissingRow = try rows.row(key) {
            // A host with a single page has no other to serve.
            missing.isConfirmed =
                filer.site.served > missing.served
                || filer.site.pages <= 1 && before.readAt < filer.pass.stamp
            return rows.put(key, missing)
        }
        rows.put(key, MissingRow(served: filer.site.served, itemCount: page.unkeyedCount))
        filer.site.awaitsWitness = true
        filer.site.missedAt = WallClockInstant.now().milliseconds
        filer.expedite(&page, id, isStale: true)
    }
}

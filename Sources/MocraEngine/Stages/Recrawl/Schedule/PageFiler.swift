import MocraFastPath

/// Keeps the schedule of one host's pages and the host's row in step, within a commit.
///
/// The caller writes the rows of the pages that it passes, and calls `save` at the end.
struct PageFiler {
    /// A host's pages are filed again once its rate has changed by this factor.
    private static let driftMax: Double = 1.5

    let pass: HistoryPass
    let rows: HistoryWriter
    let host: UInt64
    var site: SiteRow
    private let stored: SiteRow?

    init(host: UInt64, _ pass: HistoryPass, _ rows: HistoryWriter) throws(StoreError) {
        self.pass = pass
        self.rows = rows
        self.host = host
        stored = try rows.row(pass.keys.row(.site, SiteRow.id(host)))
        site = stored ?? SiteRow()
    }

    /// Gives a page the slot that its rate calls for.
    ///
    /// - Parameters:
    ///   - time: Its last visit. Nil keeps that of its slot.
    ///   - reading: Nil for the stored one.
    mutating func file(
        _ page: inout PageRow, _ id: HistoryKeys.ID, after time: Int64? = nil, reading: PageReading? = nil
    )
        throws(StoreError)
    {
        // A continuous crawl has no links that would lead to such a page again.
        guard pass.revisits == nil || !page.request.isEmpty else { return move(&page, id, to: nil) }
        let role = try role(of: page, id, reading)
        let intervalMs = pass.machine.intervalMs(page.revisit, site.rates, role)
        let last = time ?? page.slot.flatMap { $0.grade == ScheduleSlot.due ? nil : $0.time } ?? page.triedAt
        var slot = ScheduleSlot(intervalMs: intervalMs, after: last)
        if pass.filesByTime { slot = ScheduleSlot(grade: ScheduleSlot.due, time: last + intervalMs) }
        let gapMs = min(1e13, max(1, 1 / pass.machine.rate(page.revisit, site.rates, role)))
        move(&page, id, to: slot, meanGapMs: page.itemCount > 0 ? Int64(gapMs) : 0)
    }

    /// Makes a page due as soon as the shortest interval allows.
    ///
    /// - Parameter isStale: Whether its item is known to be out of date.
    mutating func expedite(_ page: inout PageRow, _ id: HistoryKeys.ID, isStale: Bool = false) {
        guard let slot = page.slot, !page.isCarried else { return }
        let time = max(pass.now, page.triedAt + (pass.revisits?.minMs ?? 0))
        let isLater = slot.dueTime(pass.machine) > time
        guard pass.revisits == nil ? slot.grade != ScheduleSlot.due : isLater else { return }
        let gapMs = isStale ? min(1, page.revisit.meanGapMs) : page.revisit.meanGapMs
        move(&page, id, to: ScheduleSlot(grade: ScheduleSlot.due, time: time), meanGapMs: gapMs)
        rows.hasNewDuePages = true
    }

    /// Adds a URL to the carried queue, behind its host's others.
    mutating func carry(_ page: inout PageRow, _ id: HistoryKeys.ID) {
        move(&page, id, to: ScheduleSlot(grade: ScheduleSlot.carried, time: nextRank))
    }

    /// The rank of the next URL to be carried. As in the frontier, the fewest pages per weight go first.
    var nextRank: Int64 {
        // The bits of positive floats have their order.
        Int64(Float(Double(site.pages + site.carried + 3) / site.rates.weight).bitPattern)
    }

    /// Deletes all rows of a page, apart from those of its items.
    mutating func forget(_ page: PageRow, _ id: HistoryKeys.ID) {
        var page = page
        let kinds: [HistoryKeys.Kind] =
            page.isCarried ? [.page] : [.page, .trail, .sketch, .reading, .text, .held, .listing, .missing]
        move(&page, id, to: nil)
        for kind in kinds { rows.delete(pass.keys.row(kind, id)) }
        if site.witness == id.hash { site.witness = nil }
    }

    /// Takes its domain's present weight. Each run recounts the votes, so a higher one only fades.
    mutating func weigh(_ weight: Double?) {
        let earlier = stored == nil ? 0 : site.rates.weight * (site.stamp == pass.stamp ? 1 : 0.8)
        site.rates.weight = weight.map { max($0, earlier) } ?? site.rates.weight
        guard site.stamp != pass.stamp else { return }
        site.stamp = pass.stamp
        site.missedAt = 0
    }

    mutating func save() throws(StoreError) {
        guard site != stored ?? SiteRow() else { return }
        let key = pass.keys.row(.site, SiteRow.id(host))
        guard site.pages + site.carried > 0 else { return rows.delete(key) }
        let (rate, share) = (
            pass.machine.rate(of: site.rates) * site.rates.weight, site.rates.unannouncedShare
        )
        let isNear = Self.isNear(rate, site.filedRate) && Self.isNear(share, site.filedShare)
        if !isNear, site.filedRate == 0 || site.pages < 2 ? true : try markDrift() {
            site.filedRate = rate
            site.filedShare = share
        }
        rows.put(key, site)
    }

    /// Returns false while the pages are still being filed for an earlier drift.
    private func markDrift() throws(StoreError) -> Bool {
        let key = pass.keys.row(.drift, SiteRow.id(host))
        if let row: DriftRow = try rows.row(key) { return row.last == DriftRow().last }
        rows.put(key, DriftRow())
        return true
    }

    private static func isNear(_ first: Double, _ second: Double) -> Bool {
        first <= driftMax * second && second <= driftMax * first
    }

    private func role(of page: PageRow, _ id: HistoryKeys.ID, _ reading: PageReading?) throws(StoreError)
        -> RevisitMachine.Role
    {
        var role = RevisitMachine.Role(isList: page.isList)
        role.isCovered = page.revisit.lastModified != 0 && !page.revisit.isAnnounced
        // The sitemaps reveal the new pages that a seed would.
        if page.isList, site.hasDates, pass.revisits == nil {
            role.isCovered = try !rows.contains(pass.keys.row(.listing, id))
        }
        if page.itemCount == 0, page.goneSince != 0 {
            role.worth = 1 / 64
        } else if pass.revisits == nil, !page.isList, page.hasLinks,
            pass.plan.hasBacklog || page.revisit.lastModified == 0 && site.hasDates && site.rates.announcesAll
        {
            // A list is worth the new pages that it reveals, and the queue or a sitemap has enough of them.
            // The page's visit replaces a reading that cannot be read.
            let reading: PageReading? = reading ?? (try? rows.row(pass.keys.row(.reading, id)))
            if page.itemCount == 0 || reading?.isIndex == true { role.worth = 1 / 16 }
        }
        return role
    }

    mutating func move(
        _ page: inout PageRow, _ id: HistoryKeys.ID, to slot: ScheduleSlot?, meanGapMs: Int64 = 0
    ) {
        count(page, sign: -1)
        if page.dueAt != slot?.packed ?? 0 {
            if page.dueAt != 0 { rows.delete(unread: pass.keys.schedule(id, at: page.dueAt)) }
            if let slot { rows.put(pass.keys.schedule(id, at: slot.packed), bytes: [1]) }
        }
        page.dueAt = slot?.packed ?? 0
        page.revisit.meanGapMs = meanGapMs
        count(page, sign: 1)
    }

    private mutating func count(_ page: PageRow, sign: Int) {
        guard let slot = page.slot else { return }
        rows.shares.append((ScheduleTotals.Share(slot: slot, meanGapMs: page.revisit.meanGapMs), sign))
        if page.isCarried {
            site.carried = max(0, site.carried + sign)
        } else {
            site.pages = max(0, site.pages + sign)
        }
    }
}

extension HistoryWriter {
    /// Changes the schedule of one host's pages.
    func filing(host: UInt64, _ pass: HistoryPass, _ body: (inout PageFiler) throws(StoreError) -> Void)
        throws(StoreError)
    {
        var filer = try PageFiler(host: host, pass, self)
        try body(&filer)
        try filer.save()
    }

    /// Deletes all rows of a page, apart from those of its items.
    func forget(_ page: PageRow, _ id: HistoryKeys.ID, _ pass: HistoryPass) throws(StoreError) {
        try filing(host: id.host, pass) { $0.forget(page, id) }
    }
}

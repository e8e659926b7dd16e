import MocraFastPath

/// Decides about a page of a later pass when its turn comes, so that one which is skipped costs neither its
/// host's delay nor a part of a budget.
///
/// Isolation: the lane that owns it.
final class RecrawlTurn: TurnReview {
    private enum Decision {
        /// Nil for a page that no share pays for.
        case fetch(BudgetMachine.Kind?)
        case other(Turn<PendingRequest>)
    }

    /// How long a limited pass first remembers that a site has no sitemap.
    private static let missingSitemapMs: Int64 = 7 * RevisitMachine.dayMs
    /// Below the priority of every known page of a module.
    private static let lastPriority: Int = Int(Int32.min) + 1_024

    private let passes: [HistoryPass?]
    private let context: FeatureContext
    private let next: (any TurnReview<PendingRequest>)?
    /// By module.
    private let seedCounts: [Int]
    /// By host and module.
    private var traps: RecentTable<ClosedShapes?> = RecentTable(generationMax: 1 << 12)

    init(_ passes: [HistoryPass?], _ context: FeatureContext, next: (any TurnReview<PendingRequest>)?) {
        self.passes = passes
        self.context = context
        self.next = next
        seedCounts = passes.map { pass in
            guard let rules = pass?.module.taskRules, pass?.plan.isScheduled == true else { return 0 }
            return (rules.seeds?().count ?? 0) + (rules.streamedSeeds?.count ?? 0)
        }
    }

    func turn(of id: RequestID, _ entry: RequestEntry<PendingRequest>, isHostBusy: Bool) -> Turn<
        PendingRequest
    > {
        let pass = passes[entry.payload.moduleIndex]
        var kind: BudgetMachine.Kind?
        // The page's visit reports a row that cannot be read.
        if let pass, let schedule = pass.schedule, let decision = try? decide(entry, pass, schedule) {
            switch decision {
            case .fetch(let found): kind = found
            case .other(let turn): return turn
            }
        }
        let turn = next?.turn(of: id, entry, isHostBusy: isHostBusy) ?? .fetch(isWasteful: false)
        if case .fetch = turn, let kind { pass?.schedule?.update { $0.budget.started(kind) } }
        return turn
    }

    private func decide(_ entry: RequestEntry<PendingRequest>, _ pass: HistoryPass, _ schedule: Schedule)
        throws(StoreError) -> Decision
    {
        let page = entry.payload
        let step = pass.module.nodes[page.nodeIndex]
        guard !step.traits.contains(.readsRobots), page.fallsBackFor == 0 else { return .fetch(nil) }
        guard !page.isRedirect else { return .fetch(.redirect) }
        let due = RepeatedRequest.dueTime(of: page)
        let isShared = pass.plan.isScheduled && pass.isFed
        let isList = page.isStart || step.key == SiteSitemap.key
        if isShared, due == nil, !isList, schedule.update({ $0.holdsNewPages }) { return .other(.hold) }
        let id = pass.id(of: page.request, step: page.nodeIndex)
        let isTrap = due == nil && entry.isJudged ? try isInTrap(page, host: id.host, pass) : false
        let mayBeSkipped = pass.wantsDocuments && pass.revisits == nil
        guard isTrap || mayBeSkipped || pass.plan.isScheduled || due != nil && pass.isFed else {
            return .fetch(nil)
        }
        guard let row = try pass.reader.page(id), row.triedAt != 0 || due != nil else {
            return isTrap ? .other(.skip(.trap)) : decide(new: entry, pass, schedule)
        }
        // Another request has got to it since this one was queued.
        if let due, row.triedAt >= due { return .other(.skip(.unchanged)) }
        if mayBeSkipped, !page.isStart, row.triedAt < pass.stamp,
            try RefreshedSources(for: row, host: id.host, pass).skip(row, id, isLink: due == nil, pass)
        {
            return .other(.skip(.unchanged))
        }
        // No schedule would get to a page without a slot or a request.
        guard isShared, due == nil, row.slot != nil, !row.request.isEmpty, !page.request.dontFilter else {
            return .fetch(.known)
        }
        guard isList else { return .other(.skip(.unchanged)) }
        if schedule.update({ $0.queue.contains(id) }) { return .fetch(.known) }
        if row.triedAt < pass.stamp, try isDue(list: row, page, host: id.host, pass, schedule) {
            return .fetch(.list)
        }
        if page.isStart { schedule.skippedSeeds.update(id.hash.low, default: true) { _ in } }
        return .other(.skip(.unchanged))
    }

    /// A module's new pages go first until they have had their share, and then last.
    private func decide(new entry: RequestEntry<PendingRequest>, _ pass: HistoryPass, _ schedule: Schedule)
        -> Decision
    {
        guard pass.plan.isScheduled, !pass.module.listsPages, !entry.payload.isStart,
            entry.priority > Self.lastPriority
        else { return .fetch(.new) }
        let (isUsed, share) = schedule.update { ($0.budget.isNewShareUsed, 1 - $0.budget.share) }
        let elapsedMs = Double(schedule.startedAt.milliseconds(to: .now()))
        guard isUsed || schedule.maxTimeMs.map({ elapsedMs >= share * Double($0) }) == true else {
            return .fetch(.new)
        }
        return .other(.later(entry.payload, priority: Self.lastPriority))
    }

    /// Whether a seed or a sitemap is read ahead of its turn in the schedule.
    private func isDue(
        list row: PageRow, _ page: PendingRequest, host: UInt64, _ pass: HistoryPass, _ schedule: Schedule
    ) throws(StoreError) -> Bool {
        let hasFewSeeds = seedCounts[page.moduleIndex] <= max(4, pass.plan.pages / 20)
        if page.isStart, hasFewSeeds { return true }
        guard schedule.update({ $0.budget.lists }) < max(4, pass.plan.pages / 4) else { return false }
        let site = try pass.reader.site(host)
        guard page.isStart else {
            if row.itemCount == 0, row.readAt != 0 {
                let missedMs =
                    row.goneSince == 0 ? 0 : min(3 * (row.readAt - row.goneSince), HistoryPass.horizonMs)
                return pass.stamp - row.readAt >= max(Self.missingSitemapMs, missedMs)
            }
            // Without true dates it offers only new pages.
            return !pass.plan.hasBacklog || site.hasDates && site.rates.trustsDates
        }
        let isCovered = site.hasDates && site.rates.unannouncedShare < 0.3 && row.hasContent && row.hasLinks
        let isListing = try pass.reader.contains(pass.keys.row(.listing, pass.id(of: page.request, step: 0)))
        if isListing || row.isFailing || row.goneSince != 0 && row.itemCount > 0 { return true }
        return !isCovered && row.changedAt >= row.readAt && 2 * row.revisit.changes >= row.revisit.visits
    }

    /// Whether the trap guard of an earlier pass would refuse the link.
    private func isInTrap(_ page: PendingRequest, host: UInt64, _ pass: HistoryPass) throws(StoreError)
        -> Bool
    {
        guard context.limits.frontier.guardsTraps else { return false }
        let key = host &+ UInt64(page.moduleIndex)
        if traps[key] == nil {
            let shapes = ClosedShapes(try pass.reader.site(host).closedShapes)
            traps.update(key, default: shapes) { _ in }
        }
        return traps[key]??.refuses(page.request.url, parent: page.parent) == true
    }
}

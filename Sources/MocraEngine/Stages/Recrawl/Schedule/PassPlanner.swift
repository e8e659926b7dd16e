import MocraFastPath

/// Decides at the start of a pass what its schedule has to do.
struct PassPlanner {
    let context: FeatureContext
    let store: FeatureStore
    let options: RunOptions

    /// Gives the pass its plan and its schedule.
    ///
    /// - Parameter isBehind: As `CoverageRow.isBehind`.
    func plan(_ pass: inout HistoryPass, isBehind: Bool) async throws(StoreError) {
        let settings = context.plan.configuration.frontier
        let shards = store.shards?.count ?? 1
        let pagesMax = settings.maxPages.map { ($0 + shards - 1) / shards }
        let maxTimeMs = options.maxTimeMs ?? options.history.shardedMaxTimeMs
        let isLimited = pagesMax != nil || settings.maxBytes != nil || maxTimeMs != nil
        var row: ScheduleRow
        if let stored: ScheduleRow = try pass.reader.row(pass.keys.scheduleRow) {
            row = stored
        } else {
            row = try await ScheduleBuilder(pass: pass, store: store).build()
        }
        row.revisit = pass.module.changes?.revisit
        let isPass = pass.revisits == nil && !pass.isPartial
        if row.stamp != pass.stamp, !pass.isPartial {
            let isSameScope = row.scope == pass.linkScope
            row.beginPass(at: pass.stamp, scope: pass.linkScope)
            row.isScheduled = isPass && isLimited && (isBehind || row.totals.known > pagesMax ?? .max)
            row.hasBacklog =
                row.isScheduled && isSameScope && row.totals.carried >= pagesMax ?? max(64, row.earlierPages)
        }
        // A resume may lift the limit, but the pages that the pass has skipped still need the schedule.
        pass.plan.isScheduled = isPass && row.isScheduled
        pass.plan.hasBacklog = pass.plan.isScheduled && row.hasBacklog && isLimited
        pass.plan.pages = pagesMax ?? max(64, row.earlierPages)
        // A pass that may get to the end must follow every link, as one without a limit does.
        if pass.plan.isScheduled, isLimited, row.totals.known / 2 > pass.plan.pages {
            pass.plan.knowsLinksSince = row.linksLostAt
        }
        pass.plan.isFull =
            !isPass || !pass.wantsDocuments || pass.needsAllPages || pass.confirmsRemovals
            || settings.profile == FrontierConfiguration.noProfiles || row.fullScope != pass.linkScope
            || pass.stamp - row.fullPassAt >= ScheduleRow.fullPassIntervalMs
        let budget = BudgetMachine(
            pagesMax: isPass ? pagesMax : nil, bytesMax: isPass ? settings.maxBytes.map { $0 / shards } : nil,
            isShard: context.isShard, share: settings.refreshShare, roundsUp: row.number.isMultiple(of: 2))
        pass.schedule = Schedule(row, budget, pass.machine, maxTimeMs: maxTimeMs)
        var changes = StoreBatch()
        changes.put(HistoryKeys.table, pass.keys.scheduleRow, row.bytes)
        try await store.write { [changes] in $0.append(unprefixed: changes) }
    }
}

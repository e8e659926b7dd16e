import MocraFastPath

/// Walks through one module's history, a host at a time, to recheck pages and to remove items.
///
/// Errors: `StoreError`, `SinkError` for a Markdown file, or `CancellationError`.
struct HistorySweeper: Sendable {
    typealias PageJudge = @Sendable (PageRow, HistoryKeys.ID) -> RemovalMachine.PageVerdict

    /// The counts of one host's items by their removal verdict.
    private struct ItemTally {
        var items = 0
        var removals = 0
        var postponed = 0
        var suspects = 0
        var hasEdits = false
    }

    let recrawl: Recrawl
    let pass: HistoryPass
    let module: Int
    let services: RunServices

    var context: FeatureContext { recrawl.context }

    /// Queues the pages that have items and that this pass has not come across.
    func recheck() async throws {
        var pages: [(page: PendingRequest, depth: Int)] = []
        // A page may have been skipped before its sitemap gave it a new date, or failed.
        let again = !pass.plan.isFull
        var result = HistoryResult()
        try await forEachHost { host in
            let sources = try RefreshedSources(of: host, pass, isFinal: true)
            try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
                for (id, row) in rows where row.triedAt < pass.stamp {
                    guard row.itemCount > 0 || again && row.revisit.isAnnounced else { continue }
                    if sources.vouch(for: row, id, pass) {
                        // A change source has counted its own.
                        if row.coverage == nil { result.counts.unchanged += row.itemCount }
                    } else if let page = try RepeatedRequest.pending(for: row, pass, module: module) {
                        pages.append(page)
                    }
                }
                if pages.count >= 256 {
                    _ = try await services.enqueue(exchange(&pages, with: []), again: again)
                }
            }
        }
        _ = try await services.enqueue(pages, again: again)
        if result.counts.unchanged > 0 { try await recrawl.commit(host: "", pass) { [result] _ in result } }
        try await OrphanSweeper(self)?.find()
    }

    /// Whether no page has failed, and no warning or limit says that any was missed.
    func isComplete() async throws -> Bool {
        guard !pass.module.listsPages else { return true }
        let progress = await services.progress()
        let limits: [SkipReason] = [.budget, .trap, .blocked, .withdrawn, .laps]
        guard progress.ledger.dead == 0, !progress.warnings.contains(where: \.meansMissedPages),
            limits.allSatisfy({ progress.skips[$0, default: 0] == 0 })
        else { return false }
        var failures = 0
        try await forEachHost { failures += try await survey($0, isComplete: true).failures }
        return failures == 0
    }

    /// Emits the removals, and drops the rows that are no longer needed.
    func remove(isComplete: Bool, confirms: Bool) async throws {
        var warnings = WarningTable()
        try await forEachHost { host in
            try await sweep(
                host, try await survey(host, isComplete: isComplete, confirms: confirms), &warnings)
        }
        try await OrphanSweeper(self)?.remove(isComplete: isComplete, confirms: confirms, &warnings)
        recrawl.setWarnings(warnings.sorted, module: module, of: .remove)
        try await settleDuplicates(refetches: true)
        try await advanceSources()
    }

    /// Looks for the removals of a continuous crawl, until it is cancelled.
    func audit() async throws {
        let minMs = pass.machine.minMs
        var waitMs = minMs
        var lastTookMs: Int = 0
        // A confirmation is for what has gone so far, not for later outages.
        var confirms = recrawl.confirmsRemovals
        while !pass.isPartial {
            try await Task.sleep(for: .milliseconds(waitMs))
            let startedAt = LoopInstant.now()
            try await releaseHeldChanges(heldUntil: pass.now - minMs)
            try await OrphanSweeper(self)?.find()
            try await remove(isComplete: true, confirms: exchange(&confirms, with: false))
            // A large history gets about 2 % of a core. One audit that waited for a busy disk shows no size.
            let tookMs = Int(startedAt.milliseconds(to: .now()))
            waitMs = max(minMs, 50 * Int64(min(tookMs, exchange(&lastTookMs, with: tookMs))))
        }
    }

    /// Call it after `remove`.
    func endCompletePass() async throws {
        guard let schedule = pass.schedule else { return }
        try await ScheduleUpkeep(sweeper: self, schedule: schedule).putOffUnusable()
        let hasAll = await hasFetchedAll()
        schedule.update { [pass] state in
            state.row.hasKeptLinks = hasAll && !pass.plan.hasBacklog
            guard pass.wantsDocuments, pass.plan.isFull, hasAll else { return }
            state.row.fullPassAt = pass.stamp
            state.row.fullScope = pass.linkScope
        }
    }

    /// Call it once the lanes have closed.
    func endLimitedPass() async throws {
        guard pass.revisits == nil, !pass.isPartial, let schedule = pass.schedule else { return }
        try await releaseHeldChanges()
        try await ConfirmedRemovals(sweeper: self).remove()
        try await settleDuplicates(refetches: false)
        try await ScheduleUpkeep(sweeper: self, schedule: schedule).putOffUnusable()
        var queue = CarriedQueue(self)
        try await queue?.takeQueue()
    }

    /// Whether no budget or block has left URLs unfetched.
    func hasFetchedAll() async -> Bool {
        let skips = await services.progress().skips
        return [.budget, .blocked, .withdrawn].allSatisfy { skips[$0, default: 0] == 0 }
    }

    /// Lets copies take over the content of pages whose change or removal has been written.
    ///
    /// - Parameter refetches: Whether they are read again in this pass.
    func settleDuplicates(refetches: Bool) async throws {
        guard let index = pass.module.taskRules.notes[.duplicates] else { return }
        let isAccepted: @Sendable (WebURL) throws(StoreError) -> Bool = { [pass] url throws(StoreError) in
            guard let page = try pass.reader.page(pass.id(of: Request(url), step: 0)) else { return true }
            return !page.isFailing && !page.isHeld && (page.goneSince == 0 || page.itemCount == 0)
        }
        while let copies = try await index.settle(where: isAccepted) {
            guard refetches else { continue }
            let rows = try copies.compactMap { try pass.reader.page(pass.id(of: Request($0), step: 0)) }
            let pages = try rows.compactMap { try RepeatedRequest.pending(for: $0, pass, module: module) }
            _ = try await services.enqueue(pages, again: true)
        }
    }

    private func sweep(_ host: UInt64, _ machine: RemovalMachine, _ warnings: inout WarningTable) async throws
    {
        var tally = ItemTally()
        var name = (try? WebURL(machine.example)).map { String($0.host) }
        try await pass.reader.forEachChunk(.item, of: host, as: ItemRow.self) { rows in
            name = name ?? rows.first?.row.host
            for (_, item) in rows { try count(item, of: host, machine, &tally) }
        }
        guard let name else { return }
        let isWithheld = !machine.confirms && RemovalMachine.isMass(tally.removals, of: tally.items)
        if isWithheld || machine.lacksWitness && !machine.confirms {
            let count = isWithheld ? tally.removals : machine.gone
            warnings.add(.removalsWithheld(count, host: name, example: machine.example))
        }
        warnings.add(.removalsPostponed(tally.postponed, host: name, example: machine.example))
        if tally.hasEdits {
            try await pass.reader.forEachChunk(.item, of: host, as: ItemRow.self) {
                try await edit($0, named: name, machine, removes: !isWithheld)
            }
        }
        let verdict: PageJudge = { [hasSuspects = tally.suspects > 0] in
            machine.verdict($0, $1, hasRemoved: !isWithheld, hasSuspects: hasSuspects)
        }
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            let ids = rows.filter { verdict($0.row, $0.id) != .keep }.map { $0.id }
            try await edit(pages: ids, named: name, machine, verdict)
        }
    }

    private func count(_ item: ItemRow, of host: UInt64, _ machine: RemovalMachine, _ tally: inout ItemTally)
        throws
    {
        let page = try page(of: item, host, machine)
        let verdict = machine.verdict(item, page: page)
        // Pages outside a narrower scope say nothing about the site's health.
        let id = HistoryKeys.ID(host: host, hash: item.page)
        let isUntried =
            pass.module.listsPages && pass.revisits == nil
            && page.map { $0.triedAt < pass.stamp && !machine.sources.vouch(for: $0, id, pass) } == true
        if item.kind != .removed, !isUntried { tally.items += 1 }
        if verdict != .keep { tally.hasEdits = true }
        if verdict == .remove {
            tally.removals += 1
        } else if item.kind != .removed, verdict != .keep || item.missedAt != 0 {
            tally.suspects += 1
        }
        if machine.isPostponed(item, page: page) { tally.postponed += 1 }
    }

    /// Applies the removal verdicts of some of a host's items.
    func edit(
        _ rows: [(id: HistoryKeys.ID, row: ItemRow)], named name: String, _ machine: RemovalMachine,
        removes: Bool
    ) async throws {
        let due = try rows.filter {
            machine.verdict($0.row, page: try page(of: $0.row, $0.id.host, machine)) != .keep
        }
        let named = removes ? try await removeFiles(of: due, machine) : [:]
        for (step, items) in Dictionary(grouping: due, by: { $0.row.step }) {
            let (ids, index) = (items.map { $0.id }, pass.module.nodeIndex(NodeKey(step)) ?? 0)
            try await recrawl.commit(host: name, step: index, pass) { rows throws(StoreError) in
                var result = HistoryResult()
                for id in ids {
                    try Self.edit(item: id, machine, removes: removes, json: named[id], rows, &result)
                }
                return result
            }
        }
    }

    /// Deletes the Markdown files of items that are about to be removed, if the crawl wants that. After a
    /// crash, the page is still gone or writes its file again. Returns the removals that had no path.
    private func removeFiles(of items: [(id: HistoryKeys.ID, row: ItemRow)], _ machine: RemovalMachine)
        async throws -> [HistoryKeys.ID: [UInt8]]
    {
        guard let markdown = pass.markdown, pass.module.has(.followsPageLinks) else { return [:] }
        var named: [HistoryKeys.ID: [UInt8]] = [:]
        for (id, item) in items {
            guard let page = try page(of: item, id.host, machine), let url = try? WebURL(page.url),
                machine.verdict(item, page: page) == .remove
            else { continue }
            let stored = MarkdownFile.path(inItem: item.json)
            let path = stored ?? MarkdownFile.usualPath(of: url)
            // The item of a redirect names no file, and nor do those of version 0.7.
            if stored == nil, await markdown.hasFile(path, of: url) {
                named[id] = ItemRecorder.json(url: url.href, path: path)
            }
            if pass.wantsDocuments { try await markdown.delete(path, of: url) }
        }
        return named
    }

    /// Applies an item's removal verdict. It computes the verdict again, because a page may have been
    /// committed since the scan.
    ///
    /// - Parameter json: Replaces what its removal says.
    private static func edit(
        item id: HistoryKeys.ID, _ machine: RemovalMachine, removes: Bool, json: [UInt8]?,
        _ rows: HistoryWriter, _ result: inout HistoryResult
    ) throws(StoreError) {
        let (keys, now) = (machine.pass.keys, machine.pass.now)
        let key = keys.row(.item, id)
        guard var item: ItemRow = try rows.row(key) else { return }
        let page: PageRow? = try rows.row(keys.row(.page, HistoryKeys.ID(host: id.host, hash: item.page)))
        switch machine.verdict(item, page: page) {
        case .keep: return
        case .forget: return rows.delete(key)
        case .miss(let misses): (item.misses, item.missedAt) = (misses, now)
        case .remove where !removes: return
        case .remove, .resend:
            if item.kind != .removed { item.beginRevision(machine.pass) }
            (item.kind, item.sentAt) = (.removed, now)
            item.json = json ?? item.json
            result.emit(.removed, ChangeItem(item.json).line(.removed, id: item.id(key: id.hash)))
        }
        rows.put(key, item)
    }

    /// Applies the verdicts of some of a host's pages.
    func edit(
        pages ids: [HistoryKeys.ID], named name: String, _ machine: RemovalMachine,
        _ verdict: @escaping PageJudge
    )
        async throws
    {
        guard let host = ids.first?.host else { return }
        try await recrawl.commit(host: name, pass) { [pass] rows throws(StoreError) in
            var filer = try PageFiler(host: host, pass, rows)
            for id in ids {
                let key = pass.keys.row(.page, id)
                guard var page: PageRow = try rows.row(key) else { continue }
                switch verdict(page, id) {
                case .keep: continue
                case .forget:
                    filer.forget(page, id)
                    continue
                // A response that came after the survey has not been considered for the items.
                case .empty where page.readAt >= machine.now && pass.revisits != nil: continue
                case .empty:
                    (page.itemCount, page.unkeyedCount) = (0, 0)
                    try filer.file(&page, id)
                case .witness:
                    page.witnessedAt = pass.now
                    filer.expedite(&page, id)
                case .expedite: filer.expedite(&page, id)
                }
                rows.put(key, page)
            }
            try filer.save()
            return HistoryResult()
        }
    }

    func survey(_ host: UInt64, isComplete: Bool, confirms: Bool = false) async throws
        -> RemovalMachine
    {
        var machine = RemovalMachine(pass, at: pass.now, isComplete: isComplete, confirms: confirms)
        machine.sources = try RefreshedSources(of: host, pass)
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            for (id, page) in rows { machine.add(page, id) }
        }
        return machine
    }

    private func page(of item: ItemRow, _ host: UInt64, _ machine: RemovalMachine) throws -> PageRow? {
        machine.needsPage(of: item) ? try pass.reader.page(HistoryKeys.ID(host: host, hash: item.page)) : nil
    }

    func forEachHost(_ visit: (UInt64) async throws -> Void) async throws {
        var previous: UInt64?
        while let host = try pass.reader.host(after: previous) {
            try await visit(host)
            previous = host
        }
    }
}

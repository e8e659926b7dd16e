import MocraFastPath

/// Keeps the URLs that a limited pass of a site crawl has left, so that the next one continues with them.
///
/// They are page rows without a visit, in the schedule's grade `carried`.
///
/// Errors: `StoreError`.
struct CarriedQueue {
    /// The queue holds this many URLs, or twice the pages of the pass if that is more.
    static let countMin: Int = 200_000

    private let pass: HistoryPass
    private let module: Int
    private let context: FeatureContext
    private let store: FeatureStore
    private let schedule: Schedule
    private let countMax: Int
    private var writer: BulkWriter
    /// The URLs that this pass has added and would keep, by the upper bits of their rank.
    private var added: [Int64: Int] = [:]
    private var worst: Int64 = 0
    private var addedCount: Int = 0
    private var droppedCount: Int = 0

    /// Nil for a module, whose pages are reached through their links.
    init?(_ sweeper: HistorySweeper) {
        guard sweeper.pass.module.listsPages, !sweeper.pass.module.has(.answersInputs),
            let schedule = sweeper.pass.schedule
        else { return nil }
        pass = sweeper.pass
        module = sweeper.module
        context = sweeper.context
        store = sweeper.recrawl.store
        self.schedule = schedule
        countMax = max(Self.countMin, 2 * schedule.update { $0.row.refreshed + $0.row.new })
        writer = BulkWriter(pass, store)
    }

    /// Call it once the lanes have closed.
    mutating func takeQueue() async throws {
        var unwritten = 0
        try await store.forEachQueued { rows in
            var rest = rows[...]
            while let host = rest.first?.request.url.host {
                let urls = rest.prefix { $0.request.url.host == host }
                unwritten += try add(urls)
                rest = rest.dropFirst(urls.count)
            }
            guard unwritten >= BulkWriter.batchCount else { return }
            unwritten = 0
            try await writer.flush()
        }
        try await writer.flush()
        try await trim()
        schedule.update { [droppedCount, pass] in
            $0.row.dropped += droppedCount
            $0.row.hasKeptLinks = droppedCount == 0 && !pass.plan.hasBacklog
        }
    }

    /// Carries queued URLs of one host. Returns how many were new to the history.
    private mutating func add(_ urls: ArraySlice<FrontierRow>) throws -> Int {
        guard let first = urls.first?.request.url else { return 0 }
        var (writer, count) = (exchange(&self.writer, with: BulkWriter(pass, store)), 0)
        defer { self.writer = writer }
        try writer.file(host: KeyLayout.sharded.hostKey(of: first)) { filer throws(StoreError) in
            if filer.site.pages + filer.site.carried == 0 { filer.weigh(context.weight(of: first)) }
            for row in urls {
                // The next run queues its seeds itself.
                guard row.parent != nil || !row.redirectChain.isEmpty, RepeatedRequest.isLasting(row.request),
                    let (owner, step) = try? store.modules.position(row.node), owner == module
                else { continue }
                let (rank, id) = (filer.nextRank >> 20, pass.id(of: row.request, step: step))
                guard addedCount < countMax || rank < worst else {
                    droppedCount += 1
                    continue
                }
                guard try !filer.rows.contains(pass.keys.row(.page, id)) else { continue }
                var page = PageRow(url: row.request.url.href, step: pass.module.nodes[step].key.name)
                page.request = RepeatedRequest.row(row.request, depth: row.depth, parent: row.parent)
                filer.carry(&page, id)
                filer.rows.put(pass.keys.row(.page, id), page)
                note(rank)
                count += 1
            }
        }
        return count
    }

    /// Counts a URL, in place of one of the worst if there are enough.
    private mutating func note(_ rank: Int64) {
        added[rank, default: 0] += 1
        worst = max(worst, rank)
        guard addedCount == countMax else {
            addedCount += 1
            return
        }
        added[worst, default: 0] -= 1
        guard added[worst] == 0 else { return }
        added[worst] = nil
        worst = added.keys.max() ?? 0
    }

    /// Drops the URLs of the worst ranks that exceed the bound.
    private mutating func trim() async throws {
        let lower = pass.keys.schedule(grade: ScheduleSlot.carried)
        var upper = pass.keys.schedule(grade: ScheduleSlot.carried + 1)
        var excess = schedule.update { $0.row.totals.carried } - countMax
        while excess > 0, case let rows = try pass.reader.chunk(from: lower, below: upper, isReversed: true),
            let last = rows.last
        {
            for entry in rows.prefix(excess).compactMap({ HistoryKeys.scheduled($0.key) }) {
                guard let page = try pass.reader.page(entry.id), page.isCarried else { continue }
                try writer.file(host: entry.id.host) { $0.forget(page, entry.id) }
                droppedCount += 1
                if droppedCount.isMultiple(of: BulkWriter.batchCount) { try await writer.flush() }
            }
            excess -= rows.count
            upper = last.key
        }
        try await writer.flush()
    }
}

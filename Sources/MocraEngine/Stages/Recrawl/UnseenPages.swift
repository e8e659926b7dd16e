import MocraFastPath

/// Lets the limited passes of a site crawl cover the whole site in turn.
///
/// A pass that reaches its limit adds the URLs that it has not fetched to the history. The next one queues
/// the pages unseen for longest, without waiting for a link to them.
struct UnseenPages {
    /// Bounds the memory and the time of each step. A later pass gets to the other pages.
    private static let pagesMax: Int = 200_000

    let sweeper: HistorySweeper

    private var pass: HistoryPass { sweeper.pass }

    func queue() async throws {
        let limit = min(Self.pagesMax, sweeper.context.plan.configuration.frontier.maxPages ?? .max)
        var oldest: [(triedAt: Int64, id: HistoryKeys.ID)] = []
        func trim() { oldest = Array(oldest.sorted { $0.triedAt < $1.triedAt }.prefix(Self.pagesMax)) }
        try await sweeper.forEachHost { host in
            try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
                // `KnownDocuments` queues the others.
                let due = rows.filter { !pass.wantsDocuments || $0.row.itemCount == 0 }
                oldest += due.filter { $0.row.triedAt < pass.stamp }.map { ($0.row.triedAt, $0.id) }
                if oldest.count > 2 * Self.pagesMax { trim() }
            }
        }
        trim()
        var queued = 0
        for start in stride(from: 0, to: oldest.count, by: 256) where queued < limit {
            let rows = try oldest[start...].prefix(256).compactMap { try pass.reader.page($0.id) }
            let pages = try rows.compactMap {
                try RepeatedRequest.pending(for: $0, pass, module: sweeper.module)
            }
            // The run queues its seeds itself.
            queued += try await sweeper.services.enqueue(
                pages.filter { $0.page.parent != $0.page.request.url }, again: false)
        }
    }

    /// Call it once the lanes have closed.
    func rememberQueue() async throws {
        guard pass.module.listsPages, !pass.module.isList else { return }
        let store = sweeper.recrawl.store
        var changes = StoreBatch()
        var count = 0
        try store.forEachQueued { row in
            guard let (module, step) = try? store.modules.position(row.node),
                module == sweeper.module,
                RepeatedRequest.isLasting(row.request)
            else { return true }
            let id = pass.id(of: row.request, step: step)
            // A row that cannot be read must not be replaced.
            guard case .success(nil) = Result(catching: { try pass.reader.page(id) }) else { return true }
            var page = PageRow(url: row.request.url.href, step: pass.module.nodes[step].key.name)
            page.request = RepeatedRequest.row(row.request, depth: row.depth, parent: row.parent)
            changes.put(HistoryKeys.table, pass.keys.row(.page, id), page.bytes)
            count += 1
            return count < Self.pagesMax
        }
        try await store.write { [changes] in $0.append(unprefixed: changes) }
    }
}

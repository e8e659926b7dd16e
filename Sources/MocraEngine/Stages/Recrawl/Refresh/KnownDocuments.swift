import MocraFastPath

/// Queues the documents that a host had in the last pass, ahead of all links, and longest unseen first.
///
/// Where a change source lets the pass skip pages, their links are not seen. So the pages without an item
/// that still need a visit are queued too: failed and changed ones, and the lists that led to documents.
struct KnownDocuments {
    /// Above the priorities of links and of a sitemap's entries.
    private static let priority: Int = 100
    /// Bounds the memory. Links and the end of the pass get to the other pages.
    private static let pagesMax: Int = 200_000

    let sweeper: HistorySweeper
    let host: UInt64

    private var pass: HistoryPass { sweeper.pass }

    func queue() async throws {
        let sources = try RefreshedSources(of: host, pass)
        var due: [(triedAt: Int64, id: HistoryKeys.ID)] = []
        var lists: Set<HistoryKeys.ID> = []
        func trim() { due = Array(due.sorted { $0.triedAt < $1.triedAt }.prefix(Self.pagesMax)) }
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            for (id, page) in rows where page.triedAt < pass.stamp && !sources.vouch(for: page, pass) {
                let isPending = page.isFailing || page.isHeld || page.triedAt == 0 || page.coverage != nil
                if page.itemCount > 0 || isPending && !sources.keys.isEmpty { due.append((page.triedAt, id)) }
                if page.itemCount > 0, !sources.keys.isEmpty, !page.request.isEmpty,
                    lists.count < Self.pagesMax,
                    let parent = try RepeatedRequest.read(page.request, in: pass.reader.store).parent
                {
                    lists.insert(pass.id(of: Request(parent), step: 0))
                }
            }
            if due.count > 2 * Self.pagesMax { trim() }
        }
        trim()
        var (priority, previous): (Int, Int64?) = (Self.priority, nil)
        var ranked: [(id: HistoryKeys.ID, priority: Int)] = []
        for (triedAt, id) in due.reversed() {
            if triedAt != previous { (priority, previous) = (priority + 1, triedAt) }
            ranked.append((id, priority))
        }
        try await queue(ranked.reversed() + lists.map { ($0, Self.priority) }, sources)
    }

    private func queue(_ ranked: [(id: HistoryKeys.ID, priority: Int)], _ sources: RefreshedSources)
        async throws
    {
        for start in stride(from: 0, to: ranked.count, by: 256) {
            var pages: [(page: PendingRequest, depth: Int)] = []
            for (id, priority) in ranked[start...].prefix(256) {
                guard let row = try pass.reader.page(id), row.triedAt < pass.stamp,
                    !sources.vouch(for: row, pass),
                    var known = try RepeatedRequest.pending(for: row, pass, module: sweeper.module),
                    // An index leads to its sitemaps, and must be read before them.
                    row.itemCount > 0 || known.page.nodeIndex == 0,
                    // The run queues its seeds itself.
                    known.page.parent != known.page.request.url
                else { continue }
                known.page.request.priority = priority
                pages.append(known)
            }
            _ = try await sweeper.services.enqueue(pages, again: false)
        }
    }
}

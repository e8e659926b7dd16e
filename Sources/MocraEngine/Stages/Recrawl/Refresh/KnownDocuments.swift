import MocraFastPath

/// Queues the documents that a host had in the last pass, ahead of all links.
///
/// A pass that skips pages does not see their links. So it also queues the pages without an item that still
/// need a visit: failed and changed ones, and the lists that led to documents.
struct KnownDocuments {
    /// Above the priorities of links and of a sitemap's entries.
    private static let priority: Int = 100
    /// Bounds the memory. A full pass gets to the other lists.
    private static let listsMax: Int = 200_000

    let sweeper: HistorySweeper
    let host: UInt64

    private var pass: HistoryPass { sweeper.pass }

    func queue() async throws {
        let sources = try RefreshedSources(of: host, pass)
        let skipsPages = !sources.keys.isEmpty || !pass.plan.isFull
        var lists: Set<HistoryKeys.ID> = []
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            var due: [(id: HistoryKeys.ID, row: PageRow)] = []
            for (id, page) in rows {
                let isPending = page.isFailing || page.triedAt == 0 || page.coverage != nil || isInMenu(page)
                if page.itemCount > 0 || skipsPages && (isPending || page.isHeld) { due.append((id, page)) }
                guard skipsPages, page.itemCount > 0 || page.isHeld else { continue }
                due += try self.lists(leadingTo: page, &lists)
            }
            try await queue(due, sources)
        }
    }

    /// Whether a seed has a named link to a page without an item. Such a list may get new documents, although
    /// another page was the first to link to its present ones.
    private func isInMenu(_ page: PageRow) -> Bool {
        // The page's visit reports a row that cannot be read.
        guard page.itemCount == 0, page.hasContent, page.hasLinks, !page.url.contains("?"),
            let row = try? RepeatedRequest.read(page.request, in: pass.reader.store)
        else { return false }
        return row.depth <= 1 && LinkNote(row.request)?.isNamed == true
    }

    /// The pages without an item on the way to a document, apart from those that are `known`.
    private func lists(leadingTo document: PageRow, _ known: inout Set<HistoryKeys.ID>) throws
        -> [(id: HistoryKeys.ID, row: PageRow)]
    {
        var (page, found): (PageRow, [(id: HistoryKeys.ID, row: PageRow)]) = (document, [])
        while !page.request.isEmpty, known.count < Self.listsMax,
            let parent = try RepeatedRequest.read(page.request, in: pass.reader.store).parent,
            case let id = pass.id(of: Request(parent), step: 0), known.insert(id).inserted,
            let list = try pass.reader.page(id), list.itemCount == 0
        {
            found.append((id, list))
            page = list
        }
        return found
    }

    private func queue(_ due: [(id: HistoryKeys.ID, row: PageRow)], _ sources: RefreshedSources) async throws
    {
        var pages: [(page: PendingRequest, depth: Int)] = []
        for (id, row) in due where row.triedAt < pass.stamp && !sources.vouch(for: row, id, pass) {
            guard var known = try RepeatedRequest.pending(for: row, pass, module: sweeper.module),
                // An index leads to its sitemaps, and must be read before them.
                row.itemCount > 0 || known.page.nodeIndex == 0,
                // The run queues its seeds itself.
                known.page.parent != known.page.request.url
            else { continue }
            known.page.request.priority = Self.priority
            pages.append(known)
        }
        // A list on another host may have been skipped already.
        _ = try await sweeper.services.enqueue(pages, again: !pass.plan.isFull)
    }
}

import MocraFastPath

/// The pages that have items in a history.
struct KeptHistory: KeptPages {
    let pass: HistoryPass

    var waitsForAll: Bool { pass.revisits == nil }

    func text(of url: WebURL) throws(StoreError) -> DocumentText? {
        let id: HistoryKeys.ID = pass.id(of: Request(url), step: 0)
        guard let page = try pass.reader.page(id), page.itemCount > 0, page.hasContent, page.goneSince == 0
        else { return nil }
        let accepted: DocumentText? = try pass.reader.row(pass.keys.row(.text, id))
        guard page.isHeld, let held: HeldChange = try pass.reader.row(pass.keys.row(.held, id)),
            let latest = held.copy?.text
        else { return accepted }
        // A text that is about to be replaced is no other page's original.
        return latest.digest == accepted?.digest ? latest : nil
    }

    /// A possible copy waits for the end of the pass, since its canonical page may change or go until then.
    func fate(of copy: HeldCopy, naming canonical: WebURL) throws(StoreError) -> CopyFate? {
        if pass.wantsDocuments, pass.revisits == nil { return .hold }
        // In other crawls, a page that has an item keeps it.
        let page = try pass.reader.page(pass.id(of: Request(copy.url), step: 0))
        return page?.itemCount ?? 0 > 0 ? .write : .hold
    }
}

extension HistorySweeper {
    private var copyRules: CopyRules { CopyRules(context, module: module, KeptHistory(pass: pass)) }

    /// Visits a host's held changes a chunk at a time, with the copies in the order of their decisions.
    func forEachHeldChunk(
        of host: UInt64,
        _ visit: ([(id: HistoryKeys.ID, row: HeldChange)], inout CopyRelease) async throws -> Void
    ) async throws {
        let rules: CopyRules = copyRules
        var turns: [(turn: CopyRelease.Turn, id: HistoryKeys.ID)] = []
        func visitCopies() async throws {
            var rest = exchange(&turns, with: []).sorted { $0.turn < $1.turn }[...]
            while !rest.isEmpty {
                var rows: [(id: HistoryKeys.ID, row: HeldChange)] = []
                var bytes: Int = 0
                while !CopyRelease.isFull(rows.count, bytes: bytes), let id = rest.popFirst()?.id {
                    guard let row: HeldChange = try pass.reader.row(pass.keys.row(.held, id)) else {
                        continue
                    }
                    rows.append((id, row))
                    bytes += row.item.line.count
                }
                var release = CopyRelease(rules)
                try await visit(rows, &release)
                try Task.checkCancellation()
            }
        }
        try await pass.reader.forEachChunk(.held, of: host, as: HeldChange.self) { rows in
            var release = CopyRelease(rules)
            try await visit(rows.filter { $0.row.copy == nil }, &release)
            turns += rows.compactMap { id, row in row.copy.map { (CopyRelease.Turn($0, rules), id) } }
            if turns.count >= CopyRelease.orderedMax { try await visitCopies() }
        }
        try await visitCopies()
    }

    /// Queues the copies of the pages that have gone or lost text in this pass, unless it has read them.
    func queueSuccessors() async throws {
        guard let index = copyRules.index else { return }
        try await forEachHost { host in
            try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
                var pages: [(page: PendingRequest, depth: Int)] = []
                for (_, row) in rows
                where row.itemCount > 0 && (row.goneSince > 0 || row.changedAt >= pass.stamp) {
                    guard let original = try? WebURL(row.url),
                        row.goneSince > 0 || !row.hasContent || index.hasLostText(original)
                    else { continue }
                    for url in index.copies(of: original) {
                        guard let copy = try pass.reader.page(pass.id(of: Request(url), step: 0)),
                            copy.readAt < pass.stamp,
                            let page = try RepeatedRequest.pending(for: copy, pass, module: module)
                        else { continue }
                        pages.append(page)
                    }
                }
                _ = try await services.enqueue(pages, again: true)
            }
        }
    }
}

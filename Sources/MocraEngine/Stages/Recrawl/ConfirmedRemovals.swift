import MocraFastPath

/// Removes the items of the pages that a limited pass has confirmed to be missing. It reads only their rows.
///
/// Errors: as `HistorySweeper`.
struct ConfirmedRemovals: Sendable {
    let sweeper: HistorySweeper

    private var pass: HistoryPass { sweeper.pass }

    func remove() async throws {
        var warnings = WarningTable()
        var previous: UInt64?
        while let host = try pass.reader.host(after: previous, .missing) {
            let site = try pass.reader.site(host)
            let isWithheld = try await isMassRemoval(on: host, site) && !pass.confirmsRemovals
            // A page may have been missing in two outages, between which it had no visit.
            let isUp = site.servedAt == pass.stamp || site.pages <= 1
            try await pass.reader.forEachChunk(.missing, of: host, as: MissingRow.self) { rows in
                try await remove(rows, isUp: isUp, isWithheld: isWithheld, &warnings)
            }
            previous = host
        }
        sweeper.recrawl.setWarnings(warnings.sorted, module: sweeper.module, of: .remove)
    }

    /// Whether much of the host is missing, or of its pages that were read last.
    private func isMassRemoval(on host: UInt64, _ site: SiteRow) async throws -> Bool {
        if site.seemsBroken { return true }
        var count = 0
        try await pass.reader.forEachChunk(.missing, of: host, as: MissingRow.self) { rows in
            count += try rows.count { try pass.reader.page($0.id)?.itemCount ?? 0 > 0 }
        }
        return RemovalMachine.isMass(count, of: max(count, site.pages))
    }

    private func remove(
        _ rows: [(id: HistoryKeys.ID, row: MissingRow)], isUp: Bool, isWithheld: Bool,
        _ warnings: inout WarningTable
    ) async throws {
        var machine = RemovalMachine(pass, at: pass.now, isComplete: false, confirms: pass.confirmsRemovals)
        machine.acceptsEarlierReadings = true
        var items: [(id: HistoryKeys.ID, row: ItemRow)] = []
        var waiting: [HistoryKeys.ID] = []
        var (emptied, finished): ([HistoryKeys.ID], [HistoryKeys.ID]) = ([], [])
        for (id, missing) in rows {
            let own = try self.items(of: id, count: missing.itemCount)
            if own.isEmpty { finished.append(id) }
            items += own.filter { $0.row.kind == .removed }
            guard let page = try pass.reader.page(id), page.itemCount > 0, page.goneSince != 0,
                missing.isConfirmed && isUp || pass.confirmsRemovals
            else { continue }
            // Its removal was withheld, and it may have returned since.
            guard page.readAt == pass.stamp || pass.confirmsRemovals else {
                if !isWithheld { waiting.append(id) }
                continue
            }
            if isWithheld, let host = own.first?.row.host {
                warnings.add(.removalsWithheld(1, host: host, example: page.url))
                continue
            }
            machine.add(page, id)
            items += own.filter { $0.row.kind != .removed }
            emptied.append(id)
        }
        if let name = items.first?.row.host {
            try await sweeper.edit(items, named: name, machine, removes: true)
            try await sweeper.edit(pages: emptied, named: name, machine) { _, _ in .empty }
        }
        if let url = try waiting.first.flatMap({ try pass.reader.page($0) }).flatMap({ try? WebURL($0.url) })
        {
            try await sweeper.edit(pages: waiting, named: String(url.host), machine) { _, _ in .expedite }
        }
        guard !finished.isEmpty else { return }
        try await sweeper.recrawl.commit(host: "", pass) { [pass, finished] rows in
            for id in finished { rows.delete(pass.keys.row(.missing, id)) }
            return HistoryResult()
        }
    }

    /// The rows of a page's items that have no key of their own.
    private func items(of page: HistoryKeys.ID, count: Int) throws -> [(id: HistoryKeys.ID, row: ItemRow)] {
        try (0..<count).compactMap { position in
            let id = HistoryKeys.ID(host: page.host, hash: pass.key(ofItemAt: position, on: page))
            let row: ItemRow? = try pass.reader.row(pass.keys.row(.item, id))
            return row.map { (id, $0) }
        }
    }
}

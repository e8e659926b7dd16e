import MocraFastPath

extension HistorySweeper {
    /// Emits the held changes, unless many of a host's pages have turned into the same text.
    ///
    /// - Parameter deadline: Changes that were first held after this time wait for the next call.
    func releaseHeldChanges(heldUntil deadline: Int64 = .max) async throws {
        var warnings = WarningTable()
        var previous: UInt64?
        while let host = try pass.reader.hostWithHeldChanges(after: previous) {
            let machine = try await surveyHeldChanges(of: host)
            try await pass.reader.forEachChunk(.held, of: host, as: HeldChange.self) { rows in
                let due = rows.filter { $0.row.heldAt <= deadline }
                for (id, change) in due {
                    guard let file = change.replacement, !machine.withholds(change), try isCurrent(id) else {
                        continue
                    }
                    try await file.write()
                }
                for (step, changes) in Dictionary(grouping: due, by: { $0.row.step }) {
                    guard let url = try? WebURL(changes[0].row.url) else { continue }
                    let (ids, index) = (changes.map { $0.id }, pass.module.nodeIndex(NodeKey(step)) ?? 0)
                    try await recrawl.commit(host: String(url.host), step: index, pass) {
                        [pass] rows throws(StoreError) in
                        var result = HistoryResult()
                        for id in ids { try Self.settle(id, machine, pass, rows, &result) }
                        return result
                    }
                }
                for (id, change) in due where try machine.withholds(change) && isCurrent(id) {
                    guard let url = try? WebURL(change.url) else { continue }
                    warnings.add(.changesWithheld(url))
                }
            }
            previous = host
        }
        recrawl.setWarnings(warnings.sorted, module: module, of: .inspect)
    }

    /// Whether this pass has seen the page with the text of its held change.
    private func isCurrent(_ id: HistoryKeys.ID) throws -> Bool {
        try pass.reader.page(id).map { $0.isHeld && $0.readAt >= pass.stamp } ?? false
    }

    private func surveyHeldChanges(of host: UInt64) async throws -> ReplacementMachine {
        var machine = ReplacementMachine()
        try await pass.reader.forEachChunk(.held, of: host, as: HeldChange.self) { rows in
            for (id, change) in rows where try isCurrent(id) { machine.add(change) }
        }
        guard machine.hasSharedText else { return machine }
        let start = max(pass.stamp, machine.start)
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            machine.pageCount += rows.count {
                $0.row.hasContent && $0.row.itemCount > 0 && $0.row.triedAt >= start
            }
        }
        return machine
    }

    /// Reads the rows again, because the page may have been committed since the survey.
    private static func settle(
        _ id: HistoryKeys.ID, _ machine: ReplacementMachine, _ pass: HistoryPass, _ rows: HistoryWriter,
        _ result: inout HistoryResult
    ) throws(StoreError) {
        let (key, pageKey) = (pass.keys.row(.held, id), pass.keys.row(.page, id))
        guard var change: HeldChange = try rows.row(key) else { return }
        guard var page: PageRow = try rows.row(pageKey), page.isHeld, let url = try? WebURL(change.url) else {
            return rows.delete(key)
        }
        guard page.readAt >= pass.stamp else { return }
        if machine.withholds(change) {
            guard !change.isWithheld else { return }
            change.isWithheld = true
            return rows.put(key, change)
        }
        var items = ItemRecorder(
            pass: pass, rows: rows, page: id, url: url, step: change.step, now: pass.now,
            request: page.request, result: exchange(&result, with: HistoryResult()))
        try items.record(change.item)
        result = items.result
        page.isHeld = false
        page.isFailing = false
        page.sentAt = items.now
        page.changedAt = items.now
        rows.put(pageKey, page)
        rows.put(pass.keys.row(.sketch, id), SketchRow(change.sketch))
        rows.delete(key)
    }
}

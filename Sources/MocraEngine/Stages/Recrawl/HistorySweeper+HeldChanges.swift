import MocraFastPath

extension HistorySweeper {
    /// What becomes of a held change.
    private struct Release: Sendable {
        /// That of the held item.
        let digest: UInt64
        /// The item to emit. Nil for a copy.
        var line: [UInt8]?
    }

    /// Emits the held changes, unless many of a host's pages have turned into the same text.
    ///
    /// - Parameter deadline: Changes that were first held after this time wait for the next call.
    func releaseHeldChanges(heldUntil deadline: Int64 = .max) async throws {
        var warnings = WarningTable()
        var previous: UInt64?
        while let host = try pass.reader.hostWithHeldChanges(after: previous) {
            let machine = try await surveyHeldChanges(of: host)
            try await forEachHeldChunk(of: host) { rows, copies in
                let due = rows.filter { $0.row.heldAt <= deadline }
                var releases: [HistoryKeys.ID: Release] = [:]
                for (id, change) in due where try !machine.withholds(change) && isCurrent(id) {
                    guard try change.leadsToContent(in: pass) else { continue }
                    releases[id] = try await release(change, id, &copies)
                }
                try await copies.storeLessons()
                for (step, changes) in Dictionary(grouping: due, by: { $0.row.step }) {
                    guard let url = try? WebURL(changes[0].row.url) else { continue }
                    let (ids, index) = (changes.map { $0.id }, pass.module.nodeIndex(NodeKey(step)) ?? 0)
                    try await recrawl.commit(host: String(url.host), step: index, pass) {
                        [pass, releases] rows throws(StoreError) in
                        var result = HistoryResult()
                        for id in ids { try Self.settle(id, releases[id], machine, pass, rows, &result) }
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

    /// Decides about a change, and updates its page's files.
    private func release(_ change: HeldChange, _ id: HistoryKeys.ID, _ copies: inout CopyRelease)
        async throws -> Release
    {
        var item = change.item
        try await change.replacement?.write()
        if let copy = change.copy {
            let duplicates = pass.module.taskRules.notes[.duplicates]
            guard try copies.keeps(copy),
                let line = try await copy.publish(item.line, duplicates, tracksChanges: true)
            else {
                try await duplicates?.noteLoss(of: copy.url)
                return Release(digest: item.digest)
            }
            item.line = line
        }
        if let url = try? WebURL(change.url) {
            try await pass.deleteFormerFile(of: item, host: id.host, url: url)
        }
        return Release(digest: item.digest, line: item.line)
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
        _ id: HistoryKeys.ID, _ release: Release?, _ machine: ReplacementMachine, _ pass: HistoryPass,
        _ rows: HistoryWriter, _ result: inout HistoryResult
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
        guard let release, release.digest == change.item.digest else { return }
        page.isHeld = false
        page.isFailing = false
        if change.forwardTarget != nil { page.hasContent = false }
        rows.delete(key)
        defer { rows.put(pageKey, page) }
        guard let line = release.line else {
            result.droppedCount += 1
            // A copy must be read again, in case its original goes away.
            page.validators = Validators()
            // The sweep removes its item, within the guard against mass removals.
            guard page.itemCount > 0 else { return }
            page.goneSince = pass.now
            var missing = MissingRow(served: 0, itemCount: page.itemCount)
            missing.isConfirmed = true
            if pass.revisits == nil { rows.put(pass.keys.row(.missing, id), missing) }
            return
        }
        (change.item.line, change.item.members) = (line, ChangeItem(line))
        var items = ItemRecorder(
            pass: pass, rows: rows, page: id, url: url, step: change.step, now: pass.now,
            request: page.request, result: exchange(&result, with: HistoryResult()))
        let emittedCount = items.result.itemCount
        try items.record(change.item)
        result = items.result
        if result.itemCount > emittedCount { page.sentAt = items.now }
        if items.hasChanged { page.changedAt = items.now }
        rows.put(pass.keys.row(.sketch, id), SketchRow(change.sketch))
        guard let copy = change.copy else { return }
        (page.itemCount, page.unkeyedCount) = (1, 1)
        try rows.filing(host: id.host, pass) { filer throws(StoreError) in try filer.file(&page, id) }
        rows.put(pass.keys.row(.text, id), bytes: copy.text.bytes)
    }
}

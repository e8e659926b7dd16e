import MocraFastPath

/// Finds the orphans in a pass's upsert tables, has their pages fetched, and removes those that are gone.
///
/// Errors: `StoreError`, or `CancellationError`.
struct OrphanSweeper: Sendable {
    /// A row of this crawl that the history does not know.
    private struct Found: Sendable {
        let id: HistoryKeys.ID
        let source: ItemSource
        let createdMs: Int64
        let row: OrphanRow
    }

    private let sweeper: HistorySweeper
    private let writer: TableWriter

    private var pass: HistoryPass { sweeper.pass }

    /// Nil if the run has no upsert table.
    init?(_ sweeper: HistorySweeper) {
        guard let writer = sweeper.pass.writer else { return nil }
        (self.sweeper, self.writer) = (sweeper, writer)
    }

    // MARK: Finding

    /// Searches the upsert tables for orphans: rows of this crawl that the history does not know. It searches
    /// once for a new or restored history, and again for as long as there are orphans, since someone may have
    /// deleted or replaced their rows.
    func find() async throws {
        // A pass that began before the restore says nothing about the items that came later.
        guard pass.now >= pass.restoredAt else { return }
        let last: TableSearchRow? = try pass.reader.row(pass.keys.tableSearch)
        let isFirst = last?.crawl != writer.crawl || last?.at ?? 0 < pass.restoredAt
        guard try isFirst || writer.adoptsRows || pass.reader.hostWithOrphans(after: nil) != nil else {
            return
        }
        let search = TableSearchRow(crawl: writer.crawl, at: pass.now)
        var (warnings, isComplete) = (WarningTable(), true)
        for table in sweeper.recrawl.store.outbox.upsertTables {
            do {
                try await read(table, at: search.at, &warnings)
            } catch let error as TableReadError {
                try Task.checkCancellation()
                warnings.add(.tableUnread(error))
                isComplete = false
            }
        }
        sweeper.recrawl.setWarnings(warnings.sorted, module: sweeper.module, of: .recheck)
        guard isComplete else { return }
        try await sweeper.recrawl.commit(host: "", pass) { [pass, search] rows throws(StoreError) in
            rows.put(pass.keys.tableSearch, search)
            return HistoryResult()
        }
    }

    private func read(_ table: any UpsertingSink, at now: Int64, _ warnings: inout WarningTable) async throws
    {
        var lastID = ""
        while true {
            try Task.checkCancellation()
            let chunk: [TableRow] = try await table.rows(containing: writer.crawl, after: lastID)
            guard let last = chunk.last, last.id != lastID else { return }
            lastID = last.id
            var own: [String: [Found]] = [:]
            for found in chunk.compactMap(parse) where try !isKnown(found.id) {
                let adopted: OrphanRow? = try pass.reader.row(pass.keys.row(.orphan, found.id))
                if adopted?.store == found.source.store
                    || writer.owns(found.source, createdMs: found.createdMs)
                {
                    own[found.row.host, default: []].append(found)
                } else {
                    warnings.add(.rowsUnowned(1, module: pass.module.name, key: Self.key(of: found.id)))
                }
            }
            for (host, found) in own {
                try await sweeper.recrawl.commit(host: host, pass) { rows throws(StoreError) in
                    for each in found { try store(each, at: now, rows) }
                    return HistoryResult()
                }
                if pass.revisits == nil { try await recheck(Set(found.map(\.source.page))) }
            }
        }
    }

    /// Nil for a row of another crawl, and for a copy of a row under another id.
    private func parse(_ row: TableRow) -> Found? {
        guard let item = (try? JSONDocument(String(decoding: row.json, as: UTF8.self)))?.root,
            item["_mocra_key"]?.text == row.id, let hash = ItemSource.hash(row.id),
            let createdMs = ChangeID.createdMs(of: item["_mocra_id"]?.text ?? ""),
            let member = item[ChangeItem.sourceName], let isKeyed = member["keyed"]?.bool,
            let source = ItemSource(member), source.crawl == writer.crawl
        else { return nil }
        let json: [UInt8] =
            pass.module.listsPages
            ? ItemRecorder.json(url: item["url"]?.text ?? source.url.href) : ChangeItem.original(of: row.json)
        let orphan = OrphanRow(
            store: source.store, step: source.step, page: source.page.hash, host: String(source.url.host),
            isKeyed: isKeyed, json: json)
        let id = HistoryKeys.ID(host: source.page.host, hash: hash)
        return Found(id: id, source: source, createdMs: createdMs, row: orphan)
    }

    private func store(_ found: Found, at now: Int64, _ rows: HistoryWriter) throws(StoreError) {
        let (key, pageKey) = (pass.keys.row(.orphan, found.id), pass.keys.row(.page, found.source.page))
        var orphan = found.row
        // A row that was written again has been seen on the site since its miss.
        if let earlier: OrphanRow = try rows.row(key),
            (earlier.store, earlier.page, earlier.json) == (orphan.store, orphan.page, orphan.json)
        {
            orphan = earlier
        }
        orphan.listedAt = now
        rows.put(key, orphan)
        let known: PageRow? = try rows.row(pageKey)
        guard known == nil,
            var page = found.source.pageRow(readAt: min(found.createdMs, pass.stamp - 1), pass)
        else { return }
        try rows.filing(host: found.source.page.host, pass) {
            $0.move(&page, found.source.page, to: ScheduleSlot(grade: ScheduleSlot.due, time: pass.now))
        }
        rows.put(pageKey, page)
    }

    private func recheck(_ ids: Set<HistoryKeys.ID>) async throws {
        var pages: [(page: PendingRequest, depth: Int)] = []
        for id in ids {
            guard let row = try pass.reader.page(id), row.triedAt < pass.stamp,
                let page = try RepeatedRequest.pending(for: row, pass, module: sweeper.module)
            else { continue }
            pages.append(page)
        }
        _ = try await sweeper.services.enqueue(pages, again: false)
    }

    // MARK: Removing

    /// Emits the removals. Call it after those of the history's own items.
    func remove(isComplete: Bool, confirms: Bool, _ warnings: inout WarningTable) async throws {
        // Only a search of this pass shows that the rows are still the same writer's.
        guard let search: TableSearchRow = try pass.reader.row(pass.keys.tableSearch),
            search.at >= max(pass.stamp, pass.restoredAt)
        else { return }
        var previous: UInt64?
        while let host = try pass.reader.hostWithOrphans(after: previous) {
            let pages = try await sweeper.survey(host, isComplete: isComplete, confirms: confirms)
            try await sweep(
                host, try await survey(host, pages, since: search.at), since: search.at, &warnings)
            previous = host
        }
    }

    private func survey(_ host: UInt64, _ pages: RemovalMachine, since: Int64) async throws -> OrphanMachine {
        var machine = OrphanMachine(pages)
        try await pass.reader.forEachChunk(.page, of: host, as: PageRow.self) { rows in
            for (_, page) in rows where page.itemCount == 0 {
                // A page whose request is not stored may be a seed too.
                let isSeed =
                    try page.request.isEmpty
                    || RepeatedRequest.read(page.request, in: pass.reader.store).parent == nil
                if isSeed { machine.add(seed: page) }
            }
        }
        try await pass.reader.forEachChunk(.orphan, of: host, as: OrphanRow.self) { rows in
            for (id, orphan) in rows where try isCurrent(id, orphan, since: since) {
                machine.add(pageOfOrphan: try page(of: orphan, host))
            }
        }
        return machine
    }

    private func sweep(_ host: UInt64, _ machine: OrphanMachine, since: Int64, _ warnings: inout WarningTable)
        async throws
    {
        let isWithheld = try await isMassRemoval(host, machine, since: since) && !machine.pages.confirms
        try await pass.reader.forEachChunk(.orphan, of: host, as: OrphanRow.self) { rows in
            var edits: [String: [(id: HistoryKeys.ID, verdict: OrphanMachine.Verdict?)]] = [:]
            for (id, orphan) in rows {
                let page = try page(of: orphan, host)
                let isCurrent = try isCurrent(id, orphan, since: since)
                let verdict = isCurrent ? machine.verdict(orphan, page: page) : nil
                if verdict == .unverified {
                    warnings.add(.rowsUnverified(1, host: orphan.host, key: Self.key(of: id)))
                } else if verdict == .withhold {
                    warnings.add(.orphanWithheld(host: orphan.host, example: page?.url ?? ""))
                } else if verdict == .remove, isWithheld {
                    warnings.add(.removalsWithheld(1, host: orphan.host, example: page?.url ?? ""))
                } else if verdict != .wait {
                    edits[orphan.step, default: []].append((id, verdict))
                }
            }
            for (step, edits) in edits {
                let index = pass.module.nodeIndex(NodeKey(step)) ?? 0
                try await sweeper.recrawl.commit(host: rows[0].row.host, step: index, pass) {
                    rows throws(StoreError) in
                    var result = HistoryResult()
                    for (id, verdict) in edits { try apply(verdict, to: id, rows, &result) }
                    return result
                }
            }
        }
    }

    /// Whether so many of a host's items would be removed that it counts as a mass removal. Orphans count
    /// together with the host's other items and removals.
    private func isMassRemoval(_ host: UInt64, _ machine: OrphanMachine, since: Int64) async throws -> Bool {
        var (removals, total) = (0, 0)
        try await pass.reader.forEachChunk(.orphan, of: host, as: OrphanRow.self) { rows in
            for (id, orphan) in rows where try isCurrent(id, orphan, since: since) {
                total += 1
                if machine.verdict(orphan, page: try page(of: orphan, host)) == .remove { removals += 1 }
            }
        }
        guard removals > 0 else { return false }
        try await pass.reader.forEachChunk(.item, of: host, as: ItemRow.self) { rows in
            for (_, item) in rows where item.kind != .removed || item.sentAt >= since {
                total += 1
                if item.kind == .removed { removals += 1 }
            }
        }
        return RemovalMachine.isMass(removals, of: total)
    }

    /// - Parameter verdict: Nil for a row that is no orphan any more.
    private func apply(
        _ verdict: OrphanMachine.Verdict?, to id: HistoryKeys.ID, _ rows: HistoryWriter,
        _ result: inout HistoryResult
    ) throws(StoreError) {
        let (key, itemKey) = (pass.keys.row(.orphan, id), pass.keys.row(.item, id))
        // A continuous run may have found the item since the verdict.
        let known: ItemRow? = try rows.row(itemKey)
        guard let verdict, known == nil, var orphan: OrphanRow = try rows.row(key) else {
            return rows.delete(key)
        }
        if case .miss(let isSure) = verdict {
            (orphan.missedAt, orphan.isMissSure) = (pass.now, isSure)
            return rows.put(key, orphan)
        }
        // As an item of the history, its removal is repeated until it has been delivered.
        var item = ItemRow(createdAt: pass.now)
        item.kind = .removed
        item.revision = 1
        item.sentAt = item.createdAt
        (item.step, item.page, item.host, item.json) = (orphan.step, orphan.page, orphan.host, orphan.json)
        result.emit(.removed, ChangeItem(item.json).line(.removed, id: item.id(key: id.hash)))
        rows.put(itemKey, item)
        rows.delete(key)
    }

    // MARK: Queries

    private func isKnown(_ id: HistoryKeys.ID) throws(StoreError) -> Bool {
        try pass.reader.store.value(HistoryKeys.table, pass.keys.row(.item, id)) != nil
    }

    /// Whether the last search has found its row, and the crawl has not found its item.
    private func isCurrent(_ id: HistoryKeys.ID, _ orphan: OrphanRow, since: Int64) throws(StoreError) -> Bool
    {
        guard orphan.listedAt >= since else { return false }
        return try !isKnown(id)
    }

    private func page(of orphan: OrphanRow, _ host: UInt64) throws(StoreError) -> PageRow? {
        try pass.reader.page(HistoryKeys.ID(host: host, hash: orphan.page))
    }

    private static func key(of id: HistoryKeys.ID) -> String { ItemSource.text(of: id.hash) }
}

import MocraFastPath

/// Adds the items to a history that only the crawl's upsert tables know, as after a restore or a wipe.
///
/// It removes nothing. An adopted item counts as last seen before this pass, so the usual rules for removals
/// decide about it, and every sink gets its removal.
struct TableAdoption: Sendable {
    typealias Edit = @Sendable (HistoryWriter) throws(StoreError) -> HistoryResult

    /// A row that this crawl has written.
    private struct OwnRow: Sendable {
        let key: [UInt8]
        let source: ItemSource
        let isKeyed: Bool
        let json: [UInt8]
    }

    let pass: HistoryPass
    let commit: @Sendable (_ host: String, _ edit: @escaping Edit) async throws -> Void

    /// Reads the tables unless the history knows their rows. One that fails is read again by the next call.
    ///
    /// Errors: `StoreError`, or `CancellationError`.
    func adoptRows(of tables: [any UpsertingSink]) async throws {
        let adopted: AdoptionRow? = try pass.reader.row(pass.keys.adoption)
        guard let crawlID = pass.crawlID, adopted?.crawlID != crawlID else { return }
        var result = HistoryResult()
        for table in tables {
            do {
                try await read(table, crawlID: crawlID)
            } catch let error as TableReadError {
                try Task.checkCancellation()
                result.warnings.append(Self.warning(error))
            }
        }
        try await commit("") { [result] rows throws(StoreError) in
            if result.warnings.isEmpty { rows.put(pass.keys.adoption, AdoptionRow(crawlID: crawlID)) }
            return result
        }
    }

    private func read(_ table: any UpsertingSink, crawlID: String) async throws {
        var lastID = ""
        while true {
            try Task.checkCancellation()
            let chunk: [TableRow] = try await table.rows(containing: crawlID, after: lastID)
            guard let last = chunk.last, last.id != lastID else { return }
            lastID = last.id
            let unknown: [OwnRow] = try chunk.compactMap(ownRow).filter {
                try pass.reader.store.value(HistoryKeys.table, $0.key) == nil
            }
            for (host, found) in Dictionary(grouping: unknown, by: { String($0.source.url.host) }) {
                try await commit(host) { rows throws(StoreError) in
                    for row in found { try adopt(row, rows) }
                    return HistoryResult()
                }
            }
        }
    }

    /// Nil for another writer's row, even if it is a copy of one of this crawl's.
    private func ownRow(_ row: TableRow) -> OwnRow? {
        guard let item = (try? JSONDocument(String(decoding: row.json, as: UTF8.self)))?.root,
            item["_mocra_key"]?.text == row.id, let hash = ItemSource.hash(row.id),
            let member = item[ChangeItem.sourceName], let isKeyed = member["keyed"]?.bool,
            let source = ItemSource(member), source.crawlID == pass.crawlID
        else { return nil }
        let json: [UInt8] =
            pass.module.listsPages
            ? ChangeRecorder.json(url: item["url"]?.text ?? source.url.href)
            : ChangeItem.original(of: row.json)
        let key: [UInt8] = pass.keys.row(.item, HistoryKeys.ID(host: source.page.host, hash: hash))
        return OwnRow(key: key, source: source, isKeyed: isKeyed, json: json)
    }

    private func adopt(_ row: OwnRow, _ rows: HistoryWriter) throws(StoreError) {
        // A continuous run may have found the item since the table was read.
        let known: ItemRow? = try rows.row(row.key)
        guard known == nil else { return }
        let source = row.source
        var item = ItemRow(createdAt: pass.now)
        (item.isKeyed, item.json, item.step) = (row.isKeyed, row.json, source.step)
        (item.page, item.host, item.scope) = (source.page.hash, String(source.url.host), pass.scope)
        item.seenAt = max(pass.stamp, pass.restoredAt) - 1
        rows.put(row.key, item)

        // Only a page with items is rechecked, or takes its items with it when it is gone.
        let key = pass.keys.row(.page, source.page)
        let stored: PageRow? = try rows.row(key)
        guard var page = stored ?? source.pageRow(pass) else { return }
        let goesWithPage: Bool = !item.isKeyed && (pass.module.listsPages || page.goneSince > 0)
        guard page.readAt <= item.seenAt || goesWithPage else { return }
        page.itemCount = max(page.itemCount, 1)
        if !item.isKeyed { page.unkeyedCount = max(page.unkeyedCount, 1) }
        if pass.revisits != nil, stored == nil { rows.schedule(&page, source.page, at: pass.now, pass.keys) }
        rows.put(key, page)
    }

    private static func warning(_ error: TableReadError) -> CrawlWarning {
        CrawlWarning(
            code: "table_unread", subject: error.place, example: error.reason,
            cause: "the upsert table could not be read, so rows that the history does not know stay in it",
            remedy: "grant SELECT on the table, or raise the sink's timeout_ms; the next pass tries again")
    }
}

// How a history travels with a moved crawl. Its rows come from a client, so the node decodes and bounds each,
// and makes every key itself.
import MocraFastPath

extension JobHistory {
    /// The kinds of rows that move. A pass can do without the others, and makes them again.
    private static let kinds: [HistoryKeys.Kind] = [.page, .trail, .item, .sketch, .text]
    /// In place of a kind, marks the header.
    private static let headerKind: UInt8 = .max
    /// A larger trail stays behind, and its page is then fetched in full once.
    private static let rowBytesMax: Int = 1 << 20
    private static let timesMs: ClosedRange<Int64> = 0...(1 << 46)
    private static let counts: ClosedRange<Int> = 0...(1 << 30)

    /// Passes on the history of a stopped crawl, if it has one. Its sinks must have all its items.
    static func export(of run: any Store, _ add: (MovedRecord) -> Void) throws(StoreError) {
        var row: [UInt8]? = try run.value(.meta, PassRow.key(module: SiteModule.name))
        if row == nil { row = try run.value(.meta, PassRow.key(module: ListModule.name)) }
        guard let row else { return }
        let keys = HistoryKeys(prefix: try PassRow.read(row, in: run).prefix)
        let reader = HistoryReader(store: (run as? RunStore)?.host.rows ?? run, keys: keys)
        guard var header: HistoryHeader = try reader.row(keys.header) else { return }
        header.isOpen = false
        add(
            .history(
                MovedHistoryRow(host: nil, kind: headerKind, id: .init(high: 0, low: 0), value: header.bytes))
        )
        for kind in kinds {
            var lower: [UInt8] = keys.section(of: kind)
            let upper: [UInt8] = HistoryKeys.end(of: lower)
            while case let rows = try reader.chunk(from: lower, below: upper), let last = rows.last {
                for (key, value) in rows
                where key.dropLast(16).last == kind.rawValue && value.count <= rowBytesMax {
                    let id = HistoryKeys.ID(host: HistoryKeys.number(key.dropLast(17)), endOf: key)
                    let bytes = kind == .page ? try exported(page: value, id, reader) : value
                    add(
                        .history(
                            MovedHistoryRow(host: id.host, kind: kind.rawValue, id: id.hash, value: bytes)))
                }
                lower = last.key + [0]
            }
        }
    }

    /// The page without what refers to rows that stay behind.
    private static func exported(page bytes: [UInt8], _ id: HistoryKeys.ID, _ reader: HistoryReader)
        throws(StoreError) -> [UInt8]
    {
        var page = try PageRow.read(bytes, in: reader.store)
        if try reader.store.value(HistoryKeys.table, reader.keys.row(.trail, id))?.count ?? 0 > rowBytesMax {
            page.validators = Validators()
            page.trailDigest = 0
        }
        page.isHeld = false
        page.coverage = nil
        return page.bytes
    }

    /// Whether an uploaded crawl has a history.
    ///
    /// Errors: `foreign` for a row that no crawl stores.
    package static func check(_ crawl: MovedCrawl) throws(StoreError) -> Bool {
        var hasHistory = false
        for block in 0..<crawl.blockCount {
            for row in try crawl.historyRows(inBlock: block, of: nil) {
                var unused = StoreBatch()
                try add(row, of: crawl, HistoryKeys(prefix: []), &unused)
                hasHistory = true
            }
        }
        return hasHistory
    }

    /// Gives a job the history that its moved crawl has brought. The header comes last, and marks the end.
    static func importMoved(_ context: FeatureContext, _ options: RunOptions) async throws(EngineError) {
        guard let crawl = context.plan.movedCrawl, let store = context.store,
            let module = context.modules.first(where: { $0.changes != nil })
        else { return }
        let keys: HistoryKeys = HistoryOpening.keys(of: module, store, options)
        do throws(StoreError) {
            guard try HistoryOpening.database(of: store).value(HistoryKeys.table, keys.header) == nil else {
                return
            }
            var header = StoreBatch()
            for block in 0..<crawl.blockCount {
                let rows = try await BlockingPool.disk.run { () throws(StoreError) in
                    try crawl.historyRows(inBlock: block, of: store.shards)
                }
                var changes = StoreBatch()
                for row in rows where row.kind == headerKind { try add(row, of: crawl, keys, &header) }
                for row in rows where row.kind != headerKind { try add(row, of: crawl, keys, &changes) }
                if !rows.isEmpty { try await store.write { [changes] in $0.append(unprefixed: changes) } }
            }
            try await store.write { [header] in $0.append(unprefixed: header) }
        } catch {
            throw .store(error)
        }
    }

    private static func add(
        _ row: MovedHistoryRow, of crawl: MovedCrawl, _ keys: HistoryKeys, _ batch: inout StoreBatch
    ) throws(StoreError) {
        do throws(RowError) {
            guard let host = row.host else {
                let header: HistoryHeader = try decoded(row)
                let times = header.undelivered.flatMap { [$0.lowerBound, $0.upperBound] } + [header.stamp]
                try require(
                    row.kind == headerKind && times.allSatisfy(timesMs.contains)
                        && header.undelivered.count <= 32)
                return batch.put(HistoryKeys.table, keys.header, header.bytes)
            }
            guard let kind = kinds.first(where: { $0.rawValue == row.kind }) else {
                return try require(false)
            }
            let id = HistoryKeys.ID(host: host, hash: row.id)
            let value: [UInt8]
            switch kind {
            // The first pass builds the schedule.
            case .page: value = try checked(try decoded(row) as PageRow).bytes
            case .trail: value = try checked(try decoded(row) as PageTrail).bytes
            case .item: value = try checked(try decoded(row) as ItemRow).bytes
            case .sketch: value = (try decoded(row) as SketchRow).bytes
            default: value = (try decoded(row) as DocumentText).bytes
            }
            batch.put(HistoryKeys.table, keys.row(kind, id), value)
        } catch {
            throw crawl.invalid("its history has \(error.reason)")
        }
    }

    private static func checked(_ stored: PageRow) throws(RowError) -> PageRow {
        var page = stored
        let times = [
            page.triedAt, page.readAt, page.changedAt, page.sentAt, page.goneSince, page.witnessedAt,
            page.revisit.meanGapMs, page.revisit.lastModified,
        ]
        let numbers = [
            page.itemCount, page.unkeyedCount, page.revisit.failures, page.revisit.falseAnnouncements,
        ]
        let weights = [page.revisit.visits, page.revisit.changes, page.revisit.observedMs]
        try require(times.allSatisfy(timesMs.contains) && numbers.allSatisfy(counts.contains))
        try require(weights.allSatisfy { $0 <= Double(timesMs.upperBound) } && page.dueAt >= 0)
        // They become header values.
        try require((page.validators.entityTag + page.validators.lastModified).utf8.allSatisfy { $0 >= 0x20 })
        try require(!page.isHeld && page.coverage == nil)
        if !page.request.isEmpty { page.request = try MovedRecord.checked(request: page.request) }
        return page
    }

    private static func checked(_ stored: PageTrail) throws(RowError) -> PageTrail {
        var trail = stored
        for index in trail.requests.indices {
            trail.requests[index].row = try MovedRecord.checked(request: trail.requests[index].row)
        }
        return trail
    }

    /// An item's JSON is copied into its removal as it is.
    private static func checked(_ item: ItemRow) throws(RowError) -> ItemRow {
        let times = [item.createdAt, item.seenAt, item.sentAt, item.missedAt]
        try require(
            times.allSatisfy(timesMs.contains) && [item.revision, item.misses].allSatisfy(counts.contains))
        try require(item.json.first == UInt8(ascii: "{") && item.json.dropLast().allSatisfy { $0 >= 0x20 })
        // The refusal reports a text that cannot be parsed.
        try require((try? JSONDocument(String(decoding: item.json, as: UTF8.self))) != nil)
        return item
    }

    private static func decoded<Row: HistoryRow>(_ row: MovedHistoryRow) throws(RowError) -> Row {
        var reader = unsafe RowReader(row.value.span.bytes)
        try require(try reader.byte() == 1)
        let decoded = try Row(&reader)
        try reader.finish()
        return decoded
    }

    private static func require(_ condition: Bool) throws(RowError) {
        if !condition { throw RowError(reason: "a row that no crawl stores", offset: 0) }
    }
}

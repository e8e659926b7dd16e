import MocraFastPath

/// Recomputes the rows of a run that derive from its other rows: the counters, and the seen rows of queued
/// URLs.
///
/// The frontier gives the exact number of queued URLs. Unfiltered requests leave no seen row, so the seen set
/// gives only lower bounds for the settled ones, and a stored count above its bound stays.
package struct RunRebuild {
    /// The ledger as it was stored; nil if its row was missing or unreadable.
    package let oldLedger: LedgerCounts?
    package var ledger: LedgerCounts { counts.ledger }
    /// Queued URLs whose seen rows were missing or wrong.
    package private(set) var repairedSeenRows = 0
    /// URLs that the seen set lists as queued and that have no frontier row, and missing links of small hosts
    /// and batches.
    package private(set) var lostURLs = 0

    private let store: any Store
    private var counts: StoredCounts
    private var batch = StoreBatch()

    /// Rebuilds the run in a state directory that no process has open. An interruption loses nothing.
    ///
    /// Errors: `corrupt` if a row that is not derived cannot be read. Complexity: O(rows).
    package init(directory: String) async throws(StoreError) {
        let run = RunDirectory(directory)
        // A directory that holds no crawl must not become one.
        try run.openForReading(in: nil).close()
        let shared = try run.nodeDirectory.map { path throws(StoreError) in
            try SharedStore(dataDirectory: path)
        }
        let result = Result { () throws(StoreError) in
            let store = try run.openForWriting(in: shared)
            defer { store.close() }
            return try RunRebuild(store)
        }
        await shared?.close()
        self = try result.get()
    }

    init(_ store: any Store) throws(StoreError) {
        self.store = store
        guard let layout = try RunOpening.layout(of: store) else {
            throw .foreign(path: store.path, reason: "it contains no crawl")
        }
        if let shard = try AbsentShards(store).entries.keys.min() {
            throw .io(path: store.path, reason: "shard \(shard) was dropped: run `mocra shard import` first")
        }
        // An unreadable row is what this repairs. `oldLedger` reports it.
        let stored = (try? PartitionRows(store))?.total
        oldLedger = stored?.ledger
        counts = stored ?? StoredCounts()
        let seenLayout = try RunOpening.seenLayout(in: store)
        for host in try SeenCensus(store).damagedHosts {
            try rewriteLog(of: host.key, hasSpilled: host.hasURLRows, SeenTable(store, layout, seenLayout))
        }
        let identified = try countFrontier(layout, SeenTable(store, layout, seenLayout))
        let census = seenLayout == .indexed ? try SeenCensus(store) : SeenCensus()
        counts.seenEntries = census.entries
        counts.smallURLs = census.smallURLs
        counts.ledger.queued += census.smallURLs
        var waiting = 0
        try WaitingLinks.forEach(in: store) { waiting += $0.row.links.count }
        counts.waitingLinks = min(stored?.waitingLinks ?? waiting, waiting)
        lostURLs = max(0, try countSeen() - identified - census.smallURLs)
        if let stored {
            lostURLs += max(0, stored.smallURLs - census.smallURLs) + max(0, stored.waitingLinks - waiting)
        }
        if stored == nil { try recoverCounters() }
        let ledger = counts.ledger
        counts.ledger.discovered = ledger.done + ledger.queued + ledger.filtered + ledger.dead
        var row = RowWriter()
        counts.write(to: &row)
        batch.append(contentsOf: try PartitionRows.merge(in: store))
        IndexRow.deleteAll(&batch)
        batch.put(.meta, StoredCounts.key, row.bytes)
        try store.write(batch, durably: true)
    }

    /// Replaces a log that lacks rows, and its index, with one that has the remaining entries.
    private mutating func rewriteLog(of host: UInt64, hasSpilled: Bool, _ seen: SeenTable) throws(StoreError)
    {
        var logs: [HostLog] = []
        let start = LogRow.key(host)
        try store.scan(.seen, from: start, below: start + [0xFF], reversed: false) { key, value in
            let kind = try? HostLogRows.decode(key).kind
            if case .url? = kind { return true }
            batch.delete(.seen, key)
            // An unreadable row is dropped like a missing one.
            var row = HostLogRows.Loaded()
            if case .log(let number)? = kind, (try? row.add(value, number: number, host: host)) != nil {
                logs.insert(row.log, at: number == HostLogRows.movedRow ? 0 : logs.count)
            }
            return true
        }
        seen.beginLog(of: host, hasSpilled: hasSpilled, &batch)
        for log in logs {
            try log.forEachURL { identity, row throws(StoreError) in
                try seen.put(SeenTable.Key(identity, host: host), row, &batch)
            }
        }
        seen.flush(&batch)
        try writeBatch()
    }

    /// Counts the queued URLs and repairs their seen rows. Returns how many have a fingerprint.
    private mutating func countFrontier(_ layout: KeyLayout, _ seen: SeenTable) throws(StoreError) -> Int {
        var (queued, identified) = (0, 0)
        let start = FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)
        try FrontierTable(store, layout).scan(from: start) { key, value throws(StoreError) in
            let row = try decode(.frontier) { () throws(RowError) in try FrontierRow(value) }
            queued += 1
            guard let identity = row.identity else { return true }
            identified += 1
            let seenKey = SeenTable.Key(identity, of: row.request, host: key.host)
            let fate = SeenRow.Fate(queuedAt: key)
            // A host with this row was expanded, so its small row is an old one that damage has brought back.
            if !seenKey.isIdempotencyKey { _ = try seen.takeSmallHost(key.host) }
            // An unreadable row is replaced like a missing one.
            let isRight = (try? seen.lookUp(seenKey, wanted: .queued))?.row?.fate == fate
            if !isRight {
                let repaired = SeenRow(
                    fate: fate, depth: row.depth, parentLog: row.parentLog, lastLog: row.lastLog)
                try seen.put(seenKey, repaired, &batch)
                repairedSeenRows += 1
            }
            if identified % 256 == 0 { seen.flush(&batch) }
            try seen.trim(&batch)
            if batch.byteCount >= 1 << 20 || identified % 4_096 == 0 { try writeBatch() }
            return true
        }
        seen.flush(&batch)
        try writeBatch()
        counts.ledger.queued = queued
        return identified
    }

    /// Raises the counts of settled URLs to those of the seen set. Returns how many it lists as queued.
    private mutating func countSeen() throws(StoreError) -> Int {
        var found = LedgerCounts()
        var skips: [SkipReason: Int] = [:]
        var lastLog: UInt64 = 0
        try HostLogRows.forEachEntry(in: store) { _, _, row in
            lastLog = max(lastLog, row.parentLog, row.lastLog)
            switch row.fate {
            case .queued: found.queued += 1
            case .done: found.done += 1
            case .dead: found.dead += 1
            case .filtered(let reason): skips[reason, default: 0] += 1
            }
        }
        counts.logSequence = max(counts.logSequence, lastLog)
        counts.ledger.done = max(counts.ledger.done, found.done)
        counts.ledger.dead = max(counts.ledger.dead, found.dead)
        counts.skips.merge(skips, uniquingKeysWith: max)
        counts.ledger.filtered = counts.skips.values.reduce(0, +)
        return found.queued
    }

    /// Takes the fetch counters from the crawl log, and sequence numbers above all that are in use.
    private mutating func recoverCounters() throws(StoreError) {
        try store.scan(.log, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
            let (sequence, row) = try decode(.log) { () throws(RowError) in
                var reader = RowReader(key)
                return (try reader.sortable64(), try LogRow(value))
            }
            counts.logSequence = max(counts.logSequence, sequence)
            count(row)
            return true
        }
        counts.fetched = counts.ledger.done + counts.ledger.dead
        // No run uses 10,000 numbers per millisecond, so these are new, also after an earlier rebuild.
        let floor = UInt64(max(0, WallClockInstant.now().milliseconds)) * 10_000
        (counts.frontierSequence, counts.outboxSequence) = (floor, floor)
    }

    private mutating func count(_ row: LogRow) {
        counts.receivedBytes += row.wireBytes
        if row.attempt > 0 { counts.counters.requests += 1 }
        if row.end == .retried { counts.counters.retries += 1 }
        guard row.end == .done, row.status > 0 else { return }
        var record = FetchRecord(at: row.at)
        (record.status, record.bytes, record.wireBytes) = (row.status, row.bytes, row.wireBytes)
        counts.counters.count(record)
    }

    private mutating func writeBatch() throws(StoreError) {
        try store.write(batch, durably: false)
        batch.removeAll()
    }

    private func decode<Row>(_ table: StoreTable, _ read: () throws(RowError) -> Row) throws(StoreError)
        -> Row
    {
        do {
            return try read()
        } catch {
            throw .corrupt(path: store.path, reason: "table \(table.rawValue): \(error)")
        }
    }
}

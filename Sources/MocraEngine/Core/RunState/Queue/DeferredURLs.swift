import MocraFastPath

/// Queued URLs that were skipped for a reason that an operator can lift. They count as filtered until then.
///
/// ```
/// meta row: the reason's name | "/" | frontier key: the frontier row
/// meta row "~m" | the reason's name: a digest of settings that refuse all those rows (8 bytes)
/// ```
package struct DeferredURLs {
    package enum Reason: String, CaseIterable, Sendable {
        case trap = "deferred"
        case budget = "over-budget"
        case blocked
        case excluded

        init?(_ skip: SkipReason) {
            guard let reason = Self.allCases.first(where: { $0.skip == skip }) else { return nil }
            self = reason
        }

        package var checkKey: [UInt8] { IndexRow.mark.key() + rawValue.utf8 }

        package var skip: SkipReason {
            switch self {
            case .trap: .trap
            case .budget: .budget
            case .blocked: .withdrawn
            case .excluded: .filter
            }
        }
    }

    typealias Row = (key: FrontierKey, row: FrontierRow)

    /// Rows that are queued in one batch.
    private static let batchMax = 1_000

    let frontier: FrontierStore
    let reason: Reason

    /// Stores a URL in the batch that settles it.
    func add(_ candidate: FrontierStore.Candidate, at key: FrontierKey, _ batch: inout StoreBatch) {
        var row = RowWriter()
        frontier.frontierRow(candidate, RequestTries(), notBefore: nil).write(to: &row)
        batch.put(.meta, name(key), row.bytes)
        // The URL patterns are those of the last check, but the other settings may have changed since.
        if reason != .excluded { batch.delete(.meta, reason.checkKey) }
    }

    /// Moves URLs back into the frontier. Call it before the lanes start.
    func requeue(
        _ writer: StoreWriter, _ progress: StartProgress, where isWanted: (WebURL) throws(StoreError) -> Bool
    )
        async throws(StoreError)
    {
        var last: FrontierKey?
        while case (let chosen, let end?) = try choose(after: last, where: isWanted) {
            last = end
            progress.report("checking the deferred URLs", at: end.host)
            guard !chosen.isEmpty else { continue }
            try await writer.commit { [self, chosen] batch throws(StoreError) in
                _ = try requeue(chosen, &batch)
            }
        }
    }

    /// Examines the next rows of `hosts`, and returns the wanted ones. From any thread.
    ///
    /// A block or a budget covers a whole host, so the other rows of an unwanted host are not read.
    ///
    /// Returns: also the key to continue after, or nil if there was no row.
    func choose(
        after last: FrontierKey?, hosts: ClosedRange<UInt64> = 0...UInt64.max,
        where isWanted: (WebURL) throws(StoreError) -> Bool
    ) throws(StoreError) -> (rows: [Row], last: FrontierKey?) {
        let isByHost = reason == .budget || reason == .blocked
        var rows = try read(isByHost ? 1 : Self.batchMax, after: last, hosts: hosts)
        if isByHost, let (key, row) = rows.first {
            guard try isWanted(row.request.url) else {
                return ([], FrontierKey(host: key.host, order: .max, depth: .max, sequence: .max))
            }
            rows += try read(Self.batchMax, after: key, hosts: hosts)
        }
        var chosen: [Row] = []
        for each in rows where try isWanted(each.row.request.url) { chosen.append(each) }
        return (chosen, rows.last?.key)
    }

    private func read(_ count: Int, after last: FrontierKey?, hosts: ClosedRange<UInt64>) throws(StoreError)
        -> [Row]
    {
        var rows: [Row] = []
        try scan(from: last ?? FrontierKey(host: hosts.lowerBound, order: 0, depth: 0, sequence: 0)) {
            key, value throws(RowError) in
            guard key.host <= hosts.upperBound else { return false }
            if key != last { rows.append((key, try FrontierRow(value))) }
            return rows.count < count
        }
        return rows
    }

    /// Visits the key and the `FrontierRow` bytes of each row from `start` on, until `visit` returns false.
    func scan(from start: FrontierKey, _ visit: (FrontierKey, RawSpan) throws(RowError) -> Bool)
        throws(StoreError)
    {
        try frontier.store.scanMeta(reason.rawValue, from: name(start)) { name, value throws(RowError) in
            let bytes = Array(name.suffix(FrontierKey.byteCount))
            return try visit(unsafe try FrontierKey(bytes.span.bytes), value)
        }
    }

    /// Queues rows of this partition, and returns them with their new keys.
    func requeue(_ rows: [Row], _ batch: inout StoreBatch) throws(StoreError) -> [Row] {
        var queued: [Row] = []
        for (key, row) in rows {
            batch.delete(.meta, name(key))
            try frontier.countDeferred(-1, like: row.request.url)
            if let identity = row.identity {
                // A link or an operator may have added the URL again since.
                guard try frontier.seenRow(identity, of: row.request)?.fate == .filtered(reason.skip) else {
                    continue
                }
            }
            queued.append((try frontier.enqueue(row, &batch), row))
            frontier.counts.ledger.filtered -= 1
            frontier.counts.skips[reason.skip, default: 0] -= 1
            frontier.counts.ledger.queued += 1
        }
        // Their nodes may have been removed in the meantime.
        batch.delete(.meta, LostNodes.key)
        if reason == .trap || reason == .excluded {
            let code: String = reason == .trap ? CrawlWarning.trapCode : CrawlWarning.leftOutCode
            for warning in frontier.counts.counters.warnings.remove(code: code) {
                batch.delete(.meta, WarningRow.key(warning))
            }
        }
        frontier.count(RunCounters(), &batch)
        return queued
    }

    private func name(_ key: FrontierKey) -> [UInt8] { Array("\(reason.rawValue)/".utf8) + key.bytes }
}

import MocraFastPath

/// URLs that the trap guard skipped. They count as filtered until the run resumes with the guard off.
///
/// ```
/// meta row "deferred/" | frontier key: the frontier row
/// ```
package struct DeferredURLs {
    package static let prefix = "deferred"
    /// Rows that are queued in one batch.
    private static let batchMax = 1_000

    let frontier: FrontierStore

    /// Stores a URL in the batch that settles it.
    func add(_ candidate: FrontierStore.Candidate, at key: FrontierKey, _ batch: inout StoreBatch) {
        var row = RowWriter()
        frontier.frontierRow(candidate, RequestTries(), notBefore: nil).write(to: &row)
        batch.put(.meta, Self.name(key), row.bytes)
    }

    /// Moves all of them back into the frontier. Call it before the lanes start.
    func requeue(_ writer: StoreWriter) async throws(StoreError) {
        var start: [UInt8]?
        while true {
            let rows = try read(from: start)
            guard let last = rows.last else { return }
            start = Self.name(last.key) + [0]
            try await writer.commit { [self] batch throws(StoreError) in
                for (key, row) in rows { try requeue(row, at: key, &batch) }
                // Their nodes may have been removed in the meantime.
                batch.delete(.meta, LostNodes.key)
                for warning in frontier.counts.counters.warnings.remove(code: CrawlWarning.trapCode) {
                    batch.delete(.meta, WarningRow.key(warning))
                }
                frontier.count(RunCounters(), &batch)
            }
        }
    }

    private func read(from start: [UInt8]?) throws(StoreError) -> [(key: FrontierKey, row: FrontierRow)] {
        var rows: [(key: FrontierKey, row: FrontierRow)] = []
        try frontier.store.scanMeta(Self.prefix, from: start) { name, value throws(RowError) in
            let bytes = Array(name.suffix(FrontierKey.byteCount))
            let key = unsafe try FrontierKey(bytes.span.bytes)
            rows.append((key, try FrontierRow(value)))
            return rows.count < Self.batchMax
        }
        return rows
    }

    private func requeue(_ row: FrontierRow, at key: FrontierKey, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        batch.delete(.meta, Self.name(key))
        if let identity = row.identity {
            // An operator may have added the URL again since.
            guard var seen = try frontier.seenRow(identity, of: row.request), seen.fate == .filtered(.trap)
            else { return }
            seen.fate = SeenRow.Fate(queuedAt: key)
            try frontier.putSeen(identity, of: row.request, seen, &batch)
        }
        try frontier.put(row, at: key, &batch)
        frontier.counts.ledger.filtered -= 1
        frontier.counts.skips[.trap, default: 0] -= 1
        frontier.counts.ledger.queued += 1
    }

    private static func name(_ key: FrontierKey) -> [UInt8] { Array("\(prefix)/".utf8) + key.bytes }
}

package import MocraFastPath

/// URLs that ended with a transient failure without being dead-lettered. They are stored for a later retry.
///
/// ```
/// meta row "failed/" | frontier key: 1 if it counts as filtered, else 0 | the frontier row
/// ```
package struct FailedURLs {
    package static let prefix: String = "failed"
    /// Rows that are queued in one batch.
    static let batchMax: Int = 1_000

    package let frontier: FrontierStore

    package init(frontier: FrontierStore) {
        self.frontier = frontier
    }

    /// Stores a URL in the batch that settles it.
    func add(
        _ candidate: FrontierStore.Candidate, at key: FrontierKey, isFiltered: Bool, _ batch: inout StoreBatch
    ) {
        var row = RowWriter()
        row.byte(isFiltered ? 1 : 0)
        frontier.frontierRow(candidate, RequestTries(), notBefore: nil).write(to: &row)
        batch.put(.meta, Self.name(key), row.bytes)
    }

    /// The next keys after `last`. From any thread.
    package static func keys(in store: any Store, after last: FrontierKey?) throws(StoreError)
        -> [FrontierKey]
    {
        var keys: [FrontierKey] = []
        try store.scanMeta(prefix, from: last.map { name($0) + [0] }) { name, _ throws(RowError) in
            let bytes = Array(name.suffix(FrontierKey.byteCount))
            keys.append(unsafe try FrontierKey(bytes.span.bytes))
            return keys.count < batchMax
        }
        return keys
    }

    /// Moves URLs of this partition back into the frontier, and returns their rows.
    ///
    /// - Parameter isWanted: Whether a step's URLs can be fetched. The others stay stored.
    package func requeue(
        _ keys: [FrontierKey], where isWanted: (_ node: Int) -> Bool, _ batch: inout StoreBatch
    )
        throws(StoreError) -> [(row: FrontierRow, key: FrontierKey)]
    {
        var queued: [(row: FrontierRow, key: FrontierKey)] = []
        for key in keys {
            guard case (var row, let isFiltered)? = try read(key), isWanted(row.node) else { continue }
            batch.delete(.meta, Self.name(key))
            if row.request.has(.listInput) || row.request.has(.afterRefusal) && row.redirectChain.isEmpty {
                // It starts again from its own URL, which may belong to another partition or shard.
                row.request.work?.traits.insert(.unfetched)
                (row.identity, row.request.dontFilter) = (nil, true)
            } else if let identity = row.identity, let seen = try frontier.seenRow(identity, of: row.request)
            {
                // An operator may have added the URL again since.
                guard seen.fate == (isFiltered ? .filtered(.robots) : .done) else { continue }
                row.lastLog = seen.lastLog
            }
            reopen(isFiltered: isFiltered)
            queued.append((row, try frontier.enqueue(row, &batch)))
        }
        // Their steps may have been removed in the meantime.
        batch.delete(.meta, LostNodes.key)
        frontier.count(RunCounters(), &batch)
        return queued
    }

    /// Deletes this partition's warnings about failed URLs. Those that fail again bring them back.
    package func removeWarnings(_ batch: inout StoreBatch) {
        let suffix = PartitionRows.suffix(frontier.outbox.router.partition)
        for code in CrawlWarning.codesOfRetriedURLs {
            for warning in frontier.counts.counters.warnings.remove(code: code) {
                batch.delete(.meta, WarningRow.key(warning) + suffix)
            }
        }
        if let pages = frontier.counts.counters.rules.remove(.retryablePages) {
            batch.delete(.meta, RuleRow.key(pages) + suffix)
        }
    }

    private func reopen(isFiltered: Bool) {
        if isFiltered {
            frontier.counts.ledger.filtered -= 1
            frontier.counts.skips[.robots, default: 0] -= 1
        } else {
            frontier.counts.ledger.done -= 1
        }
        frontier.counts.ledger.queued += 1
    }

    private func read(_ key: FrontierKey) throws(StoreError) -> (row: FrontierRow, isFiltered: Bool)? {
        guard let value = try frontier.store.value(.meta, Self.name(key)), let flag = value.first else {
            return nil
        }
        do throws(RowError) {
            let bytes = Array(value.dropFirst())
            return (unsafe try FrontierRow(bytes.span.bytes), flag != 0)
        } catch {
            throw .corrupt(path: frontier.store.path, reason: "a failed URL: \(error)")
        }
    }

    private static func name(_ key: FrontierKey) -> [UInt8] { Array("\(prefix)/".utf8) + key.bytes }
}

extension DeadLetterStore {
    /// The ids of the dead letters whose fetch failed for a transient reason.
    package func transientIDs() throws(StoreError) -> [UUIDv7] {
        var ids: [UUIDv7] = []
        try forEach(DeadLetter.Filter()) { entry in
            if case .letter(let letter) = entry, ErrorKind(rawValue: letter.kind)?.isTransient == true {
                ids.append(letter.id)
            }
            return true
        }
        return ids
    }
}

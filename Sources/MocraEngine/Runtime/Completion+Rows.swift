import MocraFastPath

/// The rows that a page's outcome changes.
extension DurableRun.Completion {
    /// Says the number of the log row, or of the last one where this end has none.
    func settle(in frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) -> UInt64 {
        guard let place = candidate.payload.place else {
            preconditionFailure("a request without a place in the store was settled")
        }
        let end: LogRow.End
        switch settlement {
        case .done: end = .done
        case .filtered(let reason):
            end = .filtered
            if reason == .trap {
                DeferredURLs(frontier: frontier).add(candidate, at: place.key, &batch)
            }
        case .dead(let kind):
            end = .dead
            try DeadLetterWriter(frontier).addLetter(
                candidate, kind, record, tries: tries, &batch)
        }
        let log = self.log(end, in: frontier, &batch) ?? frontier.crawlLog.lastRow(of: place)
        try frontier.settle(
            candidate.payload.request, at: place, identity: candidate.identity,
            depth: candidate.depth,
            settlement, log: log, &batch)
        if let alias, case let plain = Request(candidate.url), try frontier.seenRow(alias, of: plain) == nil {
            let row = SeenRow(fate: .done, depth: candidate.depth, parentLog: place.parentLog, lastLog: log)
            try frontier.putSeen(alias, of: plain, row, &batch)
        }
        if let (name, row) = host { batch.put(.hosts, Array(name.utf8), row.encoded) }
        if end != .filtered, tries.starts > 0 { frontier.counts.fetched += 1 }
        if settlement == .done, let record, record.status > 0 {
            frontier.count(page: record)
            if record.isRendered { frontier.counts.counters.rendered += 1 }
        }
        return log
    }

    func log(_ end: LogRow.End, in frontier: FrontierStore, _ batch: inout StoreBatch) -> UInt64? {
        guard let record, let place = candidate.payload.place else {
            return nil
        }
        var row = LogRow(
            end: end, at: record.at,
            node: frontier.modules.number(
                module: candidate.payload.moduleIndex, node: candidate.payload.nodeIndex),
            url: candidate.url.href)
        row.status = record.status
        row.error = record.error
        row.bytes = record.bytes
        row.wireBytes = record.wireBytes
        row.fetchMs = record.fetchMs
        row.depth = candidate.depth
        row.attempt = tries.starts
        row.message = record.message
        frontier.counts.receivedBytes += record.wireBytes
        record.cookies?.write(&batch)
        return frontier.log(row, of: place, &batch)
    }
}

import MocraFastPath

/// Applies the transfers that an earlier process committed and did not deliver, and those that were parked
/// for a shard that has been imported since.
struct TransferRecovery {
    /// Transfers in one batch.
    private static let batchMax = 64

    let frontier: FrontierStore

    /// Call it before the run is partitioned. Links for a shard that is still absent are parked again.
    func run(_ writer: StoreWriter) async throws(StoreError) {
        try await admitWaitingLinks(writer)
        let end = TransferRow.key(frontier.sequences.lastFrontier + 1)
        var start = TransferRow.key(0)
        while true {
            let rows = try read(from: start, below: end)
            guard let last = rows.last else { return }
            start = last.key + [0]
            try await writer.commit { [self] batch throws(StoreError) in
                for (key, row) in rows { try apply(row, at: key, &batch) }
                // Their steps may have been removed in the meantime.
                batch.delete(.meta, LostNodes.key)
                frontier.count(RunCounters(), &batch)
            }
        }
    }

    private func admitWaitingLinks(_ writer: StoreWriter) async throws(StoreError) {
        var rows: [WaitingLinks.Stored] = []
        try WaitingLinks.forEach(in: frontier.store) { rows.append($0) }
        guard !rows.isEmpty else { return }
        let admission = LinkAdmission(rows, frontier, isReplay: true)
        while !admission.isDone {
            try await writer.commit { batch throws(StoreError) in
                try admission.admit(4 * LinkAdmission.sliceLinks, &batch)
                batch.delete(.meta, LostNodes.key)
            }
        }
        // The rows may have links for an absent shard.
        guard frontier.absent.isEmpty else { return }
        try await writer.commit { [frontier, rows] batch in
            for (sequence, _) in rows { batch.delete(.queue, TransferRow.key(sequence)) }
            let rest = exchange(&frontier.counts.waitingLinks, with: 0)
            frontier.counts.ledger.duplicates += max(0, rest)
            frontier.count(RunCounters(), &batch)
        }
    }

    private func read(from start: [UInt8], below end: [UInt8]) throws(StoreError)
        -> [(key: [UInt8], row: TransferRow)]
    {
        var rows: [(key: [UInt8], row: TransferRow)] = []
        try frontier.store.scan(.queue, from: start, below: end, reversed: false) {
            key, value throws(StoreError) in
            do throws(RowError) {
                guard try WaitingLinks(value) == nil else { return true }
                rows.append((unsafe key.withUnsafeBytes { unsafe Array($0) }, try TransferRow(value)))
            } catch {
                throw .corrupt(path: frontier.store.path, reason: "a link in transit: \(error)")
            }
            return rows.count < Self.batchMax
        }
        return rows
    }

    private func apply(_ transfer: TransferRow, at key: [UInt8], _ batch: inout StoreBatch) throws(StoreError)
    {
        var found: [FrontierStore.Found] = []
        var orphans: [FrontierRow] = []
        for (row, refusal) in transfer.links {
            // This fails only for a step that is no longer registered.
            if let link = try? frontier.modules.link(row) {
                found.append((link, refusal))
            } else if refusal == nil {
                orphans.append(row)
            }
        }
        // A link of an unregistered step cannot be parked again, so its whole row waits for absent shards.
        guard orphans.isEmpty || frontier.absent.isEmpty else { return }
        batch.delete(.queue, key)
        var admission = try frontier.admit(found, parentLog: transfer.parentLog, &batch)
        try frontier.accept(transfer.steps, parentLog: transfer.parentLog, &batch, &admission)
        for row in orphans { try enqueue(orphan: row, parentLog: transfer.parentLog, &batch) }
    }

    /// Queues a new URL of an unregistered step, which `LostNodes` then dead-letters.
    private func enqueue(orphan: FrontierRow, parentLog: UInt64, _ batch: inout StoreBatch) throws(StoreError)
    {
        if let identity = orphan.identity, try frontier.seenRow(identity, of: orphan.request) != nil {
            frontier.counts.ledger.duplicates += 1
            return
        }
        var row = orphan
        row.parentLog = parentLog
        row.lastLog = 0
        row.deaths = 0
        frontier.counts.ledger.discovered += 1
        frontier.counts.ledger.queued += 1
        try frontier.enqueue(row, &batch)
    }
}

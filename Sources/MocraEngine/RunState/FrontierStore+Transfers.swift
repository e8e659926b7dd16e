import MocraFastPath

/// Sends work to the partition that owns it, and applies what other partitions send.
extension FrontierStore {
    /// Call it after each batch is written.
    func batchWasWritten() {
        router.releaseClaims()
        if remote?.unwrittenKeys.isEmpty == false { remote?.unwrittenKeys = [:] }
        guard let rows = remote?.unwritten, !rows.isEmpty else { return }
        remote?.outbox.committed(rows)
        remote?.unwritten = []
    }

    /// The `TransferRow` for another partition or shard.
    func row(of content: Transfer.Content, parentLog: UInt64) -> [UInt8] {
        TransferRow.value(content, parentLog: parentLog) {
            frontierRow($0, RequestTries(), notBefore: $0.payload.request.notBefore)
        }
    }

    /// A link of a `TransferRow` as a candidate.
    ///
    /// Errors: for a step that is not registered.
    func link(_ row: FrontierRow) throws(RowError) -> Candidate {
        var link = try candidate(row, FrontierKey(host: 0, order: 0, depth: 0, sequence: 0))
        var pending = link.payload
        (pending.request.notBefore, pending.lineage) = (row.notBefore, row.lineage)
        link.payload = pending
        return link
    }

    /// Applies what another partition has committed for this one.
    func receive(_ transfer: Transfer, _ batch: inout StoreBatch) throws(StoreError) -> Admission {
        batch.delete(.queue, TransferRow.key(transfer.sequence))
        switch transfer.content {
        case .links(let links): return try admit(links, parentLog: transfer.parentLog, &batch)
        case .steps(let steps):
            var admission = Admission()
            try accept(steps, parentLog: transfer.parentLog, &batch, &admission)
            return admission
        }
    }

    /// Applies a page's step inputs, or transfers them to partition 0 of the run's home shard.
    func accept(
        _ steps: StepInputs, parentLog: UInt64, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        guard !steps.isEmpty, !sendHome(steps, parentLog: parentLog, &batch) else { return }
        guard router.partition == 0 else {
            return transfer(.steps(steps), to: 0, parentLog: parentLog, &batch, &admission)
        }
        let start = try workflow.change(&batch) { rows throws(StoreError) in
            let start = try rows.take(steps.parts, steps.followers)
            for var input in steps.held {
                input.task.parentLog = parentLog
                try rows.hold(input)
            }
            return start
        }
        if start.late > 0 { counts.counters.skips[.late, default: 0] += start.late }
        admission.started += start.tasks.map { ($0, putTask($0, parentLog: parentLog, &batch)) }
        admission.held += steps.held
    }

    /// Writes a row of the transfer outbox. Without a receiver it stays there until the next start.
    private func transfer(
        _ content: Transfer.Content, to receiver: Int?, parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) {
        let sequence = sequences.nextFrontier(&counts)
        batch.put(.queue, TransferRow.key(sequence), row(of: content, parentLog: parentLog))
        guard let receiver else { return }
        admission.transfers.append(
            Transfer(receiver: receiver, sequence: sequence, parentLog: parentLog, content: content))
    }

    /// Transfers the URLs that this partition cannot admit, and leaves the others with their keys.
    func route(
        _ found: inout [Found], _ keys: inout [Keys], parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) {
        // The last list is for absent shards.
        var outgoing = [[Found]](repeating: [], count: router.count + 1)
        var localCount = 0
        for index in keys.indices {
            switch router.route(host: keys[index].host, seen: keys[index].seen) {
            case .partition(let receiver): outgoing[receiver].append(found[index])
            case .parked: outgoing[router.count].append(found[index])
            case .local:
                if localCount < index { (found[localCount], keys[localCount]) = (found[index], keys[index]) }
                localCount += 1
            }
        }
        keys.removeLast(keys.count - localCount)
        for (receiver, links) in outgoing.enumerated() where !links.isEmpty {
            let receiver = receiver < router.count ? receiver : nil
            transfer(.links(links), to: receiver, parentLog: parentLog, &batch, &admission)
        }
    }
}

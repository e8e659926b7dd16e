import MocraFastPath

/// Applies what other partitions and shards have sent through their `LinkOutbox`.
///
/// ```
/// meta row "applied/" sender: the sequence of a shard's last row that was applied (8 bytes)
/// ```
extension FrontierStore {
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

    /// Applies the messages of a shard that have not been applied yet. A sender always begins with its first
    /// unacknowledged row, so none is left out.
    func receive(
        _ messages: [(sequence: UInt64, message: ShardMessage)], from sender: Int, _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission {
        let key = Array("applied/\(sender)".utf8)
        var last = if let known = appliedSequences[sender] { known } else { try appliedSequence(key) }
        var total = Admission()
        for (sequence, message) in messages where sequence > last {
            last = sequence
            switch message {
            case .origins(let origins, let module): putOrigins(origins, module: module, &batch)
            case .votes(let votes): try receive(votes)
            case .waiting(let row): total.waiting.append(outbox.put(row, &counts, &batch))
            case .note(let note): total.notes.append(note)
            case .work(let links, let steps, let parentLog, let areKeysChecked):
                let admission = try admit(links, areKeysChecked: areKeysChecked, parentLog: parentLog, &batch)
                total.queued += admission.queued
                total.newCount += admission.newCount
                try accept(steps, parentLog: parentLog, &batch, &total)
            }
        }
        appliedSequences[sender] = last
        batch.put(.meta, key, LogRow.key(last))
        count(RunCounters(), &batch)
        return total
    }

    private func appliedSequence(_ key: [UInt8]) throws(StoreError) -> UInt64 {
        try store.value(.meta, key)?.reduce(0) { $0 << 8 | UInt64($1) } ?? 0
    }

    /// Applies a page's step inputs, or sends them to the partition that owns their rows.
    func accept(
        _ steps: StepInputs, parentLog: UInt64, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        guard !steps.isEmpty else { return }
        if let transfers = outbox.route(steps, parentLog: parentLog, &counts, &batch) {
            admission.transfers += transfers
            return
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
}

import MocraFastPath

/// What a change adds to its commit besides its own rows.
package struct CommitEffects: Sendable {
    package var items: ItemBatch = ItemBatch()
    /// Lines for the sinks that follow the items, and do not count as items.
    package var records: ItemBatch?
    /// The URLs to admit.
    package var found: [FoundCandidate] = []
    /// The duplicates that were dropped from `found`.
    package var known: Int = 0
    /// The items of earlier pages that were held back, and are now dropped.
    package var droppedCount: Int = 0
    package var warnings: [CrawlWarning] = []
    /// For the `ShardNoteReceiver` in other shards of the run.
    package var notes: [(bytes: [UInt8], shard: Int)] = []
}

/// Writes a feature's rows, on a store thread.
package typealias FeatureChange<Value> =
    @Sendable (inout StoreBatch, inout CommitEffects) throws(StoreError) -> Value

/// An outbox row that is about to be written.
typealias NumberedItems = (sequence: UInt64, items: ItemBatch)

extension CommitEffects {
    /// Writes the warnings, the notes and the count of dropped items, and removes them.
    mutating func writeMessages(_ frontier: FrontierStore, _ batch: inout StoreBatch) {
        if droppedCount > 0 {
            frontier.counts.counters.skips[.dropped, default: 0] += exchange(&droppedCount, with: 0)
        }
        guard !warnings.isEmpty || !notes.isEmpty else { return }
        for warning in exchange(&warnings, with: []) { frontier.warn(warning, &batch) }
        for (bytes, shard) in exchange(&notes, with: []) {
            frontier.outbox.send(note: bytes, to: shard, &frontier.counts, &batch)
        }
    }
}

/// One commit outside a page's, while it is built on its partition's thread.
struct Transaction: Sendable {
    var effects: CommitEffects = CommitEffects()
    /// What the change has admitted itself.
    var admission: FrontierStore.Admission = FrontierStore.Admission()
    /// A lane's counters since its last commit.
    var counters: RunCounters = RunCounters()
    private(set) var outboxRows: [NumberedItems] = []

    /// Sends a row that the change has queued to its lane.
    mutating func queued(_ row: FrontierRow, at key: FrontierKey, _ modules: ModuleNumbers) {
        do throws(RowError) {
            admission.queued.append(QueuedURL(candidate: try modules.candidate(row, key)))
            admission.newCount += 1
        } catch {
            preconditionFailure("a requeued URL of a node that is not registered: \(error)")
        }
    }

    /// Writes the effects and the counters.
    mutating func finish(in frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) {
        effects.writeMessages(frontier, &batch)
        admission.addURLs(of: try frontier.admit(effects.found, known: effects.known, parentLog: 0, &batch))
        if !effects.items.isEmpty {
            outboxRows.append((frontier.putItems(effects.items, &batch), effects.items))
        }
        if let records = effects.records {
            outboxRows.append((frontier.putRecords(records, &batch), records))
        }
        frontier.count(counters, &batch)
    }
}

/// The result of a `Transaction`.
struct Committed<Value: Sendable>: Sendable {
    let value: Value
    var admission: FrontierStore.Admission
    /// The commit's last outbox row, or 0.
    let lastSequence: UInt64
}

import MocraFastPath

/// What one partition has added to the index's counts. A share can be negative.
///
/// ```
/// "~s" | partition (4 bytes): last frontier sequence | URLs | those held for a budget | for a block
/// ```
package struct IndexTotals: Sendable, Equatable {
    var sequence: UInt64 = 0
    var urls: Int = 0
    var overBudget: Int = 0
    var blocked: Int = 0

    var held: Int { overBudget + blocked }

    mutating func add(_ count: Int, _ hold: HoldReason?) {
        urls += count
        if hold == .budget { overBudget += count }
        if hold == .blocked { blocked += count }
    }

    func put(partition: Int, _ batch: inout StoreBatch) {
        var writer = RowWriter(capacity: 32)
        writer.number(sequence)
        writer.share(urls)
        writer.share(overBudget)
        writer.share(blocked)
        batch.put(.meta, IndexRow.totals.key { $0.sortable(UInt32(partition)) }, writer.bytes)
    }

    /// The counts as users see them, with the held URLs as filtered.
    package func applied(to stored: StoredCounts) -> StoredCounts {
        var counts = stored
        counts.ledger.queued -= held
        counts.ledger.filtered += held
        if overBudget != 0 { counts.skips[.budget, default: 0] += overBudget }
        if blocked != 0 { counts.skips[.withdrawn, default: 0] += blocked }
        return counts
    }
}

/// Whether a run's index describes its queue.
///
/// An earlier version changes the queue and leaves the index as it is. It then raises the frontier sequence
/// or lowers the number of URLs, so both are compared with the run's counters.
///
/// ```
/// "~m": digest of the public suffix list (8 bytes) | during a build: queued URLs | step | next key
/// ```
package struct IndexState: Sendable {
    struct Checkpoint: Sendable {
        var queued: Int
        var step: Int = 0
        var next: [UInt8] = []
    }

    /// By partition.
    private(set) var shares: [Int: IndexTotals] = [:]
    package private(set) var sum: IndexTotals = IndexTotals()
    private(set) var isCurrent: Bool = true
    /// Whether reports can use it. A node's finished runs keep the domains of their own suffix list.
    private(set) var isReadable: Bool = true
    /// Where an interrupted build can continue.
    private(set) var checkpoint: Checkpoint?

    /// That of a new run.
    init() {}

    init(_ store: any Store, _ counts: StoredCounts, _ absent: AbsentShards) throws(StoreError) {
        try IndexRow.totals.scan(store) { key, value throws(RowError) in
            var name = RowReader(key)
            var reader = RowReader(value)
            let share = IndexTotals(
                sequence: try reader.number(), urls: try reader.share(), overBudget: try reader.share(),
                blocked: try reader.share())
            shares[Int(try name.sortable32())] = share
            sum.sequence = max(sum.sequence, share.sequence)
            sum.urls += share.urls
            sum.overBudget += share.overBudget
            sum.blocked += share.blocked
            return true
        }
        let mark = try IndexRow.read(IndexRow.mark.key(), in: store) {
            bytes throws(RowError) -> (suffixes: UInt64, checkpoint: Checkpoint?) in
            var reader = RowReader(bytes)
            let suffixes = try reader.sortable64()
            guard !reader.isAtEnd else { return (suffixes, nil) }
            return (
                suffixes,
                Checkpoint(queued: try reader.share(), step: try reader.count(), next: try reader.blob())
            )
        }
        let isBuilt = mark != nil && mark?.checkpoint == nil
        let matchesQueue =
            sum.sequence == counts.frontierSequence
            && mark?.checkpoint?.queued ?? sum.urls == counts.ledger.queued - absent.queued
        let isUnchanged = matchesQueue && mark?.suffixes == PublicSuffixes.digest ?? 0
        isCurrent = isBuilt && isUnchanged
        isReadable = isCurrent
        if isBuilt, store is RunStore {
            isReadable = matchesQueue ? true : try Self.hasQueueChanged(since: counts, in: store)
        }
        if isUnchanged { checkpoint = mark?.checkpoint }
    }

    /// On a node, a running crawl may commit between the reads of its counters and of the index. It keeps the
    /// index up to date, so their difference then means nothing.
    private static func hasQueueChanged(since counts: StoredCounts, in store: any Store) throws(StoreError)
        -> Bool
    {
        guard let latest = try PartitionRows(store).total else { return false }
        return latest.frontierSequence != counts.frontierSequence
            || latest.ledger.queued != counts.ledger.queued
    }

    /// - Parameter checkpoint: Nil once the index is complete.
    static func mark(_ checkpoint: Checkpoint?, _ batch: inout StoreBatch) {
        var writer = RowWriter()
        writer.sortable(PublicSuffixes.digest ?? 0)
        if let checkpoint {
            writer.share(checkpoint.queued)
            writer.number(checkpoint.step)
            writer.blob(checkpoint.next)
        }
        batch.put(.meta, IndexRow.mark.key(), writer.bytes)
    }
}

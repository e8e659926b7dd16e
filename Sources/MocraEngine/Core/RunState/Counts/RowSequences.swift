import Synchronization

/// Numbers the rows of a run, for all its partitions.
///
/// Each partition stores the last numbers that it used with its counters, so the largest stored one is at
/// least that of any committed row.
final class RowSequences: Sendable {
    private let frontier: Atomic<UInt64>
    private let log: Atomic<UInt64>
    private let outbox: Atomic<UInt64>

    init(after counts: StoredCounts) {
        frontier = Atomic(counts.frontierSequence)
        log = Atomic(counts.logSequence)
        outbox = Atomic(counts.outboxSequence)
    }

    /// The last number given to a frontier row, a step input or a transfer.
    var lastFrontier: UInt64 { frontier.load(ordering: .relaxed) }

    func nextFrontier(_ counts: inout StoredCounts) -> UInt64 {
        counts.frontierSequence = frontier.add(1, ordering: .relaxed).newValue
        return counts.frontierSequence
    }

    func nextLog(_ counts: inout StoredCounts) -> UInt64 {
        counts.logSequence = log.add(1, ordering: .relaxed).newValue
        return counts.logSequence
    }

    func nextOutbox(_ counts: inout StoredCounts) -> UInt64 {
        counts.outboxSequence = outbox.add(1, ordering: .relaxed).newValue
        return counts.outboxSequence
    }
}

import MocraFastPath
import Synchronization

/// Keeps `TransferRow.storeStart` close to the first row that is not deleted yet.
///
/// Isolation: any thread.
final class TransferHorizon: Sendable {
    private static let intervalMs: Int = 10_000
    /// Fewer rows than this are not worth a commit.
    private static let sequencesMin: UInt64 = 1_000

    private let partitions: [StorePartition]
    /// The last update: its time, and the last sequence that it covered.
    private let last: Mutex<(at: LoopInstant, sequence: UInt64)> = Mutex((.now(), 0))

    init(_ partitions: [StorePartition]) { self.partitions = partitions }

    func tick(at now: LoopInstant) {
        guard let sequence = take(at: now, afterMs: Self.intervalMs) else { return }
        Task { await advance(through: sequence) }
    }

    /// Call it once the lanes have closed.
    func finish() async {
        if let sequence = take(at: .now(), afterMs: 0, isLast: true) { await advance(through: sequence) }
    }

    /// The sequence up to which an update is due.
    private func take(at now: LoopInstant, afterMs: Int, isLast: Bool = false) -> UInt64? {
        let sequence = partitions[0].frontier.sequences.lastFrontier
        return last.withLock { last in
            // Rows that the previous update has stopped at may have been deleted since.
            guard last.at.milliseconds(to: now) >= afterMs,
                sequence >= (isLast ? 0 : last.sequence) + Self.sequencesMin
            else { return nil }
            last = (now, sequence)
            return sequence
        }
    }

    /// A failure costs only the speed of reports, and the run's own commits report it.
    private func advance(through sequence: UInt64) async {
        // Another partition may have taken a sequence, and not written its row yet.
        for partition in partitions {
            guard (try? await partition.writer.commit { _ in }) != nil else { return }
        }
        try? await partitions[0].writer.commit {
            [frontier = partitions[0].frontier] batch throws(StoreError) in
            try TransferRow.storeStart(in: frontier.store, through: sequence, &batch)
        }
    }
}

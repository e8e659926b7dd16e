import MocraCluster
import MocraFastPath
import Synchronization

/// Polls the shards for all runs that this node coordinates. The polls that are due together share one
/// request to each node.
///
/// Isolation: any thread.
final class ShardPoller: Sendable {
    private struct Waiter {
        let poll: ShardPoll
        let reports: AsyncStream<[ShardReport]>.Continuation
    }

    private static let periodsMs: ClosedRange<Int> = 16...1_024
    /// Rounds slow down by this much for each waiting run, which bounds their cost.
    private static let msPerRun: Int = 8
    /// The most polls in one request, so that a node can respond within the timeout.
    private static let batchMax: Int = 256

    private let peers: ShardPeers
    /// By the time of their round, in nanoseconds.
    private let rounds: Mutex<[UInt64: [Waiter]]> = Mutex([:])

    init(_ client: ControlClient) { peers = ShardPeers(client: client) }

    /// Returns a report for every shard, from a round in about `waitMs`. Nil if the task is cancelled.
    func poll(_ poll: ShardPoll, afterMs waitMs: Int) async -> [ShardReport]? {
        let (stream, reports) = AsyncStream.makeStream(of: [ShardReport].self)
        let now = LoopInstant.now().nanoseconds
        let (due, isFirst) = rounds.withLock { rounds in
            let wantedMs = max(waitMs, Self.msPerRun * rounds.values.reduce(0) { $0 + $1.count })
            // Periods are powers of two, so the rounds of slow and fast runs coincide.
            var periodMs = Self.periodsMs.lowerBound
            while periodMs < Self.periodsMs.upperBound, periodMs * 3 / 2 < wantedMs { periodMs *= 2 }
            let periodNs = UInt64(periodMs) * 1_000_000
            let due = (now / periodNs + 1) * periodNs
            rounds[due, default: []].append(Waiter(poll: poll, reports: reports))
            return (due, rounds[due]?.count == 1)
        }
        if isFirst { Task.detached { await self.runRound(at: due, afterNs: due - now) } }
        for await found in stream { return found }
        // The run may have another coordinator now, whose steps this poll must not undo.
        rounds.withLock { $0[due]?.removeAll { $0.reports == reports } }
        return nil
    }

    private func runRound(at due: UInt64, afterNs waitNs: UInt64) async {
        // Nobody cancels this task.
        try? await Task.sleep(for: .nanoseconds(waitNs))
        let waiters = rounds.withLock { $0.removeValue(forKey: due) } ?? []
        await withDiscardingTaskGroup { group in
            for start in stride(from: 0, to: waiters.count, by: Self.batchMax) {
                let batch = waiters[start...].prefix(Self.batchMax)
                group.addTask { [peers] in
                    for (waiter, reports) in zip(batch, await peers.poll(batch.map(\.poll))) {
                        waiter.reports.yield(reports)
                    }
                }
            }
        }
    }
}

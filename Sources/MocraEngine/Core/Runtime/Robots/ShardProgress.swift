import MocraFastPath
import Synchronization

/// Tells a shard whether the rest of its run is still fetching pages, so that it can wait for a failing
/// host at no cost to the run.
///
/// Isolation: any thread.
final class ShardProgress: Sendable {
    private struct Survey {
        let result: Task<Bool, Never>
        let validUntil: LoopInstant
    }

    private static let timeoutMs: Int = 2_000
    /// The hosts that fail within this time share one round of calls.
    private static let surveyMs: Int = 3_000

    private let busyUntil: Atomic<UInt64> = Atomic(0)
    private let survey: Mutex<Survey?> = Mutex(nil)

    /// Whether this shard is making progress. Waiting for a robots.txt does not count, or two shards would
    /// keep each other waiting.
    var isBusy: Bool { LoopInstant.now().nanoseconds < busyUntil.load(ordering: .relaxed) }

    /// The lane calls it once a second.
    func note(_ budget: FailureBudget, _ calls: ShardCalls) {
        busyUntil.store(budget.progressUntil.nanoseconds, ordering: .relaxed)
        guard budget.awaitsOtherShards else { return }
        Task.detached {
            if await self.isAnyOtherShardBusy(calls) {
                budget.otherShardsBusy(until: .now().advanced(byMs: Self.timeoutMs))
            }
        }
    }

    /// A shard that does not respond counts as idle, as does one on a node of an earlier version.
    func isAnyOtherShardBusy(_ calls: ShardCalls) async -> Bool {
        let now = LoopInstant.now()
        let result = survey.withLock { survey in
            if let known = survey, now < known.validUntil { return known.result }
            let result = Task.detached { await Self.ask(calls) }
            survey = Survey(result: result, validUntil: now.advanced(byMs: Self.surveyMs))
            return result
        }
        return await result.value
    }

    private static func ask(_ calls: ShardCalls) async -> Bool {
        await withTaskGroup(of: ShardCalls.Reply?.self) { group in
            for shard in 0..<calls.shards.count where shard != calls.shards.own {
                group.addTask { await calls.call(shard, .progress, timeoutMs: timeoutMs) }
            }
            for await case .progress(isBusy: true)? in group { return true }
            return false
        }
    }
}

import MocraFastPath
import Synchronization

/// Lets a node give unstarted tasks back to their broker. Such a task ends without a fetch and without a
/// result when its turn comes, unless it is sent again before that.
///
/// Isolation: any thread.
final class TaskWithdrawals: FetchStage, Sendable {
    private enum Phase {
        case started
        case withdrawn
        /// Its rows are being deleted.
        case leaving
    }

    private let phases: Mutex<[TaskKey: Phase]> = Mutex([:])
    private let hasWithdrawn: Atomic<Bool> = Atomic(false)

    /// Returns for each task whether it is withdrawn. It is not if it has started or ended.
    func withdraw(_ keys: [TaskKey], from ledger: TaskLedger) -> [Bool] {
        hasWithdrawn.store(true, ordering: .releasing)
        return phases.withLock { phases in
            zip(keys, ledger.areOpen(keys).areOpen).map { key, isOpen in
                guard isOpen, phases[key] != .started else { return false }
                phases[key] = phases[key] ?? .withdrawn
                return true
            }
        }
    }

    /// Keeps tasks that have been sent again. False if one is leaving: it would count as a duplicate, and
    /// then vanish.
    func reclaim(_ keys: some Sequence<TaskKey>) -> Bool {
        guard hasWithdrawn.load(ordering: .acquiring) else { return true }
        let keys = Array(keys)
        return phases.withLock { phases in
            guard !keys.contains(where: { phases[$0] == .leaving }) else { return false }
            for key in keys where phases[key] == .withdrawn { phases[key] = nil }
            return true
        }
    }

    /// Decides a task's fate when its first page has its turn. Returns whether it leaves.
    func startOrLeave(_ key: TaskKey) -> Bool {
        phases.withLock { phases in
            let leaves = (phases[key] ?? .started) != .started
            phases[key] = leaves ? .leaving : .started
            return leaves
        }
    }

    /// Call it once the ledger no longer has the task.
    func ended(_ key: TaskKey) { phases.withLock { $0[key] = nil } }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard let tag = TaskTag(attempt.entry.payload.request), tag.page == nil, startOrLeave(tag.key) else {
            return .next
        }
        attempt.host.spare()
        return .end(.filter(.withdrawn))
    }
}

/// Deletes a withdrawn task in the commit of its first page.
final class WithdrawalCommit: CommitParticipant {
    private let key: TaskKey
    private let stream: TaskStream

    init(_ key: TaskKey, _ stream: TaskStream) { (self.key, self.stream) = (key, stream) }

    func join(_ page: QueueCandidate, _ batch: inout StoreBatch, _ effects: inout CommitEffects) {
        TaskRows.delete(key, pages: EmptyCollection(), &batch)
    }

    func commitWasWritten(lastSequence: UInt64) {
        stream.written(TaskLedger.Change(key: key, isLast: true), sequence: lastSequence)
    }
}

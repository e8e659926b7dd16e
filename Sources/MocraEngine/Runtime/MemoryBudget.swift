import Synchronization

/// Divides the memory for queued URLs among the lanes of a runtime's runs. A lane may use whatever the others
/// leave, and at least an equal share. A lane above its share loads no more URLs until it is below it.
///
/// Isolation: any thread.
final class MemoryBudget: Sendable {
    /// One lane's use of the budget.
    struct Share {
        private let budget: MemoryBudget
        private var reported = 0

        init(_ budget: MemoryBudget) { self.budget = budget }

        /// Returns how many URLs the lane may have in memory, of the `total` for all lanes.
        mutating func limit(holding count: Int, of total: Int) -> Int {
            report(count)
            let lanes = budget.lanes.load(ordering: .relaxed) + (reported > 0 ? 0 : 1)
            let others = budget.urls.load(ordering: .relaxed) - reported
            return max(MemoryBudget.step, total / max(1, lanes), total - others)
        }

        /// Call it with 0 when the lane closes.
        mutating func report(_ count: Int) {
            guard count == 0 ? reported > 0 : abs(count - reported) >= MemoryBudget.step else { return }
            budget.urls.add(count - reported, ordering: .relaxed)
            budget.lanes.add(count.signum() - reported.signum(), ordering: .relaxed)
            reported = count
        }
    }

    /// Lanes report in steps of this many URLs, and each may have as many.
    private static let step = 64

    private let urls = Atomic(0)
    /// The lanes that have reported any.
    private let lanes = Atomic(0)
}

import Synchronization

/// Divides a limit on memory among the lanes of a runtime's runs, in a unit of about a kibibyte. A lane may
/// use whatever the others leave, and at least an equal share. One above its share must shrink.
///
/// Isolation: any thread.
final class MemoryBudget: Sendable {
    /// One lane's use of the budget.
    struct Share {
        private let budget: MemoryBudget
        private var reported = 0

        init(_ budget: MemoryBudget) { self.budget = budget }

        /// Returns how many units the lane may have, of the `total` for all lanes.
        mutating func limit(holding count: Int, of total: Int) -> Int {
            report(count)
            let lanes = budget.lanes.load(ordering: .relaxed) + (reported > 0 ? 0 : 1)
            let others = budget.units.load(ordering: .relaxed) - reported
            return max(MemoryBudget.step, total / max(1, lanes), total - others)
        }

        /// Records how many units the lane holds. Call it with 0 when the lane closes.
        mutating func report(_ count: Int) {
            guard count == 0 ? reported > 0 : abs(count - reported) >= MemoryBudget.step else { return }
            budget.units.add(count - reported, ordering: .relaxed)
            budget.lanes.add(count.signum() - reported.signum(), ordering: .relaxed)
            reported = count
        }
    }

    /// Lanes report in steps of this many units, and each may have as many.
    private static let step = 64

    private let units = Atomic(0)
    /// The lanes that have reported any.
    private let lanes = Atomic(0)
}

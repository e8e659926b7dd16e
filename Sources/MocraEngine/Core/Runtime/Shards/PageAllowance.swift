import Synchronization

/// One shard's share of its run's page budget. The shard may begin pages until its total, over all its
/// engines, reaches a ceiling that the run's coordinator sets.
///
/// Isolation: any thread.
package final class PageAllowance: Sendable {
    package struct Usage: Codable, Sendable, Equatable {
        /// Pages that the shard has begun.
        package var used: Int
        /// It begins no more than this until it is told otherwise.
        package var ceiling: Int
        /// Whether a page waits for a higher ceiling.
        package var isBlocked: Bool = false

        package init(used: Int, ceiling: Int) { (self.used, self.ceiling) = (used, ceiling) }
    }

    private let state: Mutex<Usage>

    /// - Parameter used: The pages that earlier engines have committed.
    init(used: Int) { state = Mutex(Usage(used: used, ceiling: used)) }

    package var usage: Usage { state.withLock { $0 } }

    /// Charges one page to the allowance. Returns false, and charges nothing, if the ceiling is reached.
    func take() -> Bool {
        state.withLock { usage in
            usage.isBlocked = usage.used >= usage.ceiling
            if !usage.isBlocked { usage.used += 1 }
            return !usage.isBlocked
        }
    }

    /// Sets the ceiling, but not below the pages already used. Returns whether a waiting page may begin now.
    func setCeiling(_ ceiling: Int) -> Bool {
        state.withLock { usage in
            usage.ceiling = max(ceiling, usage.used)
            guard usage.isBlocked, usage.used < usage.ceiling else { return false }
            usage.isBlocked = false
            return true
        }
    }
}

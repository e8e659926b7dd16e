package import MocraFastPath
import Synchronization

/// The time until which a cluster node may crawl. It starts expired.
///
/// Isolation: any thread.
package final class LeaseDeadline: Sendable {
    private let nanoseconds = Atomic<UInt64>(0)

    package init() {}

    /// Moves the deadline forward. An earlier time changes nothing.
    package func extend(to deadline: LoopInstant) {
        nanoseconds.max(deadline.nanoseconds, ordering: .relaxed)
    }

    /// Ends the lease until it is extended again.
    package func expire() { nanoseconds.store(0, ordering: .relaxed) }

    package var isValid: Bool { LoopInstant.now() < expiresAt }

    package var expiresAt: LoopInstant { LoopInstant(nanoseconds: nanoseconds.load(ordering: .relaxed)) }
}

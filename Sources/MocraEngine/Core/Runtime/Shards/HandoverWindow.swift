import MocraFastPath
import Synchronization

/// The time in which a node gives or takes a shard. Its overloaded lanes then start few pages, because the
/// shard needs several turns of the loop to stop or resume, and fetches nothing meanwhile.
///
/// Isolation: any thread.
package final class HandoverWindow: Sendable {
    /// The limit of pages in flight for such a lane.
    static let workersMax: Int = 4

    private let endNs: Atomic<UInt64> = Atomic(0)

    package init() {}

    var end: LoopInstant { LoopInstant(nanoseconds: endNs.load(ordering: .relaxed)) }
    var isOpen: Bool { .now() < end }

    package func open(forMs ms: Int) {
        endNs.store(LoopInstant.now().advanced(byMs: ms).nanoseconds, ordering: .relaxed)
    }
}

import Synchronization

/// Keeps a run from completing until it is released. Only the first release counts, and dropping the hold
/// releases it too, so its owner can neither hang the run nor end it early.
///
/// Isolation: any thread. A release may complete the run and call `Feature.continueRun`, so it must not
/// happen under a feature's lock.
final class RunHold: Sendable {
    private let coordinator: RunCoordinator
    private let isHeld: Atomic<Bool> = Atomic(true)

    /// For a caller that has work outstanding, or whose run has not begun.
    init(_ coordinator: RunCoordinator) {
        self.coordinator = coordinator
        coordinator.addOutstanding(1)
    }

    /// For a caller without such work, such as an operator. Nil if the run has ended.
    init?(fromOutside coordinator: RunCoordinator) {
        self.coordinator = coordinator
        guard coordinator.addOutstandingFromOutside() else {
            isHeld.store(false, ordering: .relaxed)
            return nil
        }
    }

    deinit { release() }

    func release() {
        if isHeld.exchange(false, ordering: .acquiringAndReleasing) { coordinator.removeOutstanding(1) }
    }
}

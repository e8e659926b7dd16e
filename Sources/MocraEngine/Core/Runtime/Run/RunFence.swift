import MocraFastPath
import Synchronization

/// Cancels a run when its node's lease expires. A later renewal does not revive the run.
///
/// Isolation: any thread.
final class RunFence: Sendable {
    private let lease: LeaseDeadline
    private let coordinator: RunCoordinator
    private let tripped = Atomic(false)
    private let isEnforced = Atomic(false)

    init(_ lease: LeaseDeadline, _ coordinator: RunCoordinator) {
        self.lease = lease
        self.coordinator = coordinator
    }

    /// Whether a check has found the lease expired.
    var isTripped: Bool { tripped.load(ordering: .acquiring) }

    /// Like `permitsSending`, but leaves the run's cancellation to the next call of that method.
    func holdsLease() -> Bool {
        if !isTripped, lease.isValid { return true }
        tripped.store(true, ordering: .releasing)
        return false
    }

    /// Whether a request or a delivery may be sent now. If not, the run has been cancelled.
    func permitsSending() -> Bool {
        if holdsLease() { return true }
        // Before the caller reports an error, since the first end counts.
        coordinator.end(.cancelled)
        return false
    }

    /// When the lease expires unless it is renewed.
    var deadline: LoopInstant { lease.expiresAt }

    /// Makes each delivery of `sinks` check the lease.
    func guardDeliveries(of sinks: [any Sink]) {
        for case let sink as any ServerSink in sinks {
            sink.sender.guardDeliveries { [self] in permitsSending() }
        }
        for case let share as SinkShare in sinks {
            share.permitsSending.callback = { [self] in permitsSending() }
        }
    }

    /// Returns true, once, when the lease has expired. The caller then aborts the work in flight.
    func takeExpiry() -> Bool { !permitsSending() && !isEnforced.exchange(true, ordering: .relaxed) }
}

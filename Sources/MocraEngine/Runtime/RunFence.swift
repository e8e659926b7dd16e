import MocraFastPath
import Synchronization

/// Cancels a run when its node's lease expires. A later renewal does not revive the run.
///
/// Isolation: any thread.
final class RunFence: Sendable {
    private let lease: LeaseDeadline
    private let coordinator: RunCoordinator
    private let tripped = Atomic(false)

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

    /// Guards the deliveries of `sinks`. At expiry, aborts them and calls `cancel`, which aborts the fetches
    /// in flight. Cancel the task when the run has ended.
    func watch(_ sinks: [any Sink], cancel: @escaping @Sendable () -> Void) -> Task<Void, Never> {
        let senders = sinks.compactMap { ($0 as? any ServerSink)?.sender }
        for sender in senders { sender.guardDeliveries { [self] in permitsSending() } }
        for case let share as SinkShare in sinks {
            share.permitsSending.callback = { [self] in permitsSending() }
        }
        return Task {
            while true {
                // Read first: a renewal after a failed check must not prolong the sleep.
                let deadline = lease.expiresAt
                guard permitsSending() else { break }
                let waitMs = min(LoopInstant.now().milliseconds(to: deadline), 60_000)
                guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return }
            }
            cancel()
            for sender in senders { sender.abort() }
        }
    }
}

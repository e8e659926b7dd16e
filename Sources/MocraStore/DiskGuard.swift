// Looks at the disk from time to time and tells the intake. Must not know what intake is.

import Glibc
import Synchronization

/// The driver of `DiskGuardMachine`: asks the file system, at most once an interval.
///
/// Somebody has to look also while nothing is written, or a pause would never end: the writer's thread looks
/// after its writes, a ticker of the owner's for the rest.
///
/// Isolation: any thread; `onChange` is called on the thread whose look showed the change, and must not look
/// itself.
package final class DiskGuard: Sendable {
    private struct State {
        var machine: DiskGuardMachine
        var nextLook: UInt64 = 0
    }

    /// A place on the disk.
    package let path: String
    private let intervalNanoseconds: UInt64
    private let state: Mutex<State>
    private let isPausedNow = Atomic<Bool>(false)
    private let onChange: @Sendable (DiskGuardMachine.Action) -> Void
    private let freeBytes: @Sendable (String) -> UInt64?

    /// - Parameter freeBytes: asks the disk; nil when it cannot be asked, which changes nothing.
    package init(
        path: String, reserveBytes: UInt64 = 1 << 30, intervalMs: Int = 1_000,
        freeBytes: @escaping @Sendable (String) -> UInt64? = DiskGuard.freeBytes(of:),
        onChange: @escaping @Sendable (DiskGuardMachine.Action) -> Void
    ) {
        precondition(intervalMs >= 0)
        self.path = path
        intervalNanoseconds = UInt64(intervalMs) * 1_000_000
        state = Mutex(State(machine: DiskGuardMachine(reserveBytes: reserveBytes)))
        self.freeBytes = freeBytes
        self.onChange = onChange
    }

    /// Whether intake is to pause. From any thread, at no cost.
    package var isPaused: Bool { isPausedNow.load(ordering: .relaxed) }

    /// Looks, unless that was done less than an interval ago.
    ///
    /// - Parameter now: the monotonic clock. Units: nanoseconds.
    package func look(at now: UInt64) {
        // The call is made under the lock, so that two threads cannot tell of a change in the wrong order.
        state.withLock { state in
            guard now >= state.nextLook else { return }
            state.nextLook = now + intervalNanoseconds
            guard let free = freeBytes(path), let action = state.machine.measured(freeBytes: free) else {
                return
            }
            isPausedNow.store(state.machine.isPaused, ordering: .relaxed)
            onChange(action)
        }
    }

    /// What is free for this process, not for root alone; nil when the file system cannot be asked.
    package static func freeBytes(of path: String) -> UInt64? {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        return UInt64(status.f_bavail) * UInt64(status.f_frsize)
    }
}

import Glibc
import Synchronization

/// The driver of `DiskGuardMachine`. It checks free space at most once per interval.
///
/// The writer's thread checks after its writes. The owner must also check on a timer, or a pause, during
/// which nothing is written, would never end.
///
/// Isolation: any thread. `onChange` runs on the thread that detected the change, and must not call `look`.
package final class DiskGuard: Sendable {
    private struct State {
        var machine: DiskGuardMachine
        var nextLook: UInt64 = 0
    }

    /// Any path on the file system to watch.
    package let path: String
    private let intervalNanoseconds: UInt64
    private let state: Mutex<State>
    private let isPausedNow = Atomic<Bool>(false)
    private let onChange: @Sendable (DiskGuardMachine.Action) -> Void
    private let freeBytes: @Sendable (String) -> UInt64?

    /// - Parameter freeBytes: Measures the free space. A nil result leaves the state unchanged.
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

    /// Whether intake should pause. Lock-free, from any thread.
    package var isPaused: Bool { isPausedNow.load(ordering: .relaxed) }

    /// Checks the free space, unless the last check was within the interval.
    ///
    /// - Parameter now: the monotonic clock. Units: nanoseconds.
    package func look(at now: UInt64) {
        // `onChange` runs under the lock, so that changes are reported in order.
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

    /// The space available to unprivileged processes, or nil if `statvfs` fails.
    package static func freeBytes(of path: String) -> UInt64? {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        return UInt64(status.f_bavail) * UInt64(status.f_frsize)
    }
}

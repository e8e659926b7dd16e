// The time of message queues, and who wakes them.
// Must not know what they do with it.

package import MocraFastPath
import MocraStore

/// A clock that calls back.
package protocol QueueClock: Sendable {
    /// For leases while the process runs.
    func now() -> LoopInstant

    /// Calls `body` at `instant` or soon after, once, on any thread, which `body` must not hold up.
    func call(at instant: LoopInstant, _ body: @escaping @Sendable () -> Void)
}

/// The machine's clocks.
package struct SystemQueueClock: QueueClock {
    package init() {}

    package func now() -> LoopInstant { .now() }

    /// A task of its own: a queue has few alarms at a time, and none per message.
    package func call(at instant: LoopInstant, _ body: @escaping @Sendable () -> Void) {
        Task.detached {
            let now = LoopInstant.now()
            if instant > now {
                // The only error is a cancellation, and nobody has this task to cancel it.
                try? await Task.sleep(nanoseconds: instant.nanoseconds - now.nanoseconds)
            }
            body()
        }
    }
}

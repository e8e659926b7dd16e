internal import CMocraIO

/// Queries that let a scheduler hold its fetches back until the `FetchWindow` has capacity for them.
///
/// Isolation: the loop's thread. A stopped loop reports the same as one without a window.
extension RingLoop {
    package enum WindowLimit: Sendable {
        case link, bandwidth, connections, memory
    }

    package struct WindowState: Sendable {
        /// This loop's share of the fetches that the process may have in flight.
        package let share: Int
        /// What has held fetches back in the last seconds.
        package let limit: WindowLimit?
        /// The last time at which this process's own load may have caused a fetch to fail.
        package let troubledAt: LoopInstant
    }

    /// The window's current state. Nil if no window is configured, or if called off the loop's thread.
    package var windowState: WindowState? {
        guard configuration.window != nil, isCurrent, let loop = unsafe state.loop else { return nil }
        var read = mocra_window_state()
        unsafe mocra_loop_window_state(loop, &read)
        let limit: WindowLimit? =
            switch read.limit {
            case MOCRA_LIMIT_LINK: .link
            case MOCRA_LIMIT_BANDWIDTH: .bandwidth
            case MOCRA_LIMIT_CONNECTIONS: .connections
            case MOCRA_LIMIT_MEMORY: .memory
            default: nil
            }
        return WindowState(
            share: Int(read.share), limit: limit, troubledAt: LoopInstant(nanoseconds: read.troubled_ns))
    }

    /// Whether a fetch waits for the window.
    package var hasWindowQueue: Bool {
        guard isCurrent, let loop = unsafe state.loop else { return false }
        return unsafe mocra_loop_window_queued(loop) > 0
    }

    /// The time that the loop has spent outside its waits. Units: microseconds.
    package var busyUs: Int {
        guard isCurrent, let loop = unsafe state.loop else { return 0 }
        return Int(unsafe mocra_loop_busy_us(loop))
    }

    /// Calls `action` once, when `hasWindowQueue` has become false.
    package func whenWindowQueueEmpties(_ action: @escaping @Sendable () -> Void) {
        precondition(isCurrent, "the window is waited for on its loop")
        state.windowWaiters.append(action)
    }

    /// Tells the window that a request has succeeded after its attempt at `failedAt` got no response. Many
    /// such requests show that the path drops some of them.
    package func reportRecovery(failedAt: LoopInstant) {
        guard isCurrent, let loop = unsafe state.loop else { return }
        unsafe mocra_loop_window_recovered(loop, failedAt.nanoseconds)
    }

    func wakeWindowWaiters() {
        guard !hasWindowQueue else { return }
        for action in exchange(&state.windowWaiters, with: []) { action() }
    }
}

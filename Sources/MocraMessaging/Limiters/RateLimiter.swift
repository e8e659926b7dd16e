internal import Synchronization

/// A rate limit that tasks wait for, in arrival order. Each key, such as a host, has the whole rate.
///
/// Turns follow a schedule, so a late timer does not lower the rate. Tasks whose turns have passed then start
/// together, but make up for at most 10 ms. A cancelled task gives its turn to the next.
///
/// Isolation: any thread or executor. It runs one timer task for each key that has waiters.
public final class RateLimiter: Sendable {
    /// Each waiter holds its time of arrival.
    private typealias Line = WaitingLine<LoopInstant>

    private struct State {
        var machine: RateLimitMachine<String>
        /// A key has a line for as long as its timer task runs.
        var lines: [String: Line] = [:]
    }

    private static var catchUpMsMax: Int { 10 }

    private let state: Guarded<State>

    /// `perSecond` is above 0. `burst` is the number of tasks that may start at once after an idle time.
    public init(perSecond: Double, burst: Int = 1) {
        state = Guarded(State(machine: .init(defaultLimit: .init(perSecond: perSecond, burst: burst))))
    }

    /// The number of tasks that are waiting. Complexity: O(keys with waiters).
    public var waitingCount: Int { state.withLock { $0.lines.values.reduce(0) { $0 + $1.count } } }

    /// Waits for a turn. A cancelled task throws, and uses none.
    public func wait(for key: String = "") async throws(CancellationError) {
        guard !Task.isCancelled else { throw CancellationError() }
        let place = state.withLock { state -> (line: Line, waiter: Line.Waiter, isNew: Bool)? in
            let now = LoopInstant.now()
            if let line = state.lines[key] { return (line, line.join(now), false) }
            if state.machine.acquire(CollectionOfOne(key), at: now) == .go { return nil }
            let line = Line()
            state.lines[key] = line
            return (line, line.join(now), true)
        }
        guard let (line, waiter, isNew) = place else { return }
        if isNew {
            Task.detached(priority: .high) { [weak self] in
                while let delay = self?.serve(line, key) { try await Task.sleep(for: delay) }
            }
        }
        try await line.suspend(waiter) { body in state.withLock { _ in body() } }
    }

    /// Resumes the tasks whose turns have come. Returns the time until the next, or nil if none is waiting.
    private func serve(_ line: Line, _ key: String) -> Duration? {
        var woken = Line.Woken()
        let delay = state.withLock { state -> Duration? in
            let now = LoopInstant.now()
            while let waiter = line.first {
                var turn = max(waiter.element ?? now, now.advanced(byMs: -Self.catchUpMsMax))
                if case .wait(let until) = state.machine.peek(CollectionOfOne(key), at: turn) { turn = until }
                guard turn <= now else { return .nanoseconds(turn.nanoseconds - now.nanoseconds) }
                _ = state.machine.acquire(CollectionOfOne(key), at: turn)
                line.end(waiter, .served, &woken)
            }
            state.lines[key] = nil
            return nil
        }
        woken.resumeAll()
        return delay
    }
}

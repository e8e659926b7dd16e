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
        var lines: [String: (line: Line, timer: Task<Void, any Error>)] = [:]

        mutating func take(_ key: String, at now: LoopInstant) -> Bool {
            lines[key]?.line.first == nil && machine.acquire(CollectionOfOne(key), at: now) == .go
        }
    }

    private let state: Guarded<State>

    /// `perSecond` is above 0. `burst` is the number of tasks that may start at once after an idle time.
    public init(perSecond: Double, burst: Int = 1) {
        state = Guarded(State(machine: .init(defaultLimit: .init(perSecond: perSecond, burst: burst))))
    }

    /// The number of tasks that are waiting. Complexity: O(keys with waiters).
    public var waitingCount: Int { state.withLock { $0.lines.values.reduce(0) { $0 + $1.line.count } } }

    /// Changes the rate and the burst of every key, also for the tasks that are waiting.
    ///
    /// Complexity: O(keys that have had a turn recently).
    public func setRate(perSecond: Double, burst: Int = 1) {
        let limit = RateLimitMachine<String>.Limit(perSecond: perSecond, burst: burst)
        let timers = state.withLock { state in
            state.machine.rescale(to: limit, at: .now())
            let old = state.lines
            for (key, (line, _)) in old { state.lines[key] = (line, startTimer(line, key)) }
            return old.values.map(\.timer)
        }
        for timer in timers { timer.cancel() }
    }

    /// Takes a turn if one is free now, and returns whether it did. It never overtakes a waiting task.
    public func tryAcquire(for key: String = "") -> Bool {
        state.withLock { $0.take(key, at: .now()) }
    }

    /// Waits for a turn. A cancelled task throws, and uses none.
    public func wait(for key: String = "") async throws(CancellationError) {
        guard !Task.isCancelled else { throw CancellationError() }
        let place = state.withLock { state -> (line: Line, waiter: Line.Waiter)? in
            let now = LoopInstant.now()
            if state.take(key, at: now) { return nil }
            if let line = state.lines[key]?.line { return (line, line.join(now)) }
            let line = Line()
            state.lines[key] = (line, startTimer(line, key))
            return (line, line.join(now))
        }
        guard let (line, waiter) = place else { return }
        try await line.suspend(waiter) { body in state.withLock { _ in body() } }
    }

    private func startTimer(_ line: Line, _ key: String) -> Task<Void, any Error> {
        Task.detached(priority: .high) { [weak self] in
            while let delay = self?.serve(line, key) { try await Task.sleep(for: delay) }
        }
    }

    /// Resumes the tasks whose turns have come. Returns the time until the next, or nil if none is waiting.
    private func serve(_ line: Line, _ key: String) -> Duration? {
        var woken = Line.Woken()
        let delay = state.withLock { state -> Duration? in
            let now = LoopInstant.now()
            while let waiter = line.first {
                var turn = max(waiter.element ?? now, now.advanced(byMs: -turnCatchUpMsMax))
                if case .wait(let until) = state.machine.peek(CollectionOfOne(key), at: turn) { turn = until }
                guard turn <= now else { return .nanoseconds(turn.nanoseconds - now.nanoseconds) }
                _ = state.machine.acquire(CollectionOfOne(key), at: turn)
                line.end(waiter, .served, &woken)
            }
            // A timer that `setRate` has replaced may find that the key has a newer line.
            if state.lines[key]?.line === line { state.lines[key] = nil }
            return nil
        }
        woken.resumeAll()
        return delay
    }
}

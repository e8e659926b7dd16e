internal import MocraClient
internal import Synchronization

/// A clock that moves only when it is advanced, so that tests of delays, timeouts and retries need not wait.
///
/// ```swift
/// let clock = ManualClock()
/// let task = Task { try await service.fetchWithRetries(clock: clock) }
/// try await clock.sleepers(1)           // it waits for its second try
/// clock.advance(by: .seconds(30))
/// ```
/// - Isolation: any task, any number of them at once.
public final class ManualClock: Clock {
    /// A point in this clock's time.
    public struct Instant: InstantProtocol {
        /// The time since the clock was created.
        public let offset: Duration

        /// Creates an instant at this offset from the clock's creation.
        public init(offset: Duration) { self.offset = offset }

        /// Returns this instant plus `duration`.
        public func advanced(by duration: Duration) -> Instant { Instant(offset: offset + duration) }
        /// Returns the duration from this instant to `other`.
        public func duration(to other: Instant) -> Duration { other.offset - offset }
        public static func < (left: Instant, right: Instant) -> Bool { left.offset < right.offset }
    }

    private struct Sleeper: Sendable {
        let number: Int
        let until: Instant
        let continuation: CheckedContinuation<Bool, Never>
    }

    private struct Watcher: Sendable {
        let number: Int
        let count: Int
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct State: Sendable {
        var now = Instant(offset: .zero)
        var lastNumber = 0
        var sleepers: [Sleeper] = []
        /// The IDs of sleeps and waits that were cancelled before they registered.
        var cancelled: Set<Int> = []
        var watchers: [Watcher] = []

        mutating func watched() -> [Watcher] {
            let count = sleepers.count
            defer { watchers.removeAll { $0.count <= count } }
            return watchers.filter { $0.count <= count }
        }
    }

    private let state = Guarded(State())

    /// A clock at zero.
    public init() {}

    /// The current time, which only `advance(by:)` changes.
    public var now: Instant { state.withLock { $0.now } }
    /// One nanosecond. Shorter sleeps still wait for the clock to advance.
    public var minimumResolution: Duration { .nanoseconds(1) }

    /// Returns once the clock was advanced to the deadline; the tolerance is not used.
    /// - Errors: `CancellationError`.
    public func sleep(until deadline: Instant, tolerance: Duration? = nil) async throws {
        let number = nextNumber()
        let isOver = await withTaskCancellationHandler {
            await withCheckedContinuation {
                begin(Sleeper(number: number, until: deadline, continuation: $0))
            }
        } onCancel: {
            cancel(number)
        }
        // The cancellation handler may have run after the sleep ended, leaving its ID in the set.
        state.withLock { _ = $0.cancelled.remove(number) }
        if !isOver { throw CancellationError() }
    }

    private func begin(_ sleeper: Sleeper) {
        let (isOver, watchers) = state.withLock { state -> (Bool?, [Watcher]) in
            if state.cancelled.contains(sleeper.number) { return (false, []) }
            if sleeper.until <= state.now { return (true, []) }
            state.sleepers.append(sleeper)
            return (nil, state.watched())
        }
        if let isOver { sleeper.continuation.resume(returning: isOver) }
        for watcher in watchers { watcher.continuation.resume() }
    }

    private func cancel(_ number: Int) {
        let sleeper = state.withLock { state -> Sleeper? in
            guard let index = state.sleepers.firstIndex(where: { $0.number == number }) else {
                state.cancelled.insert(number)
                return nil
            }
            return state.sleepers.remove(at: index)
        }
        sleeper?.continuation.resume(returning: false)
    }

    /// Advances the time, and wakes the sleepers whose deadlines have passed, in deadline order.
    public func advance(by duration: Duration) {
        precondition(duration >= .zero, "duration must not be negative")
        let woken = state.withLock { state in
            state.now = state.now.advanced(by: duration)
            let now = state.now
            defer { state.sleepers.removeAll { $0.until <= now } }
            return state.sleepers.filter { $0.until <= now }
        }
        for sleeper in woken.sorted(by: { ($0.until, $0.number) < ($1.until, $1.number) }) {
            sleeper.continuation.resume(returning: true)
        }
    }

    /// Waits until at least `count` tasks are sleeping on this clock.
    /// - Errors: `CancellationError`, so that a test's time limit can end the wait.
    public func sleepers(_ count: Int) async throws {
        let number = nextNumber()
        await withTaskCancellationHandler {
            await withCheckedContinuation {
                watch(Watcher(number: number, count: count, continuation: $0))
            }
        } onCancel: {
            stopWatching(number)
        }
        state.withLock { _ = $0.cancelled.remove(number) }
        try Task.checkCancellation()
    }

    private func watch(_ watcher: Watcher) {
        let isOver = state.withLock { state in
            if state.sleepers.count >= watcher.count || state.cancelled.contains(watcher.number) {
                return true
            }
            state.watchers.append(watcher)
            return false
        }
        if isOver { watcher.continuation.resume() }
    }

    private func stopWatching(_ number: Int) {
        let watcher = state.withLock { state -> Watcher? in
            guard let index = state.watchers.firstIndex(where: { $0.number == number }) else {
                state.cancelled.insert(number)
                return nil
            }
            return state.watchers.remove(at: index)
        }
        watcher?.continuation.resume()
    }

    /// A new ID for a sleep or for a wait in `sleepers`.
    private func nextNumber() -> Int {
        state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
    }
}

// Time that passes when a test says so.
// Must not look at a real clock.
internal import MocraFastPath
internal import Synchronization

/// A clock that stands still until it is advanced, for tests of delays, time-outs and retries that take no
/// time.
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
        /// Since the clock was made.
        public let offset: Duration

        /// So long after the clock was made.
        public init(offset: Duration) { self.offset = offset }

        /// So much later.
        public func advanced(by duration: Duration) -> Instant { Instant(offset: offset + duration) }
        /// How much later the other one is.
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
        /// Of sleeps and waits that were cancelled before they began.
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

    /// Where it stands; it moves by `advance(by:)` alone.
    public var now: Instant { state.withLock { $0.now } }
    /// A nanosecond. Sleeps that are shorter are waited for all the same.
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
        // A cancellation may have come after the end.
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

    /// Moves the time on and wakes who has waited long enough, in the order of their deadlines.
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

    /// Returns once so many tasks sleep at the same time, or more.
    /// - Errors: `CancellationError`, so that a test's time limit ends it.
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

    /// Of a sleep or a wait for sleepers.
    private func nextNumber() -> Int {
        state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
    }
}

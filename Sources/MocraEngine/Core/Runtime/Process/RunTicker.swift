package import MocraFastPath
import Synchronization

/// The one timer of a runtime's runs. It calls each of them once a second, and at their deadlines.
///
/// Isolation: any thread. Its task ends while there is no run.
package final class RunTicker: Sendable {
    /// Must not wait. `isPeriodic` is false for a call that another deadline has caused. Returns the run's
    /// next deadline, if it has one.
    package typealias Tick = @Sendable (_ now: LoopInstant, _ isPeriodic: Bool) -> LoopInstant?

    private struct State {
        var ticks: [Int: Tick] = [:]
        var lastID = 0
        var task: Task<Void, Never>?
        var periodEnd = LoopInstant(nanoseconds: 0)
        /// At most `periodEnd`.
        var wakesAt = LoopInstant(nanoseconds: 0)
    }

    private static let periodMs = 1_000

    private let state = Mutex(State())

    /// Returns the id for `remove`.
    package func add(deadline: LoopInstant?, _ tick: @escaping Tick) -> Int {
        state.withLock { state in
            state.lastID += 1
            state.ticks[state.lastID] = tick
            if state.task == nil {
                state.periodEnd = LoopInstant.now().advanced(byMs: Self.periodMs)
                restart(&state, at: min(deadline ?? state.periodEnd, state.periodEnd))
            } else if let deadline, deadline < state.wakesAt {
                restart(&state, at: deadline)
            }
            return state.lastID
        }
    }

    /// Unregisters a run's tick. A call of it that has begun may still be running afterwards.
    package func remove(_ id: Int) {
        // The run may be freed with its closure, which must not happen under the lock.
        _ = state.withLock { $0.ticks.removeValue(forKey: id) }
    }

    private func restart(_ state: inout State, at instant: LoopInstant) {
        state.task?.cancel()
        state.wakesAt = instant
        state.task = Task.detached { [self] in
            let now = LoopInstant.now()
            let waitNs = instant > now ? instant.nanoseconds - now.nanoseconds : 0
            // The sleep fails if an earlier deadline has replaced this task.
            if (try? await Task.sleep(for: .nanoseconds(waitNs))) != nil { tickAll() }
        }
    }

    private func tickAll() {
        let now = LoopInstant.now()
        let (ticks, isPeriodic) = state.withLock { state in
            let isPeriodic = now >= state.periodEnd
            if isPeriodic { state.periodEnd = now.advanced(byMs: Self.periodMs) }
            state.wakesAt = state.periodEnd
            return (Array(state.ticks.values), isPeriodic)
        }
        let deadline = ticks.compactMap { $0(now, isPeriodic) }.min()
        state.withLock { state in
            guard state.ticks.isEmpty else {
                return restart(&state, at: min(deadline ?? state.wakesAt, state.wakesAt))
            }
            state.task.take()?.cancel()
        }
    }
}

import MocraFastPath
import Synchronization

/// Enforces a module's rate limit across all lanes, by giving fetches evenly spaced start times.
///
/// Source: the generic cell rate algorithm without a burst (ITU-T I.371).
final class ModulePace: Sendable {
    enum Turn: Sendable, Equatable {
        /// The caller has reserved this start time, which is at most `soonNs` away.
        case begin(at: LoopInstant)
        /// Nothing is reserved. The caller should ask again at this time.
        case askAgain(at: LoopInstant)
    }

    private struct State {
        var intervalNs: UInt64
        /// The number of nodes that share the rate. With 0, this node has no share yet.
        var divisor: UInt64 = 1
        var next = LoopInstant(nanoseconds: 0)
        /// The turn that the last deferred caller was told to come back for.
        var asks = LoopInstant(nanoseconds: 0)
    }

    /// The longest that a page may wait while it holds a worker and a slot of its host.
    private static let soonNs: UInt64 = 50_000_000
    /// The longest deferral, because a more urgent page may be queued meanwhile.
    private static let lateNs: UInt64 = 30_000_000_000

    private let state: Mutex<State>

    /// - Parameter rate: Fetches per second, above 0.
    init(rate: Double) {
        state = Mutex(State(intervalNs: UInt64(min(1_000_000_000 / rate, 86_400_000_000_000))))
    }

    func setDivisor(_ divisor: Int) { state.withLock { $0.divisor = UInt64(divisor) } }

    func adoptRate(of other: ModulePace) {
        let intervalNs = other.state.withLock { $0.intervalNs }
        state.withLock { $0.intervalNs = intervalNs }
    }

    func turn(at now: LoopInstant) -> Turn {
        state.withLock { state in
            guard state.divisor > 0 else { return .askAgain(at: now.advanced(byMs: 100)) }
            let intervalNs = state.intervalNs * state.divisor
            let turn = max(now, state.next)
            if turn.nanoseconds - now.nanoseconds <= Self.soonNs {
                state.next = LoopInstant(nanoseconds: turn.nanoseconds + intervalNs)
                return .begin(at: turn)
            }
            // Deferred callers return one interval apart, each shortly before its turn.
            let latest = now.nanoseconds + Self.lateNs
            let at = min(max(state.asks.nanoseconds + intervalNs, turn.nanoseconds), latest)
            state.asks = LoopInstant(nanoseconds: at)
            return .askAgain(at: LoopInstant(nanoseconds: at - Self.soonNs / 2))
        }
    }
}

/// Makes a module's `rateLimit` hold across all runs that share this object.
///
/// Isolation: any thread.
package final class ModulePaces: Sendable {
    private let paces = Mutex<[String: ModulePace]>([:])

    package init() {}

    /// The module's shared pace. The run that started last sets the rate.
    func shared(_ own: ModulePace, of module: String) -> ModulePace {
        paces.withLock { paces in
            let pace = paces[module] ?? own
            pace.adoptRate(of: own)
            paces[module] = pace
            return pace
        }
    }
}

// How many fetches a second a module may begin, over all lanes.

import MocraFastPath
import Synchronization

/// Gives out moments that lie at least so far apart.
///
/// Source: the generic cell rate algorithm without a burst (ITU-T I.371).
final class ModulePace: Sendable {
    enum Turn: Sendable, Equatable {
        /// The caller may begin then, which is soon; nobody else gets the same moment.
        case begin(at: LoopInstant)
        /// It is worth asking again then.
        case askAgain(at: LoopInstant)
    }

    private struct State {
        var intervalNs: UInt64
        /// The number of nodes that share the rate. With 0, this node has no share yet.
        var divisor: UInt64 = 1
        var next = LoopInstant(nanoseconds: 0)
        /// When whoever was sent away last is to ask again.
        var asks = LoopInstant(nanoseconds: 0)
    }

    /// So long a page may wait with a worker and its host's place.
    private static let soonNs: UInt64 = 50_000_000
    /// Nobody is sent away for longer: what comes later may be more urgent.
    private static let lateNs: UInt64 = 30_000_000_000

    private let state: Mutex<State>

    /// - Parameter rate: Fetches a second, above 0.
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
            // One after the other, each a little before its turn.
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

// What the API counts of itself, for metrics. Must not know routes beyond their patterns.

import MocraEngine
import Synchronization

/// Isolation: any thread.
final class APIMeter: Sendable {
    struct Answer: Hashable, Sendable {
        /// The pattern, never a path that somebody chose.
        var route: String
        var status: Int
    }

    struct Authentication: Hashable, Sendable {
        var method: String
        /// What became of the key: accepted, missing, wrong, or forbidden to write.
        var result: String
    }

    struct Reading: Sendable {
        var requests: [Answer: DurationHistogram] = [:]
        var inFlight = 0
        var connections = 0
        /// Streams of events that somebody reads.
        var streams = 0
        var authentications: [Authentication: Int] = [:]
    }

    private let state = Mutex(Reading())

    /// Begins a request. False: so many are under way already.
    func begin(max: Int) -> Bool {
        state.withLock { state in
            guard state.inFlight < max else { return false }
            state.inFlight += 1
            return true
        }
    }

    func end() { state.withLock { $0.inFlight -= 1 } }

    /// A connection of a caller, more or less.
    func connections(_ change: Int) { state.withLock { $0.connections += change } }

    /// Begins a stream of events. False: so many are read already.
    func beginStream(max: Int) -> Bool {
        state.withLock { state in
            guard state.streams < max else { return false }
            state.streams += 1
            return true
        }
    }

    func endStream() { state.withLock { $0.streams -= 1 } }

    func answered(_ answer: Answer, tookUs: Int) {
        state.withLock { $0.requests[answer, default: DurationHistogram()].add(us: tookUs) }
    }

    func authenticated(method: String, _ result: String) {
        state.withLock { $0.authentications[Authentication(method: method, result: result), default: 0] += 1 }
    }

    var reading: Reading { state.withLock { $0 } }
}

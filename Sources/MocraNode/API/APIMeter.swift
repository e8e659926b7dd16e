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

    /// A limit that makes the API refuse a request or close a connection.
    enum Limit: String, Sendable, CaseIterable {
        case rate = "rate_limit"
        case concurrency = "max_concurrency"
        case eventStreams = "event_streams"
        case headerSize = "header_size"
        case bodySize = "body_size"
        case bodyTimeout = "body_timeout"
        case writeTimeout = "write_timeout"
        case idleTimeout = "idle_timeout"
        case connections
    }

    struct Reading: Sendable {
        var requests: [Answer: DurationHistogram] = [:]
        var inFlight = 0
        var connections = 0
        var acceptedConnections = 0
        /// Listeners that are near their connection limit.
        var crowdedListeners = 0
        var enforced = Dictionary(uniqueKeysWithValues: Limit.allCases.map { ($0, 0) })
        /// Streams of events that somebody reads.
        var streams = 0
        var authentications: [Authentication: Int] = [:]
    }

    private let state = Mutex(Reading())

    /// Begins a request. False: so many are under way already.
    func begin(max: Int) -> Bool {
        state.withLock { state in
            guard state.inFlight < max else {
                state.enforced[.concurrency, default: 0] += 1
                return false
            }
            state.inFlight += 1
            return true
        }
    }

    func end() { state.withLock { $0.inFlight -= 1 } }

    /// A connection of a caller, more or less.
    ///
    /// - Parameter crowding: 1 if its listener is now near the limit, and -1 if it no longer is.
    func connections(_ change: Int, crowding: Int) {
        state.withLock { state in
            state.connections += change
            state.acceptedConnections += max(0, change)
            state.crowdedListeners += crowding
        }
    }

    var isNearConnectionLimit: Bool { state.withLock { $0.crowdedListeners > 0 } }

    func enforced(_ limit: Limit) { state.withLock { $0.enforced[limit, default: 0] += 1 } }

    /// Begins a stream of events. False: so many are read already.
    func beginStream(max: Int) -> Bool {
        state.withLock { state in
            guard state.streams < max else {
                state.enforced[.eventStreams, default: 0] += 1
                return false
            }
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

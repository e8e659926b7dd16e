import MocraEngine
import Synchronization

/// The API's own metrics.
///
/// Isolation: any thread.
final class APIMeter: Sendable {
    struct Answer: Hashable, Sendable {
        /// The route's pattern, never a caller's path, so that the number of labels is bounded.
        var route: String
        var status: Int
    }

    struct Authentication: Hashable, Sendable {
        var method: String
        /// `accepted`, `missing`, `wrong` or `forbidden`.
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
        /// Open event streams.
        var streams = 0
        var authentications: [Authentication: Int] = [:]
    }

    private let state = Mutex(Reading())

    /// Counts a request as in flight. Returns false if `max` already are.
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

    /// Counts an opened (1) or closed (-1) connection.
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

    /// Counts an event stream as open. Returns false if `max` already are.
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

/// How much of a timer's lateness the tasks that wait for a rate make up for, by starting together.
var turnCatchUpMsMax: Int { 10 }

/// A rate limiter with one token bucket per key. A request takes a token from all of its keys or from none.
///
/// Each bucket is stored as the time at which it will be full again, so idle keys need no memory. The caller
/// supplies the time.
///
/// Complexity: amortized O(keys of the request) per call.
///
/// Source: the virtual scheduling form of the generic cell rate algorithm, ITU-T I.371, annex A.
public struct RateLimitMachine<Key: Hashable & Sendable>: Sendable {
    /// A rate and a burst size.
    public struct Limit: Sendable, Equatable {
        let intervalNs: UInt64
        /// How long before its key's `due` time a request may proceed. This is what allows bursts.
        let toleranceNs: UInt64

        /// `perSecond` is above 0; a `burst` of 1 or less spaces requests evenly.
        public init(perSecond: Double, burst: Int = 1) {
            precondition(perSecond > 0, "perSecond must be above 0")
            // Clamps the interval to between 1 ns and about 31 years.
            let interval = min(max((1e9 / perSecond).rounded(), 1), 1e18)
            intervalNs = UInt64(interval)
            let (tolerance, overflow) = intervalNs.multipliedReportingOverflow(by: UInt64(max(burst, 1) - 1))
            toleranceNs = overflow ? .max : tolerance
        }
    }

    /// Whether a request may proceed.
    public enum Decision: Sendable, Equatable {
        /// Proceed now. `acquire` has taken a token for each key.
        case go
        /// Try again at `until`. No token is reserved, so another request may take it first.
        case wait(until: LoopInstant)
    }

    /// The limit for keys that have none of their own. Nil leaves them unlimited.
    public var defaultLimit: Limit?
    private var limits: [Key: Limit] = [:]
    /// When each key's bucket will be full again, in nanoseconds.
    private var due: [Key: UInt64] = [:]
    private var sweepAt = 64

    /// Creates a limiter. Without `defaultLimit`, only keys passed to `setLimit` are limited.
    public init(defaultLimit: Limit? = nil) {
        self.defaultLimit = defaultLimit
    }

    /// The number of buckets in memory.
    public var keysHeld: Int { due.count }

    /// Sets a key's limit, or restores the default if nil. Tokens already taken are not refunded.
    public mutating func setLimit(_ limit: Limit?, for key: Key) {
        limits[key] = limit
    }

    /// Replaces the default limit. The tokens that each key has taken come back at the new rate.
    mutating func rescale(to limit: Limit, at now: LoopInstant) {
        let factor = Double(limit.intervalNs) / Double((defaultLimit ?? limit).intervalNs)
        defaultLimit = limit
        for (key, next) in due where next > now.nanoseconds && limits[key] == nil {
            due[key] = now.nanoseconds + UInt64(min(Double(next - now.nanoseconds) * factor, 1e18))
        }
    }

    /// What `acquire` would say, without taking a token.
    public func peek(_ keys: some Collection<Key>, at now: LoopInstant) -> Decision {
        var earliest: UInt64 = 0
        for key in keys {
            guard let limit = limits[key] ?? defaultLimit, let next = due[key] else { continue }
            earliest = max(earliest, next > limit.toleranceNs ? next - limit.toleranceNs : 0)
        }
        return now.nanoseconds >= earliest ? .go : .wait(until: LoopInstant(nanoseconds: earliest))
    }

    /// Takes a token of each key, if all have one. A key that is named twice counts once.
    public mutating func acquire(_ keys: some Collection<Key>, at now: LoopInstant) -> Decision {
        let decision = peek(keys, at: now)
        guard decision == .go else { return decision }
        var seen: Set<Key> = []
        for key in keys {
            guard let limit = limits[key] ?? defaultLimit else { continue }
            guard keys.count == 1 || seen.insert(key).inserted else { continue }
            let start = max(due[key] ?? 0, now.nanoseconds)
            let (next, overflow) = start.addingReportingOverflow(limit.intervalNs)
            due[key] = overflow ? .max : next
        }
        if due.count >= sweepAt { sweep(now) }
        return .go
    }

    /// Removes full buckets. The next sweep runs when the count has doubled.
    private mutating func sweep(_ now: LoopInstant) {
        due = due.filter { $0.value > now.nanoseconds }
        sweepAt = max(64, due.count * 2)
    }
}

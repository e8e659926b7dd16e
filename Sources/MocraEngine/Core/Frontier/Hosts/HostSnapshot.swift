/// A snapshot of one host's queue and latency, for operators.
package struct HostSnapshot: Sendable, Equatable {
    package var host: String
    /// Queued URLs. A lower bound if `hasMore` is set.
    package var queued = 0
    /// Whether more of its URLs are only on disk.
    package var hasMore = false
    package var active = 0
    /// The current delay between requests. Units: milliseconds.
    package var delayMs = 0
    /// The time until a fetch may begin, or 0. Units: milliseconds.
    package var nextMs = 0
    /// Whether its circuit breaker is open, so that one fetch at a time probes it.
    package var isResting = false
    package var isDropped = false
    /// Whether Retry-After, its circuit breaker or an operator blocks it.
    package var isBlocked = false
    /// The time since its last response in this engine; 0 if nothing is queued. Units: milliseconds.
    package var ageMs = 0
    package var fetches = 0
    /// The mean and maximum duration of its fetches. Units: milliseconds.
    package var meanMs = 0
    package var maxMs = 0

    /// The time until its block ends, or 0. Units: milliseconds.
    package var blockedMs: Int { isBlocked ? nextMs : 0 }
    /// The minimum time to drain its queue at the current delay. Units: milliseconds.
    package var waitMs: Int { queued * delayMs }
}

/// The sort order of a host listing.
package enum HostRank: String, Sendable, CaseIterable {
    /// Most queued URLs first.
    case size
    /// Highest mean latency first.
    case slow
    /// Longest time to drain the queue first.
    case wait
    /// Oldest last response first, among hosts with queued URLs.
    case age
    /// Longest remaining block first.
    case blocked

    func isBefore(_ left: HostSnapshot, _ right: HostSnapshot) -> Bool {
        switch self {
        case .size: (left.queued, right.host) > (right.queued, left.host)
        case .age: (left.ageMs, right.host) > (right.ageMs, left.host)
        case .blocked: (left.blockedMs, right.host) > (right.blockedMs, left.host)
        case .slow: (left.meanMs, right.host) > (right.meanMs, left.host)
        case .wait: (left.waitMs, right.host) > (right.waitMs, left.host)
        }
    }

    /// The first `count` of them, in order.
    package func first(_ count: Int, of hosts: [HostSnapshot]) -> [HostSnapshot] {
        Array(hosts.sorted(by: isBefore).prefix(count))
    }
}

/// Selects the hosts of a listing.
package struct HostQuery: Sendable {
    package var rank = HostRank.size
    package var limit = 100
    /// Restricts the listing to this host.
    package var name: String?

    package init() {}
}

/// The result of adding URLs to a run.
package struct AddedURLs: Sendable, Equatable {
    package var queued = 0
    /// URLs that the run had already seen.
    package var known = 0
    package var refused: [(url: String, reason: SkipReason)] = []

    package init() {}

    package static func == (left: AddedURLs, right: AddedURLs) -> Bool {
        left.queued == right.queued && left.known == right.known
            && left.refused.elementsEqual(right.refused) { $0 == $1 }
    }
}

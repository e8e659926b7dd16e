// A host as its lane sees it, for operators. Must not know how it is shown.

/// What waits for one host, and how it answers.
package struct HostLook: Sendable, Equatable {
    package var host: String
    /// URLs that wait; at least so many where `hasMore`.
    package var queued = 0
    /// Others of the host are on the disk alone.
    package var hasMore = false
    package var active = 0
    /// Between two requests, as it is now. Units: milliseconds.
    package var delayMs = 0
    /// Until when nothing begins, from now; 0: it may begin. Units: milliseconds.
    package var nextMs = 0
    /// It does not answer, and is tried by one fetch at a time.
    package var isResting = false
    package var isDropped = false
    /// More than its delay holds it up.
    package var isBlocked = false
    /// For how long this engine has had no answer of it; 0 where nothing waits. Units: milliseconds.
    package var ageMs = 0
    package var fetches = 0
    /// Of its answers. Units: milliseconds.
    package var meanMs = 0
    package var maxMs = 0

    /// Units: milliseconds.
    package var blockedMs: Int { isBlocked ? nextMs : 0 }
    /// What waits takes at least so long at the host's delay. Units: milliseconds.
    package var waitMs: Int { queued * delayMs }
}

/// Which hosts come first.
package enum HostRank: String, Sendable, CaseIterable {
    /// Those for which most URLs wait.
    case size
    /// Those that answer slowest.
    case slow
    /// Those whose URLs have to wait longest.
    case wait
    /// Those with waiting URLs whose last answer is the oldest.
    case age
    /// Those that are blocked, for the longest first.
    case blocked

    func isBefore(_ left: HostLook, _ right: HostLook) -> Bool {
        switch self {
        case .size: (left.queued, right.host) > (right.queued, left.host)
        case .age: (left.ageMs, right.host) > (right.ageMs, left.host)
        case .blocked: (left.blockedMs, right.host) > (right.blockedMs, left.host)
        case .slow: (left.meanMs, right.host) > (right.meanMs, left.host)
        case .wait: (left.waitMs, right.host) > (right.waitMs, left.host)
        }
    }

    /// The first `count` of them, in order.
    package func first(_ count: Int, of hosts: [HostLook]) -> [HostLook] {
        Array(hosts.sorted(by: isBefore).prefix(count))
    }
}

/// Which hosts somebody wants to see.
package struct HostQuery: Sendable {
    package var rank = HostRank.size
    package var limit = 100
    /// Only this one.
    package var name: String?

    package init() {}
}

/// What became of URLs that an operator added to a run.
package struct AddedURLs: Sendable, Equatable {
    package var queued = 0
    /// The run had found them before.
    package var known = 0
    package var refused: [(url: String, reason: SkipReason)] = []

    package init() {}

    package static func == (left: AddedURLs, right: AddedURLs) -> Bool {
        left.queued == right.queued && left.known == right.known
            && left.refused.elementsEqual(right.refused) { $0 == $1 }
    }
}

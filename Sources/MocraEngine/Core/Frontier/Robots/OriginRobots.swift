package import HeapModule
package import MocraFastPath

/// A pending fetch of a robots.txt, or of one of its redirects.
///
/// A redirect may lead to another host. The ticket then waits in that host's queue, because that host's delay
/// applies. The outcome goes back to the origin of `home`.
package struct RobotsTicket: Sendable, Equatable {
    /// `/robots.txt` of the origin that the rules are for.
    package var home: WebURL
    /// The URL to fetch next.
    package var url: WebURL
    var redirects = 0
    var retries = 0
    /// Retries after errors of this machine.
    var localRetries = 0
    /// Whether earlier rules exist. They stay in use if this fetch fails, so it is not retried.
    var isRefresh = false
    /// Whether an attempt got a 429 or a server error. A dead port of a working host does not.
    var hasFailedWithStatus: Bool = false
    /// The cookies that redirects from the origin of `home` have set, by name, to pass a cookie gate.
    package var cookies: [String: String] = [:]

    /// Whether `url` belongs to the origin of `home`.
    package var isAtHome: Bool { url.origin == home.origin }
    /// The `Cookie` header for `url`.
    package var cookieHeader: String? {
        cookies.isEmpty || !isAtHome ? nil : cookies.values.sorted().joined(separator: "; ")
    }

    package init(origin: String, isRefresh: Bool = false) {
        self.isRefresh = isRefresh
        do {
            home = try WebURL(origin + "/robots.txt")
        } catch {
            preconditionFailure("the origin of a URL is no URL: \(error)")
        }
        url = home
    }
}

/// The outcome of fetching a robots.txt.
package enum RobotsOutcome: Sendable {
    case rules(RobotsRules)
    case allowAll
    case disallowAll
    /// The fetch got no response, so the origin's URLs fail with the same error.
    case failed(FetchFailure)
}

/// The state of an origin's robots.txt.
enum RobotsKnowledge: Sendable {
    case unknown
    case fetching
    case known(RobotsOutcome, until: LoopInstant)
}

/// The URL queue and robots.txt state of one scheme, host and port.
///
/// URLs of modules that ignore robots.txt have a separate queue.
package struct OriginQueue: Sendable {
    /// `scheme://host:port`, without a default port.
    let origin: String
    let obeysRobots: Bool
    var robots: RobotsKnowledge
    var robotsMemory = RobotsMemory()
    /// Whether a page has already failed with the error of the last robots.txt fetch.
    var isFailureTold = false
    /// Until this time, the next URL may use the rules even if they have expired.
    var robotsServeUntil = LoopInstant(nanoseconds: 0)
    package var queue = Heap<QueueRecord>()
}

/// A URL's position in its origin's queue: by priority, then depth (breadth first), then discovery.
///
/// Records with a stale identifier are skipped on dequeue, so removing a request never searches a heap.
package struct QueueRecord: Sendable, Comparable {
    var priority: Int
    var depth: Int
    var sequence: UInt64
    var id: RequestID

    package static func < (left: QueueRecord, right: QueueRecord) -> Bool {
        if left.priority != right.priority { return left.priority > right.priority }
        if left.depth != right.depth { return left.depth < right.depth }
        return left.sequence < right.sequence
    }
}

/// A URL that is postponed, for example until its retry.
struct DelayedRecord: Sendable, Comparable {
    var notBefore: LoopInstant
    var record: QueueRecord
    var origin: Int

    static func < (left: DelayedRecord, right: DelayedRecord) -> Bool {
        left.notBefore != right.notBefore ? left.notBefore < right.notBefore : left.record < right.record
    }
}

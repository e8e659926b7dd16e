/// How a request shares the server's session with the other requests of its host.
package enum SessionUse: UInt8, Sendable {
    /// It may run beside others.
    case shared
    /// It may be a search that the server keeps in the session: exclusive once the host has shown that.
    case search
    /// It changes the session. Nothing else is fetched from its start until its commit.
    case exclusive
    /// It is exclusive and reads what an earlier request left in the session, so it goes first.
    case continuation
    /// A sitemap is exclusive, so that its pages are queued before the host chooses its next request.
    case sitemap
}

/// Keeps other requests of a host away from one that changes the session.
///
/// An exclusive request's redirect is queued, with the highest priority, before its lease ends. It is
/// therefore the host's next fetch.
package struct SessionTurn: Sendable {
    /// Whether an exclusive request is leased.
    var isTaken: Bool = false
    /// Whether the host keeps searches in the session, as a redirect to a URL that omits the search shows.
    package var keepsSearches: Bool = false

    func isExclusive(_ use: SessionUse) -> Bool { use == .search ? keepsSearches : use != .shared }

    /// - Parameter active: The host's fetches in flight.
    func allowsStart(_ use: SessionUse, active: Int) -> Bool {
        !isTaken && (active == 0 || !isExclusive(use))
    }
}

/// Decides when a page is fetched again, from how often it has changed. Times are in milliseconds.
///
/// For a given number of fetches, mean staleness is about lowest when the interval goes with the inverse
/// square root of the change rate. A page that changes every `scaleMs` is visited at that same interval.
package struct RevisitMachine: Sendable {
    /// What is known about one page.
    package struct State: Sendable, Equatable {
        var intervalMs: Int64 = 0
        /// The counts of visits and changes, and the time observed. They decay with each visit, so that the
        /// estimate follows a changing rate.
        var visits: Double = 0
        var changes: Double = 0
        var observedMs: Double = 0
        var failures = 0
        /// The latest `lastmod` from a sitemap or feed; 0 without any.
        var lastModified: Int64 = 0
        /// Whether `lastmod` has announced a change since the last visit.
        var isAnnounced = false
        /// Recent announcements that no change followed.
        var falseAnnouncements = 0
        /// Whether the last change came unannounced.
        var wasSurprised = false

        package init() {}
    }

    private static let decay = 0.97
    private static let dayMs: Int64 = 86_400_000
    /// How much longer a page waits if its changes are reliably announced.
    private static let announcedFactor: Int64 = 4

    package let minMs: Int64
    package let maxMs: Int64
    private let scaleMs: Double

    package init(_ range: ClosedRange<Duration>) {
        let limitMs = 366 * Double(Self.dayMs)
        let shortest = min(limitMs, max(100, range.lowerBound / .milliseconds(1)))
        let longest = min(limitMs, max(shortest, range.upperBound / .milliseconds(1)))
        minMs = Int64(shortest)
        maxMs = Int64(longest)
        scaleMs = (shortest * longest).squareRoot() / 3
    }

    /// A page was read. Returns the time until its next visit.
    ///
    /// - Parameter sinceMs: The time since the previous reading; nil for the first.
    package func visited(_ state: inout State, sinceMs: Int64?, hasChanged: Bool) -> Int64 {
        state.failures = 0
        guard let sinceMs else {
            state.intervalMs = minMs
            return minMs
        }
        state.visits = state.visits * Self.decay + 1
        state.changes = state.changes * Self.decay + (hasChanged ? 1 : 0)
        state.observedMs = state.observedMs * Self.decay + Double(max(1, sinceMs))
        // A visit sees at most one of several changes. A Poisson process leaves e^-(rate × interval) of the
        // visits without any. The halves keep the estimate finite, and above zero.
        let quietShare = (max(0, state.visits - state.changes) + 0.5) / (state.visits + 0.5)
        // This approximates -ln(quietShare) to within 7 %, by the logarithmic mean of it and 1.
        let perVisit = 3 * (1 - quietShare) / (2 * quietShare.squareRoot() + (1 + quietShare) / 2)
        let rate = (0.5 + perVisit * state.visits) / state.observedMs
        let idealMs = Int64(min(Double(maxMs), (scaleMs / rate).squareRoot()))
        state.intervalMs = max(minMs, min(idealMs, 2 * max(state.intervalMs, sinceMs)))

        if state.isAnnounced {
            state.falseAnnouncements = max(0, min(4, state.falseAnnouncements + (hasChanged ? -1 : 1)))
        }
        if hasChanged { state.wasSurprised = !state.isAnnounced }
        state.isAnnounced = false
        let isReliable = state.lastModified != 0 && state.falseAnnouncements == 0 && !state.wasSurprised
        return min(maxMs, state.intervalMs * (isReliable ? Self.announcedFactor : 1))
    }

    /// A page could not be read. Returns the time until the next attempt.
    func failed(_ state: inout State) -> Int64 {
        defer { state.failures = min(20, state.failures + 1) }
        return min(maxMs, minMs << Int64(state.failures))
    }

    /// A sitemap or feed has dated a page. Returns whether to visit it early.
    func announced(_ state: inout State, lastModified: Int64, readAt: Int64, now: Int64) -> Bool {
        guard lastModified > state.lastModified, lastModified <= now + Self.dayMs else { return false }
        // A date without a time may mean any time of that day.
        let isDay = state.lastModified != 0 && lastModified % Self.dayMs == 0
        state.lastModified = lastModified
        guard lastModified + (isDay ? Self.dayMs : 0) > readAt else { return false }
        state.isAnnounced = true
        return state.falseAnnouncements < 2
    }
}

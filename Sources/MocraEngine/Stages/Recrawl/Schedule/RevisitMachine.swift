/// Estimates how often a page changes, and from that how long it may wait. Times are in milliseconds.
///
/// A visit after a time t removes staleness of about rate × t² / 2. Visits are therefore worth the same if
/// each interval goes with the inverse square root of its page's rate, and a page's age over its interval
/// ranks it under any budget (Azar et al., PNAS 2018).
package struct RevisitMachine: Sendable {
    /// What is known about one page.
    package struct State: Sendable, Equatable {
        /// The mean time between its changes, with which `ScheduleTotals` counts it. 0 without an item.
        var meanGapMs: Int64 = 0
        /// The counts of visits and changes, and the time observed. They decay with each visit, so that the
        /// estimate follows a changing rate.
        var visits: Double = 0
        var changes: Double = 0
        var observedMs: Double = 0
        var failures = 0
        /// The date that a sitemap or feed gave the version that was read last; 0 without any.
        var lastModified: Int64 = 0
        /// Whether it has had another date since, or has left its sitemap.
        var isAnnounced = false
        /// Recent announcements that no change followed.
        var falseAnnouncements = 0
        /// Whether it had changed at the last visit, and its date had not.
        var wasSurprised = false

        package init() {}
    }

    /// What the pages of one host have shown together. The counts decay as those of a page do.
    package struct Site: Sendable, Equatable {
        var visits: Double = 0
        var changes: Double = 0
        var observedMs: Double = 0
        /// The new dates that came with a change and without one, and the changes without a new date.
        var trueDates: Double = 0
        var falseDates: Double = 0
        var missedChanges: Double = 0
        /// Its domain's weight, where a seed without a rank has 1.
        var weight: Double = 1

        package init() {}

        /// Whether a new date is a reason for a visit.
        var trustsDates: Bool { falseDates <= trueDates + 2 }
        /// Whether an unchanged date is a reason to skip a page.
        var announcesAll: Bool { trustsDates && 20 * missedChanges <= trueDates }
        /// The share of a dated page's changes that only a visit can find.
        var unannouncedShare: Double {
            trustsDates ? max(1 / 256, (missedChanges + 0.05) / (missedChanges + trueDates + 1)) : 1
        }
    }

    /// What a page is, apart from its changes.
    struct Role: Sendable {
        /// Whether it leads to other pages, and so is no sample of its site's.
        var isList: Bool = false
        /// Whether a sitemap or feed is expected to announce what a visit would find.
        var isCovered: Bool = false
        /// What its staleness costs, where a document's costs 1.
        var worth: Double = 1
    }

    static let dayMs: Int64 = 86_400_000
    private static let limitMs: Double = 366 * Double(dayMs)
    private static let decay: Double = 0.97
    private static let siteDecay: Double = 0.995
    /// A site's rate counts as much as this many changes of the page itself. It is low, because many pages
    /// never change at all.
    private static let priorChanges: Double = 0.3

    package let minMs: Int64
    package let maxMs: Int64
    private let isContinuous: Bool
    /// A page that changes at this interval is visited at the same one.
    private let scaleMs: Double
    /// The mean time between changes of a site's pages, and of a list, before any was observed.
    private let assumedGapMs: (page: Double, list: Double)

    /// The machine of a continuous crawl, which begins with the shortest interval.
    package init(_ range: ClosedRange<Duration>) {
        let shortest = min(Self.limitMs, max(100, range.lowerBound / .milliseconds(1)))
        let longest = min(Self.limitMs, max(shortest, range.upperBound / .milliseconds(1)))
        minMs = Int64(shortest)
        maxMs = Int64(longest)
        isContinuous = true
        scaleMs = (shortest * longest).squareRoot() / 3
        assumedGapMs = (2 * shortest, 2 * shortest)
    }

    /// The machine of passes, whose intervals only rank the pages.
    init() {
        minMs = 1
        maxMs = Int64(Self.limitMs)
        isContinuous = false
        scaleMs = 2 * Double(Self.dayMs)
        assumedGapMs = (50 * Double(Self.dayMs), 5 * Double(Self.dayMs))
    }

    // MARK: Events

    /// A page was read again, `sinceMs` after its last reading.
    package func visited(
        _ state: inout State, _ site: inout Site, sinceMs: Int64, hasChanged: Bool, isList: Bool = false
    ) {
        state.visits = state.visits * Self.decay + 1
        state.changes = state.changes * Self.decay + (hasChanged ? 1 : 0)
        state.observedMs = state.observedMs * Self.decay + Double(max(1, sinceMs))
        guard !isList else { return }
        site.visits = site.visits * Self.siteDecay + 1
        site.changes = site.changes * Self.siteDecay + (hasChanged ? 1 : 0)
        site.observedMs = site.observedMs * Self.siteDecay + Double(max(1, sinceMs))
    }

    /// A page was read while a sitemap or feed gave it this date, or 0 for none.
    ///
    /// - Parameter hasChanged: Nil if the reading cannot be compared with an earlier one.
    func read(_ state: inout State, _ site: inout Site, dated date: Int64, hasChanged: Bool?, now: Int64) {
        state.wasSurprised = false
        if let hasChanged, date != 0, state.lastModified != 0 {
            if date != state.lastModified || state.isAnnounced && hasChanged {
                Self.count(isTrue: hasChanged, &site)
                state.falseAnnouncements = max(0, min(4, state.falseAnnouncements + (hasChanged ? -1 : 1)))
            } else if hasChanged {
                state.wasSurprised = true
                site.missedChanges += 1
            }
        }
        state.isAnnounced = state.isAnnounced && date != 0 && hasChanged == false
        state.lastModified = Self.end(of: date) <= now || !Self.isDay(date) ? date : 0
    }

    /// A sitemap or feed has a new date for a page that was read at `readAt`. Returns whether it announces a
    /// change. Only a page without an earlier date has its date compared with our clock.
    func dated(_ state: inout State, _ site: inout Site, _ date: Int64, readAt: Int64) -> Bool {
        guard date != state.lastModified else { return false }
        if state.wasSurprised, date <= readAt {
            // The visit has merely come before the sitemap.
            site.missedChanges = max(0, site.missedChanges - 1)
            Self.count(isTrue: true, &site)
        } else if state.lastModified != 0 || Self.end(of: date) > readAt {
            state.isAnnounced = true
            return true
        }
        state.wasSurprised = false
        state.lastModified = date
        return false
    }

    // MARK: Queries

    /// The changes per millisecond of a site's typical page.
    func rate(of site: Site) -> Double { (site.changes + 0.5) / (site.observedMs + assumedGapMs.page / 2) }

    /// The changes per millisecond that only a visit can find.
    func rate(_ state: State, _ site: Site, _ role: Role) -> Double {
        ownRate(state, site, role) * (role.isCovered ? site.unannouncedShare : 1)
    }

    /// The time from a page's last visit to its next one.
    package func intervalMs(_ state: State, _ site: Site) -> Int64 { intervalMs(state, site, Role()) }

    func intervalMs(_ state: State, _ site: Site, _ role: Role) -> Int64 {
        var interval = (scaleMs / (ownRate(state, site, role) * site.weight * role.worth)).squareRoot()
        if isContinuous {
            // A quiet hour says little about a month, so intervals grow with the time observed.
            let siteGapMs = role.isList ? 0 : site.observedMs / max(1, site.visits)
            interval = min(interval, Double(minMs) + max(state.observedMs, siteGapMs))
        }
        if state.failures > 0 {
            let backoff = Double(1 << min(20, state.failures - 1))
            interval = isContinuous ? Double(minMs) * backoff : interval * min(4, backoff / 4)
        } else if role.isCovered {
            interval /= site.unannouncedShare.squareRoot()
        }
        return Int64(max(Double(minMs), min(Double(maxMs), interval)))
    }

    private func ownRate(_ state: State, _ site: Site, _ role: Role) -> Double {
        // A visit sees at most one of several changes. A Poisson process leaves e^-(rate × interval) of the
        // visits without any. The halves keep the estimate finite, and above zero.
        let quietShare = (max(0, state.visits - state.changes) + 0.5) / (state.visits + 0.5)
        // This approximates -ln(quietShare) to within 7 %, by the logarithmic mean of it and 1.
        let perVisit = 3 * (1 - quietShare) / (2 * quietShare.squareRoot() + (1 + quietShare) / 2)
        let changes = perVisit * state.visits
        guard !role.isList else { return (0.5 + changes) / (state.observedMs + 0.5 * assumedGapMs.list) }
        // When visits are frequent, the assumed rate outweighs the site's for a long time. The page is still
        // compared with what its site has shown.
        let assumedMs = min(
            assumedGapMs.page / 2, site.visits > 0 ? 25 * site.observedMs / site.visits : .infinity)
        let expected = state.observedMs * (site.changes + 0.5) / (site.observedMs + assumedMs)
        return rate(of: site) * (Self.priorChanges + changes) / (Self.priorChanges + expected)
    }

    private static func count(isTrue: Bool, _ site: inout Site) {
        site.trueDates = site.trueDates * decay + (isTrue ? 1 : 0)
        site.falseDates = site.falseDates * decay + (isTrue ? 0 : 1)
        site.missedChanges *= decay
    }

    private static func isDay(_ date: Int64) -> Bool { date % dayMs == 0 }

    /// The latest moment that a date can mean. One without a time covers its day in every time zone, and
    /// names no single version until then.
    private static func end(of date: Int64) -> Int64 { isDay(date) ? date + 3 * dayMs / 2 : date }
}

import Glibc
import MocraFastPath

/// How a pass treats the pages that its history knows. It is fixed when the pass begins.
struct PassPlan: Sendable {
    /// Whether the schedule chooses the known pages, because a limit keeps the pass from visiting all.
    var isScheduled: Bool = false
    /// Whether the carried queue alone exceeds the budget, so that more links are worth little.
    var hasBacklog: Bool = false
    /// An unchanged page that was last read at this time or later leads to nothing that the history lacks.
    var knowsLinksSince: Int64 = .max
    /// Whether a crawl for documents visits its views, and the pages whose dates have not changed.
    var isFull: Bool = true
    /// The pages that the pass may fetch, or else those that the last one did.
    var pages: Int = 0
}

/// The sums over a schedule, which no scan could give in time.
struct ScheduleTotals: Sendable {
    /// What one page adds to them.
    struct Share: Sendable {
        let slot: ScheduleSlot
        let meanGapMs: Int64
    }

    private(set) var known: Int = 0
    var carried: Int = 0
    /// The pages with items and the sum of their times in seconds, by the logarithm of their `meanGapMs`.
    private var groups: [Int: (count: Int, seconds: Int64)] = [:]

    init() {}

    mutating func add(_ share: Share, sign: Int) {
        guard share.slot.grade != ScheduleSlot.carried else {
            carried = max(0, carried + sign)
            return
        }
        known = max(0, known + sign)
        guard share.meanGapMs > 0 else { return }
        let number = 63 - share.meanGapMs.leadingZeroBitCount
        var group = groups[number] ?? (0, 0)
        group.count += sign
        group.seconds += Int64(sign) * (share.slot.time / 1_000)
        groups[number] = group.count > 0 ? group : nil
    }

    var indexed: Int { groups.values.reduce(0) { $0 + $1.count } }

    /// The expected number of pages that have changed since their last visit.
    func stale(at now: Int64) -> Int {
        var sum: Double = 0
        for (number, group) in groups {
            let ageMs = max(0, Double(now / 1_000) - Double(group.seconds) / Double(group.count)) * 1_000
            sum += Double(group.count) * (1 - exp(-ageMs / exp2(Double(number) + 0.5)))
        }
        return Int(sum.rounded())
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (known, carried) = (try reader.count(), try reader.count())
        for _ in 0..<(try reader.count()) {
            let number = try reader.count()
            groups[number] = (try reader.count(), try reader.signed())
        }
    }

    func write(to writer: inout RowWriter) {
        for number in [known, carried, groups.count] { writer.number(number) }
        for (number, group) in groups {
            writer.number(number)
            writer.number(group.count)
            writer.signed(group.seconds)
        }
    }
}

/// The state of a history's schedule as a whole. After a kill, its counts may lack the last commits.
struct ScheduleRow: HistoryRow, Sendable {
    /// A little less than a week, so that a daily or weekly schedule does not just miss it.
    static let fullPassIntervalMs: Int64 = 7 * RevisitMachine.dayMs - 3_600_000

    /// The latest pass, and its number.
    var stamp: Int64 = 0
    var number: Int = 0
    /// Its `ChangeTracking.revisit`.
    var revisit: ClosedRange<Duration>?
    var isScheduled: Bool = false
    var hasBacklog: Bool = false
    /// Whether every link that it has found was fetched, refused or carried.
    var hasKeptLinks: Bool = false
    /// Its `HistoryPass.linkScope`.
    var scope: UInt64 = 0
    /// The last pass before which links may have been lost.
    var linksLostAt: Int64 = 0
    /// The last complete pass with `PassPlan.isFull`, and its scope.
    var fullPassAt: Int64 = 0
    var fullScope: UInt64 = 0
    /// The pages whose items may not have been delivered before this time have been made due.
    var expeditedUntil: Int64 = 0
    /// The pages of the pass before the latest.
    var earlierPages: Int = 0
    /// Where `ScheduleUpkeep.refile` continues.
    var refiledHost: UInt64 = 0
    /// The known and new pages that the latest pass has fetched, and the URLs that it could not carry.
    var refreshed: Int = 0
    var new: Int = 0
    var dropped: Int = 0
    var totals: ScheduleTotals = ScheduleTotals()

    init() {}

    mutating func beginPass(at stamp: Int64, scope: UInt64) {
        // A block may have been lifted since, or a robots.txt changed.
        let isOld = stamp - linksLostAt > HistoryPass.horizonMs
        if !hasKeptLinks || scope != self.scope || isOld { linksLostAt = stamp }
        self.stamp = stamp
        self.scope = scope
        number += 1
        isScheduled = false
        hasBacklog = false
        hasKeptLinks = false
        earlierPages = max(refreshed + new, earlierPages / 2)
        refreshed = 0
        new = 0
        dropped = 0
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (stamp, linksLostAt, fullPassAt) = (try reader.signed(), try reader.signed(), try reader.signed())
        (scope, fullScope) = (try reader.sortable64(), try reader.sortable64())
        (refiledHost, expeditedUntil) = (try reader.sortable64(), try reader.signed())
        (number, earlierPages) = (try reader.count(), try reader.count())
        (refreshed, new, dropped) = (try reader.count(), try reader.count(), try reader.count())
        isScheduled = try reader.byte() != 0
        hasBacklog = try reader.byte() != 0
        hasKeptLinks = try reader.byte() != 0
        let (minMs, maxMs) = (try reader.signed(), try reader.signed())
        if minMs > 0 { revisit = Duration.milliseconds(minMs)...Duration.milliseconds(max(minMs, maxMs)) }
        totals = try ScheduleTotals(&reader)
    }

    func write(to writer: inout RowWriter) {
        for time in [stamp, linksLostAt, fullPassAt] { writer.signed(time) }
        for word in [scope, fullScope, refiledHost] { writer.sortable(word) }
        writer.signed(expeditedUntil)
        for count in [number, earlierPages, refreshed, new, dropped] { writer.number(count) }
        for flag in [isScheduled, hasBacklog, hasKeptLinks] { writer.byte(flag ? 1 : 0) }
        let machine = revisit.map { RevisitMachine($0) }
        writer.signed(machine?.minMs ?? 0)
        writer.signed(machine?.maxMs ?? 0)
        totals.write(to: &writer)
    }
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A scraper with one step, for the tests of single decisions.
struct OneStepSpider: Spider {
    static let name = "one-step"
    var options = ModuleOptions()
    var start: [Request] { ["http://a.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) {}
}

@Suite struct RecrawlDecisionTests {
    /// The state after a recrawl at time 100 has read a list page that no longer has an item seen at time 50.
    private struct Situation {
        var page = PageRow(url: "http://a.test/", step: "list")
        var item = ItemRow(createdAt: 1)
        var others: [PageRow] = []
        var header = HistoryHeader()
        var options = ModuleOptions()
        var isComplete = true

        init() {
            (header.stamp, options.changes) = (100, ChangeTracking())
            page.request = [1]
            page.triedAt = 100
            page.readAt = 100
            page.itemCount = 3
            page.isList = true
            page.hasContent = true
            item.isKeyed = true
            item.seenAt = 50
            item.misses = 1
        }

        mutating func addPage(_ change: (inout PageRow) -> Void) {
            var other = page
            change(&other)
            others.append(other)
        }

        mutating func makeContinuous() {
            options.changes = ChangeTracking(revisit: Duration.seconds(1)...Duration.seconds(9))
            page.dueAt = 200
        }

        func verdict() throws -> RemovalMachine.Verdict {
            let pass = HistoryPass(
                try CompiledModule(SpiderModule(spider: OneStepSpider(options: options))), account: "",
                HistoryReader(store: MemoryStore(), keys: HistoryKeys(prefix: [])), header, scope: 0,
                isPartial: false, confirmsRemovals: false, restoredAt: 0)
            var machine = RemovalMachine(pass, at: 100, isComplete: isComplete, confirms: false)
            for (index, row) in ([page] + others).enumerated() {
                machine.add(row, HistoryKeys.ID(host: 1, hash: URLFingerprint(high: 0, low: UInt64(index))))
            }
            return machine.verdict(item, page: page)
        }
    }

    @Test("a recrawl reports an item as removed only after it is missing on repeated visits")
    func removals() throws {
        func row(_ name: Comment, _ expected: RemovalMachine.Verdict, _ change: (inout Situation) -> Void)
            throws
        {
            var situation = Situation()
            change(&situation)
            #expect(try situation.verdict() == expected, name)
        }
        try row("the second miss", .remove) { _ in }
        try row("the first miss", .miss(1)) { $0.item.misses = 0 }
        try row("one pass counts once", .keep) { $0.item.missedAt = 100 }
        try row("seen in this pass", .keep) { $0.item.seenAt = 100 }
        try row("an incomplete run", .keep) { $0.isComplete = false }
        try row("its page has a gap", .keep) { $0.page.isFailing = true }
        try row("it may have moved to a failed page", .keep) { $0.addPage { $0.isFailing = true } }
        try row("or to one that was not read", .keep) { $0.addPage { $0.readAt = 50 } }
        try row("a site crawl's page that still exists", .keep) { $0.options.listsPages = true }
        try row("a page that is gone", .remove) {
            ($0.item.isKeyed, $0.page.goneSince, $0.isComplete) = (false, 100, false)
        }
        try row("gone in an earlier pass", .keep) {
            ($0.item.isKeyed, $0.page.goneSince, $0.page.readAt) = (false, 60, 60)
        }
        try row("a delivered removal", .forget) { ($0.item.kind, $0.item.sentAt) = (.removed, 60) }
        try row("an undelivered one", .resend) {
            ($0.item.kind, $0.item.sentAt, $0.header.undelivered) = (.removed, 60, [60...60])
        }
        let revisits: [(Int64, RemovalMachine.Verdict)] = [(0, .miss(0)), (90, .remove), (100, .keep)]
        for (missedAt, verdict) in revisits {
            try row("continuous, missed at \(missedAt)", verdict) {
                $0.makeContinuous()
                $0.item.missedAt = missedAt
            }
        }
    }

    @Test(
        "a recrawl detects a mass removal by the count and the proportion of items that disappeared",
        arguments: [(1, 1, false), (2, 2, true), (4, 5, false), (5, 14, true), (5, 15, false)])
    func massRemovals(count: Int, total: Int, isMass: Bool) {
        #expect(RemovalMachine.isMass(count, of: total) == isMass)
    }

    private let machine = RevisitMachine(Duration.seconds(1)...Duration.seconds(900))

    @Test("a page that changes less often gets longer revisit intervals, which at most double")
    func intervalsFollowTheChangesAndAtMostDouble() {
        let last = [1, 5, 1_000].map { (period: Int) -> Int64 in
            var state = RevisitMachine.State()
            var interval = machine.visited(&state, sinceMs: nil, hasChanged: true)
            #expect(interval == 1_000)
            for visit in 1...200 {
                let next = machine.visited(&state, sinceMs: interval, hasChanged: visit % period == 0)
                #expect((1_000...min(900_000, 2 * interval)).contains(next))
                interval = next
            }
            return interval
        }
        #expect(last[0] * 5 < last[1] && last[1] * 5 < last[2], "\(last)")
    }

    @Test("a recrawled page's retry interval doubles after each failure, and resets after a success")
    func failuresBackOffUntilAVisitSucceeds() {
        var state = RevisitMachine.State()
        let waits = (0..<100).map { _ in machine.failed(&state) }
        #expect(waits.prefix(3) == [1_000, 2_000, 4_000] && waits.last == 900_000)
        _ = machine.visited(&state, sinceMs: 1_000, hasChanged: false)
        #expect(machine.failed(&state) == 1_000)
    }

    @Test("a sitemap's lastmod causes an early revisit only if it is new and credible")
    func announcements() {
        let day: Int64 = 86_400_000
        let table: [(name: Comment, known: Int64, new: Int64, falseOnes: Int, isEarly: Bool)] = [
            ("after the last reading", 1, day + 600, 0, true), ("before it", 1, day + 400, 0, false),
            ("repeated", day + 600, day + 600, 0, false), ("a date without a time", 1, day, 0, true),
            ("the first such date", 0, day, 0, false), ("far in the future", 1, 9 * day, 0, false),
            ("from a sitemap that has lied", 1, day + 600, 2, false),
        ]
        for row in table {
            var state = RevisitMachine.State()
            (state.lastModified, state.falseAnnouncements) = (row.known, row.falseOnes)
            let isEarly = machine.announced(&state, lastModified: row.new, readAt: day + 500, now: day + 900)
            #expect(isEarly == row.isEarly, row.name)
        }
    }
}

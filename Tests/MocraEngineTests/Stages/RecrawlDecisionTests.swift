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
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The schedule of a recrawl")
struct ScheduleTests {
    private let machine = RevisitMachine(Duration.seconds(1)...Duration.seconds(900))
    private let day: Int64 = RevisitMachine.dayMs

    private func entry(_ number: UInt64, host: UInt64 = 1) -> ScheduleEntry {
        ScheduleEntry(
            id: HistoryKeys.ID(host: host, hash: URLFingerprint(high: 0, low: number)),
            slot: ScheduleSlot(intervalMs: 1_000, after: 1))
    }

    @Test func `a page that changes less often gets longer intervals, which grow with the time observed`() {
        let last = [1, 5, 1_000].map { (period: Int) -> Int64 in
            var (state, site) = (RevisitMachine.State(), RevisitMachine.Site())
            var interval = machine.intervalMs(state, site)
            #expect(interval == 1_000)
            var observed: Int64 = 0
            for visit in 1...200 {
                machine.visited(&state, &site, sinceMs: interval, hasChanged: visit % period == 0)
                observed += interval
                interval = machine.intervalMs(state, site)
                #expect((1_000...min(900_000, 1_000 + observed)).contains(interval))
            }
            return interval
        }
        #expect(last[0] * 5 < last[1] && last[1] * 5 < last[2], "\(last)")
    }

    @Test func `a page without visits starts from its site's rate and its domain's weight`() {
        let passes = RevisitMachine()
        var (busy, quiet, other) = (RevisitMachine.Site(), RevisitMachine.Site(), RevisitMachine.State())
        for visit in 0..<100 {
            passes.visited(&other, &busy, sinceMs: day, hasChanged: visit % 2 == 0)
            passes.visited(&other, &quiet, sinceMs: day, hasChanged: false)
        }
        let interval = passes.intervalMs(RevisitMachine.State(), quiet)
        #expect(passes.intervalMs(RevisitMachine.State(), busy) * 5 < interval)
        quiet.weight = 4
        #expect(abs(2 * passes.intervalMs(RevisitMachine.State(), quiet) - interval) <= 2)
    }

    @Test func `the wait after a failure doubles up to the longest interval`() {
        var state = RevisitMachine.State()
        let waits = [1, 2, 3, 20].map { (failures: Int) -> Int64 in
            state.failures = failures
            return machine.intervalMs(state, RevisitMachine.Site())
        }
        #expect(waits == [1_000, 2_000, 4_000, 900_000])
    }

    @Test func `a date announces a change if it differs, whatever the clock says`() {
        let table: [(name: Comment, known: Int64, new: Int64, isNews: Bool)] = [
            ("another date before the reading", 1, day + 400, true),
            ("the same date", day + 600, day + 600, false),
            ("a first date after the reading", 0, day + 600, true),
            ("a first date before it", 0, day + 400, false),
            ("a first date of that day, without a time", 0, day, true),
        ]
        for row in table {
            var (state, site) = (RevisitMachine.State(), RevisitMachine.Site())
            state.lastModified = row.known
            #expect(machine.dated(&state, &site, row.new, readAt: day + 500) == row.isNews, row.name)
        }
    }

    @Test func `dates lose their trust by false announcements and by missed changes`() {
        var (state, site) = (RevisitMachine.State(), RevisitMachine.Site())
        state.lastModified = 1
        #expect(site.announcesAll)
        machine.read(&state, &site, dated: 1, hasChanged: true, now: 100)
        #expect(!site.announcesAll)
        // The sitemap was read after the page.
        #expect(!machine.dated(&state, &site, 50, readAt: 100))
        #expect(site.announcesAll)
        for date in Int64(51)...55 { machine.read(&state, &site, dated: date, hasChanged: false, now: 100) }
        #expect(!site.trustsDates)
        #expect(site.unannouncedShare == 1)
    }

    @Test func `the cursor returns pages by their age over their interval`() throws {
        var (options, header) = (ModuleOptions(), HistoryHeader())
        options.changes = ChangeTracking()
        header.stamp = 100 * day
        let (store, keys) = (MemoryStore(), HistoryKeys(prefix: []))
        let slots: [ScheduleSlot] = [
            ScheduleSlot(grade: ScheduleSlot.due, time: 100 * day),
            ScheduleSlot(intervalMs: day, after: 95 * day),
            ScheduleSlot(intervalMs: 20 * day, after: 40 * day),
            ScheduleSlot(intervalMs: day, after: 99 * day),
            ScheduleSlot(intervalMs: day, after: 100 * day),
            ScheduleSlot(grade: ScheduleSlot.carried, time: 1),
        ]
        var batch = StoreBatch()
        for (number, slot) in slots.enumerated() {
            batch.put(HistoryKeys.table, keys.schedule(entry(UInt64(number)).id, at: slot.packed), [1])
        }
        try store.write(batch, durably: false)
        var cursor = ScheduleCursor(
            HistoryPass(
                try CompiledModule(SpiderModule(spider: OneStepSpider(options: options))), account: "",
                HistoryReader(store: store, keys: keys), header, scope: 0, isPartial: false,
                confirmsRemovals: false, restoredAt: 0))
        var order: [UInt64] = []
        while let next = try cursor.next(at: header.stamp) { order.append(next.id.hash.low) }
        #expect(order == [0, 1, 2, 3])
    }

    @Test(arguments: [(0.5, 100), (0.2, 25), (0.75, 300)])
    func `known pages get their share of a busy host's turns`(share: Double, expected: Int) {
        var queue = RevisitQueueMachine(machine, share: share)
        for number in UInt64(0)..<1_000 { #expect(queue.add(entry(number), at: 0) == true) }
        var count = 0
        for _ in 0..<100 {
            for released in queue.release(all: false, at: 0) {
                queue.remove(released.id, wasFetched: true)
                queue.ended(host: 1, isOther: false, queued: 50, at: 0)
                count += 1
            }
            queue.ended(host: 1, isOther: true, queued: 50, at: 0)
        }
        #expect(abs(count - expected) <= 2)
    }

    @Test func `known pages take the turns that a host's other URLs leave`() {
        var queue = RevisitQueueMachine(machine, share: 0.5)
        for number in UInt64(0)..<1_000 { _ = queue.add(entry(number), at: 0) }
        for _ in 0..<12 {
            for released in queue.release(all: false, at: 0) {
                queue.remove(released.id, wasFetched: true)
                queue.ended(host: 1, isOther: false, queued: 0, at: 0)
            }
        }
        #expect(queue.count == 0)
    }

    @Test func `a fast host's known pages keep their share between two releases`() {
        var queue = RevisitQueueMachine(machine, share: 0.5)
        for number in UInt64(0)..<1_000 { _ = queue.add(entry(number), at: 0) }
        _ = queue.release(all: false, at: 0)
        for _ in 0..<50 { queue.ended(host: 1, isOther: true, queued: 500, at: 0) }
        let released = queue.release(all: false, at: 0)
        #expect(released.count == 50)
    }

    @Test func `a host that is behind gets few pages at a time`() {
        var queue = RevisitQueueMachine(machine, share: 0.5)
        for number in UInt64(0)..<1_000 { _ = queue.add(entry(number), at: 0) }
        var inFrontier: [ScheduleEntry] = []
        for _ in 0..<100 {
            inFrontier += queue.release(all: false, at: 0)
            queue.remove(inFrontier.removeFirst().id, wasFetched: true)
            queue.ended(host: 1, isOther: false, queued: inFrontier.count, at: 0)
        }
        #expect(inFrontier.count <= 2)
    }

    @Test func `lists cost both shares, and known pages get what new ones leave`() {
        var budget = BudgetMachine(pagesMax: 100, bytesMax: nil, isShard: false, share: 0.5, roundsUp: false)
        for _ in 0..<20 { budget.started(.list) }
        #expect(budget.allowance == 40)
        budget.chosen = 40
        budget.newPages = 8
        #expect(!budget.isNewShareUsed)
        budget.idled()
        #expect(budget.allowance == 24)
    }

    @Test func `the stale estimate follows the pages' ages and rates`() {
        var totals = ScheduleTotals()
        let share = ScheduleTotals.Share(slot: ScheduleSlot(grade: 9, time: day), meanGapMs: 9 * day)
        for _ in 0..<1_000 { totals.add(share, sign: 1) }
        #expect(totals.stale(at: day) == 0)
        #expect((90...130).contains(totals.stale(at: 2 * day)))
        for _ in 0..<1_000 { totals.add(share, sign: -1) }
        #expect(totals.indexed == 0)
    }
}

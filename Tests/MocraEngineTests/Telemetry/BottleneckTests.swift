import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraSupport

@Suite struct BottleneckTests {
    @Test func theMostFrequentCauseOfWaitingIsReportedAsTheBottleneck() {
        var history = BottleneckHistory()
        for _ in 0..<2 { history.record(.link) }
        #expect(history.main == nil)
        for reason in [Bottleneck.backoff, .backoff, .backoff, .cpu] { history.record(reason) }
        #expect(history.main == .backoff)
        for _ in 0..<30 { history.record(nil) }
        #expect(history.main == nil)
    }

    /// Fetches a page of a.test in `fetchMs`, and starts the next if that is due. Returns the reason for the
    /// following half second.
    private func reason(
        delayMs: Int, status: Int = 200, fetchMs: Int = 0,
        prepare: (inout VirtualFrontier) throws -> Void = { _ in }
    ) throws -> Bottleneck? {
        var frontier = VirtualFrontier {
            $0.delayMs = delayMs
            $0.perHostConcurrency = 1
            $0.adaptsDelay = true
        }
        for page in 1...4 { try frontier.discover("http://a.test/\(page)") }
        let (id, _) = try frontier.fetch()
        frontier.advance(ms: fetchMs)
        frontier.machine.fetchEnded(id, sentAt: nil, HostReport(status: status, afterMs: 1, at: frontier.now))
        try prepare(&frontier)
        _ = frontier.next()
        _ = frontier.machine.waits.take(at: frontier.now)
        return frontier.machine.waits.take(at: frontier.now.advanced(byMs: 500)).main
    }

    @Test func `a host's wait has the reason of whatever has set its due time`() throws {
        #expect(try reason(delayMs: 1_000) == .politeness)
        #expect(try reason(delayMs: 0) == .sites)
        #expect(try reason(delayMs: 1_000, fetchMs: 1_200) == .sites)
        #expect(try reason(delayMs: 1_000, status: 503) == .backoff)
        let robots = try reason(delayMs: 0) {
            $0.machine.remember("a.test", StoredHost(crawlDelayMs: 2_000), blockedUntil: $0.now, at: $0.now)
        }
        #expect(robots == .crawlDelay)
        let ordered = try reason(delayMs: 0) { $0.machine.order(FrontierOrder(delayMs: 900), host: "a.test") }
        #expect(ordered == .operatorOrder)
        let asked = try reason(delayMs: 0, status: 429) {
            $0.machine.block(hostOf: try WebURL("http://a.test/"), until: $0.now.advanced(byMs: 9_000))
        }
        #expect(asked == .retryAfter)
    }

    @Test func `failing hosts are the limit only once no other host has work`() throws {
        #expect(try reason(delayMs: 1_000, status: 503) { try $0.discover("http://b.test/") } == .sites)
    }

    @Test(arguments: [(0, Bottleneck.addressConcurrency), (1_000, .addressConcurrency), (9_000, .politeness)])
    func `an address whose slots are always in use is the limit, even if few hosts wait there`(
        delayMs: Int, expected: Bottleneck
    ) throws {
        var limits = FrontierLimits()
        (limits.obeysRobots, limits.delayMs) = (false, delayMs)
        var frontier = VirtualFrontier()
        frontier.machine = FrontierMachine(limits, places: AddressLimiters(fetchesMax: 8))
        for page in 0..<400 { try frontier.discover("http://s\(page % 12).test/\(page)") }
        var (fetches, history) = ([(id: RequestID, step: Int)](), BottleneckHistory())
        for step in 1...200 {
            for (id, _) in fetches.filter({ $0.step == step - 9 }) {
                frontier.machine.fetchEnded(id, sentAt: nil)
                frontier.machine.finish(id)
            }
            starts: while true {
                switch frontier.next() {
                case .lookup(_, let host): frontier.machine.found(host, at: InternetAddress("192.0.2.1"))
                case .fetch(let id):
                    frontier.machine.requestLeft(id, at: frontier.now)
                    fetches.append((id, step))
                default: break starts
                }
            }
            frontier.advance(ms: 100)
            if step % 10 == 0 { history.record(frontier.machine.takeWaits(at: frontier.now).main) }
        }
        #expect(history.main == expected)
    }

    @Test func `finer reasons keep the released names in JSON and metrics`() {
        #expect(
            Set(Bottleneck.allCases.map(\.key)) == [
                "sink", "store", "memory", "bandwidth", "link", "connections", "proxy", "resolver", "cpu",
                "politeness", "sites", "backoff",
            ])
    }

    @Test("the progress line names CPU as the bottleneck over a politeness wait on another thread")
    func oneLanesCPUBottleneckIsReportedOverAnothersPolitenessWait() {
        var (polite, busy) = (BottleneckHistory(), BottleneckHistory())
        polite.record(.politeness)
        busy.record(.cpu)
        polite.add(busy)
        var progress = RunProgress()
        progress.bottlenecks = polite
        #expect(ProgressLine.plain(progress, previous: nil).contains("limited by CPU"))
    }

    @Test(arguments: [
        ("0::/system.slice/mocra.service", "/sys/fs/cgroup/system.slice/mocra.service/memory.max"),
        ("0::/system.slice/mocra.service", "/sys/fs/cgroup/system.slice/memory.high"),
        ("5:memory:/jobs/one", "/sys/fs/cgroup/memory/jobs/one/memory.limit_in_bytes"),
        ("5:memory:/docker/1234", "/sys/fs/cgroup/memory/memory.limit_in_bytes"),
    ])
    func usableMemoryIsCappedByTheCgroupOfTheProcess(membership: String, file: String) {
        let files = [
            "/proc/self/cgroup": membership + "\n", "/sys/fs/cgroup/memory.max": "max\n", file: "1000\n",
        ]
        #expect(UsableMemory.bytes(physical: 5_000) { files[$0] } == 1_000)
        #expect(UsableMemory.bytes(physical: 500) { files[$0] } == 500)
    }
}

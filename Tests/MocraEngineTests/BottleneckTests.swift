import MocraFastPath
import Testing

@testable import MocraEngine
@testable import MocraSupport

@Suite struct BottleneckTests {
    private struct Link {
        var machine = LinkUseMachine()
        var now = LoopInstant(nanoseconds: 1_000_000_000)

        /// Fetches from each host, on a lane of its own, for 30 s. Returns the verdicts of the last 10 s.
        mutating func run(hosts: Int, kilobytes: Int, waitMs: Int, bodyMs: Int, delayMs: Int) -> Set<Bool> {
            var timing = DownloadTiming()
            timing.firstByteUs = waitMs * 1_000
            timing.totalUs = (waitMs + bodyMs) * 1_000
            let periodMs = max(delayMs, waitMs + bodyMs)
            var verdicts: Set<Bool> = []
            for second in 1...30 {
                let since = now
                now = now.advanced(byMs: 1_000)
                let pages: Int = second * 1_000 / periodMs - (second - 1) * 1_000 / periodMs
                var transfers = LinkUseMachine.Transfers()
                for _ in 0..<pages { transfers.add(timing, bytes: kilobytes * 1_000, delayMs: delayMs) }
                var isBusy = false
                for _ in 0..<hosts { isBusy = machine.sampled(transfers, since: since, at: now) }
                if second > 20 { verdicts.insert(isBusy) }
            }
            return verdicts
        }
    }

    @Test func saturatedBandwidthIsDetectedEvenWithFewDownloads() {
        var (one, queued, large, long) = (Link(), Link(), Link(), Link())
        let verdicts: [Set<Bool>] = [
            one.run(hosts: 1, kilobytes: 100, waitMs: 5, bodyMs: 275, delayMs: 0),
            queued.run(hosts: 4, kilobytes: 30, waitMs: 250, bodyMs: 80, delayMs: 0),
            large.run(hosts: 3, kilobytes: 200, waitMs: 100, bodyMs: 1_600, delayMs: 1_000),
            long.run(hosts: 1, kilobytes: 2_000, waitMs: 50, bodyMs: 5_500, delayMs: 1_000),
        ]
        for verdict in verdicts { #expect(verdict == [true]) }
    }

    @Test func politenessDelaysAndSlowSitesAreNotMistakenForSaturatedBandwidth() {
        var (paced, thinking, many, slowed) = (Link(), Link(), Link(), Link())
        _ = slowed.run(hosts: 4, kilobytes: 500, waitMs: 50, bodyMs: 50, delayMs: 0)
        let verdicts: [Set<Bool>] = [
            paced.run(hosts: 10, kilobytes: 100, waitMs: 100, bodyMs: 200, delayMs: 1_000),
            thinking.run(hosts: 3, kilobytes: 100, waitMs: 400, bodyMs: 10, delayMs: 0),
            many.run(hosts: 30, kilobytes: 50, waitMs: 100, bodyMs: 2_000, delayMs: 1_000),
            slowed.run(hosts: 1, kilobytes: 10, waitMs: 50, bodyMs: 2_000, delayMs: 0),
        ]
        for verdict in verdicts { #expect(verdict == [false]) }
    }

    @Test func theMostFrequentCauseOfWaitingIsReportedAsTheBottleneck() {
        var history = BottleneckHistory()
        for _ in 0..<2 { history.record(.link) }
        #expect(history.main == nil)
        for reason in [Bottleneck.backoff, .backoff, .backoff, .cpu] { history.record(reason) }
        #expect(history.main == .backoff)
        for _ in 0..<30 { history.record(nil) }
        #expect(history.main == nil)
    }

    @Test(arguments: [(1_000, 200, Bottleneck.politeness), (0, 200, .sites), (0, 503, .backoff)])
    func politenessIsTheReportedBottleneckOnlyIfHostsWaitForTheirDelay(
        delayMs: Int, status: Int, limit: Bottleneck
    ) throws {
        var frontier = VirtualFrontier { $0.delayMs = delayMs }
        for page in 1...3 { try frontier.discover("http://a.test/\(page)") }
        let (id, _) = try frontier.fetch()
        frontier.machine.fetchEnded(id, sentAt: nil, HostReport(status: status, afterMs: 1, at: frontier.now))
        #expect(
            SiteMachine.limit(of: frontier.machine.hosts, frontier.machine.workingSet, at: frontier.now)
                == limit)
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

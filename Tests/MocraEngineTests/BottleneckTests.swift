import Testing

@testable import MocraEngine
@testable import MocraSupport

@Suite struct BottleneckTests {
    @Test func theLastRetriesDoNotOutweighTheCrawl() {
        var history = BottleneckHistory()
        for _ in 0..<2 { history.record(.link, pages: 100) }
        #expect(history.main == nil)
        for _ in 0..<30 { history.record(.politeness, pages: 1) }
        #expect(history.main == .link && history.current == .politeness)
        history.record(nil, pages: 500)
        #expect(history.main == nil)
    }

    @Test func aLaneThatWaitsForItsHostsDoesNotHideAnothersLimit() {
        var (polite, busy) = (BottleneckHistory(), BottleneckHistory())
        polite.record(.politeness, pages: 1)
        busy.record(.cpu, pages: 1)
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
    func theMemoryLimitIsThatOfTheProcessesOwnGroup(membership: String, file: String) {
        let files = [
            "/proc/self/cgroup": membership + "\n", "/sys/fs/cgroup/memory.max": "max\n", file: "1000\n",
        ]
        #expect(UsableMemory.bytes(physical: 5_000) { files[$0] } == 1_000)
        #expect(UsableMemory.bytes(physical: 500) { files[$0] } == 500)
    }
}

import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SlowdownReportTests {
    @Test func `a later loop that falls back to epoll is reported`() {
        #expect(RingDownloader.notice(epollReasons: [nil, nil]) == nil)
        #expect(RingDownloader.notice(epollReasons: ["why", "why"])?.message == "epoll is used: why")
        let mixed = RingDownloader.notice(epollReasons: [nil, nil, "why"])
        #expect(mixed?.message == "epoll is used by 1 of 3 loops: why")
    }

    @Test func `write stalls are reported unless they are brief`() {
        let stalls = StoreStalls()
        for isStalled in [true, false, false, true] { stalls.sample(isStalled: isStalled) }
        #expect(stalls.warning == nil)
        stalls.sample(isStalled: true)
        #expect(stalls.warning?.count == 3)
    }
}

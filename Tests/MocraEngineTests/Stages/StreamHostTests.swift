import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Hosts in a stream")
struct StreamHostTests {
    @Test(arguments: [false, true])
    func `a host abandoned after failures is tried again when a new streamed task names it`(
        isStream: Bool
    )
        throws
    {
        let limits = FrontierLimits(delayMs: 0, obeysRobots: false, reopensHosts: isStream)
        var frontier = FrontierMachine<Int>(limits)
        let (url, now) = (try WebURL("http://a.test/"), LoopInstant(nanoseconds: 1))
        let host = frontier.hostIndex(of: url)
        frontier.hosts[host].politeness.abandon(
            FetchFailure(kind: .connect, message: "", isRetryable: true), at: now)
        _ = frontier.discover(FrontierCandidate(url: url, identity: nil, depth: 0, priority: 0, payload: 0))
        let action = frontier.next(at: now.advanced(byMs: 10_000))
        #expect((action == .fetch(RequestID(slot: 0, generation: 0))) == isStream)
    }

    @Test func `a full task backlog accepts extra tasks for other hosts only if one host fills most of it`() {
        var share = BacklogShareMachine(backlogMax: 10)
        for number in 0..<5 { share.opened(TaskKey(id: "\(number)"), host: 1) }
        #expect(share.takes([1], openCount: 9) && !share.takes([2], openCount: 10))
        share.opened(TaskKey(id: "5"), host: 1)
        #expect(share.takes([2], openCount: 14) && !share.takes([2], openCount: 15))
        #expect(!share.takes([1, 2], openCount: 10))
    }
}

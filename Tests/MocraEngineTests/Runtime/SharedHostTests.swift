// Tests that runs take turns at a shared host.
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Hosts that runs share")
struct SharedHostTests {
    private static func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

    @Test("a run may fetch from a host once another run's fetches end and the longer delay has passed")
    func turns() {
        var host = SharedHostMachine()
        #expect(host.begin(1, at: Self.at(0), delayMs: 100) == true)
        #expect(host.begin(1, at: Self.at(1), delayMs: 100) == true, "a run keeps its own distance")
        #expect(host.begin(2, at: Self.at(2), delayMs: 300) == false)
        host.wait(2, delayMs: 300)
        #expect(
            host.begin(1, at: Self.at(3), delayMs: 100) == false, "who has it does not go before who waits")
        host.wait(1, delayMs: 100)
        host.ended(at: Self.at(10), delayMs: 100)
        #expect(host.handsOverAt == nil)
        host.ended(at: Self.at(20), delayMs: 100)
        #expect(host.handsOverAt == Self.at(320))
        #expect(host.handOver { _ in 1 } == 2)
        host.ended(at: Self.at(400), delayMs: 300)
        #expect(host.handsOverAt == Self.at(700), "what the run before owes counts as well")
        #expect(host.handOver { _ in 1 } == 1)
        host.ended(at: Self.at(710), delayMs: 100)
        #expect(!host.isIdle(at: Self.at(711)))
        #expect(host.isIdle(at: Self.at(4_000_000)))
    }

    @Test("a host's backoff applies to every run in the process")
    func blocks() {
        var host = SharedHostMachine()
        #expect(host.begin(1, at: Self.at(0), delayMs: 0) == true)
        host.block(until: Self.at(5_000))
        host.ended(at: Self.at(1), delayMs: 0)
        #expect(host.begin(1, at: Self.at(4_999), delayMs: 0) == false)
        #expect(host.begin(2, at: Self.at(4_999), delayMs: 0) == false)
        #expect(host.begin(2, at: Self.at(5_000), delayMs: 0) == true)
    }

    @Test("a host that runs share counts as idle once its longest delay and a grace period have passed")
    func aHostIsIdleOnceItsLongestDelayAndTheGraceHavePassed() {
        var host = SharedHostMachine()
        #expect(host.begin(1, at: Self.at(0), delayMs: 100) == true)
        #expect(!host.isIdle(at: Self.at(4_000_000)))
        host.ended(at: Self.at(10), delayMs: 100)
        #expect(!host.isIdle(at: Self.at(60_109)) && host.isIdle(at: Self.at(60_110)))
        #expect(host.begin(2, at: Self.at(20), delayMs: 600_000) == false)
        #expect(!host.isIdle(at: Self.at(660_009)) && host.isIdle(at: Self.at(660_010)))
    }

    @Test("evicting an idle host's shared state does not let a later run skip its politeness delay")
    func idleSharedHostsAreForgottenWithoutLettingALaterRunSkipTheirDelay() async {
        let hosts = SharedHosts(restartedAt: nil, graceMs: 0)
        let (first, second) = (hosts.join(), hosts.join())
        func isBlocked(_ host: String, delayMs: Int) async -> Bool {
            if case .blocked = await hosts.begin(host, for: second, delayMs: delayMs) { true } else { false }
        }
        #expect(await !isBlocked("busy.test", delayMs: 600_000))
        hosts.block("blocked.test", until: LoopInstant.now().advanced(byMs: 600_000))
        for number in 0..<1_100 {
            #expect(await hosts.begin("h\(number).test", for: first, delayMs: 0) == .begins)
            hosts.ended("h\(number).test", delayMs: 0)
        }
        // A tracked host would make the run wait its turn. An evicted one returns a time to retry.
        let dropped = Task { await isBlocked("h0.test", delayMs: 600_000) }
        dropped.cancel()
        #expect(await dropped.value)
        #expect(await isBlocked("blocked.test", delayMs: 0))
        #expect(await !isBlocked("busy.test", delayMs: 600_000))
    }

    @Test("three runs never fetch from one host at the same time, and all of them finish")
    func crowd() async {
        let hosts = SharedHosts()
        let atHost = Locked((run: 0, count: 0, mixed: 0))
        await withTaskGroup { group in
            for _ in 0..<3 {
                let run = hosts.join()
                for _ in 0..<40 {
                    group.addTask {
                        #expect(await hosts.begin("a.test", for: run, delayMs: 1) == .begins)
                        atHost.update { state in
                            if state.count > 0, state.run != run { state.mixed += 1 }
                            (state.run, state.count) = (run, state.count + 1)
                        }
                        await Task.yield()
                        atHost.update { $0.count -= 1 }
                        hosts.ended("a.test", delayMs: 1)
                    }
                }
            }
        }
        #expect(atHost.value.mixed == 0)
    }

    @Test("a run that is cancelled while waiting for a host does not block other runs")
    func cancelling() async {
        let hosts = SharedHosts()
        let (first, second, third) = (hosts.join(), hosts.join(), hosts.join())
        #expect(await hosts.begin("a.test", for: first, delayMs: 0) == .begins)
        let waiting = Task { await hosts.begin("a.test", for: second, delayMs: 0) }
        waiting.cancel()
        #expect(await waiting.value == .cancelled)
        async let last = hosts.begin("a.test", for: third, delayMs: 0)
        hosts.ended("a.test", delayMs: 0)
        #expect(await last == .begins)
        hosts.block("a.test", until: LoopInstant.now().advanced(byMs: 60_000))
        guard case .blocked = await hosts.begin("a.test", for: third, delayMs: 0) else {
            Issue.record("a worker was to wait for a minute")
            return
        }
    }
}

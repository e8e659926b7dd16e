import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

@Suite("Waits that end early")
struct PathPaceTests {
    private let start = LoopInstant(nanoseconds: 1_000_000_000)

    @Test(arguments: [(10_000, true, true), (1_000, true, false), (10_000, false, false)])
    func `when 10 of 50 hosts fail, they count as dead only after a connectivity check passes`(
        afterMs: Int, isTested: Bool, isConfirmed: Bool
    ) {
        var machine = ConfirmationMachine()
        for _ in 0..<40 { machine.responded(startedAt: start, at: start) }
        let now = start.advanced(byMs: afterMs)
        for site in 0..<10 { _ = machine.failed(site: site, startedAt: now, at: now) }
        let verdict = machine.verdict(
            attempts: 4, freeAttemptsLeft: 3, startedAt: now, at: now, isPathTested: isTested)
        #expect((verdict == .confirmed) == isConfirmed)
    }

    @Test func `a fetch error is classified by its code and flags, not by its message`() {
        var error = FetchError(
            kind: .timeoutConnect, code: "CONNECT_TIMEOUT", message: "local overload: TLS handshake",
            isRetryable: true)
        #expect(FetchFailure(error).isConnectFailure)
        error.code = "TLS_TIMEOUT"
        #expect(!FetchFailure(error).isConnectFailure)
        error.isOverloaded = true
        #expect(FetchFailure(error).kind == .internal)
    }

    @Test func `removing a host's delay override after a restart shortens its current wait`() {
        var hosts = HostTable(FrontierLimits(), domains: nil, restartedAt: start)
        hosts.rules.set(FrontierOrder(delayMs: 600_000), for: "a.test")
        let host = hosts.create("a.test")
        #expect(hosts[host].politeness.nextStart == start.advanced(byMs: 600_000))
        hosts[host].heed(FrontierOrder())
        #expect(hosts[host].politeness.nextStart == start.advanced(byMs: 1_000))
    }

    @Test(arguments: [false, true])
    func `a large proxy pool spreads fetches, and finds its last working proxy`(keepsHosts: Bool) throws {
        var options = ProxyPool.Options()
        options.keepsHosts = keepsHosts
        options.failuresMax = 1
        var pool = ProxyPoolMachine(options)
        pool.list([try (0..<100).map { try FetchProxy("http://p\($0).test:3128") }])
        func use(_ count: Int, _ report: ProxyPoolMachine.Report) -> Set<Int> {
            Set(
                (0..<count).compactMap { host in
                    let number = pool.take(for: "h\(host).test", at: start)?.number
                    if let number { pool.ended(number, for: "h\(host).test", report, at: start) }
                    return number
                })
        }
        #expect(use(600, .answered).count >= 95)
        let failed = use(99, .failed)
        #expect(failed.count == 99)
        #expect(use(20, .answered) == Set(1...100).subtracting(failed))
    }
}

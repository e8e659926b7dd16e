import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct ConfirmationMachineTests {
    /// Simulates a crawl of a seed list that starts 20 new sites per second.
    private struct Crawl {
        var machine = ConfirmationMachine()
        var now = LoopInstant(nanoseconds: 1_000_000_000_000)
        var sites = 0

        mutating func run(seconds: Int, failing: Int, recovering: Bool = false) {
            for _ in 0..<seconds {
                now = now.advanced(byMs: 1_000)
                for index in 0..<20 {
                    sites += 1
                    if index < failing { _ = machine.failed(site: sites, startedAt: now, at: now) }
                    if index < failing, recovering { _ = machine.recovered(site: sites, failures: 1) }
                    if index >= failing || recovering { machine.responded(startedAt: now, at: now) }
                }
            }
        }

        mutating func verdict(attempts: Int = 4, left: Int = 3) -> ConfirmationMachine.Verdict {
            _ = machine.failed(site: 1, startedAt: now, at: now)
            return machine.verdict(attempts: attempts, freeAttemptsLeft: left, startedAt: now, at: now)
        }
    }

    @Test("a site's failure counts as final while other sites fail no more often than usual")
    func theUsualDeadSitesAreConfirmed() {
        var crawl = Crawl()
        #expect(crawl.verdict() == .confirmed)
        crawl.run(seconds: 300, failing: 1)
        #expect(crawl.verdict(attempts: 2) == .confirmed)
    }

    @Test("repeated failures of one site are not mistaken for a crawl-wide burst of failures")
    func oneSiteThatKeepsFailingIsNoCluster() {
        var crawl = Crawl()
        for _ in 0..<100 { #expect(crawl.verdict() == .confirmed) }
    }

    @Test(
        "retries during a crawl-wide burst of failures are spread over about 90 seconds", arguments: [0, 60])
    func freeAttemptsOutlastACluster(healthySeconds: Int) throws {
        var crawl = Crawl()
        crawl.run(seconds: healthySeconds, failing: 1)
        crawl.run(seconds: 5, failing: 10)
        var waitedMs = 0
        for left in [3, 2, 1] {
            guard case .retry(let afterMs) = crawl.verdict(left: left) else {
                Issue.record("a failure in a cluster is final")
                return
            }
            waitedMs += afterMs
            if left > 1 { crawl.run(seconds: afterMs / 1_000, failing: 10) }
        }
        #expect((80_000...95_000).contains(waitedMs))
    }

    @Test("a site's failure counts as final again once a crawl-wide burst of failures has ended")
    func failuresAfterAClusterAreConfirmedAgain() {
        var crawl = Crawl()
        crawl.run(seconds: 60, failing: 1)
        crawl.run(seconds: 30, failing: 10)
        crawl.run(seconds: 30, failing: 1)
        #expect(crawl.verdict() == .confirmed)
    }

    @Test("a site's failure counts as final if most sites have been failing since the crawl began")
    func aListOfDeadSitesWaitsOnlyOnce() {
        var crawl = Crawl()
        crawl.run(seconds: 100, failing: 18)
        #expect(crawl.verdict() == .confirmed)
    }

    @Test("a site is not blamed for a failure while the crawl-wide failure rate stays unusually high")
    func aRiseThatDoesNotEndIsUnconfirmed() {
        var crawl = Crawl()
        crawl.run(seconds: 60, failing: 1)
        crawl.run(seconds: 200, failing: 10)
        #expect(crawl.verdict() == .unconfirmed)
    }

    @Test("a failing site gets an extra attempt while other failed sites are recovering")
    func aFlakyPathTakesMoreAttempts() {
        var crawl = Crawl()
        crawl.run(seconds: 20, failing: 1, recovering: true)
        #expect(crawl.verdict(attempts: 2) == .retry(afterMs: 5_000))
        #expect(crawl.verdict(attempts: 2, left: 0) == .unconfirmed)
        #expect(crawl.verdict(attempts: 3) == .confirmed)
        crawl.run(seconds: 180, failing: 0)
        #expect(crawl.verdict(attempts: 2) == .confirmed)
    }
}

// Tests the circuit breakers of modules, and the run limits of accounts.
import MocraEngine
import Testing

@testable import MocraNode

@Suite("Module breakers and account limits")
struct RunBreakerTests {
    private static func at(_ ms: Int64) -> WallClockInstant { WallClockInstant(milliseconds: 1_000_000 + ms) }

    private func record(_ id: String, _ module: String = "titles", account: String = "") -> RunRecord {
        var record = RunRecord(id: id, modules: [module], origin: .api, createdAt: Self.at(0))
        record.account = account
        return record
    }

    @Test("repeated failed runs open a module's circuit breaker until a probe run succeeds")
    func breaker() {
        var limits = RunTableLimits()
        limits.breaker = .init(failuresMax: 2, windowMs: 1_000, openMs: 5_000, probesMax: 1)
        var table = RunTableMachine(limits)
        func fail(_ id: String, at ms: Int64) {
            _ = table.admit(record(id))
            #expect(table.next(at: Self.at(ms))?.id == id)
            table.ended(id, .failed("it is broken"), nil, isStopping: false, at: Self.at(ms))
        }
        fail("1", at: 0)
        // The first failure has left the breaker's window by now.
        fail("2", at: 1_500)
        fail("3", at: 1_600)
        _ = table.admit(record("4"))
        _ = table.admit(record("5"))
        _ = table.admit(record("6", "others"))
        #expect(table.next(at: Self.at(1_700))?.id == "6", "others are not held up")
        #expect(table.next(at: Self.at(6_599)) == nil)
        #expect(table.wakesAt(after: Self.at(1_700)) == Self.at(6_600))
        #expect(table.next(at: Self.at(6_600))?.id == "4")
        #expect(table.next(at: Self.at(6_600)) == nil, "one tries")
        table.ended("4", .failed("still"), nil, isStopping: false, at: Self.at(6_700))
        #expect(table.next(at: Self.at(11_699)) == nil)
        #expect(table.next(at: Self.at(11_700))?.id == "5")
        table.ended("5", .outcome(.completed), nil, isStopping: false, at: Self.at(11_800))
        #expect(table.breakers["titles"]?.state(at: Self.at(11_800)) == .closed)
        #expect(table.failedCount == 4)
    }

    @Test("a module's circuit breaker lets other runs start if its probe run takes too long")
    func longProbe() {
        let settings = RunBreakerMachine.Settings(
            failuresMax: 1, windowMs: 1_000, openMs: 5_000, probesMax: 1)
        var breaker = RunBreakerMachine()
        breaker.ended("1", hasFailed: true, at: Self.at(0), settings)
        breaker.began("2", at: Self.at(5_000))
        #expect(!breaker.mayBegin(at: Self.at(5_999), settings))
        #expect(breaker.letsPassAt(after: Self.at(5_500), settings) == Self.at(6_000))
        #expect(breaker.mayBegin(at: Self.at(6_000), settings))
    }

    @Test("an account at its run limit does not hold up other accounts")
    func accounts() {
        var limits = RunTableLimits()
        var limit = AccountLimit(match: "free-*")
        limit.runsMax = 1
        limits.accounts = [limit]
        var table = RunTableMachine(limits)
        for (id, account) in [("1", "free-a"), ("2", "free-a"), ("3", "free-b")] {
            _ = table.admit(record(id, account: account))
        }
        #expect(table.next(at: Self.at(0))?.id == "1")
        #expect(table.next(at: Self.at(0))?.id == "3")
        #expect(table.next(at: Self.at(0)) == nil)
        table.ended("1", .outcome(.completed), nil, isStopping: false, at: Self.at(1))
        #expect(table.next(at: Self.at(1))?.id == "2")
    }
}

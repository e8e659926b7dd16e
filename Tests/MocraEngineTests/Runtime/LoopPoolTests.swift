import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The loops that runs share")
struct LoopPoolTests {
    private func settings(_ change: (inout FetchConfiguration) -> Void = { _ in }) -> LoopPool.Settings {
        var fetch = FetchConfiguration()
        fetch.receiveBuffers = 8
        change(&fetch)
        return LoopPool.Settings(fetch, loops: 1, parsers: 1)
    }

    @Test func runsShareIOLoopsOnlyIfTheirFetchSettingsAreEqual() async throws {
        let (pool, folder) = (LoopPool(), try TemporaryDirectory())
        let hosts = try folder.write("hosts", "127.0.0.1 a.test\n")
        func borrow(_ settings: LoopPool.Settings, alone: Bool = false) throws -> PooledDownloader {
            try pool.downloader(for: settings, isExclusive: alone)
        }
        let (first, second) = (try borrow(settings()), try borrow(settings()))
        #expect(first.parsers === second.parsers)
        var others = [
            try borrow(settings { $0.addressPolicy = .any }), try borrow(settings { $0.verifyTLS = false }),
            try borrow(settings(), alone: true), try borrow(settings { $0.hostsFile = hosts }),
        ]
        _ = try folder.write("hosts", "127.0.0.2 other.test\n")
        others.append(try borrow(settings { $0.hostsFile = hosts }))
        #expect(Set(([first] + others).map { ObjectIdentifier($0.parsers) }).count == 6)

        for downloader in others { await downloader.shutdown() }
        let reused = try borrow(settings(), alone: true)
        #expect(reused.parsers === others[2].parsers)
        await pool.retireAll()
        let fresh = try borrow(settings())
        #expect(fresh.parsers !== first.parsers)
        for downloader in [first, second, reused, fresh] { await downloader.shutdown() }
        await pool.retireAll()
        #expect(await pool.statistics().isEmpty)
    }

    @Test("a freed fetch slot goes to the waiting run that has the fewest fetches in flight")
    func aFreedFetchSlotGoesToTheRunWithTheFewestFetchesInFlight() {
        var machine = FetchShareMachine(capacity: 8)
        #expect((0..<9).count { _ in machine.start(1) } == 8)
        // The second run may take half of the reserve. The rest is for runs with nothing in flight.
        #expect(
            [2, 2, 2, 3, 3, 4, 5].map { machine.start($0) } == [true, true, false, true, false, true, false])
        for (run, ticket) in [(1, 10), (2, 11), (2, 12), (5, 13), (2, 14)] {
            machine.wait(run, ticket: ticket)
        }
        #expect([machine.cancel(2, ticket: 12), machine.cancel(2, ticket: 12)] == [true, false])
        #expect(
            [1, 3, 4, 5, 1, 1, 1, 1, 1].map { machine.end($0) } == [13, nil, nil, nil, nil, 11, 14, 10, nil])
    }

    @Test func aCancelledFetchStopsWaitingForASlotAndTheNextOneGetsIt() async {
        let limiter = FetchLimiter(FetchShareMachine(capacity: 1))
        #expect(await limiter.acquire(for: 1))
        // This fetch uses the slot reserved for a run with nothing in flight.
        #expect(await limiter.acquire(for: 4))
        let (cancelled, served) = (
            Task { await limiter.acquire(for: 2) }, Task { await limiter.acquire(for: 3) }
        )
        cancelled.cancel()
        #expect(await !cancelled.value)
        limiter.release(for: 1)
        #expect(await served.value)
    }
}

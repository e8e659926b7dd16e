// Tests that the persistent frontier queues each URL only once.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Frontier: seen-set of a kept run")
struct FrontierStoreTests {
    private let store = MemoryStore()

    private func frontier(maxDepth: Int? = nil) throws -> FrontierStore {
        let modules = [try CompiledModule(SiteModule(starts: []))]
        let opening = try RunOpening(store, modules, newRun: RunIdentifier(high: 1, low: 2))
        return FrontierStore(opening, maxDepth: maxDepth)
    }

    private func candidate(_ number: Int, depth: Int = 1) throws -> FrontierStore.Candidate {
        let request = try Request("http://a.test/\(number)")
        return FrontierStore.Candidate(
            url: request.url, identity: request.identity(namespace: 0), depth: depth, priority: 0,
            payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: request.url))
    }

    @Test(arguments: [true, false])
    func `a URL found twice counts as a duplicate even before the first is written to the store`(
        isWritten: Bool
    ) throws {
        let frontier = try frontier()
        let found = try (0..<100).map { (candidate: try candidate($0), refusal: SkipReason?.none) }
        var batch = StoreBatch()
        for round in 0..<3 {
            let admission = try frontier.admit(found, parentLog: 1, &batch)
            #expect(admission.newCount == (round == 0 ? 100 : 0))
            guard isWritten else { continue }
            try store.write(batch, durably: true)
            batch.removeAll()
        }
        #expect(frontier.counts.ledger.queued == 100 && frontier.counts.ledger.duplicates == 200)
    }

    @Test func `finding a queued URL at a lower depth keeps its retry count and backoff`() throws {
        let frontier = try frontier(maxDepth: 9)
        var batch = StoreBatch()
        let queued = try #require(
            try frontier.admit([(try candidate(1, depth: 5), nil)], parentLog: 1, &batch).queued.first)
        let moment = WallClockInstant(milliseconds: 1_800_000_000_000)
        try frontier.update(queued.candidate, RequestTries(starts: 2, retries: 2), notBefore: moment, &batch)
        try store.write(batch, durably: true)
        batch.removeAll()
        let moved = try #require(
            try frontier.admit([(try candidate(1, depth: 2), nil)], parentLog: 3, &batch).queued.first)
        #expect(moved.isMoved && moved.candidate.depth == 2 && moved.key == queued.key)
        #expect(moved.tries.retries == 2 && moved.notBefore == moment)
        try store.write(batch, durably: true)
        let row = try #require(try frontier.queuedRow(queued.key))
        #expect(row.tries.starts == 2 && row.notBefore == moment && row.depth == 2)
    }

    @Test func `requests with one idempotency key are queued once, whatever their host or depth`() throws {
        let frontier = try frontier(maxDepth: 9)
        var batch = StoreBatch()
        for (host, depth) in [("a.test", 5), ("b.test", 2)] {
            var request = try Request("http://\(host)/")
            request.idempotencyKey = "one"
            let candidate = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: 0), depth: depth, priority: 0,
                payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0))
            _ = try frontier.admit([(candidate, nil)], parentLog: 1, &batch)
        }
        try store.write(batch, durably: true)
        #expect(try store.rows(.frontier).count == 1 && frontier.counts.ledger.queued == 1)
    }

    @Test func `requests that only name their step share a row, and others keep their details`() throws {
        let frontier = try frontier()
        var batch = StoreBatch()
        let found = try (0..<5).map { number -> FrontierStore.Found in
            var request = try Request("http://a.test/\(number)")
            if number == 3 { request.meta["before"] = "1" }
            request.node = SitePage.key
            if number == 4 { request.meta["after"] = "1" }
            let seed = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: 0), depth: 0, priority: 0,
                payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0))
            return (seed, nil)
        }
        let queued = try frontier.admit(found, parentLog: 0, &batch).queued
        try store.write(batch, durably: true)
        #expect(try store.rows(.frontier).count == 3)
        let rows = try queued.map { try #require(try frontier.queuedRow($0.key)) }
        #expect(rows.map(\.request.url) == found.map(\.candidate.url) && rows.allSatisfy { $0.parent == nil })
        #expect(rows.map(\.request.meta) == [[:], [:], [:], ["before": "1"], ["after": "1"]])
    }

    /// The URL's latest state in the batch decides, not its earlier state.
    @Test func `a URL that is completed and found again in one write batch is not queued again`() throws {
        let frontier = try frontier()
        var batch = StoreBatch()
        let admission = try frontier.admit([(try candidate(1), nil)], parentLog: 1, &batch)
        let queued = try #require(admission.queued.first?.candidate)
        let place = try #require(queued.payload.place)
        let request = queued.payload.request
        try frontier.settle(request, at: place, identity: queued.identity, depth: 1, .done, log: 1, &batch)
        for number in 2..<20 {
            _ = try frontier.admit([(try candidate(number), nil)], parentLog: 1, &batch)
        }
        #expect(try frontier.admit([(try candidate(1), nil)], parentLog: 1, &batch).newCount == 0)
        #expect(try frontier.seenRow(try #require(queued.identity), of: request)?.fate == .done)
    }
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct RunRebuildTests {
    private let store = MemoryStore()
    private let ledger: LedgerCounts
    private let queued: [QueuedURL]

    /// 40 URLs, of which 4 are out of scope, 6 done and 30 queued.
    init() async throws {
        let modules = [try CompiledModule(SiteModule(starts: []))]
        let opening = try RunOpening(store, modules, newRun: RunIdentifier(high: 1, low: 2))
        let frontier = FrontierStore(opening, maxDepth: nil)
        let writer = StoreWriter(store, syncMode: .async)
        try await opening.prepare(writer, frontier, modules, startsAgain: false)
        await writer.stop()
        let found = try (0..<40).map { number in
            let request = try Request("http://h\(number % 2).test/\(number)")
            let pending = PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: nil)
            let candidate = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: 0), depth: 0, priority: 0,
                payload: pending)
            return (candidate: candidate, refusal: number < 4 ? SkipReason.scope : nil)
        }
        var batch = StoreBatch()
        let admitted = try frontier.admit(found, parentLog: 0, &batch).queued
        for page in admitted.prefix(6).map(\.candidate) {
            let place = try #require(page.payload.place)
            try frontier.settle(
                page.payload.request, at: place, identity: page.identity, depth: 0, .done, log: 7, &batch)
        }
        frontier.count(RunCounters(), &batch)
        try store.write(batch, durably: false)
        (ledger, queued) = (frontier.counts.ledger, Array(admitted.dropFirst(6)))
    }

    private func change(_ body: (inout StoreBatch) throws -> Void) throws {
        var batch = StoreBatch()
        try body(&batch)
        try store.write(batch, durably: false)
    }

    @Test func `rebuilding an undamaged run's stored state changes nothing`() throws {
        let rebuild = try RunRebuild(store)
        #expect(rebuild.oldLedger == ledger && rebuild.ledger == ledger && ledger.queued == 30)
        #expect(rebuild.repairedSeenRows == 0 && rebuild.lostURLs == 0)
    }

    @Test func `rebuilding a run's state recounts its URLs if the stored counters are unreadable`() throws {
        try change { $0.put(.meta, StoredCounts.key, [9]) }
        let rebuild = try RunRebuild(store)
        #expect(rebuild.oldLedger == nil && rebuild.ledger == ledger)
        let counts = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0)).counts
        #expect(counts.ledger == ledger && counts.skips == [.scope: 4] && counts.logSequence == 7)
        #expect(queued.allSatisfy { $0.key.sequence < counts.frontierSequence })
    }

    @Test func `rebuilding a run's state restores missing deduplication records of queued URLs`() throws {
        try change { $0.deleteRange(.seen, from: [], below: [UInt8](repeating: 0xFF, count: 25)) }
        let rebuild = try RunRebuild(store)
        #expect(rebuild.repairedSeenRows == 30 && rebuild.ledger == ledger)
        #expect(try RunRebuild(store).repairedSeenRows == 0)
    }

    @Test func `rebuilding a run's state reports a queued URL that is missing from the frontier`() throws {
        var table = FrontierTable(store, .sharded)
        try change { try table.set(queued[3].key, nil, &$0) }
        let rebuild = try RunRebuild(store)
        #expect(rebuild.lostURLs == 1 && rebuild.ledger.queued == 29 && rebuild.ledger.isBalanced)
    }
}

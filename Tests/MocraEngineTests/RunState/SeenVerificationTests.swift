import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SeenVerificationTests {
    /// Stores a run with a host that has outgrown its log, and a host whose only URL is out of scope.
    private func fill(_ store: any Store, _ layout: SeenLayout) async throws {
        let modules = [try CompiledModule(SiteModule(starts: []))]
        let opening = try RunOpening(
            store, modules, newRun: RunIdentifier(high: 1, low: 2), seenLayout: layout)
        let frontier = FrontierStore(opening, maxDepth: nil)
        let writer = StoreWriter(store, syncMode: .async)
        try await opening.prepare(writer, frontier, modules, startsAgain: false)
        await writer.stop()
        var batch = StoreBatch()
        for number in 0...800 {
            let request = try Request(number == 0 ? "http://else.test/" : "http://large.test/\(number)")
            let candidate = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: 0), depth: 1, priority: 0,
                payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: nil))
            _ = try frontier.admit([(candidate, number == 0 ? .scope : nil)], parentLog: 0, &batch)
            frontier.flush(&batch)
            guard number >= 799 else { continue }
            frontier.count(RunCounters(), &batch)
            frontier.seen.bytesMax = 0
            for _ in 0..<2 where number == 800 { try frontier.seen.trim(&batch) }
            try store.write(batch, durably: false)
            batch.removeAll()
            frontier.seen.dropLogs()
        }
    }

    @Test(arguments: [
        (SeenLayout.rows, "URL"), (.logs, "URL"), (.indexed, "index"), (.indexed, "log"), (.indexed, "head"),
        (.indexed, "host"),
    ])
    func `verify notices a missing row of the seen set, and rebuild repairs it`(
        layout: SeenLayout, lost: String
    )
        async throws
    {
        let directory = try TemporaryDirectory()
        let state = directory.file("state")
        let store = try RunDirectory(state).openForWriting(in: nil)
        try await fill(store, layout)
        #expect(try StoredRun.verify(state).faults == [])
        let large = LogRow.key(KeyLayout.sharded.hostKey("large.test"))
        let key = try store.rows(.seen).map(\.key).first { key in
            guard key.starts(with: large) else { return lost == "host" }
            let kinds = [24: "URL", 17: "index", 20: key.suffix(4) == [0, 0, 0, 0] ? "head" : "log"]
            return kinds[key.count] == lost
        }
        var batch = StoreBatch()
        batch.delete(.seen, try #require(key))
        try store.write(batch, durably: true)
        #expect(try StoredRun.verify(state).faults.first?.table == .seen)
        let rebuild = try RunRebuild(store)
        #expect(rebuild.ledger.queued == 800 && rebuild.lostURLs == 0)
        #expect(rebuild.repairedSeenRows == (["URL", "log"].contains(lost) ? 1 : 0))
        #expect(try StoredRun.verify(state).faults == [])
        store.close()
    }
}

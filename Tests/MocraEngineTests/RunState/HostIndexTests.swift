import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraStore

struct HostIndexTests {
    private var store: any Store = MemoryStore()
    private let hosts = (0..<12).map { "h\($0).test" }

    /// Opens the run as a new process does, which builds the index if necessary.
    private func open(weights: DomainWeights? = nil) async throws -> FrontierStore {
        let opening = try opening()
        let frontier = FrontierStore(opening, maxDepth: nil)
        let writer = StoreWriter(store, syncMode: .async)
        try await IndexBuilder(
            frontier: frontier, writer: writer, progress: StartProgress(nil), sliceCount: 2
        )
        .open(opening.index, weights)
        try await opening.prepare(writer, frontier, try modules(), startsAgain: false)
        await writer.stop()
        return frontier
    }

    private func modules() throws -> [CompiledModule] { [try CompiledModule(SiteModule(starts: []))] }

    private func opening() throws -> RunOpening {
        try RunOpening(store, try modules(), newRun: RunIdentifier(high: 1, low: 2))
    }

    private func commit(_ frontier: FrontierStore, _ change: (inout StoreBatch) throws -> Void) throws {
        var batch = StoreBatch()
        try change(&batch)
        frontier.count(RunCounters(), &batch)
        try store.write(batch, durably: false)
    }

    private func queue(_ pages: Range<Int>, on hosts: [String], _ frontier: FrontierStore) throws {
        for host in hosts {
            let found = try pages.map { number in
                let request = try Request("http://\(host)/\(number)")
                let candidate = FrontierStore.Candidate(
                    url: request.url, identity: request.identity(namespace: 0), depth: 1, priority: 0,
                    payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: nil))
                return FrontierStore.Found(candidate, nil)
            }
            try commit(frontier) { _ = try frontier.admit(found, parentLog: 0, &$0) }
        }
    }

    private func take(_ count: Int, _ frontier: FrontierStore) throws -> [String] {
        let index = try #require(frontier.index)
        return try index.take(count) { _ in true }.hosts.compactMap { try index.queue(of: $0)?.name }
    }

    @Test func `a host that is put back waits behind the others, and a paused one comes last`() async throws {
        let frontier = try await open()
        try queue(0..<1, on: hosts, frontier)
        #expect(try take(3, frontier) == Array(hosts[..<3]))
        try commit(frontier) { _ in
            try frontier.index?.putBack(.init(host: frontier.layout.hostKey("h0.test"), pauseMs: 600_000))
            try frontier.index?.putBack(.init(host: frontier.layout.hostKey("h1.test")))
        }
        #expect(try take(99, frontier) == Array(hosts[3...]) + ["h1.test", "h0.test"])
        #expect(try take(99, frontier).isEmpty)
        #expect(try take(99, await open()).count == hosts.count)
    }

    @Test func `a host with votes and no page yet still comes first after a restart`() async throws {
        let frontier = try await open(weights: DomainWeights(ranks: nil, isOpen: true))
        try queue(0..<1, on: hosts, frontier)
        let votes = (1...UInt64(20)).map { Vote(host: "h9.test", voter: $0 << 32) }
        try commit(frontier) { _ in try frontier.receive(votes) }
        let resumed = try await open(weights: DomainWeights(ranks: nil, isOpen: true))
        #expect(try take(2, resumed) == ["h9.test", "h0.test"])
    }

    @Test func `a held host keeps its queue, which counts as filtered until its release`() async throws {
        var frontier = try await open()
        let key = frontier.layout.hostKey("h0.test")
        try queue(0..<5, on: hosts, frontier)
        try commit(frontier) { _ in try frontier.index?.hold(key, for: .blocked, rules: 1) }
        try queue(5..<7, on: ["h0.test"], frontier)

        frontier = try await open()
        try FrontierReader(frontier).checkRowCount(62)
        #expect(frontier.reportedCounts.skips[.withdrawn] == 7 && frontier.reportedCounts.ledger.isBalanced)
        #expect(try take(99, frontier) == Array(hosts[1...]))
        try commit(frontier) { _ in try frontier.index?.release(key) }
        #expect(try take(99, frontier) == ["h0.test"])
        #expect(frontier.reportedCounts.ledger.queued == 62)
    }

    @Test func `an index is built again after the queue has changed without it`() async throws {
        var frontier = try await open()
        try queue(0..<5, on: hosts, frontier)
        #expect(try opening().index.isCurrent)
        frontier.index = nil
        try queue(0..<450, on: ["new.test"], frontier)
        #expect(try !opening().index.isCurrent)

        frontier = try await open()
        #expect(try opening().index.isCurrent)
        #expect(try Set(take(99, frontier)) == Set(hosts + ["new.test"]))
        #expect(try frontier.index?.queue(of: frontier.layout.hostKey("new.test"))?.count == 450)
    }

    @Test mutating func `a node reads an index that a running crawl changes, but no stale one`() async throws
    {
        let folder = try TemporaryDirectory(prefix: "mocra-index")
        defer { withExtendedLifetime(folder) {} }
        let shared = try SharedStore(dataDirectory: folder.path)
        store = try RunDirectory(of: "run", in: folder.path).openForWriting(in: shared)
        let frontier = try await open()
        try queue(0..<5, on: hosts, frontier)
        let earlier = try opening()
        #expect(earlier.index.isReadable)

        try queue(5..<6, on: hosts, frontier)
        let overtaken = try IndexState(store, earlier.counts, earlier.absent)
        #expect(overtaken.isReadable)

        frontier.index = nil
        try queue(6..<7, on: hosts, frontier)
        let stale = try opening().index
        #expect(!stale.isReadable)
        store.close()
        await shared.close()
    }
}

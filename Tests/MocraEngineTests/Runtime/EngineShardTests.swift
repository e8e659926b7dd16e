import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: partitions and shards", .timeLimit(.minutes(10)))
struct EngineShardTests {
    private static let (hosts, pages) = (6, 15)

    private let directory: TemporaryDirectory
    private let site = FakeSite()
    private var urls: [String] = []

    private var state: String { directory.file("state") }
    private var file: String { directory.file("one.shard") }
    private let shard = RunShards.shard(ofHost: "h3.test")

    /// Every page links to pages of two other hosts, and to its own host's next page.
    init() throws {
        directory = try TemporaryDirectory()
        for host in 0..<Self.hosts {
            for page in 0..<Self.pages {
                let links = [0, 1, 3].map {
                    "http://h\((host + $0) % Self.hosts).test/\((page + 1 + $0) % Self.pages)"
                }
                urls.append("http://h\(host).test/\(page)")
                site.set("http://h\(host).test/\(page)", .page(links + ["http://else.invalid/\(page)"]))
            }
        }
    }

    private func crawl(lanes: Int, maxPages: Int? = nil, store: (any Store)? = nil) async throws -> RunSummary
    {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.maxPages = maxPages
                guard store == nil else { return }
                $0.channel.backend = .rocksdb
                $0.node.dataDirectory = state
            })
        try engine.register(
            SiteModule(starts: [try WebURL(urls[0])], allowedHosts: [try HostPattern("*.test")]))
        try engine.add(JSONLinesSink(path: directory.file("items.jsonl")))
        return try await engine.run(
            RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: store)
    }

    private func expectExact(_ summary: RunSummary) throws {
        let lines = try String(contentsOfFile: directory.file("items.jsonl"), encoding: .utf8)
        let found = try lines.split(separator: "\n").map {
            try JSONDecoder().decode(Item.self, from: Data($0.utf8)).url
        }
        #expect(found.sorted() == urls.sorted())
        #expect(summary.outcome == .completed && summary.items == urls.count)
        #expect(summary.ledger.done == urls.count && summary.skips == [.scope: Self.pages])
        #expect(summary.ledger.isBalanced && summary.ledger.queued == 0)
    }

    private struct Item: Decodable { var url: String }

    private func change<Value>(_ body: (RunShards) throws(StoreError) -> Value) throws -> Value {
        try RunShards.with(state, changing: true, body)
    }

    private func refusal(_ body: (RunShards) throws(StoreError) -> RunShards.Summary) -> String {
        #expect(throws: StoreError.self) { try change(body) }?.description ?? ""
    }

    @Test func `a crash while links move between store partitions loses and repeats no page`() async throws {
        let store = MemoryStore()
        var crashesInTransit = 0
        for start in 0..<200 {
            do {
                let lanes = [3, 2, 8][start % 3]
                try expectExact(try await crawl(lanes: lanes, store: CrashingStore(store, atDelivery: 4)))
                #expect(crashesInTransit >= 2)
                return
            } catch EngineError.store {
                if try !store.rows(.queue).isEmpty { crashesInTransit += 1 }
            }
        }
        Issue.record("the crawl did not complete")
    }

    @Test
    func `a crawl fetches each page once after a shard is exported, dropped and imported midway`()
        async throws
    {
        #expect(try await crawl(lanes: 2, maxPages: 25).outcome == .limited(.maxPages))
        let exported = try change { shards throws(StoreError) in try shards.export(shard, to: file) }
        #expect(exported.seen > 0)
        #expect(try change { shards throws(StoreError) in try shards.drop(exportedTo: file) } == exported)
        #expect(try StoredRun.verify(state).isWhole)
        let visits = { site.visits.count { $0.url.contains("h3.test") } }
        let (before, allBefore) = (visits(), site.visits.count)

        for lanes in [3, 1] {
            let partial = try await crawl(lanes: lanes)
            #expect(partial.outcome == .suspended && partial.ledger.queued == exported.queued)
            #expect(partial.warnings.first { $0.code == "shard_absent" }?.subject == "\(shard)")
        }
        #expect(visits() == before && site.visits.count > allBefore)
        #expect(try StoredRun.verify(state).isWhole)

        #expect(try change { shards throws(StoreError) in try shards.import(from: file) } == exported)
        try expectExact(try await crawl(lanes: 2))
        #expect(site.visits.count == urls.count)
        #expect(try StoredRun.verify(state).isWhole)
    }

    @Test
    func `a stale, damaged or mismatched shard export is refused, and the crawl is unaffected`() async throws
    {
        let stale = directory.file("stale.shard")
        _ = try await crawl(lanes: 2, maxPages: 1)
        let unused = RunShards.shard(ofHost: "typo.test")
        #expect(
            refusal { shards throws(StoreError) in try shards.export(unused, to: file) }.contains("no URLs"))
        #expect(refusal { shards throws(StoreError) in try shards.import(from: state) }.contains("regular"))
        _ = try change { shards throws(StoreError) in try shards.export(shard, to: stale) }
        _ = try await crawl(lanes: 2, maxPages: 80)
        #expect(
            refusal { shards throws(StoreError) in try shards.drop(exportedTo: stale) }.contains("changed"))
        #expect(refusal { shards throws(StoreError) in try shards.import(from: stale) }.contains("already"))
        #expect(
            refusal { shards throws(StoreError) in try shards.export(shard, to: stale) }.contains("exists"))
        _ = try change { shards throws(StoreError) in try shards.export(shard, to: file) }
        _ = try change { shards throws(StoreError) in try shards.drop(exportedTo: file) }
        #expect(refusal { shards throws(StoreError) in try shards.import(from: stale) }.contains("another"))

        let whole = try readBytes(file)
        var random = RandomSource(seed: 1)
        for round in 0..<200 {
            let at = round < 80 ? round / 2 : Int(random.next() % UInt64(whole.count))
            var bytes = round % 2 == 0 ? whole : Array(whole.prefix(at))
            if round % 2 == 0 { bytes[at] ^= 1 << UInt8(random.next() % 8) }
            try Data(bytes).write(to: URL(fileURLWithPath: stale))
            #expect(throws: StoreError.self) { try ShardFile(stale) }
        }
        _ = try change { shards throws(StoreError) in try shards.import(from: file) }
        try expectExact(try await crawl(lanes: 2))
    }

    @Test func `a crawl refuses to resume until an interrupted shard import is repeated`() async throws {
        let store = MemoryStore()
        _ = try await crawl(lanes: 2, maxPages: 40, store: Reopened(store))
        _ = try RunShards(store).export(shard, to: file)
        _ = try RunShards(store).drop(exportedTo: file)
        // The state after the first batch of a large import.
        var entry = try #require(try AbsentShards(store).entries[shard])
        entry.isImporting = true
        var batch = StoreBatch()
        try ShardFile(file).forEachRow { table, key, value in
            if table == .seen { batch.put(table, key, value) }
        }
        batch.put(.meta, AbsentShards.key(shard), entry.bytes)
        try store.write(batch, durably: false)
        let error = await #expect(throws: EngineError.self) {
            try await crawl(lanes: 2, store: Reopened(store))
        }
        #expect(error?.description.contains("import of shard \(shard) was interrupted") == true)
        _ = try RunShards(store).import(from: file)
        try expectExact(try await crawl(lanes: 2, store: Reopened(store)))
    }
}

/// Refuses the Nth batch that applies a transfer, and every batch after it.
private final class CrashingStore: StoreWrapper {
    let inner: any Store
    private let deliveriesLeft: PlainLock<Int>

    init(_ store: MemoryStore, atDelivery count: Int) {
        (inner, deliveriesLeft) = (store, PlainLock(count))
    }

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        var delivers = false
        batch.forEach { kind, table, _, _ in delivers = delivers || kind == .delete && table == .queue }
        let isWritten = deliveriesLeft.withLock { left in
            if delivers { left -= 1 }
            return left > 0 && (try? inner.write(batch, durably: durably)) != nil
        }
        guard isWritten else { throw .io(path: path, reason: "crashed") }
    }
}

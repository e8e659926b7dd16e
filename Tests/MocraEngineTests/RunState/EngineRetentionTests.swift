// Tests the retention of crawl log rows and dead letters.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: retention", .timeLimit(.minutes(10)))
struct EngineRetentionTests {
    private func frontier(_ store: any Store) throws -> FrontierStore {
        let modules = [try CompiledModule(SiteModule(starts: []))]
        let opening = try RunOpening(store, modules, newRun: RunIdentifier(high: 1, low: 2))
        return FrontierStore(opening, maxDepth: nil)
    }

    private func rows(_ store: any Store) throws -> [UInt64] {
        var rows: [UInt64] = []
        try store.scan(.log, from: [], below: nil, reversed: false) { key, _ in
            var reader = RowReader(key)
            // A key that is too short is missing from the list.
            if let sequence = try? reader.sortable64() { rows.append(sequence) }
            return true
        }
        return rows
    }

    @Test func `old crawl log rows are deleted in small batches, across a restart`() throws {
        let store = MemoryStore()
        var batch = StoreBatch()
        for sequence in 1...1_200 as ClosedRange<UInt64> {
            let row = LogRow(
                end: .done, at: WallClockInstant(milliseconds: Int64(sequence) * 10), node: 0,
                url: "http://a/")
            var writer = RowWriter()
            row.write(to: &writer)
            batch.put(.log, LogRow.key(sequence), writer.bytes)
        }
        try store.write(batch, durably: true)
        var left: [Int] = []
        var frontier = try frontier(store)
        // The row dated exactly at the cutoff is kept.
        let moment = WallClockInstant(milliseconds: 11_000)
        var hasMore = true
        while hasMore {
            var batch = StoreBatch()
            hasMore = try frontier.crawlLog.cut(before: moment, &batch)
            try store.write(batch, durably: true)
            left.append(try rows(store).count)
            if left.count == 1 { frontier = try self.frontier(store) }
        }
        #expect(left == [700, 200, 101])
        #expect(try rows(store) == Array(1_100...1_200))
        #expect(
            try frontier.crawlLog.readCut().count == 1_099 && frontier.crawlLog.readCut().through == 1_099)
        var nothing = StoreBatch()
        #expect(try !frontier.crawlLog.cut(before: moment, &nothing) && nothing.isEmpty)
    }

    @Test func `a crawl log row dated in the future does not block the deletion of expired rows`() throws {
        let store = MemoryStore()
        var batch = StoreBatch()
        for (index, at) in [10, 9_000_000, 20, 30, 500].enumerated() {
            let row = LogRow(
                end: .done, at: WallClockInstant(milliseconds: Int64(at)), node: 0, url: "http://a/")
            var writer = RowWriter()
            row.write(to: &writer)
            batch.put(.log, LogRow.key(UInt64(index + 1)), writer.bytes)
        }
        try store.write(batch, durably: true)
        var cut = StoreBatch()
        _ = try frontier(store).crawlLog.cut(
            before: WallClockInstant(milliseconds: 100), latest: WallClockInstant(milliseconds: 1_000), &cut)
        try store.write(cut, durably: true)
        #expect(try rows(store) == [5])
        // A clock that is behind drops nothing.
        var nothing = StoreBatch()
        _ = try frontier(store).crawlLog.cut(
            before: WallClockInstant(milliseconds: 1), latest: WallClockInstant(milliseconds: 2), &nothing)
        #expect(nothing.isEmpty)
    }

    @Test func `old dead letters are deleted only if a retention time is set`() async throws {
        let store = MemoryStore()
        let site = FakeSite(["http://a.test/": .page(["/1"]), "http://a.test/1": .status(503)])
        @Sendable func run(keptMs: Int?) async throws -> Int {
            let engine = try Engine(
                configuration: quickConfiguration {
                    $0.politeness.robots = .ignore
                    $0.crawler.requestMaxRetries = 0
                    $0.store.deadLettersKeptMs = keptMs
                })
            try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
            #expect(summary.ledger.dead == 1)
            return try DeadLetterStore(store).list(DeadLetter.Filter()).count
        }
        #expect(try await run(keptMs: nil) == 1)
        let begun = WallClockInstant.now().milliseconds
        #expect(try await eventually { WallClockInstant.now().milliseconds > begun + 1_100 })
        #expect(try await run(keptMs: nil) == 1)
        // The run may end before the cleanup does, so the test repeats it.
        #expect(try await eventually { try await run(keptMs: 1_000) == 0 })
    }

    @Test
    func `mocra why says when a URL's log record has expired, and the URL is not fetched again`() async throws
    {
        let directory = try TemporaryDirectory()
        let site = FakeSite(["http://a.test/": .page(["/1"]), "http://a.test/1": .page(["/"])])
        func run(keptMs: Int?) async throws -> URLHistory? {
            let engine = try Engine(
                configuration: quickConfiguration {
                    $0.politeness.robots = .ignore
                    $0.channel.backend = .rocksdb
                    $0.node.dataDirectory = directory.path
                    $0.store.crawlLogKeptMs = keptMs
                })
            try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
            try engine.add(KeepingSink())
            let summary = try await engine.run(
                RunOptions(startsAgain: true), downloader: FakeDownloader(site))
            #expect(summary.outcome == .completed && summary.ledger.done == 2)
            let kept = try StoredRun(reading: directory.path)
            let history = try kept.history(of: try WebURL("http://a.test/1")).first
            await kept.close()
            return history
        }
        let before = try await run(keptMs: 1_000)
        #expect(before?.fetches.count == 1 && before?.rowsDropped == nil)
        let fetchedAt = try #require(before?.fetches.first?.at.milliseconds)
        #expect(try await eventually { WallClockInstant.now().milliseconds > fetchedAt + 1_100 })
        #expect(try await run(keptMs: nil)?.fetches.count == 1, "kept for ever")
        let after = try #require(try await run(keptMs: 1_000))
        #expect(after.fate == .done && after.fetches.isEmpty && after.rowsDropped == 2)
        #expect(after.text().contains("store.retention.crawl_log"))
        #expect(site.visits.count == 2)
        #expect(try StoredRun.verify(directory.path).isWhole)
    }
}

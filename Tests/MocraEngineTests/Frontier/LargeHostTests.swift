import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct LargeHostTests {
    private func identity(_ number: UInt64) -> URLFingerprint { URLFingerprint(Array("\(number)".utf8).span) }

    @Test func `a log's index finds each URL's latest entry through merges and splits`() throws {
        let store = MemoryStore()
        let rows = SealedRows(store, bytesMax: 20_000)
        var index = LogIndex(host: 1, seed: 3)
        index.runEntriesMax = 1_500
        var (batch, random, scratch) = (StoreBatch(), RandomSource(seed: 1), RowWriter())
        var latest: [UInt64: Int] = [:]
        var entries: [UInt64] = []
        for number in UInt32(0)..<400 {
            var (log, value) = (HostLog(), RowWriter())
            for _ in 0..<30 {
                let url = random.next() % 20_000
                latest[url] = Int(number)
                log.record(identity(url), SeenRow(fate: .done, depth: Int(number), parentLog: 0), &scratch)
                entries.append(index.entry(identity(url), row: number))
            }
            log.closeGroups(in: 0..<log.byteCount, writingTo: &value)
            rows.put(.init(host: 1, kind: .log, number: number), value.bytes, &batch)
            if number % 10 == 9 {
                try index.seal(exchange(&entries, with: []), below: number + 1, rows, &batch)
            }
            guard number % 70 == 0 else { continue }
            try store.write(batch, durably: false)
            batch.removeAll()
        }
        let bytes = index.bytes
        index = unsafe try LogIndex(host: 1, bytes.span.bytes)
        #expect(index.runs.contains { $0.depth == 2 })
        #expect(try (0..<4_000).allSatisfy { try index.find(identity($0), rows)?.depth == latest[$0] })
    }

    @Test func `a URL whose hash is in the index is new unless its whole fingerprint is in the log`() throws {
        let rows = SealedRows(MemoryStore(), bytesMax: 0)
        var (index, log, batch) = (LogIndex(host: 1, seed: 3), HostLog(), StoreBatch())
        var (scratch, value) = (RowWriter(), RowWriter())
        log.record(identity(1), SeenRow(fate: .done, depth: 0, parentLog: 0), &scratch)
        log.closeGroups(in: 0..<log.byteCount, writingTo: &value)
        rows.put(.init(host: 1, kind: .log, number: 0), value.bytes, &batch)
        try index.seal([1, 2].map { index.entry(identity($0), row: 0) }, below: 1, rows, &batch)
        #expect(try index.find(identity(1), rows) != nil && index.find(identity(2), rows) == nil)
    }

    @Test func `damaged rows of waiting links, small hosts and indexes give errors and never a crash`() throws
    {
        let url = try WebURL("http://a.test/page")
        let template = FrontierRow(
            node: 0, identity: identity(0), depth: 2, priority: 0, request: Request(url), parent: url)
        var draft = WaitingLinks.Draft(for: nil, .init(voter: 1, domain: 2), template: template)
        for number in UInt64(0)..<3 {
            draft.add(url, identity(number), host: 1, refusal: number == 1 ? .scope : nil)
        }
        let value = draft.value(parentLog: 300)
        let waiting = try #require(unsafe try WaitingLinks(value.span.bytes))
        var (small, row) = (SmallHost(key: 1, name: "a.test", domain: "a.test"), RowWriter())
        small.standing = DomainStanding()
        waiting.write(waiting.links[0], to: &row)
        small.append(waiting.head, keyDepth: 2, row: row.bytes)
        #expect(try small.row(at: 0).parentLog == 300 && small.row(at: 0).parent == url)
        var (index, batch) = (LogIndex(host: 1, seed: 3), StoreBatch())
        let rows = SealedRows(MemoryStore(), bytesMax: 0)
        try index.seal((0..<900).map { index.entry(identity($0), row: 0) }, below: 1, rows, &batch)

        var (random, refused) = (RandomSource(seed: 9), 0)
        for round in 0..<4_500 {
            var bytes = Array(
                [value, small.bytes, index.bytes][round % 3].dropLast(Int(random.next() % 8 / 7)))
            for _ in 0..<2 { bytes[Int(random.next() % UInt64(bytes.count))] = UInt8(random.next() % 256) }
            do {
                var loaded = HostLogRows.Loaded()
                if round % 3 == 0 {
                    _ = unsafe try TransferRow(bytes.span.bytes)
                } else {
                    unsafe try loaded.add(bytes.span.bytes, number: 0, host: 1)
                }
                _ = try loaded.small?.row(at: 0)
                _ = try loaded.index?.find(identity(5), rows)
            } catch {
                refused += 1
            }
        }
        #expect(refused > 1_000 && refused < 4_400)
    }
}

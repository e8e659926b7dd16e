import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct FrontierTableTests {
    private static let start = FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)

    private func row(_ number: UInt64, host: UInt64, page: Int) throws -> FrontierRow {
        var request = try Request("http://h\(host).test/\(number % 7)/\(number)")
        if number % 23 == 0 { request.meta = ["n": "\(number)"] }
        return FrontierRow(
            node: 1, identity: request.identity(namespace: 0), depth: page % 3, priority: 0, request: request,
            parent: try WebURL("http://parent.test/\(page)"), parentLog: UInt64(page))
    }

    private func bytes(_ row: FrontierRow) -> [UInt8] {
        var writer = RowWriter()
        row.write(to: &writer)
        return writer.bytes
    }

    private func scan(_ table: FrontierTable, from start: FrontierKey) throws -> [(FrontierKey, [UInt8])] {
        var rows: [(FrontierKey, [UInt8])] = []
        try table.scan(from: start) { key, value in
            rows.append((key, unsafe value.withUnsafeBytes { unsafe Array($0) }))
            return true
        }
        return rows
    }

    @Test(arguments: [KeyLayout.flat, .sharded], TestSize.first(1, of: [UInt64(1), 2, 3]))
    func `under random operations, the stored frontier matches a map with one row per URL`(
        layout: KeyLayout, seed: UInt64
    ) throws {
        let store = MemoryStore()
        var (table, batch, random) = (
            FrontierTable(store, layout, omitsFingerprints: true), StoreBatch(), RandomSource(seed: seed)
        )
        var model: [FrontierKey: FrontierRow] = [:]
        var keys: [FrontierKey] = []
        for page in 0..<20 {
            var last: [UInt64: FrontierKey] = [:]
            for _ in 0..<random.next() % 90 {
                let host = random.next() % 8 == 0 ? random.next() % 4 : 0
                let row = try row(UInt64(keys.count), host: host, page: page)
                let candidate = FrontierStore.Candidate(
                    url: row.request.url, identity: row.identity, depth: row.depth, priority: 0,
                    payload: PendingRequest(
                        request: row.request, moduleIndex: 0, nodeIndex: 0, parent: row.parent))
                let key =
                    table.join(
                        candidate, parentLog: row.parentLog, host: host, { UInt64(keys.count + 1) }, &batch)
                    ?? table.add(
                        row, like: candidate, host: host, depth: row.depth, number: UInt64(keys.count + 1),
                        &batch)
                #expect(last.updateValue(key, forKey: host).map { $0 < key } ?? true)
                #expect(model.updateValue(row, forKey: key) == nil)
                keys.append(key)
            }
            table.flush(&batch)
            for _ in 0..<min(keys.count, 50) {
                let key = keys[Int(random.next() % UInt64(keys.count))]
                #expect(try table.row(key).map(bytes) == model[key].map(bytes))
                var retried = try row(random.next() % 100, host: key.host, page: page)
                retried.tries.starts = 1
                model[key] = random.next() % 4 == 0 ? retried : nil
                if let row = model[key] { try table.set(key, row, &batch) } else { try table.remove(key) }
            }
            table.flushRemovals(&batch)
            guard page % 2 == 1 else { continue }
            try store.write(batch, durably: false)
            batch.removeAll()
            table = FrontierTable(store, layout)
            let from =
                keys.isEmpty || page % 4 == 1 ? Self.start : keys[Int(random.next() % UInt64(keys.count))]
            let expected = model.filter { $0.key >= from }.sorted { $0.key < $1.key }
            let found = try scan(table, from: from)
            #expect(
                found.map(\.0) == expected.map(\.key) && found.map(\.1) == expected.map { bytes($0.value) })
        }
        for key in keys { try table.set(key, nil, &batch) }
        try store.write(batch, durably: false)
        #expect(try store.rows(.frontier).isEmpty)
    }

    @Test func `a corrupted block of stored frontier URLs is read or refused, without a crash`() throws {
        var scratch = RowWriter()
        var segment = FrontierSegment(try row(1, host: 0, page: 1), omitsFingerprints: true, &scratch)
        for number in UInt64(2)..<6 {
            let row = try row(number, host: 0, page: 1)
            let (url, identity) = (Array(row.request.url.href.utf8), try #require(row.identity))
            segment.append(url.span, identity)
        }
        let own = bytes(try row(23, host: 0, page: 1))
        var value: [UInt8] = []
        segment.withValue { value = [UInt8]($0) }
        let whole = unsafe try FrontierSegment.replacing(2, with: own, in: value.span.bytes)
        var random = RandomSource(seed: 5)
        var errors = 0
        for round in 0..<2_000 {
            var damaged = round < whole.count ? Array(whole.prefix(round)) : whole
            if round >= whole.count {
                damaged[Int(random.next() % UInt64(whole.count))] = UInt8(truncatingIfNeeded: random.next())
            }
            _ = unsafe try? FrontierSegment.replacing(round % 8, with: nil, in: damaged.span.bytes)
            let result = unsafe try? FrontierSegment.forEach(in: damaged.span.bytes) { _, row in
                try FrontierRow(row).depth >= 0
            }
            if result == nil { errors += 1 }
        }
        #expect(errors > whole.count)
    }

    @Test(arguments: [
        ("example.org", "a.b.example.org"), ("shop.co.uk", "www.shop.co.uk"),
        ("example.de", "www.example.de"),
    ])
    func `a domain and its subdomains map to the same store shard`(domain: String, host: String) {
        let keys = [domain, host].map { KeyLayout.sharded.hostKey($0[...]) }
        #expect(keys[0] >> 56 == keys[1] >> 56 && keys[0] != keys[1])
    }

    @Test(arguments: ["dN.org", "dN.co.uk", "10.N.0.1", "hostN", "dN.org."])
    func `different domains are spread over many store shards`(pattern: String) {
        let keys = (0..<200).map { KeyLayout.sharded.hostKey(pattern.replacing("N", with: "\($0)")[...]) }
        #expect(Set(keys.map { $0 >> 56 }).count > 100)
    }
}

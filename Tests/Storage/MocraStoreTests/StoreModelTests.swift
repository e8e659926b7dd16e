// Applies the same batches to RocksDBStore and MemoryStore, and compares their results.
import LayerTestSupport
import MocraStore
import TestSupport
import Testing

extension Store {
    /// Reads several keys in one call, and copies their values.
    fileprivate func values(_ table: StoreTable, _ keys: [[UInt8]]) throws -> [[UInt8]?] {
        var values: [[UInt8]?] = []
        let joined = Array(keys.joined())
        try unsafe read(table, keys: joined.span.bytes, keyBytes: keys[0].count) { index, value in
            #expect(index == values.count)
            if let value { values.append([UInt8](value)) } else { values.append(nil) }
        }
        return values
    }
}

@Suite struct StoreModelTests {
    /// Draws from few keys, so that puts, deletes and ranges overlap. Some keys are empty or long.
    private func key(_ random: inout SeededRandom) -> [UInt8] {
        switch Int.random(in: 0..<20, using: &random) {
        case 0: return []
        case 1: return [UInt8](repeating: 0xff, count: Int.random(in: 1...3, using: &random))
        case 2: return [UInt8](repeating: 7, count: 3_000)
        default:
            return (0..<2).map { _ in [0, 1, 0x61, 0x7f, 0x80, 0xff].randomElement(using: &random)! }
        }
    }

    private func value(_ random: inout SeededRandom) -> [UInt8] {
        let count = [0, 1, 40, 500, 100_000][Int.random(in: 0..<5, using: &random) % 5]
        let byte = UInt8.random(in: 0...255, using: &random)
        return [UInt8](repeating: byte, count: count)
    }

    private func batch(_ random: inout SeededRandom) -> StoreBatch {
        var batch = StoreBatch()
        for _ in 0..<Int.random(in: 0...12, using: &random) {
            let table = StoreTable.allCases.randomElement(using: &random)!
            guard table != .meta else { continue }
            let mark = batch.mark
            switch Int.random(in: 0..<8, using: &random) {
            case 0, 1: batch.delete(table, key(&random))
            case 2: batch.deleteRange(table, from: key(&random), below: key(&random))
            default: batch.put(table, key(&random), value(&random))
            }
            if Int.random(in: 0..<10, using: &random) == 0 { batch.rewind(to: mark) }
        }
        return batch
    }

    private func compare(_ disk: RocksDBStore, _ memory: MemoryStore, _ random: inout SeededRandom) throws {
        for table in StoreTable.allCases where table != .meta {
            #expect(try disk.rows(table) == memory.rows(table))
        }
        for _ in 0..<20 {
            let table = StoreTable.allCases.dropFirst().randomElement(using: &random)!
            let key = key(&random)
            #expect(try disk.value(table, key) == memory.value(table, key))
            let keys = (0..<Int.random(in: 1...700, using: &random)).map { _ in
                (0..<2).map { _ in [0, 1, 0x61, 0x7f, 0x80, 0xff].randomElement(using: &random)! } as [UInt8]
            }
            #expect(try disk.values(table, keys) == memory.values(table, keys))
            let lower = self.key(&random)
            let upper = Bool.random(using: &random) ? self.key(&random) : nil
            let reversed = Bool.random(using: &random)
            let most = Int.random(in: 0...20, using: &random)
            #expect(
                try disk.rows(table, from: lower, below: upper, reversed: reversed, most: most)
                    == memory.rows(table, from: lower, below: upper, reversed: reversed, most: most))
        }
    }

    @Test(
        "RocksDB agrees with the in-memory store, also after a reopen or a checkpoint",
        arguments: TestSize.first(1, of: [1, 2, 3] as [UInt64]))
    func agreesWithTheTwin(seed: UInt64) async throws {
        try await onThread {
            var random = SeededRandom(seed: seed)
            let place = try StorePlace()
            let memory = MemoryStore()
            var disk = try place.open()
            for step in 0..<90 {
                let batch = batch(&random)
                try memory.write(batch, durably: true)
                try disk.write(batch, durably: Bool.random(using: &random))
                if step % 30 == 29 {
                    disk.close()
                    disk = try place.open()
                }
                if step % 10 == 9 { try compare(disk, memory, &random) }
            }
            let reader = try RocksDBStore.openReadOnly(path: place.path)
            try compare(reader, memory, &random)
            let copy = place.directory.file("copy")
            try disk.checkpoint(to: copy)
            try disk.put(.log, [1], [1])
            try compare(try RocksDBStore(path: copy), memory, &random)
        }
    }

    @Test("a store scan does not see writes made while it runs")
    func aScanSeesTheTableAsItWas() throws {
        let place = try StorePlace()
        for store in [try place.open(), MemoryStore()] as [any Store] {
            for number in 0..<10 { try store.put(.queue, [UInt8](number: number), [1]) }
            var seen: [Int] = []
            try store.scan(.queue, from: [], below: nil, reversed: false) { key, _ throws(StoreError) in
                seen.append([UInt8](key).number)
                var batch = StoreBatch()
                batch.deleteRange(.queue, from: [], below: [0xff])
                batch.put(.queue, [UInt8](number: 100 + seen.count), [2])
                try store.write(batch, durably: false)
                return true
            }
            #expect(seen == Array(0..<10))
        }
    }

    @Test("an error from a store scan's callback stops the scan and is rethrown")
    func anErrorOfAVisitorEndsTheScan() throws {
        let store = try StorePlace().open()
        for number in 0..<10 { try store.put(.queue, [UInt8](number: number), [1]) }
        var count = 0
        #expect(throws: StoreError.closed(path: "x")) {
            try store.scan(.queue, from: [], below: nil, reversed: false) { _, _ throws(StoreError) in
                count += 1
                if count == 3 { throw StoreError.closed(path: "x") }
                return true
            }
        }
        #expect(count == 3)
    }

    @Test("reads, writes and checkpoints on a closed store throw .closed")
    func tellsAClosedStore() throws {
        let store = try StorePlace().open()
        store.close()
        store.close()
        let closed = StoreError.closed(path: store.path)
        #expect(throws: closed) { try store.value(.meta, [1]) }
        #expect(throws: closed) { try store.put(.meta, [1], []) }
        #expect(throws: closed) { try store.rows(.meta) }
        #expect(throws: closed) { try store.values(.meta, [[1]]) }
        #expect(throws: closed) { try store.checkpoint(to: store.path + "2") }
    }
}

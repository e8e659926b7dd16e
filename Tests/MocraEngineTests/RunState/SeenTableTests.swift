import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SeenTableTests {
    private let store = MemoryStore()

    private func key(_ number: UInt64, host: UInt64) -> SeenTable.Key {
        SeenTable.Key(URLFingerprint(Array("\(host)/\(number)".utf8).span), host: host)
    }

    private func row(_ random: inout RandomSource, sequence: UInt64) -> SeenRow {
        let fates: [SeenRow.Fate] = [.done, .filtered(.scope), .dead(.dns)]
        let pick = Int(random.next() % 12)
        let fate = pick < 3 ? fates[pick] : .queued(order: 7, keyDepth: 1, sequence: sequence)
        return SeenRow(fate: fate, depth: 1, parentLog: sequence / 40)
    }

    private func commit(_ table: SeenTable, _ batch: inout StoreBatch) throws {
        table.flush(&batch)
        try table.trim(&batch)
        try store.write(batch, durably: false)
        batch.removeAll()
    }

    private func logRowCount() throws -> Int { try store.rows(.seen).count { $0.key.count == 20 } }

    @Test
    func `the seen-URL tables of concurrent runs evict entries to stay within one memory budget`() throws {
        let (budget, bytes) = (MemoryBudget(), 6 << 20)
        var batch = StoreBatch()
        let tables = try (0..<2 as Range<UInt64>).map { run in
            let table = SeenTable(store, .sharded, .logs)
            table.sharedBudget = (MemoryBudget.Share(budget), bytes)
            for host in run << 32..<run << 32 + 16_000 {
                try table.put(key(0, host: host), SeenRow(fate: .done, depth: 0, parentLog: 0), &batch)
                if host % 100 == 99 { try commit(table, &batch) }
            }
            return table
        }
        for _ in 0..<100 { try commit(tables[0], &batch) }
        let held = tables.map(\.memoryBytes)
        #expect(held.allSatisfy { $0 > bytes / 3 } && held[0] + held[1] < bytes + (256 << 10))
        #expect(try tables[0].row(key(0, host: 1))?.fate == .done)
    }

    @Test(arguments: [SeenLayout.rows, .logs, .indexed], [0, 8_000, 1 << 30])
    func `the seen-URL table matches a simple map through evictions and restarts`(
        layout: SeenLayout, bytesMax: Int
    ) throws {
        var table = SeenTable(store, .sharded, layout)
        var (batch, random) = (StoreBatch(), RandomSource(seed: UInt64(bytesMax + 1)))
        var model: [URLFingerprint: SeenRow] = [:]
        var sequence: UInt64 = 0
        for page in 0..<TestSize.pick(130, full: 300) {
            table.bytesMax = bytesMax
            let host = random.next() % 6 + 1
            let keys = (0..<random.next() % 50).map { _ in key(random.next() % 400, host: host) }
            for key in keys { try table.expect(key) }
            try table.prefetch(batch)
            for key in keys {
                let found = try table.lookUp(key, wanted: [.queued, .filtered])
                let expected = model[key.identity]
                #expect(found.isKnown == (expected != nil) && (found.row == nil || found.row == expected))
                #expect(try table.row(key) == expected)
                guard expected == nil || random.next() % 8 == 0 else { continue }
                sequence += 1
                let row = row(&random, sequence: sequence)
                model[key.identity] = row
                try table.put(key, row, &batch)
            }
            table.flush(&batch)
            if page % 3 == 0 { try commit(table, &batch) }
            if page % 60 == 0 { table = SeenTable(store, .sharded, layout) }
        }
        try commit(table, &batch)
        #expect(try HostLogRows.urlCount(in: store, from: [], below: [0xff]) == model.count)
        #expect(try (logRowCount() > 0) == (layout != .rows))
    }

    @Test func `the seen-URL table stores a page's links in one row, at about 16 bytes each`() throws {
        let table = SeenTable(store, .sharded, .logs)
        var batch = StoreBatch()
        for number in UInt64(0)..<96 {
            let fate = SeenRow.Fate.queued(order: 1, keyDepth: 1, sequence: 64 + number)
            try table.put(key(number, host: 1), SeenRow(fate: fate, depth: 1, parentLog: 5), &batch)
        }
        try commit(table, &batch)
        let rows = try store.rows(.seen)
        #expect(rows.count == 1 && rows[0].value.count < 96 * 17)
        let reader = SeenTable(store, .sharded, .logs)
        #expect(try reader.row(key(40, host: 1))?.fate == .queued(order: 1, keyDepth: 1, sequence: 104))
    }

    @Test(arguments: [SeenLayout.logs, .indexed])
    func `a large host's seen URLs leave memory, and can still be updated`(layout: SeenLayout) throws {
        let table = SeenTable(store, .sharded, layout)
        var batch = StoreBatch()
        let count = UInt64(SeenTable.logBytesMax / 40)
        for number in 0..<count {
            let fate = SeenRow.Fate.queued(order: 1, keyDepth: 1, sequence: number << 40)
            try table.put(key(number, host: 1), SeenRow(fate: fate, depth: 1, parentLog: .max), &batch)
            if number % 2_000 == 0 { try commit(table, &batch) }
        }
        try table.put(key(3, host: 1), SeenRow(fate: .done, depth: 1, parentLog: 0), &batch)
        try commit(table, &batch)
        #expect(table.memoryBytes < SeenTable.logBytesMax / 2)
        #expect(try (store.rows(.seen, most: 300).count < 300) == (layout == .indexed))
        let reader = SeenTable(store, .sharded, layout)
        #expect(try reader.lookUp(key(3, host: 1), wanted: .queued).row == nil)
        #expect(try reader.row(key(3, host: 1))?.fate == .done && reader.row(key(4, host: 1)) != nil)
        #expect(try !reader.lookUp(key(count, host: 1), wanted: []).isKnown)
        #expect(try HostLogRows.urlCount(in: store, from: [], below: [0xff]) == Int(count))
    }

    @Test
    func `a host's fragmented seen-URL log is merged into one row when it is evicted from memory`() throws {
        var table = SeenTable(store, .sharded, .logs)
        var batch = StoreBatch()
        for number in UInt64(0)..<500 {
            try table.put(key(number, host: 1), SeenRow(fate: .done, depth: 1, parentLog: 0), &batch)
            table.flush(&batch)
        }
        try commit(table, &batch)
        table = SeenTable(store, .sharded, .logs)
        table.bytesMax = 0
        #expect(try logRowCount() == 500 && table.lookUp(key(9, host: 1), wanted: []).isKnown)
        for _ in 0..<3 { try commit(table, &batch) }
        #expect(try logRowCount() == 1 && table.lookUp(key(499, host: 1), wanted: []).isKnown)
    }

    @Test func `a damaged seen-URL log gives an error and never a crash`() throws {
        var (log, scratch, valid) = (HostLog(), RowWriter(), RowWriter())
        var random = RandomSource(seed: 5)
        for number in UInt64(0)..<20 {
            log.record(key(number, host: 1).identity, row(&random, sequence: number), &scratch)
        }
        log.closeGroups(in: 0..<log.byteCount, writingTo: &valid)
        var refused = 0
        for _ in 0..<3_000 {
            var bytes = Array(valid.bytes.dropLast(Int(random.next() % 3)))
            for _ in 0..<4 { bytes[Int(random.next() % UInt64(bytes.count))] = UInt8(random.next() % 256) }
            var loaded = HostLog()
            do throws(RowError) {
                unsafe try loaded.load(bytes.span.bytes)
                loaded.forEachURL { identity, _ in #expect(loaded.find(identity) != nil) }
            } catch {
                refused += 1
            }
        }
        #expect(refused > 1_000 && refused < 3_000)
    }
}

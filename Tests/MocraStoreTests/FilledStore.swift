import LayerTestSupport
import MocraStore
import TestSupport

/// A batch that has to be there whole or not at all: a row in each of three tables.
func numberedBatch(_ number: Int, valueBytes: Int) -> StoreBatch {
    var batch = StoreBatch()
    batch.put(
        .frontier, [UInt8](number: number),
        [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: valueBytes))
    batch.put(.seen, [UInt8](number: number), [UInt8](number: number))
    batch.put(.log, [UInt8](number: number), [])
    return batch
}

extension StorePlace {
    /// A closed store whose rows lie in table files and in the log, and its rows.
    static func filled() throws -> (place: StorePlace, rows: [StoreTable: [StoreRow]]) {
        let place = try StorePlace()
        let store = try place.open()
        for number in 0..<40 { try store.write(numberedBatch(number, valueBytes: 300), durably: true) }
        // A checkpoint writes out what is in memory.
        try store.checkpoint(to: place.directory.file("checkpoint"))
        for number in 40..<60 { try store.write(numberedBatch(number, valueBytes: 300), durably: true) }
        var rows: [StoreTable: [StoreRow]] = [:]
        for table in StoreTable.allCases { rows[table] = try store.rows(table) }
        store.close()
        return (place, rows)
    }
}

import LayerTestSupport
import MocraStore
import TestSupport

/// A batch with one row in each of three tables, so that a partial write can be detected.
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
    /// Returns a closed store with rows both in table files and in the write-ahead log, and those rows.
    static func filled() throws -> (place: StorePlace, rows: [StoreTable: [StoreRow]]) {
        let place = try StorePlace()
        let store = try place.open()
        for number in 0..<40 { try store.write(numberedBatch(number, valueBytes: 300), durably: true) }
        // A checkpoint flushes the memtables.
        try store.checkpoint(to: place.directory.file("checkpoint"))
        for number in 40..<60 { try store.write(numberedBatch(number, valueBytes: 300), durably: true) }
        var rows: [StoreTable: [StoreRow]] = [:]
        for table in StoreTable.allCases { rows[table] = try store.rows(table) }
        store.close()
        return (place, rows)
    }
}

import Synchronization

/// An in-memory `Store` for tests, made of sorted arrays under a lock. A write is linear in the table's rows.
package final class MemoryStore: Store {
    private struct Row {
        var key: [UInt8]
        var value: [UInt8]
    }

    package let path = "(memory)"
    private let tables = Mutex<[StoreTable: [Row]]>([:])

    package init() {}

    package var bytesOnDisk: Int { 0 }

    package func close() {}

    package func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        tables.withLock { tables in
            batch.forEach { kind, table, key, value in
                let key = Self.bytes(key)
                let value = Self.bytes(value)
                let place = Self.place(of: key, in: tables[table, default: []])
                let isThere = place < tables[table, default: []].count && tables[table]?[place].key == key
                switch kind {
                case .put where isThere: tables[table]?[place].value = value
                case .put: tables[table, default: []].insert(Row(key: key, value: value), at: place)
                case .delete where isThere: tables[table]?.remove(at: place)
                case .delete: break
                case .deleteRange:
                    let end = max(place, Self.place(of: value, in: tables[table, default: []]))
                    tables[table]?.removeSubrange(place..<end)
                }
            }
        }
    }

    package func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        guard let value = value(table, Self.bytes(key)) else { return body(nil) }
        return unsafe body(value.span.bytes)
    }

    package func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        precondition(keyBytes > 0 && keys.byteCount % keyBytes == 0, "keys of different lengths")
        for index in 0..<keys.byteCount / keyBytes {
            try read(table, keys.extracting(index * keyBytes..<(index + 1) * keyBytes)) { body(index, $0) }
        }
    }

    package func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        let rows = tables.withLock { tables -> [Row] in
            let rows = tables[table, default: []]
            let start = Self.place(of: lower, in: rows)
            let end = upper.map { Self.place(of: $0, in: rows) } ?? rows.count
            return start < end ? Array(rows[start..<end]) : []
        }
        for row in reversed ? rows.reversed() : rows {
            guard unsafe try visit(row.key.span.bytes, row.value.span.bytes) else { return }
        }
    }

    private func value(_ table: StoreTable, _ key: [UInt8]) -> [UInt8]? {
        tables.withLock { tables in
            let rows = tables[table, default: []]
            let place = Self.place(of: key, in: rows)
            return place < rows.count && rows[place].key == key ? rows[place].value : nil
        }
    }

    /// The index of the first row whose key is not less than `key`.
    private static func place(of key: [UInt8], in rows: [Row]) -> Int {
        var (low, high) = (0, rows.count)
        while low < high {
            let middle = (low + high) / 2
            if rows[middle].key.lexicographicallyPrecedes(key) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private static func bytes(_ span: borrowing RawSpan) -> [UInt8] {
        unsafe span.withUnsafeBytes { unsafe Array($0) }
    }
}

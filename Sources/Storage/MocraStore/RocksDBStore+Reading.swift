// Point reads, multi-key reads and scans. Values are read in place, in RocksDB's memory.

import CRocksDB

extension RocksDBStore {
    package func read<Result>(
        _ table: StoreTable, _ key: borrowing RawSpan, _ body: (RawSpan?) -> Result
    ) throws(StoreError) -> Result {
        try checkOpen()
        guard let family = unsafe families[table.index] else { return body(nil) }
        withoutCounters()
        var message: UnsafeMutablePointer<CChar>?
        let slice = unsafe key.withUnsafeBytes { key in
            let key = unsafe Text(key)
            return unsafe rocksdb_get_pinned_cf(
                database, table == .frontier ? uncachedReadOptions : readOptions, family, key.start,
                key.count, &message)
        }
        if let message = unsafe message { throw unsafe takeError(message, path) }
        guard let slice = unsafe slice else { return body(nil) }
        defer { unsafe rocksdb_pinnableslice_destroy(slice) }
        return unsafe body(RawSpan(_unsafeBytes: Self.bytes(of: slice)))
    }

    package func read(
        _ table: StoreTable, keys: borrowing RawSpan, keyBytes: Int, _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        precondition(keyBytes > 0 && keys.byteCount % keyBytes == 0, "keys of different lengths")
        try checkOpen()
        guard keys.byteCount > 0 else { return }
        withoutCounters()
        // Read in chunks, to bound the pinned values and RocksDB's working memory.
        var first = 0
        let count = keys.byteCount / keyBytes
        while first < count {
            let piece = min(count - first, Self.pieceKeys)
            try readPiece(
                table, keys.extracting(first * keyBytes..<(first + piece) * keyBytes), keyBytes, piece
            ) { body(first + $0, $1) }
            first += piece
        }
    }

    private static var pieceKeys: Int { 256 }

    private func readPiece(
        _ table: StoreTable, _ keys: borrowing RawSpan, _ keyBytes: Int, _ count: Int,
        _ body: (Int, RawSpan?) -> Void
    ) throws(StoreError) {
        guard let family = unsafe families[table.index] else {
            for index in 0..<count { body(index, nil) }
            return
        }
        let lengths = [Int](repeating: keyBytes, count: count)
        var starts: [UnsafePointer<CChar>?] = unsafe []
        unsafe starts.reserveCapacity(count)
        var slices = unsafe [OpaquePointer?](repeating: nil, count: count)
        var messages = unsafe [UnsafeMutablePointer<CChar>?](repeating: nil, count: count)
        unsafe keys.withUnsafeBytes { keys in
            let start = unsafe Text(keys).start
            for index in 0..<count { unsafe starts.append(start + index * keyBytes) }
            unsafe rocksdb_batched_multi_get_cf(
                database, readOptions, family, count, starts, lengths, &slices, &messages, false)
        }
        var error: StoreError?
        for index in 0..<count {
            if let message = unsafe messages[index] {
                let this = unsafe takeError(message, path)
                error = error ?? this
            }
            guard let slice = unsafe slices[index] else {
                if error == nil { body(index, nil) }
                continue
            }
            if error == nil { unsafe body(index, RawSpan(_unsafeBytes: Self.bytes(of: slice))) }
            unsafe rocksdb_pinnableslice_destroy(slice)
        }
        if let error { throw error }
    }

    package func scan(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, reversed: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try checkOpen()
        if let upper, !lower.lexicographicallyPrecedes(upper) { return }
        guard let family = unsafe families[table.index] else { return }
        let options = unsafe rocksdb_readoptions_create()!
        defer { unsafe rocksdb_readoptions_destroy(options) }
        if table == .frontier { unsafe rocksdb_readoptions_set_fill_cache(options, 0) }
        try unsafe scan(family, options, from: lower, below: upper, reversed: reversed, visit)
    }

    /// Scans a column family with the caller's read options, whose bounds it sets.
    func scan(
        _ family: OpaquePointer, _ options: OpaquePointer, from lower: [UInt8], below upper: [UInt8]?,
        reversed: Bool, _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        // RocksDB does not copy the bounds, so they must outlive the iterator.
        let bounds = unsafe ScanBounds(lower, upper)
        defer { unsafe bounds.free() }
        unsafe rocksdb_readoptions_set_iterate_lower_bound(options, bounds.lower, lower.count)
        if let upper {
            unsafe rocksdb_readoptions_set_iterate_upper_bound(options, bounds.upper, upper.count)
        }
        withoutCounters()
        // An iterator sees the table as it was when it was made.
        let iterator = unsafe rocksdb_create_iterator_cf(database, options, family)!
        defer { unsafe rocksdb_iter_destroy(iterator) }
        if reversed {
            unsafe rocksdb_iter_seek_to_last(iterator)
        } else {
            unsafe rocksdb_iter_seek(iterator, bounds.lower, lower.count)
        }
        while unsafe rocksdb_iter_valid(iterator) != 0 {
            var keyBytes = 0
            var valueBytes = 0
            let key = unsafe rocksdb_iter_key(iterator, &keyBytes)
            let value = unsafe rocksdb_iter_value(iterator, &valueBytes)
            let goesOn = try unsafe visit(
                RawSpan(_unsafeStart: UnsafeRawPointer(key!), byteCount: keyBytes),
                RawSpan(_unsafeStart: UnsafeRawPointer(value!), byteCount: valueBytes))
            guard goesOn else { return }
            if reversed { unsafe rocksdb_iter_prev(iterator) } else { unsafe rocksdb_iter_next(iterator) }
        }
        // An iterator also becomes invalid on an error.
        try unsafe callingRocksDB(path) { unsafe rocksdb_iter_get_error(iterator, $0) }
    }

    @inline(__always)
    private static func bytes(of slice: OpaquePointer) -> UnsafeRawBufferPointer {
        var count = 0
        let start = unsafe rocksdb_pinnableslice_value(slice, &count)
        return unsafe UnsafeRawBufferPointer(start: start, count: count)
    }
}

/// A scan's bounds, in memory with a stable address.
@unsafe private struct ScanBounds {
    let lower: UnsafeMutablePointer<CChar>
    let upper: UnsafeMutablePointer<CChar>

    init(_ lower: [UInt8], _ upper: [UInt8]?) {
        unsafe self.lower = Self.copy(lower)
        unsafe self.upper = Self.copy(upper ?? [])
    }

    func free() {
        unsafe lower.deallocate()
        unsafe upper.deallocate()
    }

    private static func copy(_ bytes: [UInt8]) -> UnsafeMutablePointer<CChar> {
        let result = UnsafeMutablePointer<CChar>.allocate(capacity: bytes.count + 1)
        for (index, byte) in bytes.enumerated() { unsafe result[index] = CChar(bitPattern: byte) }
        return unsafe result
    }
}

import CRocksDB

extension RocksDBStore {
    /// Estimates the size of a key range in a table's files, including deleted rows. Units: bytes.
    func fileBytes(of table: StoreTable, from lower: [UInt8], below upper: [UInt8]) throws(StoreError) -> Int
    {
        try checkOpen()
        var size: UInt64 = 0
        try unsafe callingRocksDB(path) { error in
            unsafe Self.withRange(lower, upper) { lower, upper in
                unsafe rocksdb_approximate_sizes_cf(
                    database, families[table.index], 1, [lower.start], [lower.count], [upper.start],
                    [upper.count], &size, error)
            }
        }
        return Int(clamping: size)
    }

    /// Rewrites the files of a key range without its deleted rows, and blocks until then. Writes continue.
    /// RocksDB reports a failure to the next write.
    func compact(_ table: StoreTable, from lower: [UInt8], below upper: [UInt8]) throws(StoreError) {
        try checkOpen()
        let options = unsafe rocksdb_compactoptions_create()
        defer { unsafe rocksdb_compactoptions_destroy(options) }
        unsafe rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0)
        unsafe Self.withRange(lower, upper) { lower, upper in
            unsafe rocksdb_compact_range_cf_opt(
                database, families[table.index], options, lower.start, lower.count, upper.start, upper.count)
        }
    }

    /// Makes a call of `compact` that is in progress, and all later ones, return early.
    func cancelCompactions() throws(StoreError) {
        try checkOpen()
        unsafe rocksdb_disable_manual_compaction(database)
    }

    private static func withRange(_ lower: [UInt8], _ upper: [UInt8], _ body: (Text, Text) -> Void) {
        unsafe lower.withUnsafeBytes { lower in
            unsafe upper.withUnsafeBytes { unsafe body(Text(lower), Text($0)) }
        }
    }
}

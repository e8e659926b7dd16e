// The number of the format a directory was written in, and its row. Must not know RocksDB.

/// The version of everything that is written below a store's directory: tables, keys and values.
///
/// Its row in the table `meta`, which no other row of that table may claim:
///
///     key    | 66 6f 72 6d 61 74   "format"
///     value  | version, 4 bytes, low byte first | later versions may add bytes here
///
/// The row is the first thing that is written into a new directory, and is on the disk before anything else.
package enum StoreFormat {
    /// What this version writes.
    package static let current = 4
    /// The oldest format that this version reads. Opening such a store for writing raises only its version
    /// row, so that an earlier version refuses the rows that are added from then on.
    static let oldest = 2

    /// The row's key.
    package static let key = Array("format".utf8)

    /// The row's value.
    package static func value(of version: Int) -> [UInt8] {
        let version = UInt32(version)
        return [0, 8, 16, 24].map { UInt8(truncatingIfNeeded: version >> $0) }
    }

    /// The version in a row's value; nil when it is none.
    package static func version(in value: [UInt8]) -> Int? {
        guard value.count >= 4 else { return nil }
        return (0..<4).reduce(0) { $0 | Int(value[$1]) << (8 * $1) }
    }
}

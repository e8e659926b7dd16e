/// The version of a store's tables, keys and values.
///
/// It is stored in a reserved row of the table `meta`:
///
///     key    | 66 6f 72 6d 61 74   "format"
///     value  | version, 4 bytes, low byte first | later versions may add bytes here
///
/// This row is written and synced before anything else in a new store.
package enum StoreFormat {
    /// What this version writes.
    package static let current = 5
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

    /// Decodes the version from the row's value. Nil if the value is too short.
    package static func version(in value: [UInt8]) -> Int? {
        guard value.count >= 4 else { return nil }
        return (0..<4).reduce(0) { $0 | Int(value[$1]) << (8 * $1) }
    }
}

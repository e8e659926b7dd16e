extension Store {
    /// Visits the rows of table `meta` whose keys start with `prefix` and a slash, until `visit` returns
    /// false.
    ///
    /// Errors: `corrupt` if `visit` cannot decode a row.
    package func scanMeta(
        _ prefix: String, from start: [UInt8]? = nil, _ visit: ([UInt8], RawSpan) throws(RowError) -> Bool
    ) throws(StoreError) {
        // "0" is the character after the slash.
        let (lower, upper) = (start ?? Array("\(prefix)/".utf8), Array("\(prefix)0".utf8))
        try scan(.meta, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            let name = unsafe key.withUnsafeBytes { unsafe Array($0) }
            do throws(RowError) {
                return try visit(name, value)
            } catch {
                throw .corrupt(path: path, reason: "meta row \"\(prefix)\": \(error)")
            }
        }
    }
}

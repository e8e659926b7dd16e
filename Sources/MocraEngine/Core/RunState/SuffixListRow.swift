import MocraFastPath

/// Records the public suffix list that a run began with, since its rows can move to a node with another.
///
/// Shape: in table `meta`, the list's digest in hexadecimal. A run with libpsl's own list has no row.
package enum SuffixListRow {
    private static let key: [UInt8] = Array("suffixes".utf8)
    private static var value: [UInt8]? { PublicSuffixes.digest.map { Array(String($0, radix: 16).utf8) } }

    static func put(_ batch: inout StoreBatch) {
        if let value { batch.put(.meta, key, value) }
    }

    package static func exists(in store: any Store) throws(StoreError) -> Bool {
        try store.value(.meta, key) != nil
    }

    /// Nil if the process uses the run's list.
    static func mismatch(in store: any Store) throws(StoreError) -> CrawlWarning? {
        guard try store.value(.meta, key) != value else { return nil }
        return CrawlWarning("suffix_list_changed")
    }
}

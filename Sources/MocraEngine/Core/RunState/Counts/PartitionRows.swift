/// The counters and warnings of a run whose partitions commit independently.
///
/// Partition 0 writes the plain rows. Every other one writes what it has counted since the run was opened
/// under keys of its own, and readers add these up. The next process that changes the run merges them.
///
/// ```
/// meta row "counts/" | partition (4 bytes): as "counts"
/// meta row of a warning or a rule | partition (4 bytes): as that row
/// ```
struct PartitionRows {
    private static let prefix = "counts"

    /// The sum of all partitions' counters, without warnings. Nil if the run has none.
    private(set) var total: StoredCounts?
    /// The counter rows of partitions other than 0.
    private(set) var keys: [[UInt8]] = []

    /// What ends the keys of a partition's rows.
    static func suffix(_ partition: Int) -> [UInt8] {
        var writer = RowWriter()
        if partition > 0 { writer.sortable(UInt32(partition)) }
        return writer.bytes
    }

    static func countsKey(_ partition: Int) -> [UInt8] {
        partition == 0 ? StoredCounts.key : Array("\(prefix)/".utf8) + suffix(partition)
    }

    static func isCountsKey(_ key: [UInt8]) -> Bool {
        key == StoredCounts.key || key.starts(with: "\(prefix)/".utf8)
    }

    /// Errors: `corrupt` if a row cannot be read.
    init(_ store: any Store) throws(StoreError) {
        var sum = StoredCounts()
        var found: [[UInt8]] = []
        // One scan, so that a merge by the crawling process cannot come between two reads.
        try store.scanMeta(Self.prefix, from: StoredCounts.key) { key, value throws(RowError) in
            sum.add(try StoredCounts(value))
            found.append(key)
            return true
        }
        guard found.isEmpty || found.contains(StoredCounts.key) else {
            throw .corrupt(path: store.path, reason: "meta row \"counts\" is missing")
        }
        (total, keys) = (found.isEmpty ? nil : sum, found.filter { $0 != StoredCounts.key })
    }

    /// Deletes the rows of partitions other than 0 and writes the totals of warnings and rules. The caller
    /// writes the counters' total in the same batch.
    static func merge(in store: any Store) throws(StoreError) -> StoreBatch {
        var batch = StoreBatch()
        for name in [prefix, WarningRow.prefix, RuleRow.prefix] {
            try store.scanMeta(name) { key, _ in
                batch.delete(.meta, key)
                return true
            }
        }
        for warning in try WarningRow.table(in: store).sorted {
            batch.put(.meta, WarningRow.key(warning), WarningRow.value(warning))
        }
        for rule in try RuleRow.counts(in: store).all {
            batch.put(.meta, RuleRow.key(rule), RuleRow.value(rule))
        }
        return batch
    }
}

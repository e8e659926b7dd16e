/// The total of a `RuleCount` in the store. It is committed with the page that has changed it.
///
/// ```
/// key:   "rule/" | kind | rule
/// value: kind | rule | matched | refused | example
/// meta row "rules_counted": the run has counted since its first page
/// ```
enum RuleRow {
    static let prefix: String = "rule"
    static let countedKey: [UInt8] = Array("rules_counted".utf8)

    static func key(_ count: RuleCount) -> [UInt8] { Array("\(prefix)/".utf8) + name(count).bytes }

    static func value(_ count: RuleCount) -> [UInt8] {
        var writer = name(count)
        writer.number(count.matched)
        writer.number(count.refused)
        writer.text(count.example)
        return writer.bytes
    }

    /// Adds up the rows of all partitions.
    static func counts(in store: any Store, isResumed: Bool = false) throws(StoreError) -> RuleCounts {
        var counts = RuleCounts()
        if isResumed, try store.value(.meta, countedKey) == nil { counts.add(.uncounted) }
        try store.scanMeta(prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            counts.add(
                RuleCount(
                    kind: RuleCount.Kind(rawValue: try reader.text()), rule: try reader.text(),
                    matched: try reader.count(), refused: try reader.count(), example: try reader.text()))
            return true
        }
        return counts
    }

    private static func name(_ count: RuleCount) -> RowWriter {
        var writer = RowWriter()
        writer.text(count.kind.rawValue)
        writer.text(count.rule)
        return writer
    }
}

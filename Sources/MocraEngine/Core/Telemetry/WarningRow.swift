/// The total of a warning in the store. It is committed with the page that caused it.
///
/// ```
/// key:   "warning/" | code | subject | severity
/// value: code | subject | severity | count | example | cause | remedy
/// ```
enum WarningRow {
    static let prefix = "warning"
    /// Notes of earlier versions, which would count as possible losses now that they have no row.
    private static let retiredCodes: Set<String> = ["filter_combinations", "noindex_pattern"]

    static func key(_ warning: CrawlWarning) -> [UInt8] { Array("\(prefix)/".utf8) + name(warning).bytes }

    static func value(_ warning: CrawlWarning) -> [UInt8] {
        var writer = name(warning)
        writer.number(warning.count)
        for text in [warning.example, warning.cause, warning.remedy] { writer.text(text) }
        return writer.bytes
    }

    /// Reads all warnings of a run.
    static func table(in store: any Store) throws(StoreError) -> WarningTable {
        var table = WarningTable()
        try store.scanMeta(prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            let (code, subject) = (try reader.text(), try reader.text())
            if retiredCodes.contains(code) { return true }
            guard let severity = CrawlWarning.Severity(rawValue: try reader.text()) else {
                throw RowError(reason: "unknown severity", offset: reader.offset)
            }
            table.add(
                CrawlWarning(
                    code: code, subject: subject, severity: severity, count: try reader.count(),
                    example: try reader.text(), cause: try reader.text(), remedy: try reader.text()))
            return true
        }
        return table
    }

    private static func name(_ warning: CrawlWarning) -> RowWriter {
        var writer = RowWriter()
        for text in [warning.code, warning.subject, warning.severity.rawValue] { writer.text(text) }
        return writer
    }
}

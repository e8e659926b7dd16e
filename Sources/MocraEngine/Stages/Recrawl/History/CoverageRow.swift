/// How far a module's passes have got, and which upsert tables have all its items.
struct CoverageRow: HistoryRow, Sendable, Equatable {
    /// Whether a limit has ended a pass, and none has been completed since.
    var isBehind: Bool = false
    /// As `name(of:)` gives them.
    var tables: [String] = []
    /// Whether a pass has found the Markdown directory empty, and none has read every page since.
    var lacksFiles: Bool = false

    init(tables: [String]) { self.tables = tables }

    init(_ reader: inout RowReader) throws(RowError) {
        isBehind = try reader.byte() != 0
        for _ in 0..<(try reader.count()) { tables.append(try reader.text()) }
        if !reader.isAtEnd { lacksFiles = try reader.byte() != 0 }
    }

    func write(to writer: inout RowWriter) {
        writer.byte(isBehind ? 1 : 0)
        writer.number(tables.count)
        for table in tables { writer.text(table) }
        if lacksFiles { writer.byte(1) }
    }

    /// It omits a file's directory, which changes when the crawl's folder is moved.
    static func name(of table: any UpsertingSink) -> String {
        guard let path = (table as? any DatabaseFileSink)?.databasePath else { return table.name }
        return table.name.replacing(FilePaths.folder(of: path) + "/", with: "")
    }
}

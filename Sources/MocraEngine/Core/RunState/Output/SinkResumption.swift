// Output settings that must not change during a run.

/// Stores CSV escaping with the run, so that a resumed file never mixes escaped and unescaped rows.
///
/// ```
/// meta row "csv_escaping": one byte per CSV sink, its `FormulaEscaping`
/// ```
enum SinkResumption {
    static let key = Array("csv_escaping".utf8)

    /// Applies the stored setting, or stores the current one. Call it before the store's writer starts.
    static func restore(_ sinks: [any Sink], from store: any Store) throws(StoreError) {
        let tables = sinks.compactMap { $0 as? CSVSink }
        guard !tables.isEmpty else { return }
        var stored = try store.value(.meta, key)
        if stored == nil { stored = try EarlierRows.csvEscaping(in: store) }
        if let stored {
            for (index, table) in tables.enumerated() {
                table.escaping = stored.prefix(index + 1).last.flatMap(FormulaEscaping.init) ?? .none
            }
            return
        }
        var batch = StoreBatch()
        batch.put(.meta, key, tables.map(\.escaping.rawValue))
        try store.write(batch, durably: true)
    }
}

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
        // Version 0.1.0 wrote CSV without escaping and without this row.
        var stored = try store.value(.meta, key)
        if stored == nil, try hasCSVOutput(store) { stored = [0] }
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

    private static func hasCSVOutput(_ store: any Store) throws(StoreError) -> Bool {
        guard let row = try store.value(.meta, Outbox.key) else { return false }
        do throws(RowError) {
            let position = unsafe try Outbox.Position(row.span.bytes)
            return position.sinks.keys.contains { $0.hasPrefix("csv:") }
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"outbox\": \(error)")
        }
    }
}

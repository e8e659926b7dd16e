/// Reads what version 0.1.0 stored in other rows, or not at all.
enum EarlierRows {
    /// That version wrote a module's origins into one row.
    static func origins(named name: String, in store: any Store) throws(StoreError) -> Set<String> {
        guard let value = try store.value(.meta, Array(name.utf8)) else { return [] }
        do {
            var reader = unsafe RowReader(value.span.bytes)
            var origins: Set<String> = []
            for _ in 0..<(try reader.count()) { origins.insert(try reader.text()) }
            return origins
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"origins\": \(error)")
        }
    }

    /// The row of `SinkResumption` for a run that has written CSV without one, and so without escaping.
    static func csvEscaping(in store: any Store) throws(StoreError) -> [UInt8]? {
        guard let row = try store.value(.meta, Outbox.key) else { return nil }
        do throws(RowError) {
            let position = unsafe try Outbox.Position(row.span.bytes)
            return position.sinks.keys.contains { $0.hasPrefix("csv:") } ? [0] : nil
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"outbox\": \(error)")
        }
    }
}

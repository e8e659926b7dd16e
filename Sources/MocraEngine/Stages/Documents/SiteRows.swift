import MocraFastPath

/// What a crawl for documents has learned about its sites. With a history, later passes have these rows.
///
/// ```
/// meta row "documents/" | name, or with a history: `HistoryKeys.prefix` | 32 | name
/// ```
struct SiteRows: Sendable {
    private let context: FeatureContext
    private let store: FeatureStore
    private let history: HistoryKeys?

    /// Nil for an in-memory run, and without `frontier.documents`.
    init?(_ context: FeatureContext, _ options: RunOptions) {
        guard let store = context.store,
            let index = context.modules.indices.first(where: context.wantsDocuments)
        else { return nil }
        self.context = context
        self.store = store
        let module: CompiledModule = context.modules[index]
        history = module.changes == nil ? nil : HistoryOpening.keys(of: module, store, options)
    }

    /// Identifies the run, for the parts of a row that do not hold in the next pass.
    var run: UInt64 { "\(context.run)"[...].stableHash }

    /// Nil without such a row. The crawl learns again what an unreadable one would have told it.
    func read<Value>(_ name: String, _ decode: (inout RowReader) throws(RowError) -> Value) -> Value? {
        let bytes: [UInt8]?
        do throws(StoreError) {
            bytes =
                try history == nil
                ? store.rows.value(.meta, key(name))
                : HistoryOpening.database(of: store).value(HistoryKeys.table, key(name))
        } catch {
            context.fail(.store(error))
            return nil
        }
        guard let bytes else { return nil }
        var reader = unsafe RowReader(bytes.span.bytes)
        return try? decode(&reader)
    }

    /// The change that writes a row.
    func change(_ name: String, _ encode: (inout RowWriter) -> Void) -> FeatureChange<Void> {
        var writer = RowWriter()
        encode(&writer)
        return { [key = key(name), value = writer.bytes, isLasting = history != nil] batch, _ in
            guard isLasting else { return batch.put(.meta, key, value) }
            var rows = StoreBatch()
            rows.put(HistoryKeys.table, key, value)
            batch.append(unprefixed: rows)
        }
    }

    /// Writes a row outside a page's commit. The caller has work outstanding.
    func write(_ name: String, _ encode: (inout RowWriter) -> Void) { store.submit(change(name, encode)) }

    private func key(_ name: String) -> [UInt8] {
        (history.map { $0.prefix + [32] } ?? Array("documents/".utf8)) + name.utf8
    }
}

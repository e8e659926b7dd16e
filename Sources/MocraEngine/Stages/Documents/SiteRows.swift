import MocraFastPath

/// What a crawl for documents has learned about its sites. With a history, later passes have these rows.
///
/// ```
/// meta row "documents/" | name, or with a history: `HistoryKeys.prefix` | 32 | name
/// ```
struct SiteRows: Sendable {
    typealias Row = (name: String, bytes: [UInt8])

    /// Identifies the run, for the parts of a row that do not hold in the next pass.
    let run: UInt64
    /// Ends the run.
    let fail: @Sendable (StoreError) -> Void
    let store: FeatureStore
    private let history: HistoryKeys?

    /// Nil for an in-memory run, and without `frontier.documents`.
    init?(_ context: FeatureContext, _ options: RunOptions) {
        guard let store = context.store,
            let index = context.modules.indices.first(where: context.wantsDocuments)
        else { return nil }
        run = "\(context.run)"[...].stableHash
        fail = { [weak context] in context?.fail(.store($0)) }
        self.store = store
        let module: CompiledModule = context.modules[index]
        history = module.changes == nil ? nil : HistoryOpening.keys(of: module, store, options)
    }

    /// Nil without such a row. The crawl learns again what an unreadable one would have told it.
    func read<Value>(_ name: String, _ decode: (inout RowReader) throws(RowError) -> Value) -> Value? {
        let bytes: [UInt8]?
        do throws(StoreError) {
            bytes =
                try history == nil
                ? store.rows.value(.meta, key(name))
                : HistoryOpening.database(of: store).value(HistoryKeys.table, key(name))
        } catch {
            fail(error)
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
        return change { [bytes = writer.bytes] in [(name, bytes)] }
    }

    /// The change that writes some rows, which it gets on the store's thread.
    func change(_ rows: @escaping @Sendable () -> [Row]) -> FeatureChange<Void> {
        { batch, _ in
            guard history != nil else {
                for (name, bytes) in rows() { batch.put(.meta, key(name), bytes) }
                return
            }
            var lasting = StoreBatch()
            for (name, bytes) in rows() { lasting.put(HistoryKeys.table, key(name), bytes) }
            batch.append(unprefixed: lasting)
        }
    }

    /// Writes a row outside a page's commit. The caller has work outstanding.
    func write(_ name: String, _ encode: (inout RowWriter) -> Void) { store.submit(change(name, encode)) }

    private func key(_ name: String) -> [UInt8] {
        (history.map { $0.prefix + [32] } ?? Array("documents/".utf8)) + name.utf8
    }
}

import MocraFastPath

/// Changes the rows of many hosts in large batches, while no page is being committed.
struct BulkWriter {
    /// The pages after which to call `flush`.
    static let batchCount: Int = 8_192

    let rows: HistoryWriter
    private let pass: HistoryPass
    private let store: FeatureStore
    private var batch: StoreBatch = StoreBatch()

    init(_ pass: HistoryPass, _ store: FeatureStore) {
        self.pass = pass
        self.store = store
        rows = HistoryWriter(pass.reader.store)
    }

    mutating func file(host: UInt64, _ body: (inout PageFiler) throws(StoreError) -> Void) throws(StoreError)
    {
        let (rows, pass) = (rows, pass)
        try rows.change(&batch) { () throws(StoreError) in try rows.filing(host: host, pass, body) }
        pass.schedule?.apply(rows, stores: false)
    }

    mutating func flush() async throws(StoreError) {
        var changes = batch
        if let row = pass.schedule?.update({ $0.row }) {
            changes.put(HistoryKeys.table, pass.keys.scheduleRow, row.bytes)
        }
        try await store.write { [changes] in $0.append(unprefixed: changes) }
        batch.removeAll()
    }
}

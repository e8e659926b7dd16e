import MocraFastPath

/// The rows of table `seen` that hold one URL each, including those of the batch that is not written yet.
///
/// ```
/// key:   host key (8 bytes; absent in the flat layout) | fingerprint (16 bytes, the upper half first)
/// value: a `SeenRow`
/// ```
/// The host key keeps a host's rows together, which makes inserts and lookups cheaper.
struct SeenRows {
    typealias Key = SeenTable.Key

    private let store: any Store
    private let layout: KeyLayout
    private var unwritten: [URLFingerprint: SeenRow] = [:]
    private var staged: [(key: Key, row: SeenRow)] = []
    private var generation: UInt64 = 0
    private var keyBytes = RowWriter()
    private var valueBytes = RowWriter()

    init(_ store: any Store, _ layout: KeyLayout) {
        self.store = store
        self.layout = layout
    }

    /// What is known of a URL; nil when it was never found.
    func row(_ key: Key) throws(StoreError) -> SeenRow? {
        if let row = unwrittenRow(key) { return row }
        return try writtenRows([key])[0]
    }

    /// A row that may be newer than the store's.
    func unwrittenRow(_ key: Key) -> SeenRow? { unwritten[key.identity] }

    /// The store's rows for the keys, read together.
    func writtenRows(_ keys: [Key]) throws(StoreError) -> [SeenRow?] {
        guard !keys.isEmpty else { return [] }
        var bytes = RowWriter(capacity: keys.count * 24)
        for key in keys { Self.write(key, layout, to: &bytes) }
        var rows = [SeenRow?](repeating: nil, count: keys.count)
        var failure: StoreError?
        let all = bytes.bytes
        unsafe try store.read(.seen, keys: all.span.bytes, keyBytes: all.count / keys.count) { index, value in
            guard let value else { return }
            do {
                rows[index] = try SeenRow(value)
            } catch {
                failure = .corrupt(path: store.path, reason: "seen row \(keys[index].identity): \(error)")
            }
        }
        if let failure { throw failure }
        return rows
    }

    /// The row reaches the batch with `flush`.
    mutating func stage(_ key: Key, _ row: SeenRow, _ batch: borrowing StoreBatch) {
        forgetWrittenRows(batch)
        unwritten[key.identity] = row
        staged.append((key, row))
    }

    /// Drops the copies of rows from earlier batches, which another partition may have changed since.
    mutating func forgetWrittenRows(_ batch: borrowing StoreBatch) {
        guard batch.generation != generation else { return }
        // A large table would make every later clearing slow.
        unwritten.removeAll(keepingCapacity: unwritten.capacity < 16_384)
        generation = batch.generation
    }

    /// Adds the staged rows in key order, in which RocksDB finds each place near the one before.
    mutating func flush(_ batch: inout StoreBatch) {
        guard !staged.isEmpty else { return }
        let hostMask: UInt64 = layout == .sharded ? .max : 0
        // The sort is stable, so a URL's last row is written last.
        let order = staged.enumerated()
            .map { (host: $1.key.host & hostMask, identity: $1.key.identity.high, index: $0) }
            .sorted { ($0.host, $0.identity) < ($1.host, $1.identity) }
        for place in order {
            let (key, row) = staged[place.index]
            keyBytes.removeAll()
            Self.write(key, layout, to: &keyBytes)
            valueBytes.removeAll()
            row.write(to: &valueBytes)
            batch.put(.seen, keyBytes.bytes, valueBytes.bytes)
        }
        staged.removeAll(keepingCapacity: staged.count < 4_096)
    }

    private static func write(_ key: Key, _ layout: KeyLayout, to writer: inout RowWriter) {
        let words: [3 of UInt64] = [
            key.host.bigEndian, key.identity.high.bigEndian, key.identity.low.bigEndian,
        ]
        unsafe writer.append(words.span.bytes.extracting(last: layout == .sharded ? 24 : 16))
    }
}

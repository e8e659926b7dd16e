/// How far a node's copy of a shard has followed the journal. It is stored in the batch that it describes.
///
/// ```
/// format (1 byte, 2) | cluster (8 bytes) | offset | epoch's generation | epoch's counter | sequence |
///   is partial (1 byte) | offset of the open snapshot + 1, or 0 | bytes copied | bytes since a snapshot |
///   base offset
/// ```
struct JournalPosition: Equatable {
    /// The offset of the next record.
    var offset: Int64
    /// Nil before the first record.
    var epoch: FencingToken?
    /// The number of records that count, since the journal began.
    var sequence: UInt64 = 0
    /// Reading began after offset 0 and has not passed a whole snapshot yet, so rows are missing.
    var isPartial: Bool = false
    /// The start of the snapshot that is being written.
    var snapshotOffset: Int64?
    /// The size of the latest snapshot so far.
    var snapshotBytes: Int = 0
    var bytesSinceSnapshot: Int = 0
    /// The start of the latest complete snapshot, or 0. A node without a copy needs all records from here on.
    var baseOffset: Int64 = 0

    func row(cluster: UInt64) -> [UInt8] {
        var writer = RowWriter(capacity: 48)
        writer.byte(2)
        writer.sortable(cluster)
        for number in [UInt64(offset), epoch?.generation ?? 0, epoch?.counter ?? 0, sequence] {
            writer.number(number)
        }
        writer.byte(isPartial ? 1 : 0)
        for number in [Int((snapshotOffset ?? -1) + 1), snapshotBytes, bytesSinceSnapshot, Int(baseOffset)] {
            writer.number(number)
        }
        return writer.bytes
    }
}

extension JournalPosition {
    /// The position of a node's copy. Nil if there is no valid one.
    init?(shard: Int, cluster: UInt64, history: JournalHistory, in local: any Store) throws(StoreError) {
        // An undecodable row counts as no copy, which is then rebuilt from the journal.
        guard let row = try local.value(.meta, ShardKeys(shard: shard).positionKey),
            let position = try? JournalPosition(row: row, cluster: cluster)
        else { return nil }
        if let restart = history.restart, let epoch = position.epoch, epoch < restart.epoch { return nil }
        self = position
    }

    /// Nil for a row of another format or another cluster.
    init?(row: [UInt8], cluster: UInt64) throws(RowError) {
        var reader = unsafe RowReader(row.span.bytes)
        guard try reader.byte() == 2, try reader.sortable64() == cluster else { return nil }
        self.init(offset: Int64(try reader.count()))
        epoch = FencingToken(generation: try reader.number(), counter: try reader.number())
        sequence = try reader.number()
        isPartial = try reader.byte() != 0
        let start = try reader.count()
        snapshotOffset = start == 0 ? nil : Int64(start - 1)
        (snapshotBytes, bytesSinceSnapshot) = (try reader.count(), try reader.count())
        baseOffset = Int64(try reader.count())
        try reader.finish()
    }
}

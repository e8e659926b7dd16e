import Synchronization

/// The links and step inputs that one shard of a run has committed for other shards. A row stays until its
/// receiver has committed it too, so a new owner sends the rest again, in the same order.
///
/// ```
/// table queue, key: 1 (1 byte) | receiver (1 byte) | sequence (8 bytes) | links (4 bytes)
///            value: a `ShardMessage`
/// ```
/// Isolation: any thread.
package final class ShardOutbox: Sendable {
    private struct Line {
        /// Links in committed rows. It is briefly too low if a row is sent before its commit is reported.
        var count: Int = 0
        /// Rows up to this sequence have been acknowledged.
        var acknowledged: UInt64 = 0
        var isInFlight: Bool = false
        /// The size of a row that is too large to send, and stops the line.
        var refusedBytes: Int?
    }

    private static let batchBytes: Int = 256 << 10
    /// A request between nodes has at most 16 MiB, and carries other rows too.
    private static let rowBytesMax: Int = 12 << 20

    /// See `ShardStore.linkBase`.
    let sequenceBase: UInt64
    private let run: String
    private let shard: Int
    private let steps: UInt64
    private let store: any Store
    private let submit: @Sendable (StoreBatch) -> Void
    /// By receiver.
    private let lines: Mutex<[Line]>

    /// Counts the rows that earlier owners left.
    ///
    /// - Parameter submit: Commits the deletion of acknowledged rows, without waiting.
    init(
        run: String, _ shards: ShardMap, steps: UInt64, sequenceBase: UInt64, store: any Store,
        submit: @escaping @Sendable (StoreBatch) -> Void
    ) throws(StoreError) {
        self.run = run
        shard = shards.own
        self.steps = steps
        self.store = store
        var found = [Line](repeating: Line(), count: shards.count)
        try store.scan(.queue, from: [1], below: [2], reversed: false) { key, _ throws(StoreError) in
            let (receiver, _, count) = try Self.decode(key, in: store)
            guard receiver < found.count else {
                throw .corrupt(path: store.path, reason: "links wait for shard \(receiver), which is unknown")
            }
            found[receiver].count += count
            return true
        }
        lines = Mutex(found)
        (self.sequenceBase, self.submit) = (sequenceBase, submit)
    }

    static func key(receiver: Int, sequence: UInt64, count: Int) -> [UInt8] {
        var writer = RowWriter(capacity: 14)
        writer.byte(1)
        writer.byte(UInt8(receiver))
        writer.sortable(sequence)
        writer.sortable(UInt32(count))
        return writer.bytes
    }

    /// The links and step inputs that have not been acknowledged.
    package var inTransit: Int { lines.withLock { $0.reduce(0) { $0 + max(0, $1.count) } } }

    /// The shards for which `take` may return a batch.
    package var receivers: [Int] { lines.withLock { lines in lines.indices.filter { lines[$0].count > 0 } } }

    /// Why some rows can never be sent.
    package var refusal: String? {
        lines.withLock { $0.compactMap(\.refusedBytes).first }.map {
            "a request or step input for another shard has \($0) bytes, and the limit is"
                + " \(Self.rowBytesMax >> 20) MiB: make it smaller, or run the module without shards"
        }
    }

    /// Whether the receivers have committed these rows, which are given as sequences by receiver.
    func areAcknowledged(_ rows: [Int: UInt64]) -> Bool {
        lines.withLock { lines in rows.allSatisfy { lines[$0.key].acknowledged >= $0.value } }
    }

    func committed(_ rows: [(receiver: Int, count: Int)]) {
        lines.withLock { lines in for row in rows { lines[row.receiver].count += row.count } }
    }

    /// The first rows that wait for a shard. Nil if there are none, or some are in flight. The caller must
    /// pass a batch to `finish`.
    package func take(for receiver: Int) throws(StoreError) -> LinkBatch? {
        let line = lines.withLock { lines -> Line? in
            let line = lines[receiver]
            guard line.count > 0, !line.isInFlight, line.refusedBytes == nil else { return nil }
            lines[receiver].isInFlight = true
            return line
        }
        guard let line else { return nil }
        var batch = LinkBatch(run: run, sender: shard, receiver: receiver, steps: steps)
        var (bytes, isRead) = (0, false)
        defer { if !isRead { finish(batch, isApplied: false) } }
        try store.scan(
            .queue, from: Self.key(receiver: receiver, sequence: line.acknowledged + 1, count: 0),
            below: Self.key(receiver: receiver, sequence: .max, count: 0), reversed: false
        ) { key, value throws(StoreError) in
            let (_, sequence, count) = try Self.decode(key, in: store)
            let copy = unsafe value.withUnsafeBytes { unsafe Array($0) }
            batch.rows.append(LinkBatch.Row(sequence: sequence, count: count, value: copy))
            bytes += copy.count
            return bytes < Self.batchBytes
        }
        if let size = batch.rows.last?.value.count, size > Self.rowBytesMax {
            lines.withLock { $0[receiver].refusedBytes = size }
            return nil
        }
        isRead = !batch.rows.isEmpty
        // The run's previous engine has deleted these rows since they were counted.
        if !isRead { lines.withLock { $0[receiver].count -= line.count } }
        return isRead ? batch : nil
    }

    package func finish(_ batch: LinkBatch, isApplied: Bool) {
        lines.withLock { lines in
            lines[batch.receiver].isInFlight = false
            guard isApplied, let last = batch.rows.last else { return }
            lines[batch.receiver].count -= batch.linkCount
            lines[batch.receiver].acknowledged = last.sequence
        }
        guard isApplied else { return }
        var changes = StoreBatch()
        for row in batch.rows {
            changes.delete(
                .queue, Self.key(receiver: batch.receiver, sequence: row.sequence, count: row.count))
        }
        submit(changes)
    }

    private static func decode(_ key: RawSpan, in store: any Store) throws(StoreError)
        -> (receiver: Int, sequence: UInt64, count: Int)
    {
        do throws(RowError) {
            var reader = RowReader(key)
            _ = try reader.byte()
            return (Int(try reader.byte()), try reader.sortable64(), Int(try reader.sortable32()))
        } catch {
            throw .corrupt(path: store.path, reason: "a link for another shard: \(error)")
        }
    }
}

/// Consecutive rows of one shard's outbox for another shard, in one run.
///
/// ```
/// batches, each: run | sender | receiver | digest of the steps (8 bytes) | count
///                | per row: sequence | links | value
/// ```
package struct LinkBatch: Sendable, Equatable {
    struct Row: Sendable, Equatable {
        /// Grows with each row of the sender, in every epoch.
        var sequence: UInt64
        /// The number of links and step inputs in it.
        var count: Int
        var value: [UInt8]
    }

    package let run: String
    package let sender: Int
    package let receiver: Int
    /// Rows name steps by number, so both shards must number them alike.
    let steps: UInt64
    var rows: [Row] = []
    /// How many additions to the run's job the sender knew of. If it knew of any, the number follows the
    /// run's id after a space.
    package var amendments: Int = 0

    package var byteCount: Int { rows.reduce(0) { $0 + $1.value.count } }
    package var linkCount: Int { rows.reduce(0) { $0 + $1.count } }

    package static func encode(_ batches: [LinkBatch]) -> [UInt8] {
        var writer = RowWriter(capacity: batches.reduce(0) { $0 + $1.byteCount + 128 })
        for batch in batches {
            writer.text(batch.amendments == 0 ? batch.run : "\(batch.run) \(batch.amendments)")
            writer.number(batch.sender)
            writer.number(batch.receiver)
            writer.sortable(batch.steps)
            writer.number(batch.rows.count)
            for row in batch.rows {
                writer.number(row.sequence)
                writer.number(row.count)
                writer.blob(row.value)
            }
        }
        return writer.bytes
    }

    /// Nil for bytes that `encode` did not write.
    package static func decode(_ bytes: [UInt8]) -> [LinkBatch]? {
        var reader = unsafe RowReader(bytes.span.bytes)
        var batches: [LinkBatch] = []
        do throws(RowError) {
            while !reader.isAtEnd {
                let words = try reader.text().split(separator: " ")
                var batch = LinkBatch(
                    run: String(words.first ?? ""), sender: try reader.count(), receiver: try reader.count(),
                    steps: try reader.sortable64())
                batch.amendments = words.dropFirst().first.flatMap { Int($0) } ?? 0
                for _ in 0..<(try reader.count()) {
                    batch.rows.append(
                        Row(
                            sequence: try reader.number(), count: try reader.count(), value: try reader.blob()
                        ))
                }
                batches.append(batch)
            }
        } catch {
            return nil
        }
        return batches
    }
}

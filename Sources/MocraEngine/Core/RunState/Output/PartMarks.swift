import MocraFastPath
import Synchronization

/// Records which part of an uploading sink has a shard's items, before that part can be uploaded. The sink's
/// position is stored only after the upload, and the next engine must not repeat the items in between.
///
/// ```
/// meta row "outbox-part/PART/SINK": the shard's last outbox row in that part
/// ```
/// Isolation: any thread.
final class PartMarks: Sendable {
    private static let prefix: String = "outbox-part"

    /// By sink and part, the last row.
    private let marks: Mutex<[String: [String: UInt64]]> = Mutex([:])

    func load(from store: any Store) throws(StoreError) {
        try store.scanMeta(Self.prefix) { key, value throws(RowError) in
            let fields = String(decoding: key, as: UTF8.self).split(separator: "/", maxSplits: 2)
            var reader = RowReader(value)
            let sequence = try reader.number()
            guard fields.count == 3 else { return true }
            marks.withLock { $0[String(fields[2]), default: [:]][String(fields[1])] = sequence }
            return true
        }
    }

    /// The last row that an earlier engine has got into the bucket, or 0. Parts are uploaded in order, so the
    /// rows before it are there too. `isCertain` is false if a later part could not be looked up.
    func lastUploadedRow(of name: String, in sink: any ItemUploadingSink) async -> (
        row: UInt64, isCertain: Bool
    ) {
        var isCertain = true
        for (part, sequence) in marks.withLock({ $0[name] ?? [:] }).sorted(by: { $0.value > $1.value }) {
            do throws(SinkError) {
                if try await sink.isUploaded(part) { return (sequence, isCertain) }
            } catch .closed {
                // A closed sink takes no items, so the engine ends, and the next one asks a new sink.
                break
            } catch {
                // A cancelled engine delivers nothing.
                isCertain = isCertain && Task.isCancelled
            }
        }
        return (0, isCertain)
    }

    func put(_ sequence: UInt64, in part: String, of name: String, _ batch: inout StoreBatch) {
        var row = RowWriter()
        row.number(sequence)
        batch.put(.meta, Self.key(part, name), row.bytes)
        marks.withLock { $0[name, default: [:]][part] = sequence }
    }

    /// Deletes the marks that the sink's position has passed.
    func delete(through sequence: UInt64, of name: String, _ batch: inout StoreBatch) {
        for (part, last) in marks.withLock({ $0[name] ?? [:] }) where last <= sequence {
            batch.delete(.meta, Self.key(part, name))
            marks.withLock { $0[name]?[part] = nil }
        }
    }

    private static func key(_ part: String, _ name: String) -> [UInt8] {
        Array("\(prefix)/\(part)/\(name)".utf8)
    }
}

extension CrawlWarning {
    package static let repeatedItemsCode: String = "items_repeated"

    package static func repeatedItems(in sink: String) -> CrawlWarning {
        CrawlWarning(repeatedItemsCode, subject: sink)
    }
}

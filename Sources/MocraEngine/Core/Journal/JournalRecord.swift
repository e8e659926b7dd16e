/// One record of a shard's journal.
///
/// ```
/// kind (1 byte) | epoch's generation | epoch's counter | sequence | payload, to the end
/// payload of a commit or of snapshot rows, per change: kind (1 byte) | table (1 byte) | key | value
/// ```
struct JournalRecord: Equatable {
    enum Kind: UInt8 {
        /// Begins an owner's epoch. It has no sequence of its own, and takes the next one.
        case marker = 1
        /// The beginning of the payload of a later record.
        case chunk
        case commit
        /// The journal can be read from here, once the matching end has been stored.
        case snapshotStart
        /// Copies of current rows. A reader that has read everything before has them already.
        case snapshotRows
        case snapshotEnd
    }

    var kind: Kind
    var epoch: FencingToken
    var sequence: UInt64 = 0
    var payload: [UInt8] = []

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: payload.count + 24)
        writer.byte(kind.rawValue)
        for number in [epoch.generation, epoch.counter, sequence] { writer.number(number) }
        unsafe writer.append(payload.span.bytes)
        return writer.bytes
    }

    /// The consecutive records that carry a payload.
    static func pieces(
        _ kind: Kind, _ payload: [UInt8], epoch: FencingToken, after sequence: UInt64, bytesMax: Int
    ) -> [JournalRecord] {
        var records: [JournalRecord] = []
        var rest = payload[...]
        repeat {
            let piece = Array(rest.prefix(bytesMax))
            rest = rest.dropFirst(piece.count)
            records.append(
                JournalRecord(
                    kind: rest.isEmpty ? kind : .chunk, epoch: epoch,
                    sequence: sequence + UInt64(records.count) + 1, payload: piece))
        } while !rest.isEmpty
        return records
    }
}

extension JournalRecord {
    init(_ bytes: [UInt8]) throws(RowError) {
        var reader = unsafe RowReader(bytes.span.bytes)
        guard let kind = Kind(rawValue: try reader.byte()) else {
            throw RowError(reason: "an unknown kind of record", offset: 0)
        }
        let epoch = FencingToken(generation: try reader.number(), counter: try reader.number())
        let sequence = UInt64(try reader.count())
        self.init(kind: kind, epoch: epoch, sequence: sequence, payload: Array(bytes[reader.offset...]))
    }
}

extension StoreBatch {
    var journalPayload: [UInt8] {
        var writer = RowWriter(capacity: byteCount)
        forEach { kind, table, key, value in
            writer.byte(kind.rawValue)
            writer.byte(UInt8(table.index))
            writer.number(key.byteCount)
            writer.append(key)
            writer.number(value.byteCount)
            writer.append(value)
        }
        return writer.bytes
    }

    init(journalPayload bytes: [UInt8]) throws(RowError) {
        self.init()
        let tables = StoreTable.allCases
        var reader = unsafe RowReader(bytes.span.bytes)
        while !reader.isAtEnd {
            let (kind, index) = (Kind(rawValue: try reader.byte()), Int(try reader.byte()))
            guard let kind, index < tables.count else {
                throw RowError(reason: "an unknown kind of change", offset: reader.offset)
            }
            let (key, value) = (try reader.blob(), try reader.blob())
            switch kind {
            case .put: put(tables[index], key, value)
            case .delete: delete(tables[index], key)
            case .deleteRange: deleteRange(tables[index], from: key, below: value)
            }
        }
    }
}

// How the messages of durable queues stand in the store's table `queue`.
// Must not know when rows are written.

import MocraFastPath

/// Keys and values of one queue's rows. Numbers are written high byte first.
///
/// ```
/// every key begins   +---+------+------+
///                    | n | name | kind |        n: bytes of the name, 1 to 255
///                    +---+------+------+
///
/// kind 1: cursor, one a stream
///   key   …| stream 1 |
///   value  | form 1 | acknowledged below 8 | handed out below 8 |
///
/// kind 2: deliveries, of a message that was handed out again or was delayed
///   key   …| stream 1 | sequence 8 |
///   value  | form 1 | deliveries 4 | not before 8 |
///
/// kind 3: message
///   key   …| stream 1 | sequence 8 |
///   value  | form 1 | lane 1 | not before 8 | published 8 | id 16 | body … |
/// ```
/// Streams 0 to 2 are the lanes, stream 3 has the messages that are delayed from the start: they end out of
/// order, and in a lane would hold up its cursor. Within a stream messages are numbered from 0 on. Those
/// below the cursor are done; their rows may still be there. Times are milliseconds since 1970.
struct QueueRows: Sendable {
    enum Kind: UInt8, CaseIterable {
        case cursor = 1
        case delivery = 2
        case message = 3
    }

    static let form: UInt8 = 1
    /// Of a message's value before its body.
    static let headerBytes = 34

    private let name: [UInt8]

    init(name: String) {
        let bytes = Array(name.utf8)
        precondition((1...255).contains(bytes.count), "a queue name must be 1 to 255 bytes long")
        self.name = [UInt8(bytes.count)] + bytes
    }

    // MARK: Keys

    /// The first key of a kind; that of the next kind ends it.
    func lowest(_ kind: UInt8) -> [UInt8] { name + [kind] }

    func key(cursor stream: Int) -> [UInt8] { name + [Kind.cursor.rawValue, UInt8(stream)] }

    func key(_ kind: Kind, _ place: QueuePlace) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(name.count + 10)
        key += name
        key.append(kind.rawValue)
        key.append(place.stream)
        key.append(bigEndian: place.sequence)
        return key
    }

    /// Nil for a key that is none of this kind.
    func place(_ kind: Kind, key: borrowing RawSpan) -> QueuePlace? {
        let start = name.count + 2
        guard key.byteCount == start + 8 else { return nil }
        let bytes = unsafe key.withUnsafeBytes { unsafe Array($0) }
        guard bytes[..<name.count] == name[...], bytes[name.count] == kind.rawValue,
            bytes[name.count + 1] < QueuePlace.streams
        else { return nil }
        return QueuePlace(stream: bytes[name.count + 1], sequence: bytes.number(at: start))
    }

    // MARK: Values

    static func cursor(_ changes: AcknowledgementMachine.Changes) -> [UInt8] {
        var value = [form]
        value.append(bigEndian: changes.acknowledgedBelow)
        value.append(bigEndian: changes.deliveredBelow)
        return value
    }

    static func readCursor(_ value: [UInt8]) -> AcknowledgementMachine? {
        guard value.count == 17, value[0] == form else { return nil }
        let (acknowledged, delivered): (UInt64, UInt64) = (value.number(at: 1), value.number(at: 9))
        guard acknowledged <= delivered else { return nil }
        return AcknowledgementMachine(acknowledgedBelow: acknowledged, deliveredBelow: delivered)
    }

    static func delivery(_ delivery: QueueJournalMachine.Delivery) -> [UInt8] {
        var value = [form]
        value.append(bigEndian: delivery.deliveries)
        value.append(bigEndian: delivery.notBeforeMs)
        return value
    }

    static func readDelivery(_ value: [UInt8], _ place: QueuePlace) -> QueueJournalMachine.Delivery? {
        guard value.count == 13, value[0] == form else { return nil }
        return .init(place: place, deliveries: value.number(at: 1), notBeforeMs: value.number(at: 5))
    }

    /// Writes the message's value into `value`, whose memory is used again.
    static func write(_ message: QueueMessage, publishedMs: UInt64, to value: inout [UInt8]) {
        value.removeAll(keepingCapacity: true)
        value.append(form)
        value.append(message.lane.rawValue)
        value.append(bigEndian: message.notBeforeMs)
        value.append(bigEndian: publishedMs)
        value.append(bigEndian: message.id.high)
        value.append(bigEndian: message.id.low)
        value += message.body
    }

    /// Nil for a value that is none.
    static func readMessage(_ value: borrowing RawSpan) -> QueueMessage? {
        guard value.byteCount >= headerBytes else { return nil }
        let bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
        guard bytes[0] == form, let lane = QueueLane(rawValue: bytes[1]) else { return nil }
        return QueueMessage(
            id: UUIDv7(high: bytes.number(at: 18), low: bytes.number(at: 26)),
            body: Array(bytes[headerBytes...]), lane: lane, notBeforeMs: bytes.number(at: 2))
    }
}

extension [UInt8] {
    fileprivate mutating func append<Number: FixedWidthInteger>(bigEndian number: Number) {
        for shift in stride(from: Number.bitWidth - 8, through: 0, by: -8) {
            append(UInt8(truncatingIfNeeded: number >> shift))
        }
    }

    fileprivate func number<Number: FixedWidthInteger>(at offset: Int) -> Number {
        self[offset..<offset + Number.bitWidth / 8].reduce(0) { $0 << 8 | Number($1) }
    }
}

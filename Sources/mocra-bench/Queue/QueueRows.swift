// How the messages of durable queues stand in the store's table `queue`.
// Must not know when rows are written.

import MocraFastPath
import MocraStore

/// Keys and values of one queue's rows. Numbers are written high byte first.
///
/// ```
/// every key begins   +---+------+------+
///                    | n | name | kind |        n: bytes of the name, 1 to 255
///                    +---+------+------+
///
/// kind 1: cursor
///   value  | form 1 | acknowledged below 8 | handed out below 8 |
///
/// kind 2: deliveries, of a message that was handed out again
///   key   …| sequence 8 |
///   value  | form 1 | deliveries 4 |
///
/// kind 3: message
///   key   …| sequence 8 |
///   value  | form 1 | id 16 | body … |
/// ```
/// Messages are numbered from 0. Those below the cursor are done; their rows may still be there.
struct QueueRows: Sendable {
    enum Kind: UInt8, CaseIterable {
        case cursor = 1
        case delivery = 2
        case message = 3
    }

    static let form: UInt8 = 1
    /// Of a message's value before its body.
    static let headerBytes = 17

    private let name: [UInt8]

    init(name: String) {
        let bytes = Array(name.utf8)
        precondition((1...255).contains(bytes.count), "a queue name must be 1 to 255 bytes long")
        self.name = [UInt8(bytes.count)] + bytes
    }

    // MARK: Keys

    /// The first key of a kind; that of the next kind ends it.
    func lowest(_ kind: UInt8) -> [UInt8] { name + [kind] }

    var cursorKey: [UInt8] { lowest(Kind.cursor.rawValue) }

    func key(_ kind: Kind, _ sequence: UInt64) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(name.count + 9)
        key += name
        key.append(kind.rawValue)
        key.append(bigEndian: sequence)
        return key
    }

    /// Nil for a key that is none of this kind.
    func sequence(_ kind: Kind, key: borrowing RawSpan) -> UInt64? {
        let start = name.count + 1
        guard key.byteCount == start + 8 else { return nil }
        let bytes = unsafe key.withUnsafeBytes { unsafe Array($0) }
        guard bytes[..<name.count] == name[...], bytes[name.count] == kind.rawValue else { return nil }
        return bytes.number(at: start) as UInt64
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
        return value
    }

    static func readDelivery(_ value: [UInt8], _ sequence: UInt64) -> QueueJournalMachine.Delivery? {
        guard value.count == 5, value[0] == form else { return nil }
        return .init(sequence: sequence, deliveries: value.number(at: 1))
    }

    /// Writes the message's value into `value`, whose memory is used again.
    static func write(_ message: QueueMessage, to value: inout [UInt8]) {
        value.removeAll(keepingCapacity: true)
        value.append(form)
        value.append(bigEndian: message.id.high)
        value.append(bigEndian: message.id.low)
        value += message.body
    }

    /// Nil for a value that is none.
    static func readMessage(_ value: borrowing RawSpan) -> QueueMessage? {
        guard value.byteCount >= headerBytes else { return nil }
        let bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
        guard bytes[0] == form else { return nil }
        return QueueMessage(
            id: UUIDv7(high: bytes.number(at: 1), low: bytes.number(at: 9)),
            body: Array(bytes[headerBytes...]))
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

package import MocraFastPath

/// A row of the table `dead`: one dead letter.
///
/// ```
/// key    0               16
///        +---------------+
///        | UUIDv7        |   in the order of time
///        +---------------+
///
/// value  0      1     2      2+k   3+k    3+k+h
///        +------+-----+------+-----+------+-----------------------------------------+
///        | 0x01 |  k  | kind |  h  | host | envelope, MessagePack, kind dead_letter |
///        +------+-----+------+-----+------+-----------------------------------------+
/// ```
/// Kind and host, each truncated to 255 bytes, come first so that a filter need not decode the message. A
/// large message is in the blob store.
package struct DeadLetterRow: Sendable, Equatable {
    static let form: UInt8 = 1

    package var key: [UInt8]
    package var value: [UInt8]

    /// Encodes a dead letter. A message larger than `limits.blobThresholdBytes` is first written to `blobs`
    /// and synced, so that no row refers to a missing blob.
    ///
    /// Isolation: hashing, compression and the sync run on the caller's thread.
    package init(
        _ letter: DeadLetter, limits: EnvelopeLimits = EnvelopeLimits(), blobs: (any BlobStore)? = nil
    ) throws(EnvelopeError) {
        var carrier = letter.carrier
        try carrier.setMessage(letter.message, .messagePack, limits: limits, blobs: blobs)
        key = Self.key(letter.id)
        value = [Self.form]
        for text in [letter.kind, letter.host] {
            let bytes = text.utf8.prefix(255)
            value.append(UInt8(bytes.count))
            value.append(contentsOf: bytes)
        }
        value += carrier.encodedMessagePack()
    }

    static func key(_ id: UUIDv7) -> [UInt8] {
        [id.high, id.low].flatMap { word in
            (0..<8).map { UInt8(truncatingIfNeeded: word >> (56 - 8 * UInt64($0))) }
        }
    }

    /// The lowest possible key of a dead letter created in this millisecond.
    static func key(milliseconds: UInt64) -> [UInt8] {
        key(UUIDv7(high: min(milliseconds, 1 << 48 - 1) << 16, low: 0))
    }
}

/// A decoded row whose message is still encoded.
struct DeadLetterRowView {
    var kind: String
    var host: String
    /// The envelope with its stored payload, which is inline or a blob reference.
    var carrier: Envelope

    init(key: borrowing RawSpan, value: borrowing RawSpan) throws(EnvelopeError) {
        let bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
        guard let form = bytes.first else { throw .missing("form") }
        guard form == DeadLetterRow.form else { throw .unsupportedVersion(Int(form)) }
        var offset = 1
        (kind, host) = ("", "")
        kind = try Self.text(bytes, &offset)
        host = try Self.text(bytes, &offset)
        carrier = try Envelope(messagePack: bytes.span.extracting(offset..<bytes.count))
        guard carrier.kind == .deadLetter else {
            throw .otherKind(expected: .deadLetter, found: carrier.kind)
        }
        guard Self.isKey(DeadLetterRow.key(carrier.id), key) else { throw .invalid("id") }
    }

    /// Decodes the message, which may have to be read from the blob store.
    func letter(limits: EnvelopeLimits, blobs: (any BlobStore)?) throws(EnvelopeError) -> DeadLetter {
        DeadLetter(
            carrier: carrier, message: try carrier.message(limits: limits, blobs: blobs))
    }

    private static func text(_ bytes: [UInt8], _ offset: inout Int) throws(EnvelopeError) -> String {
        guard offset < bytes.count, offset + 1 + Int(bytes[offset]) <= bytes.count else {
            throw .missing("kind and host")
        }
        let start = offset + 1
        offset = start + Int(bytes[offset])
        return String(decoding: bytes[start..<offset], as: UTF8.self)
    }

    private static func isKey(_ expected: [UInt8], _ key: borrowing RawSpan) -> Bool {
        unsafe key.withUnsafeBytes { unsafe $0.elementsEqual(expected) }
    }
}

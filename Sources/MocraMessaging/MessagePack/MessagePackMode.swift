/// The conventions by which `Codable` values map to MessagePack.
///
/// Use the same mode to encode and to decode. `MocraMessagingFoundation` adds `interoperable`, for exchanging
/// data with other languages.
public struct MessagePackMode: Sendable {
    /// Foundation's types use their own `Codable` conformances, which only Swift programs understand.
    public static var standard: MessagePackMode { MessagePackMode(foreignTypes: nil) }

    let foreignTypes: (any MessagePackForeignTypes)?
    /// Whether bytes, durations and dictionaries take the forms of Rust's serde.
    let isSerde: Bool

    var isInteroperable: Bool { foreignTypes != nil }

    package init(foreignTypes: (any MessagePackForeignTypes)?, isSerde: Bool = false) {
        self.foreignTypes = foreignTypes
        self.isSerde = isSerde
    }

    func foreignScalar<Value>(for value: Value) throws -> MessagePackScalar? {
        do {
            return try foreignTypes?.scalar(for: value)
        } catch {
            throw unencodable(Value.self, error.reason)
        }
    }
}

/// Encodes and decodes types that this module cannot name.
package protocol MessagePackForeignTypes: AnyObject, Sendable {
    func handles(_ type: Any.Type) -> Bool

    /// Returns nil if the value's own conformance applies, as does `read`.
    func scalar<Value>(for value: Value) throws(MessagePackValueError) -> MessagePackScalar?

    /// Throws `MessagePackError` or `MessagePackValueError`.
    func read<Value>(
        _ type: Value.Type, from reader: inout MessagePackReader, _ settings: MessagePackDecoder
    ) throws -> Value?

    /// The Codable form of `value`, which is seconds since 2001, if it is a date.
    func dateSeconds(of value: Any) -> Double?

    /// The Codable form of the date that the reader is at, if it is at one.
    func dateSeconds(_ reader: inout MessagePackReader) -> Double?
}

/// The encoding of a foreign type's value.
package enum MessagePackScalar {
    case string(String)
    case timestamp(MessagePackTimestamp)
    case binary(any MessagePackBytes)
}

/// Bytes that the encoder can retain, so that it copies them only once.
package protocol MessagePackBytes {
    var count: Int { get }

    @_lifetime(writer: copy writer)
    func append(to writer: inout MessagePackWriter)
}

/// A value that cannot be converted between its Swift type and MessagePack. The encoder or decoder adds the
/// coding path.
package struct MessagePackValueError: Error {
    let reason: String

    package init(_ reason: String) {
        self.reason = reason
    }
}

/// `value`, if its static type is exactly `type`. Unlike `as?`, this costs one comparison.
@inlinable @inline(__always)
package func exactCast<Value, Wanted>(_ value: Value, to type: Wanted.Type = Wanted.self) -> Wanted? {
    Value.self == Wanted.self ? unsafe unsafeBitCast(value, to: type) : Optional<Wanted>.none
}

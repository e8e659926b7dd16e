/// The conventions by which `Codable` values map to MessagePack.
///
/// Use the same mode to encode and to decode. `MocraMessagingFoundation` adds `interoperable`, for exchanging
/// data with other languages.
public struct MessagePackMode: Sendable {
    /// Foundation's types use their own `Codable` conformances, which only Swift programs understand.
    public static var standard: MessagePackMode { MessagePackMode(foreignTypes: nil) }

    let foreignTypes: (any MessagePackForeignTypes)?

    var isInteroperable: Bool { foreignTypes != nil }

    package init(foreignTypes: (any MessagePackForeignTypes)?) {
        self.foreignTypes = foreignTypes
    }
}

/// Encodes and decodes types that this module cannot name. Both methods return nil for any other type.
package protocol MessagePackForeignTypes: Sendable {
    func scalar<Value>(for value: Value) throws(MessagePackValueError) -> MessagePackScalar?

    /// Throws `MessagePackError` or `MessagePackValueError`.
    func read<Value>(_ type: Value.Type, from reader: inout MessagePackReader) throws -> Value?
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

/// The conventions by which `Codable` values map to MessagePack.
///
/// Use the same mode to encode and to decode. Without one, a `Date` is the format's timestamp, and all else
/// is as in `standard`. `MocraMessagingFoundation` adds `interoperable`, for exchanging data with other
/// languages.
public struct MessagePackMode: Sendable {
    /// Foundation's types use their own `Codable` conformances, which only Swift programs understand.
    public static var standard: MessagePackMode { MessagePackMode(adapter: nil) }

    /// The mode of an encoder or decoder that was given none.
    static var unnamed: MessagePackMode {
        var mode = standard
        mode.dateType = TimestampDates.dateType
        return mode
    }

    static var numberAdvice: String {
        "the date is a number, which does not name its epoch: use the mode .standard for seconds since 2001,"
            + " or .interoperable with readsDatesFromNumbers for seconds since 1970"
    }

    private let adapter: (any MessagePackForeignTypes)?
    /// In the unnamed mode, `Date`. It is kept here so that other types cost one comparison.
    private var dateType: Any.Type?
    /// Whether bytes, durations and dictionaries take the forms of Rust's serde.
    let isSerde: Bool

    package init(adapter: (any MessagePackForeignTypes)?, isSerde: Bool = false) {
        self.adapter = adapter
        self.isSerde = isSerde
    }

    var isInteroperable: Bool { adapter != nil }
    /// Whether a `Date` has another form than its own conformance gives it.
    var convertsDates: Bool { isInteroperable || dateType != nil }
    var foreignTypes: (any MessagePackForeignTypes)? { dateType == nil ? adapter : TimestampDates.shared }

    @inline(__always)
    func isForeign(_ type: Any.Type) -> Bool { type == dateType || adapter?.handles(type) == true }

    func foreignScalar<Value>(for value: Value) throws -> MessagePackScalar? {
        guard isInteroperable || Value.self == dateType else { return nil }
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

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

extension MessagePackMode {
    /// How the interoperable mode writes a `UUID`. It reads both forms.
    public enum UUIDForm: Sendable {
        /// Lowercase text with hyphens.
        case string
        /// A binary of 16 bytes, as Rust's `uuid` crate expects.
        case binary
    }

    /// Writes Foundation's types as other languages do, and reads structs from arrays as well as maps.
    ///
    /// `Date` is a timestamp and `Data` a binary. `URL`, `UUID` and `Decimal` are strings. A dictionary keyed
    /// by `Int` has integer keys.
    public static var interoperable: MessagePackMode { interoperable(uuids: .string) }

    /// The interoperable mode, with a choice of how to write a `UUID`.
    public static func interoperable(uuids: UUIDForm) -> MessagePackMode {
        MessagePackMode(adapter: FoundationTypes(uuids: uuids))
    }

    /// The interoperable mode with the default forms of Rust's serde.
    ///
    /// `Date` is RFC 3339 text as in chrono, `UUID` a binary, and `Duration` seconds and nanoseconds. `Data`
    /// and `[UInt8]` are arrays of numbers, and every dictionary is a map.
    public static var serde: MessagePackMode {
        MessagePackMode(adapter: FoundationTypes(uuids: .binary, isSerde: true), isSerde: true)
    }
}

extension MessagePackDecoder {
    /// Copies `input` and decodes it.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self, from input: Data) throws -> Value {
        try decode(type, from: [UInt8](input))
    }
}

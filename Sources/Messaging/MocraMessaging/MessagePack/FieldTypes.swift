// How generated code reads and writes a field of any type.
//
// A macro cannot see conformances. So that a field which is not `Codable` gives one error, only `require`
// refuses it, and every other call has an overload that accepts it. No program that compiles runs those.

extension MessagePackFieldReader {
    /// Reads a field directly.
    @inlinable @inline(__always)
    public static func decode<Value: MessagePackCodable>(
        _ type: Value.Type, _ reader: inout MessagePackReader
    )
        throws -> Value
    {
        try reader.decode(type)
    }

    /// Reads a field through Codable's containers.
    @inlinable @inline(__always)
    public static func decode<Value: Decodable>(_ type: Value.Type, _ reader: inout MessagePackReader) throws
        -> Value
    {
        try reader.decode(type)
    }

    /// Throws, because the type is not `Decodable`.
    @_disfavoredOverload
    public static func decode<Value>(_ type: Value.Type, _ reader: inout MessagePackReader) throws -> Value {
        throw undecodable(type)
    }
}

extension MessagePackFieldWriter {
    /// Writes a field directly.
    @inlinable @inline(__always)
    public static func encode(_ value: some MessagePackCodable, _ writer: inout MessagePackWriter) throws {
        try writer.encode(value)
    }

    /// Writes a field through Codable's containers.
    @inlinable @inline(__always)
    public static func encode(_ value: some Encodable, _ writer: inout MessagePackWriter) throws {
        try writer.encode(value)
    }

    /// Throws, because the type is not `Encodable`.
    @_disfavoredOverload
    public static func encode<Value>(_ value: Value, _ writer: inout MessagePackWriter) throws {
        throw unencodable(Value.self, "\(Value.self) is not Encodable")
    }

    /// Does nothing, but compiles only for a field that can be read and written.
    @inlinable @inline(__always)
    public static func require<Value: Codable>(codable value: @autoclosure () -> Value) {}

    /// Gives the error for any other field.
    @available(*, unavailable, message: "@MessagePack needs this field's type to be Codable")
    public static func require<Value>(codable value: @autoclosure () -> Value) {}

    /// Does nothing, but compiles only for a constant that can be written.
    @inlinable @inline(__always)
    public static func require<Value: Encodable>(encodable value: @autoclosure () -> Value) {}

    /// Gives the error for any other constant.
    @available(*, unavailable, message: "@MessagePack needs this constant's type to be Encodable")
    public static func require<Value>(encodable value: @autoclosure () -> Value) {}
}

func undecodable(_ type: Any.Type) -> DecodingError {
    .typeMismatch(type, .init(codingPath: [], debugDescription: "\(type) is not Decodable"))
}

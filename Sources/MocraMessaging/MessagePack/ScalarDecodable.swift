/// A type for which Codable's containers have a method of its own.
protocol ScalarDecodable {
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> Self
}

extension Bool: ScalarDecodable {
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> Bool {
        try reader.readBool()
    }
}

extension String: ScalarDecodable {
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> String {
        try reader.readString()
    }
}

extension Double: ScalarDecodable {
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> Double {
        try reader.readDouble()
    }
}

extension Float: ScalarDecodable {
    /// Rounds to the nearest `Float`, and fails on overflow.
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> Float {
        let offset = reader.offset
        let number = try reader.readDouble()
        let value = Float(number)
        guard value.isFinite || !number.isFinite else { throw MessagePackError(.outOfRange, at: offset) }
        return value
    }
}

extension ScalarDecodable where Self: FixedWidthInteger {
    /// MessagePack's integers end at 64 bits, so a 128-bit one may also be 16 big-endian bytes.
    @_lifetime(reader: copy reader)
    static func read(from reader: inout MessagePackReader) throws(MessagePackError) -> Self {
        guard bitWidth == 128, try reader.peek() == .binary else { return try reader.readInteger() }
        let offset = reader.offset
        let bytes = try reader.readBinary()
        guard bytes.count == 16 else { throw MessagePackError(.outOfRange, at: offset) }
        return Self(truncatingIfNeeded: unsafe bytes.bigEndian(at: 0, as: UInt128.self))
    }
}

extension Int: ScalarDecodable {}
extension Int8: ScalarDecodable {}
extension Int16: ScalarDecodable {}
extension Int32: ScalarDecodable {}
extension Int64: ScalarDecodable {}
extension Int128: ScalarDecodable {}
extension UInt: ScalarDecodable {}
extension UInt8: ScalarDecodable {}
extension UInt16: ScalarDecodable {}
extension UInt32: ScalarDecodable {}
extension UInt64: ScalarDecodable {}
extension UInt128: ScalarDecodable {}

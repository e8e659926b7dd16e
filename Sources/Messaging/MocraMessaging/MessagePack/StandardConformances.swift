// The direct encodings of scalars and of the standard containers, which equal their Codable ones.

extension Bool: MessagePackCodable {
    /// Reads a Boolean.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws { self = try reader.readBool() }

    /// Writes the Boolean.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }
}

extension String: MessagePackCodable {
    /// Reads a string.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws { self = try reader.readString() }

    /// Writes the string.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }
}

extension Double: MessagePackCodable {
    /// Reads a number.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws { self = try reader.readDouble() }

    /// Writes the number.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }
}

extension MessagePackTimestamp: MessagePackCodable {
    /// Reads a timestamp.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws { self = try reader.readTimestamp() }

    /// Writes the timestamp.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }
}

extension Float: MessagePackCodable {
    /// Rounds to the nearest `Float`, and fails on overflow.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws {
        if try reader.marker() == MessagePackMarker.float32 {
            self.init(bitPattern: try reader.word(UInt32.self))
            reader.position &+= 5
            return
        }
        let offset = reader.offset
        let number = try reader.readDouble()
        self.init(number)
        guard isFinite || !number.isFinite else { throw MessagePackError(.outOfRange, at: offset) }
    }

    /// Writes a 32-bit float.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }
}

extension MessagePackCodable where Self: FixedWidthInteger {
    /// MessagePack's integers end at 64 bits, so a 128-bit one may also be 16 big-endian bytes.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws {
        guard Self.bitWidth == 128, try reader.peek() == .binary else {
            self = try reader.readInteger()
            return
        }
        let offset = reader.offset
        let bytes = try reader.readBinary()
        guard bytes.count == 16 else { throw MessagePackError(.outOfRange, at: offset) }
        self.init(truncatingIfNeeded: unsafe bytes.bigEndian(at: 0, as: UInt128.self))
    }

    /// Writes an integer, or 16 big-endian bytes for a 128-bit type.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) { writer.write(anyWidth: self) }
}

extension Int: MessagePackCodable {}
extension Int8: MessagePackCodable {}
extension Int16: MessagePackCodable {}
extension Int32: MessagePackCodable {}
extension Int64: MessagePackCodable {}
extension Int128: MessagePackCodable {}
extension UInt: MessagePackCodable {}
extension UInt16: MessagePackCodable {}
extension UInt32: MessagePackCodable {}
extension UInt64: MessagePackCodable {}
extension UInt128: MessagePackCodable {}

extension UInt8: MessagePackCodable {
    /// Reads a binary or an array of numbers, or a string if the decoder has `readsBytesFromStrings`.
    public static func readArray(messagePack reader: inout MessagePackReader) throws -> [UInt8] {
        let kind = try reader.peek()
        guard kind == .binary || kind == .string && reader.settings.readsBytesFromStrings else {
            return try reader.readElements()
        }
        return Array(copying: try reader.readBytes())
    }

    /// Writes a binary, or an array of numbers in the serde mode.
    public static func writeArray(_ values: [UInt8], messagePack writer: inout MessagePackWriter) throws {
        if writer.settings.mode.isSerde { return try writer.writeElements(values) }
        try writer.beginBinary(byteCount: values.count)
        writer.append(values.span)
    }
}

extension Optional: MessagePackCodable where Wrapped: MessagePackCodable {
    /// Reads nil or a value.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws {
        self = try reader.readNilIfPresent() ? .none : .some(Wrapped(messagePack: &reader))
    }

    /// Writes nil or the value.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws {
        if let self { try self.write(messagePack: &writer) } else { writer.writeNil() }
    }
}

extension Array: MessagePackCodable where Element: MessagePackCodable {
    /// Reads an array.
    @inlinable @inline(__always)
    public init(messagePack reader: inout MessagePackReader) throws {
        self = try Element.readArray(messagePack: &reader)
    }

    /// Writes the array.
    @inlinable @inline(__always)
    public func write(messagePack writer: inout MessagePackWriter) throws {
        try Element.writeArray(self, messagePack: &writer)
    }
}

extension Dictionary: MessagePackCodable where Key == String, Value: MessagePackCodable {
    /// Reads a map whose keys are distinct strings or integers.
    @inlinable
    public init(messagePack reader: inout MessagePackReader) throws {
        try reader.checkDepth()
        let count = try reader.readMapHeader()
        self.init(minimumCapacity: Swift.min(count, 256))
        for _ in 0..<count {
            let offset = reader.offset
            let key =
                try reader.peek() == .integer ? String(reader.readInteger(as: Int.self)) : reader.readString()
            let value: Value
            do {
                value = try reader.decode(Value.self)
            } catch {
                throw located(error, Value.self, under: [NameKey(stringValue: key)])
            }
            guard updateValue(value, forKey: key) == nil else {
                throw MessagePackError(.duplicateKey, at: offset)
            }
        }
    }

    /// Writes a map.
    @inlinable
    public func write(messagePack writer: inout MessagePackWriter) throws {
        writer.writeMapHeader(count: count)
        for (key, value) in self {
            writer.write(key)
            do {
                try value.write(messagePack: &writer)
            } catch {
                throw located(error, Value.self, under: [NameKey(stringValue: key)])
            }
        }
    }
}

extension MessagePackValue: MessagePackCodable {
    /// Reads any value.
    public init(messagePack reader: inout MessagePackReader) throws { self = try reader.readValue() }

    /// Writes the value.
    public func write(messagePack writer: inout MessagePackWriter) throws { writer.write(self) }

    /// Decodes any value. Only `MessagePackDecoder` supports this.
    public init(from decoder: any Decoder) throws {
        guard decoder is ValueDecoder else {
            let text = "only MessagePackDecoder can decode a MessagePackValue"
            throw DecodingError.typeMismatch(
                Self.self, .init(codingPath: decoder.codingPath, debugDescription: text))
        }
        self = try decoder.singleValueContainer().decode(Self.self)
    }

    /// Encodes the value. Only `MessagePackEncoder` supports this.
    public func encode(to encoder: any Encoder) throws {
        guard encoder is ValueEncoder else {
            let text = "only MessagePackEncoder can encode a MessagePackValue"
            throw EncodingError.invalidValue(
                self, .init(codingPath: encoder.codingPath, debugDescription: text))
        }
        var container = encoder.singleValueContainer()
        try container.encode(self)
    }
}

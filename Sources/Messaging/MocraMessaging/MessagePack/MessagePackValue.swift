/// Any MessagePack value as a tree, for tools and for data without a known schema.
///
/// Values are equal if their cases and payloads are: `integer(1)` is not `float(1)`, and NaN is not equal to
/// itself.
public enum MessagePackValue: Sendable, Hashable {
    /// The nil value.
    case `nil`
    /// True or false.
    case boolean(Bool)
    /// Every integer but those over `Int64.max`, which are `unsigned`.
    case integer(Int64)
    /// An integer over `Int64.max`; a smaller one is written the same, and read back as `integer`.
    case unsigned(UInt64)
    /// A 32-bit floating-point number.
    case float(Float)
    /// A 64-bit floating-point number.
    case double(Double)
    /// Text, in UTF-8.
    case string(String)
    /// Arbitrary bytes.
    case binary([UInt8])
    /// Values in their order.
    case array([MessagePackValue])
    /// Key-value pairs in input order. Keys may be of any type, and may repeat.
    case map([Pair])
    /// A point in time: the extension of type −1.
    case timestamp(MessagePackTimestamp)
    /// An extension's type and data.
    case `extension`(Int8, [UInt8])

    /// A key and its value.
    public struct Pair: Sendable, Hashable {
        /// The entry's key.
        public let key: MessagePackValue
        /// The entry's value.
        public let value: MessagePackValue

        /// A key and its value.
        public init(_ key: MessagePackValue, _ value: MessagePackValue) {
            self.key = key
            self.value = value
        }
    }

    /// An integer; `unsigned` only where it is over `Int64.max`.
    /// - Precondition: 64 bits, with or without a sign, can hold it.
    public init(_ number: some FixedWidthInteger) {
        self = Int64(exactly: number).map(MessagePackValue.integer) ?? .unsigned(UInt64(number))
    }
}

extension MessagePackReader {
    /// Reads the next value and its contents.
    ///
    /// An extension of type −1 must be a valid timestamp. Recursion is bounded by
    /// `MessagePackLimits.depthMax`, and memory by about 70 times the input's size.
    @_lifetime(self: copy self)
    public mutating func readValue() throws(MessagePackError) -> MessagePackValue {
        let start = position
        do throws(MessagePackError) {
            return try readValue(depth: depth)
        } catch {
            position = start
            throw error
        }
    }

    @_lifetime(self: copy self)
    private mutating func readValue(depth: Int) throws(MessagePackError) -> MessagePackValue {
        let found = try marker()
        switch MessagePackKind(marker: found) {
        case .nil:
            position += 1
            return .nil
        case .boolean: return .boolean(try readBool())
        case .integer:
            if found == MessagePackMarker.unsigned64 {
                return MessagePackValue(try readInteger(as: UInt64.self))
            }
            return .integer(try readInteger(as: Int64.self))
        case .float:
            let single = found == MessagePackMarker.float32
            let number = try readDouble()
            return single ? .float(Float(number)) : .double(number)
        case .string:
            do throws(MessagePackError) {
                return .string(try readString())
            } catch {
                guard error.kind == .invalidUTF8, settings.readsBytesFromStrings else { throw error }
                return .binary(Array(copying: try readUncheckedStringBytes()))
            }
        case .binary: return .binary(Array(copying: try readBinary()))
        case .array, .map: return try readContainer(found, depth: depth + 1)
        case .extension:
            let type = try peekExtension().type
            if type == MessagePackTimestamp.extensionType { return .timestamp(try readTimestamp()) }
            return .extension(type, Array(copying: try readExtensionBytes()))
        case .reserved: throw MessagePackError(.reserved, at: position)
        }
    }

    @_lifetime(self: copy self)
    private mutating func readContainer(
        _ marker: UInt8, depth: Int
    ) throws(MessagePackError) -> MessagePackValue {
        guard depth <= limits.depthMax else { throw MessagePackError(.tooDeep, at: position) }
        if MessagePackKind(marker: marker) == .array {
            var values: [MessagePackValue] = []
            for _ in 0..<(try readArrayHeader()) { values.append(try readValue(depth: depth)) }
            return .array(values)
        }
        var pairs: [MessagePackValue.Pair] = []
        for _ in 0..<(try readMapHeader()) {
            let key = try readValue(depth: depth)
            pairs.append(MessagePackValue.Pair(key, try readValue(depth: depth)))
        }
        return .map(pairs)
    }
}

extension MessagePackWriter {
    /// Writes a value and its contents. The recursion depth is that of the tree.
    @_lifetime(self: copy self)
    public mutating func write(_ value: MessagePackValue) {
        switch value {
        case .nil: writeNil()
        case .boolean(let flag): write(flag)
        case .integer(let number): write(number)
        case .unsigned(let number): write(number)
        case .float(let number): write(number)
        case .double(let number): write(number)
        case .string(let text): write(text)
        case .binary(let bytes):
            writeBytesHeader(byteCount: bytes.count)
            append(bytes.span)
        case .timestamp(let moment): write(moment)
        case .extension(let type, let bytes): writeExtension(type: type, bytes.span)
        case .array(let values):
            writeArrayHeader(count: values.count)
            for value in values { write(value) }
        case .map(let pairs):
            writeMapHeader(count: pairs.count)
            for pair in pairs {
                write(pair.key)
                write(pair.value)
            }
        }
    }
}

extension [UInt8] {
    /// A copy of the bytes.
    @inlinable
    package init(copying bytes: Span<UInt8>) {
        self = unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) }
    }
}

/// Decodes values of any `Decodable` type.
///
/// Shape: accepts `MessagePackEncoder`'s output in any valid encoding. Unknown keys are skipped, and keys may
/// be integers if the `CodingKey` has an `intValue`.
///
/// Complexity: O(input length), with an index of 16 bytes per value. On hot paths, use `MessagePackReader`
/// directly.
public struct MessagePackDecoder: Sendable {
    /// The limits on the input.
    public var limits: MessagePackLimits
    /// Context that is passed to the values being decoded.
    public var userInfo: [CodingUserInfoKey: any Sendable] = [:]
    /// Whether a struct may also be an array of its fields, in the order of its `CodingKeys`.
    ///
    /// Extra elements are skipped, and missing ones count as absent. The default is true in the interoperable
    /// mode.
    public var readsStructsFromArrays: Bool

    let mode: MessagePackMode

    /// Creates a decoder in the standard mode. The default limits are those of a reader.
    public init(limits: MessagePackLimits = MessagePackLimits()) {
        self.init(.standard, limits: limits)
    }

    /// Creates a decoder in the given mode.
    public init(_ mode: MessagePackMode, limits: MessagePackLimits = MessagePackLimits()) {
        self.mode = mode
        self.limits = limits
        readsStructsFromArrays = mode.isInteroperable
    }

    /// Decodes the single value in `input`. Trailing bytes are an error.
    ///
    /// Errors: `DecodingError`. For malformed input, its underlying `MessagePackError` gives the offset.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self, from input: [UInt8]) throws -> Value
    {
        let source: DecodingSource
        do {
            source = try DecodingSource(input, self)
        } catch {
            throw DecodingError(error, decoding: Any.self, at: [])
        }
        return try ValueDecoder(source, index: 0, parent: nil, key: nil).decode(type, at: 0, nil)
    }

    /// Copies `input` and decodes it.
    public func decode<Value: Decodable>(
        _ type: Value.Type = Value.self, from input: Span<UInt8>
    ) throws -> Value {
        try decode(type, from: Array(copying: input))
    }
}

/// The decoder of one value. Scalars inside a container need none of their own.
///
/// Methods that take an index and a key read an element, or this value itself if the key is nil.
final class ValueDecoder: Decoder {
    let source: DecodingSource
    /// The value's index in `source`.
    let index: Int
    /// The number of elements or pairs, once a container has been requested.
    private(set) var elementCount = 0
    private let parent: ValueDecoder?
    private let key: (any CodingKey)?
    private let depth: Int
    /// The type being decoded, or nil for a nested container.
    private var valueType: Any.Type?
    /// For an array that is read as a struct: the type of the keys that number its elements.
    private var fieldKeys: Any.Type?

    init(_ source: DecodingSource, index: Int, parent: ValueDecoder?, key: (any CodingKey)?) {
        self.source = source
        self.index = index
        self.parent = parent
        self.key = key
        depth = (parent?.depth ?? 0) + (key == nil ? 0 : 1)
    }

    var offset: Int { source.values[index].offset }
    var userInfo: [CodingUserInfoKey: Any] { source.settings.userInfo }
    var codingPath: [any CodingKey] { sequence(first: self) { $0.parent }.compactMap(\.key).reversed() }

    private func path(_ key: (any CodingKey)?) -> [any CodingKey] { codingPath + (key.map { [$0] } ?? []) }

    func inner(_ index: Int, _ key: any CodingKey) -> ValueDecoder {
        ValueDecoder(source, index: index, parent: self, key: key)
    }

    // MARK: Values

    @inline(__always)
    func scalar<Value: ScalarDecodable>(at index: Int, _ key: @autoclosure () -> (any CodingKey)?) throws
        -> Value
    {
        do {
            return try source.read(index) { (reader) throws(MessagePackError) in try Value.read(from: &reader)
            }
        } catch {
            throw DecodingError(error, decoding: Value.self, at: path(key()))
        }
    }

    func decode<Value: Decodable>(
        _ type: Value.Type, at index: Int, _ key: @autoclosure () -> (any CodingKey)?
    ) throws -> Value {
        do {
            if let value = try source.read(index, { try readScalar(type, &$0) }) { return value }
        } catch let error as MessagePackError {
            throw DecodingError(error, decoding: type, at: path(key()))
        } catch let error as MessagePackValueError {
            let text = "MessagePack, byte \(source.values[index].offset): \(error.reason)"
            throw DecodingError.dataCorrupted(.init(codingPath: path(key()), debugDescription: text))
        }
        return try (key().map { inner(index, $0) } ?? self).make(type)
    }

    /// Calls the type's `init(from:)`. On failure it restores the decoder's state, because the caller may try
    /// another type.
    private func make<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let outerType = valueType
        let outerKeys = fieldKeys
        let outerFailure = source.failure.take()
        defer { (valueType, source.failure) = (outerType, outerFailure) }
        valueType = type
        do {
            let value = try Value(from: self)
            if let failure = source.failure { throw failure }
            return value
        } catch {
            fieldKeys = outerKeys
            throw source.failure ?? error
        }
    }

    /// Reads a value that needs no decoder of its own. Returns nil for any other.
    @inline(__always)
    @_lifetime(reader: copy reader)
    private func readScalar<Value>(_ type: Value.Type, _ reader: inout MessagePackReader) throws -> Value? {
        if type == String.self { return exactCast(try reader.readString(), to: type) }
        if type == Int.self { return exactCast(try reader.readInteger(as: Int.self), to: type) }
        if type == Double.self { return exactCast(try reader.readDouble(), to: type) }
        if type == MessagePackTimestamp.self { return exactCast(try reader.readTimestamp(), to: type) }
        if type == [UInt8].self, try reader.peek() == .binary {
            return exactCast(Array(copying: try reader.readBinary()), to: type)
        }
        return try source.settings.mode.foreignTypes?.read(type, from: &reader)
    }

    // MARK: Containers

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        // An enum's keys name its cases, so they have no positions.
        let isPositional =
            source.kind(index) == .array && source.settings.readsStructsFromArrays && Key.hasFieldPositions
            && valueType.flatMap(TypeKind.init) != .enumeration
        if isPositional {
            // Both types would count their positions from the first element.
            guard fieldKeys == nil || fieldKeys == type else {
                let text = "a type that uses two types of keys needs a map, but found an array"
                throw DecodingError.typeMismatch(
                    [String: Any].self, .init(codingPath: codingPath, debugDescription: text))
            }
            fieldKeys = type
        }
        do {
            try enter(isArray: isPositional)
            let fields = try FieldIndex(source, at: index, count: elementCount, isPositional: isPositional)
            return KeyedDecodingContainer(KeyedDecoder<Key>(decoder: self, fields: fields))
        } catch {
            throw DecodingError(error, decoding: [String: Any].self, at: codingPath)
        }
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        do {
            let decoder = source.kind(index) == .binary ? try numbers() : self
            try decoder.enter(isArray: true)
            return UnkeyedDecoder(decoder: decoder)
        } catch {
            throw DecodingError(error, decoding: [Any].self, at: codingPath)
        }
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { SingleDecoder(decoder: self) }

    private func enter(isArray: Bool) throws(MessagePackError) {
        guard depth < source.settings.limits.depthMax else { throw MessagePackError(.tooDeep, at: offset) }
        elementCount = try source.read(index) { (reader) throws(MessagePackError) in
            try isArray ? reader.readArrayHeader() : reader.readMapHeader()
        }
    }

    /// Presents a binary value as an array of numbers, which is how `Data` and similar types decode.
    private func numbers() throws(MessagePackError) -> ValueDecoder {
        let bytes = try source.read(index) { (reader) throws(MessagePackError) in
            Array(copying: try reader.readBinary())
        }
        // Two bytes a number at most, and five for the header.
        var array = [UInt8](repeating: 0, count: 2 * bytes.count + 5)
        var writer = MessagePackWriter(array.mutableSpan)
        writer.writeArrayHeader(count: bytes.count)
        for byte in bytes { writer.write(byte) }
        let count = writer.count
        array.removeLast(array.count - count)
        return ValueDecoder(try DecodingSource(array, source.settings), index: 0, parent: self, key: nil)
    }
}

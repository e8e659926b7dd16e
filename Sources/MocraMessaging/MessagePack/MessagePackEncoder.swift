/// Encodes values of any `Encodable` type.
///
/// Shape: structs, and dictionaries keyed by `String` or `Int`, become maps with string keys, even if the
/// `CodingKey` has an integer. Enums use their synthesized encoding. `[UInt8]` becomes a binary,
/// `MessagePackTimestamp` a timestamp, and a 128-bit integer a binary of 16 big-endian bytes. A key that is
/// encoded twice is written twice, which the decoder rejects.
///
/// In the standard mode, Foundation's `Data` becomes an array of numbers, and `Date` the seconds since 2001.
/// To exchange these with other languages, use the interoperable mode of `MocraMessagingFoundation`.
///
/// On hot paths, use `MessagePackWriter` directly.
public struct MessagePackEncoder: Sendable {
    /// Context that is passed to the values being encoded. It is not written.
    public var userInfo: [CodingUserInfoKey: any Sendable] = [:]
    /// Whether structs become arrays of their fields, in the order of their `CodingKeys`.
    ///
    /// An absent field is written as nil. Classes, enums and dictionaries remain maps.
    public var writesStructsAsArrays = false

    let mode: MessagePackMode

    /// Creates an encoder in the standard mode.
    public init() {
        mode = .standard
    }

    /// Creates an encoder in the given mode.
    public init(_ mode: MessagePackMode) {
        self.mode = mode
    }

    /// Encodes `value` as MessagePack.
    ///
    /// Errors: `EncodingError`, or any error from the value's `encode(to:)`.
    public func encode(_ value: some Encodable) throws -> [UInt8] {
        let buffer = EncodingBuffer(self)
        let encoder = ValueEncoder(buffer, head: 0, parent: nil, key: nil)
        try encoder.encodeOnly(value)
        if let failure = buffer.failure { throw failure }
        guard encoder.shape != .nothing else {
            throw EncodingError.invalidValue(
                value, EncodingError.Context(codingPath: [], debugDescription: "the value encodes nothing"))
        }
        return buffer.assemble()
    }
}

/// The encoder of one value. Scalars inside a container need none of their own.
final class ValueEncoder: Encoder {
    let buffer: EncodingBuffer
    /// The value's first and last pieces in `buffer`.
    private let head: Int
    private var tail: Int
    private let parent: ValueEncoder?
    private let key: (any CodingKey)?
    /// The value's type, or nil for a nested container.
    private var valueType: Any.Type?
    /// For a struct that is written as an array: its keys' type, and the fields that it has passed over.
    private var fieldKeys: Any.Type?
    private var skippedFields: [(position: Int, head: Int)] = []

    init(_ buffer: EncodingBuffer, head: Int, parent: ValueEncoder?, key: (any CodingKey)?) {
        self.buffer = buffer
        self.head = head
        tail = head
        self.parent = parent
        self.key = key
    }

    var shape: EncodingBuffer.Shape { buffer.pieces[head].shape }
    var count: Int { buffer.pieces[head].count }
    var userInfo: [CodingUserInfoKey: Any] { buffer.settings.userInfo }
    var codingPath: [any CodingKey] { sequence(first: self) { $0.parent }.compactMap(\.key).reversed() }

    // MARK: Containers

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        if buffer.settings.writesStructsAsArrays, shape == .nothing, Key.hasFieldPositions,
            valueType.flatMap(TypeKind.init) == .structure
        {
            fieldKeys = type
        }
        if let fieldKeys, fieldKeys != type { refuseArray("it uses two types of keys") }
        begin(isPositional ? .array : .map)
        let hasIntegerKeys =
            buffer.settings.mode.isInteroperable && !Key.hasFieldPositions
            && valueType is any IntegerKeyed.Type
        return KeyedEncodingContainer(KeyedEncoder<Key>(encoder: self, hasIntegerKeys: hasIntegerKeys))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        begin(.array)
        return UnkeyedEncoder(encoder: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { SingleEncoder(encoder: self) }

    /// Codable lets a value ask for its container more than once, as long as it is of one kind.
    func begin(_ wanted: EncodingBuffer.Shape) {
        precondition(shape == .nothing || shape == wanted, "a value must use only one kind of container")
        buffer.pieces[head].shape = wanted
    }

    /// Counts an element or pair, and returns the encoder to write it to.
    func nextElement() -> ValueEncoder {
        buffer.pieces[head].count += 1
        return self
    }

    /// An encoder for a value that is nested at the current position.
    func inner(_ key: any CodingKey) -> ValueEncoder {
        ValueEncoder(buffer, head: reserve(), parent: self, key: key)
    }

    private func reserve() -> Int {
        let first = buffer.insert(.nothing, after: tail)
        tail = buffer.insert(.single, after: first)
        return first
    }

    // MARK: Structs as arrays

    var isPositional: Bool { fieldKeys != nil }

    /// Turns a struct's array back into a map if nothing has been written yet. Called before a nested keyed
    /// container: the struct may have passed its encoder to an enum, which starts with one and needs a map.
    func keepMapIfEmpty() {
        guard isPositional, count == 0 else { return }
        fieldKeys = nil
        buffer.pieces[head].shape = .map
    }

    /// The encoder to write a field to. Fields may be encoded in any order, or not at all.
    func field(at position: Int) -> ValueEncoder {
        while count < position {
            skippedFields.append((count, reserve()))
            _ = nextElement()
        }
        if count == position { return nextElement() }
        guard let index = skippedFields.firstIndex(where: { $0.position == position }) else {
            refuseArray("it encodes a key twice")
            return self
        }
        let field = ValueEncoder(buffer, head: skippedFields.remove(at: index).head, parent: self, key: nil)
        field.begin(.single)
        return field
    }

    func refuseArray(_ reason: String) {
        guard buffer.failure == nil else { return }
        let type = valueType ?? Any.self
        let text = "\(type) cannot be written as an array, because \(reason)"
        buffer.failure = .invalidValue(type, .init(codingPath: codingPath, debugDescription: text))
    }

    // MARK: Values

    func putNil() { buffer.put(after: &tail) { $0.writeNil() } }
    func put(_ value: Bool) { buffer.put(after: &tail) { $0.write(value) } }
    func put(_ value: Float) { buffer.put(after: &tail) { $0.write(value) } }
    func put(_ value: Double) { buffer.put(after: &tail) { $0.write(value) } }
    func put(_ value: some FixedWidthInteger) { buffer.put(after: &tail) { $0.write(value) } }
    func put(_ value: String) { buffer.put(after: &tail, value) }
    func put(_ value: MessagePackTimestamp) { buffer.put(after: &tail) { $0.write(value) } }
    func put(_ value: Int128) { put(UInt128(truncatingIfNeeded: value)) }

    func put(_ value: UInt128) {
        buffer.put(after: &tail, countMax: 18) {
            $0.writeBinaryHeader(byteCount: 16)
            $0.append(bigEndian: value)
        }
    }

    /// Writes an element of this container.
    func encode<Value: Encodable>(_ value: Value, at key: @autoclosure () -> any CodingKey) throws {
        do {
            if try putScalar(value) { return }
        } catch {
            // The element is already counted, so nil takes its place in case the caller catches the error and
            // continues.
            putNil()
            throw EncodingError.invalidValue(
                Value.self, .init(codingPath: codingPath + [key()], debugDescription: error.reason))
        }
        let encoder = inner(key())
        encoder.valueType = Value.self
        try value.encode(to: encoder)
    }

    /// Writes this encoder's own value.
    func encodeOnly<Value: Encodable>(_ value: Value) throws {
        do {
            if try putScalar(value) { return begin(.single) }
        } catch {
            // The error names the type, because describing a `Date` that is not finite traps.
            throw EncodingError.invalidValue(
                Value.self, .init(codingPath: codingPath, debugDescription: error.reason))
        }
        valueType = Value.self
        try value.encode(to: self)
    }

    /// Writes a value that needs no encoder of its own. Returns false for any other.
    private func putScalar<Value>(_ value: Value) throws(MessagePackValueError) -> Bool {
        if let text = exactCast(value, to: String.self) {
            put(text)
        } else if let number = exactCast(value, to: Int.self) {
            put(number)
        } else if let number = exactCast(value, to: Double.self) {
            put(number)
        } else if let bytes = exactCast(value, to: [UInt8].self) {
            try put(binary: bytes)
        } else if let moment = exactCast(value, to: MessagePackTimestamp.self) {
            put(moment)
        } else {
            switch try buffer.settings.mode.foreignTypes?.scalar(for: value) {
            case .string(let text): put(text)
            case .timestamp(let moment): put(moment)
            case .binary(let bytes): try put(binary: bytes)
            case nil: return false
            }
        }
        return true
    }

    private func put(binary: some MessagePackBytes) throws(MessagePackValueError) {
        guard binary.count <= UInt32.max else { throw MessagePackValueError("a binary must be under 4 GiB") }
        buffer.put(after: &tail, binary)
    }
}

private protocol IntegerKeyed {}
extension Dictionary: IntegerKeyed where Key == Int {}

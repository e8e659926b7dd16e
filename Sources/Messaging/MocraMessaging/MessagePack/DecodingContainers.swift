// Codable's three kinds of decoding container, over `ValueDecoder`.

struct KeyedDecoder<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let decoder: ValueDecoder

    var codingPath: [any CodingKey] { decoder.codingPath }

    var allKeys: [Key] {
        if decoder.fields.isPositional {
            let text = "a type that lists its keys needs a map, but found an array"
            decoder.source.failure = DecodingError.typeMismatch(
                [String: Any].self, .init(codingPath: codingPath, debugDescription: text))
        }
        do {
            return try decoder.fields.keys(in: decoder.source)
        } catch {
            decoder.source.failure = DecodingError(error, decoding: Key.self, at: codingPath)
            return []
        }
    }

    func contains(_ key: Key) -> Bool {
        guard let index = decoder.fields.find(key, in: decoder.source) else { return false }
        // An array has nil in the place of an absent field.
        return !decoder.fields.isPositional || !decoder.source.isNil(index)
    }

    @inline(__always)
    private func place(_ key: some CodingKey) throws -> Int {
        if let index = decoder.fields.find(key, in: decoder.source) { return index }
        throw missing(key)
    }

    @inline(never)
    private func missing(_ key: some CodingKey) -> any Error {
        let kind = decoder.fields.isPositional ? "array" : "map"
        let text = "the \(kind) at byte \(decoder.offset) has no key \(key.stringValue)"
        return DecodingError.keyNotFound(key, .init(codingPath: codingPath, debugDescription: text))
    }

    @inline(__always)
    private func scalar<Value: MessagePackCodable>(_ key: Key) throws -> Value {
        try decoder.scalar(at: place(key), key)
    }

    func decodeNil(forKey key: Key) throws -> Bool { decoder.source.isNil(try place(key)) }
    func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool { try scalar(key) }
    func decode(_ type: String.Type, forKey key: Key) throws -> String { try scalar(key) }
    func decode(_ type: Double.Type, forKey key: Key) throws -> Double { try scalar(key) }
    func decode(_ type: Float.Type, forKey key: Key) throws -> Float { try scalar(key) }
    func decode(_ type: Int.Type, forKey key: Key) throws -> Int { try scalar(key) }
    func decode(_ type: Int8.Type, forKey key: Key) throws -> Int8 { try scalar(key) }
    func decode(_ type: Int16.Type, forKey key: Key) throws -> Int16 { try scalar(key) }
    func decode(_ type: Int32.Type, forKey key: Key) throws -> Int32 { try scalar(key) }
    func decode(_ type: Int64.Type, forKey key: Key) throws -> Int64 { try scalar(key) }
    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 { try scalar(key) }
    func decode(_ type: UInt.Type, forKey key: Key) throws -> UInt { try scalar(key) }
    func decode(_ type: UInt8.Type, forKey key: Key) throws -> UInt8 { try scalar(key) }
    func decode(_ type: UInt16.Type, forKey key: Key) throws -> UInt16 { try scalar(key) }
    func decode(_ type: UInt32.Type, forKey key: Key) throws -> UInt32 { try scalar(key) }
    func decode(_ type: UInt64.Type, forKey key: Key) throws -> UInt64 { try scalar(key) }
    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 { try scalar(key) }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        try decoder.decode(type, at: place(key), key)
    }

    /// The default `decodeIfPresent` would search for the key three times.
    private func present(_ key: Key) -> Int? {
        decoder.fields.find(key, in: decoder.source).flatMap { decoder.source.isNil($0) ? nil : $0 }
    }

    @inline(__always)
    private func optional<Value: MessagePackCodable>(_ key: Key) throws -> Value? {
        guard let index = present(key) else { return nil }
        return try decoder.scalar(at: index, key) as Value
    }

    func decodeIfPresent(_ type: Bool.Type, forKey key: Key) throws -> Bool? { try optional(key) }
    func decodeIfPresent(_ type: String.Type, forKey key: Key) throws -> String? { try optional(key) }
    func decodeIfPresent(_ type: Double.Type, forKey key: Key) throws -> Double? { try optional(key) }
    func decodeIfPresent(_ type: Float.Type, forKey key: Key) throws -> Float? { try optional(key) }
    func decodeIfPresent(_ type: Int.Type, forKey key: Key) throws -> Int? { try optional(key) }
    func decodeIfPresent(_ type: Int8.Type, forKey key: Key) throws -> Int8? { try optional(key) }
    func decodeIfPresent(_ type: Int16.Type, forKey key: Key) throws -> Int16? { try optional(key) }
    func decodeIfPresent(_ type: Int32.Type, forKey key: Key) throws -> Int32? { try optional(key) }
    func decodeIfPresent(_ type: Int64.Type, forKey key: Key) throws -> Int64? { try optional(key) }
    func decodeIfPresent(_ type: UInt.Type, forKey key: Key) throws -> UInt? { try optional(key) }
    func decodeIfPresent(_ type: UInt8.Type, forKey key: Key) throws -> UInt8? { try optional(key) }
    func decodeIfPresent(_ type: UInt16.Type, forKey key: Key) throws -> UInt16? { try optional(key) }
    func decodeIfPresent(_ type: UInt32.Type, forKey key: Key) throws -> UInt32? { try optional(key) }
    func decodeIfPresent(_ type: UInt64.Type, forKey key: Key) throws -> UInt64? { try optional(key) }

    func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
        guard let index = present(key) else { return nil }
        return try decoder.decode(type, at: index, key)
    }

    func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Inner> {
        try superDecoder(forKey: key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try superDecoder(forKey: key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { decoder.inner(try place(SuperKey()), SuperKey()) }
    func superDecoder(forKey key: Key) throws -> any Decoder { decoder.inner(try place(key), key) }
}

struct UnkeyedDecoder: UnkeyedDecodingContainer {
    private let decoder: ValueDecoder
    /// The next element's index in the source.
    private var place: Int
    private(set) var currentIndex = 0

    init(decoder: ValueDecoder) {
        self.decoder = decoder
        place = decoder.index + 1
    }

    var codingPath: [any CodingKey] { decoder.codingPath }
    var count: Int? { decoder.elementCount }
    var isAtEnd: Bool { currentIndex == decoder.elementCount }

    /// Reads the next element, and advances only on success.
    @inline(__always)
    private mutating func next<Value>(
        _ type: Value.Type, _ read: (ValueDecoder, Int, IndexKey) throws -> Value
    ) throws -> Value {
        let key = IndexKey(index: currentIndex)
        guard !isAtEnd else {
            let text = "the array at byte \(decoder.offset) has \(currentIndex) elements"
            throw DecodingError.valueNotFound(
                type, .init(codingPath: codingPath + [key], debugDescription: text))
        }
        let value = try read(decoder, place, key)
        place = decoder.source.values[place].next
        currentIndex += 1
        return value
    }

    private mutating func scalar<Value: MessagePackCodable>() throws -> Value {
        try next(Value.self) { try $0.scalar(at: $1, $2) }
    }

    mutating func decodeNil() throws -> Bool {
        // Codable requires that the element is consumed only if it is nil.
        if !isAtEnd, !decoder.source.isNil(place) { return false }
        return try next(Bool.self) { _, _, _ in true }
    }

    mutating func decode(_ type: Bool.Type) throws -> Bool { try scalar() }
    mutating func decode(_ type: String.Type) throws -> String { try scalar() }
    mutating func decode(_ type: Double.Type) throws -> Double { try scalar() }
    mutating func decode(_ type: Float.Type) throws -> Float { try scalar() }
    mutating func decode(_ type: Int.Type) throws -> Int { try scalar() }
    mutating func decode(_ type: Int8.Type) throws -> Int8 { try scalar() }
    mutating func decode(_ type: Int16.Type) throws -> Int16 { try scalar() }
    mutating func decode(_ type: Int32.Type) throws -> Int32 { try scalar() }
    mutating func decode(_ type: Int64.Type) throws -> Int64 { try scalar() }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try scalar() }
    mutating func decode(_ type: UInt.Type) throws -> UInt { try scalar() }
    mutating func decode(_ type: UInt8.Type) throws -> UInt8 { try scalar() }
    mutating func decode(_ type: UInt16.Type) throws -> UInt16 { try scalar() }
    mutating func decode(_ type: UInt32.Type) throws -> UInt32 { try scalar() }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try scalar() }

    mutating func decode(_ type: UInt64.Type) throws -> UInt64 {
        let value: UInt64 = try scalar()
        if currentIndex == 2, isAtEnd { decoder.noteHalves(low: value) }
        return value
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try next(type) { decoder, place, key in try decoder.decode(type, at: place, key) }
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type
    ) throws -> KeyedDecodingContainer<Inner> {
        try next(KeyedDecodingContainer<Inner>.self) { try $0.inner($1, $2).container(keyedBy: type) }
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try next((any UnkeyedDecodingContainer).self) { try $0.inner($1, $2).unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try next((any Decoder).self) { $0.inner($1, $2) } }
}

struct SingleDecoder: SingleValueDecodingContainer {
    let decoder: ValueDecoder

    var codingPath: [any CodingKey] { decoder.codingPath }

    private func scalar<Value: MessagePackCodable>() throws -> Value {
        try decoder.scalar(at: decoder.index, nil)
    }

    func decodeNil() -> Bool { decoder.source.isNil(decoder.index) }
    func decode(_ type: Bool.Type) throws -> Bool { try scalar() }
    func decode(_ type: String.Type) throws -> String { try scalar() }
    func decode(_ type: Double.Type) throws -> Double { try decoder.onlyDouble() }
    func decode(_ type: Float.Type) throws -> Float { try scalar() }
    func decode(_ type: Int.Type) throws -> Int { try scalar() }
    func decode(_ type: Int8.Type) throws -> Int8 { try scalar() }
    func decode(_ type: Int16.Type) throws -> Int16 { try scalar() }
    func decode(_ type: Int32.Type) throws -> Int32 { try scalar() }
    func decode(_ type: Int64.Type) throws -> Int64 { try scalar() }
    func decode(_ type: Int128.Type) throws -> Int128 { try scalar() }
    func decode(_ type: UInt.Type) throws -> UInt { try scalar() }
    func decode(_ type: UInt8.Type) throws -> UInt8 { try scalar() }
    func decode(_ type: UInt16.Type) throws -> UInt16 { try scalar() }
    func decode(_ type: UInt32.Type) throws -> UInt32 { try scalar() }
    func decode(_ type: UInt64.Type) throws -> UInt64 { try scalar() }
    func decode(_ type: UInt128.Type) throws -> UInt128 { try scalar() }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try decoder.decode(type, at: decoder.index, nil)
    }
}

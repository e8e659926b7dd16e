// Codable's three kinds of encoding container, over `ValueEncoder`.

struct KeyedEncoder<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let encoder: ValueEncoder
    let hasIntegerKeys: Bool

    var codingPath: [any CodingKey] { encoder.codingPath }

    /// Writes the key, and returns the encoder to write its value to.
    @inline(__always)
    private func slot(_ key: Key) -> ValueEncoder {
        encoder.isPositional || hasIntegerKeys ? numberedSlot(key) : namedSlot(key)
    }

    @inline(__always)
    private func namedSlot(_ key: Key) -> ValueEncoder {
        encoder.put(key.stringValue)
        return encoder.nextElement()
    }

    @inline(never)
    private func numberedSlot(_ key: Key) -> ValueEncoder {
        let number = hasIntegerKeys ? key.intValue : nil
        if encoder.isPositional { return encoder.field(at: number ?? key.fieldPosition) }
        guard let number else { return namedSlot(key) }
        encoder.put(number)
        return encoder.nextElement()
    }

    /// Like `slot`, but the usual branch need not retain the encoder.
    @inline(__always)
    private func field(_ key: Key, _ write: (ValueEncoder) -> Void) {
        if encoder.isPositional || hasIntegerKeys { write(numberedSlot(key)) } else { write(namedSlot(key)) }
    }

    func encodeNil(forKey key: Key) { slot(key).putNil() }
    func encode(_ value: Bool, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: String, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Double, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Float, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int8, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int16, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int32, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int64, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: Int128, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt8, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt16, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt32, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt64, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: UInt128, forKey key: Key) { field(key) { $0.put(value) } }
    func encode(_ value: some Encodable, forKey key: Key) throws { try slot(key).encode(value, at: key) }

    /// By default a map omits an absent value, but an array needs all its fields.
    private func omit(_ key: Key) {
        if encoder.isPositional || encoder.buffer.settings.writesExplicitNil { slot(key).putNil() }
    }

    func encodeIfPresent(_ value: Bool?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: String?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Double?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Float?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int8?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int16?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int32?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int64?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: Int128?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt8?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt16?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt32?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt64?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }
    func encodeIfPresent(_ value: UInt128?, forKey key: Key) {
        if let value { field(key) { $0.put(value) } } else { omit(key) }
    }

    func encodeIfPresent(_ value: (some Encodable)?, forKey key: Key) throws {
        if let value { try encode(value, forKey: key) } else { omit(key) }
    }

    func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Inner> {
        encoder.keepMapIfEmpty()
        return encoder.nested(.map, key) { slot(key).inner(key) }.container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        encoder.nested(.array, key) { slot(key).inner(key) }.unkeyedContainer()
    }

    func superEncoder() -> any Encoder {
        if encoder.isPositional { encoder.refuseArray("the key of superEncoder() has no position") }
        encoder.put(SuperKey().stringValue)
        return encoder.nextElement().inner(SuperKey())
    }

    func superEncoder(forKey key: Key) -> any Encoder { slot(key).inner(key) }
}

struct UnkeyedEncoder: UnkeyedEncodingContainer {
    let encoder: ValueEncoder
    /// The first element if it is an `Int64`, as a `Duration`'s is.
    var high: Int64?

    var codingPath: [any CodingKey] { encoder.codingPath }
    var count: Int { encoder.count }

    private var lastKey: IndexKey { IndexKey(index: count - 1) }

    func encodeNil() { encoder.nextElement().putNil() }
    func encode(_ value: Bool) { encoder.nextElement().put(value) }
    func encode(_ value: String) { encoder.nextElement().put(value) }
    func encode(_ value: Double) { encoder.nextElement().put(value) }
    func encode(_ value: Float) { encoder.nextElement().put(value) }
    func encode(_ value: Int) { encoder.nextElement().put(value) }
    func encode(_ value: Int8) { encoder.nextElement().put(value) }
    func encode(_ value: Int16) { encoder.nextElement().put(value) }
    func encode(_ value: Int32) { encoder.nextElement().put(value) }
    mutating func encode(_ value: Int64) {
        if count == 0 { high = value }
        encoder.nextElement().put(value)
    }
    func encode(_ value: Int128) { encoder.nextElement().put(value) }
    func encode(_ value: UInt) { encoder.nextElement().put(value) }
    func encode(_ value: UInt8) { encoder.nextElement().put(value) }
    func encode(_ value: UInt16) { encoder.nextElement().put(value) }
    func encode(_ value: UInt32) { encoder.nextElement().put(value) }
    func encode(_ value: UInt64) {
        encoder.nextElement().put(value)
        if count == 2, let high, encoder.buffer.settings.mode.isSerde {
            encoder.note(.halves(high: high, low: value))
        }
    }
    func encode(_ value: UInt128) { encoder.nextElement().put(value) }
    func encode(_ value: some Encodable) throws { try encoder.nextElement().encode(value, at: lastKey) }

    func nestedContainer<Inner: CodingKey>(keyedBy type: Inner.Type) -> KeyedEncodingContainer<Inner> {
        superEncoder().container(keyedBy: type)
    }

    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { superEncoder().unkeyedContainer() }
    func superEncoder() -> any Encoder { encoder.nextElement().inner(lastKey) }
}

struct SingleEncoder: SingleValueEncodingContainer {
    let encoder: ValueEncoder

    var codingPath: [any CodingKey] { encoder.codingPath }

    private func unused() -> ValueEncoder {
        precondition(encoder.shape == .nothing, "a single value container can encode only one value")
        return encoder
    }

    private func only() -> ValueEncoder {
        unused().begin(.single)
        return encoder
    }

    func encodeNil() { only().putNil() }
    func encode(_ value: Bool) { only().put(value) }
    func encode(_ value: String) { only().put(value) }
    func encode(_ value: Double) {
        only().put(value)
        encoder.noteOnly(value)
    }
    func encode(_ value: Float) { only().put(value) }
    func encode(_ value: Int) { only().put(value) }
    func encode(_ value: Int8) { only().put(value) }
    func encode(_ value: Int16) { only().put(value) }
    func encode(_ value: Int32) { only().put(value) }
    func encode(_ value: Int64) { only().put(value) }
    func encode(_ value: Int128) { only().put(value) }
    func encode(_ value: UInt) { only().put(value) }
    func encode(_ value: UInt8) { only().put(value) }
    func encode(_ value: UInt16) { only().put(value) }
    func encode(_ value: UInt32) { only().put(value) }
    func encode(_ value: UInt64) { only().put(value) }
    func encode(_ value: UInt128) { only().put(value) }

    /// Shares the encoder, because a wrapper encodes as the value that it wraps.
    func encode(_ value: some Encodable) throws { try unused().encodeOnly(value) }
}

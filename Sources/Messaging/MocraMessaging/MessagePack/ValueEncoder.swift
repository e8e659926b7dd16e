/// The encoder of one value. Scalars need none of their own, and a container's other elements share one.
final class ValueEncoder: Encoder {
    let buffer: EncodingBuffer
    /// The value's first piece in `buffer`.
    private var head: Int
    private var parent: ValueEncoder?
    private var key: (any CodingKey)?
    /// The previous element's encoder, if nothing has retained it.
    private var spare: ValueEncoder?
    /// Set if the whole value is one `Double`, which may have come from a wrapped `Date`.
    private var onlyNumber: Double?
    /// The same for what this value wrote through `superEncoder`, and for what may be a `Duration`.
    private var wrapped: [(head: Int, value: WrappedValue)] = []
    /// The last type found to be just a number, so that an array of them is inspected once.
    private var numberType: Any.Type?
    /// The value's type, or nil for a nested container.
    private var valueType: Any.Type?
    /// For a struct that is written as an array: its keys' type, and the fields that it has passed over.
    private var fieldKeys: Any.Type?
    private var skippedFields: [(position: Int, head: Int)] = []

    init(_ buffer: EncodingBuffer, head: Int) {
        self.buffer = buffer
        self.head = head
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
            Key.hasFieldPositions
            ? buffer.settings.usesFieldNumbers
            : buffer.settings.mode.isInteroperable && valueType is any IntegerKeyed.Type
        return KeyedEncodingContainer(KeyedEncoder<Key>(encoder: self, hasIntegerKeys: hasIntegerKeys))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        begin(
            buffer.settings.writesDictionariesAsMaps && valueType.map(isDictionary) == true ? .pairs : .array)
        return UnkeyedEncoder(encoder: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { SingleEncoder(encoder: self) }

    /// Codable lets a value ask for its container more than once, as long as it is of one kind.
    func begin(_ wanted: EncodingBuffer.Shape) {
        precondition(shape == .nothing || shape == wanted, "a value must use only one kind of container")
        buffer.pieces[head].shape = wanted
    }

    /// Counts an element or pair, and returns the encoder to write it to.
    @inline(__always)
    func nextElement() -> ValueEncoder {
        buffer.pieces[head].count += 1
        return self
    }

    /// An encoder for a value that is nested at the current position.
    func inner(_ key: consuming any CodingKey) -> ValueEncoder { child(at: buffer.reserve(in: head), key) }

    /// The encoder of a nested container, which `make` starts unless it was requested before.
    func nested(_ shape: EncodingBuffer.Shape, _ key: any CodingKey, make: () -> ValueEncoder) -> ValueEncoder
    {
        let name = EncodingBuffer.NestedContainer(parent: head, key: key.stringValue, shape: shape)
        if let earlier = buffer.nested[name] { return child(at: earlier, key) }
        let encoder = make()
        buffer.nested[name] = encoder.head
        return encoder
    }

    private func child(at head: Int, _ key: consuming (any CodingKey)?) -> ValueEncoder {
        let encoder = spare.take() ?? ValueEncoder(buffer, head: head)
        encoder.head = head
        encoder.parent = self
        encoder.key = key
        encoder.valueType = nil
        if encoder.fieldKeys.take() != nil { encoder.skippedFields = [] }
        return encoder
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
        guard 0...Int(UInt16.max) ~= position else {
            refuseArray("the field number \(position) is not from 0 to 65,535")
            return self
        }
        while count < position {
            skippedFields.append((count, buffer.reserve(in: head)))
            _ = nextElement()
        }
        if count == position { return nextElement() }
        guard let index = skippedFields.firstIndex(where: { $0.position == position }) else {
            refuseArray("it encodes a key twice")
            return self
        }
        let field = child(at: skippedFields.remove(at: index).head, nil)
        field.begin(.single)
        return field
    }

    func refuseArray(_ reason: String) {
        guard buffer.failure == nil else { return }
        let type = valueType ?? Any.self
        let text = "\(type) cannot be written as an array, because \(reason)"
        buffer.failure = EncodingError.invalidValue(
            type, .init(codingPath: codingPath, debugDescription: text))
    }

    // MARK: Values

    func putNil() { buffer.put(in: head) { $0.writeNil() } }
    func put(_ value: Bool) { buffer.put(in: head) { $0.write(value) } }
    func put(_ value: Float) { buffer.put(in: head) { $0.write(value) } }
    func put(_ value: Double) { buffer.put(in: head) { $0.write(value) } }
    func put(_ value: String) { buffer.put(in: head, value) }

    /// Records that this encoder's whole value is `number`.
    func noteOnly(_ number: Double) {
        if valueType != nil {
            onlyNumber = number
        } else if buffer.settings.mode.convertsDates {
            note(.number(number))
        }
    }

    /// Records what this encoder has written with the nearest encoder that knows its value.
    func note(_ value: WrappedValue) {
        sequence(first: self) { $0.parent }.first { $0.valueType != nil }?.wrapped.append((head, value))
    }

    func put(_ value: some FixedWidthInteger) {
        buffer.put(in: head) { $0.write(anyWidth: value) }
    }

    /// Writes an element of this container.
    func encode<Value: Encodable>(_ value: Value, at key: @autoclosure () -> any CodingKey) throws {
        do {
            if try putForeign(value) || putDirect(value) { return }
        } catch {
            // The element is already counted, so nil takes its place in case the caller catches the error and
            // continues.
            putNil()
            throw located(error, Value.self, under: codingPath + [key()])
        }
        var encoder = inner(key())
        try encoder.encodeWithContainers(value)
        guard isKnownUniquelyReferenced(&encoder) else { return }
        encoder.parent = nil
        spare = encoder
    }

    /// Writes this encoder's own value. `mayBeDirect` is false if the caller has looked its type up.
    func encodeOnly<Value: Encodable>(_ value: Value, mayBeDirect: Bool = true) throws {
        do {
            if try putForeign(value) || mayBeDirect && putDirect(value) { return begin(.single) }
        } catch {
            throw located(error, Value.self, under: codingPath)
        }
        try encodeWithContainers(value)
    }

    @inline(__always)
    private func encodeWithContainers<Value: Encodable>(_ value: Value) throws {
        valueType = Value.self
        try value.encode(to: self)
        if let seconds = onlyNumber.take() { try replaceWrappedDate(in: value, seconds: seconds) }
        if !wrapped.isEmpty { try replaceWrapped(in: value) }
    }

    /// A wrapper that calls `Date.encode(to:)` itself shows the encoder only the seconds since 2001.
    @inline(never)
    private func replaceWrappedDate<Value>(in value: Value, seconds: Double) throws {
        guard buffer.settings.mode.convertsDates, numberType != Value.self else { return }
        wrapped.append((head, .number(seconds)))
        let isNumber = try !replaceWrapped(in: value)
        if isNumber, buffer.settings.allowsOpaqueWrappers, _isPOD(Value.self), MemoryLayout<Value>.size <= 8 {
            numberType = Value.self
        }
    }

    /// Writes the dates and durations among `wrapped` again in the mode's forms. Returns whether `value`
    /// stores any date.
    @inline(never) @discardableResult
    private func replaceWrapped<Value>(in value: Value) throws -> Bool {
        let written = wrapped
        wrapped = []
        let extraValues = 8 * (buffer.pieces.count - head)
        let contents = WrapperContents(of: value, buffer.settings.mode, extraValues: extraValues)
        let numbers = buffer.settings.allowsOpaqueWrappers ? nil : contents.numbers()
        for (head, wrapped) in written {
            let original: (any Encodable)?
            switch wrapped {
            case .number(let seconds): original = contents.dates[seconds]
            case .halves(let high, let low):
                guard buffer.pieces[head].count == 2 else { continue }
                let duration = Duration(high: high, low: low)
                original = contents.durations.contains(duration) ? duration : nil
            }
            if let original {
                buffer.erase(head)
                try child(at: head, nil).encodeOnly(original)
            } else if let numbers, !wrapped.isAmong(numbers) {
                let reason = WrappedValue.opaqueReason(Value.self)
                throw located(unencodable(Value.self, reason), Value.self, under: codingPath)
            }
        }
        return !contents.dates.isEmpty
    }

    @inline(__always)
    private func putDirect<Value>(_ value: Value) throws -> Bool {
        guard let direct = DirectTypes.find(Value.self) else { return false }
        if Value.self == [UInt8].self, !buffer.settings.mode.isSerde {
            try buffer.put(in: head, binary: unsafe unsafeBitCast(value, to: [UInt8].self))
        } else {
            try buffer.put(in: head) { try $0.write(value, as: direct) }
        }
        return true
    }

    @inline(__always)
    private func putForeign<Value>(_ value: Value) throws -> Bool {
        guard buffer.settings.mode.isForeign(Value.self) else { return false }
        switch try buffer.settings.mode.foreignScalar(for: value) {
        case .string(let text): put(text)
        case .timestamp(let moment): buffer.put(in: head) { $0.write(moment) }
        case .binary(let bytes): try buffer.put(in: head, binary: bytes)
        case nil: return false
        }
        return true
    }
}

private protocol IntegerKeyed {}
extension Dictionary: IntegerKeyed where Key == Int {}

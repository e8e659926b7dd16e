/// The decoder of one value. Scalars need none of their own, and a container's other elements share one.
///
/// Methods that take an index and a key read an element, or this value itself if the key is nil.
final class ValueDecoder: Decoder {
    let source: DecodingSource
    /// The value's index in `source`.
    private(set) var index: Int
    /// The number of values in an unkeyed container, once it has been requested.
    private(set) var elementCount = 0
    var fields = FieldIndex()
    /// What a request for a `Double` gets in place of a timestamp. See `makeDateWrapper`.
    private var dateSeconds: Double?
    /// Set if this value has read what may be a date or a duration, itself or through `superDecoder`.
    private var check: WrapperCheck?
    private var parent: ValueDecoder?
    private var key: (any CodingKey)?
    private let depth: Int
    /// The type being decoded, or nil for a nested container.
    private var valueType: Any.Type?
    /// For an array that is read as a struct: the type of the keys that number its elements.
    private var fieldKeys: Any.Type?
    /// The previous element's decoder, if nothing has retained it.
    private var spare: ValueDecoder?

    init(_ source: DecodingSource, index: Int, depth: Int) {
        self.source = source
        self.index = index
        self.depth = depth
    }

    var offset: Int { source.values[index].offset }
    var userInfo: [CodingUserInfoKey: Any] { source.settings.userInfo }
    var codingPath: [any CodingKey] { sequence(first: self) { $0.parent }.compactMap(\.key).reversed() }

    private func path(_ key: (any CodingKey)?) -> [any CodingKey] { codingPath + (key.map { [$0] } ?? []) }

    func inner(_ index: Int, _ key: consuming any CodingKey) -> ValueDecoder {
        let decoder = spare.take() ?? ValueDecoder(source, index: index, depth: depth + 1)
        decoder.index = index
        decoder.parent = self
        decoder.key = consume key
        decoder.fieldKeys = nil
        return decoder
    }

    // MARK: Values

    @inline(__always)
    func scalar<Value: MessagePackCodable>(at index: Int, _ key: @autoclosure () -> (any CodingKey)?) throws
        -> Value
    {
        do {
            return try source.read(index) { try Value(messagePack: &$0) }
        } catch {
            throw located(error, Value.self, under: path(key()))
        }
    }

    /// Reads this value as a `Double`, which is also all that `Date(from:)` asks for.
    func onlyDouble() throws -> Double {
        if let dateSeconds { return dateSeconds }
        guard let foreign = source.settings.mode.foreignTypes else { return try scalar(at: index, nil) }
        if valueType == nil, let seconds = source.read(index, { foreign.dateSeconds(&$0) }) {
            note(.date(seconds))
            return seconds
        }
        let number: Double = try scalar(at: index, nil)
        if !source.settings.readsDatesFromNumbers || !source.settings.allowsOpaqueWrappers {
            note(.unchanged(.number(number)))
        }
        return number
    }

    /// Called when the second of two elements is read as a `UInt64`, as `Duration(from:)` reads it.
    @inline(never)
    func noteHalves(low: UInt64) {
        let mode = source.settings.mode
        guard mode.isInteroperable, source.kind(index + 1) == .integer,
            let high: Int64 = try? scalar(at: index + 1, nil),
            mode.isSerde || Duration.isRusts(high: high, low: low)
        else { return }
        note(.unchanged(.halves(high: high, low: low)))
    }

    /// Records a reading with the nearest decoder that will see the decoded value.
    private func note(_ reading: WrapperCheck.Reading) {
        let owner = sequence(first: self) { $0.parent }.first { $0.valueType != nil }
        var check = owner?.check.take() ?? WrapperCheck()
        check.readings.append((index, reading))
        owner?.check = check
    }

    func decode<Value: Decodable>(
        _ type: Value.Type, at index: Int, _ key: @autoclosure () -> (any CodingKey)?
    ) throws -> Value {
        if source.settings.mode.isForeign(type) {
            return try decodeForeign(type, at: index, key())
        }
        guard let direct = DirectTypes.find(type) else { return try make(type, at: index, key()) }
        do {
            var offset = source.values[index].offset
            return try source.input.read(direct, at: &offset, depth: index == self.index ? depth : depth + 1)
        } catch {
            throw located(error, type, under: path(key()))
        }
    }

    /// Decodes this value, whose type is known not to be `MessagePackCodable`.
    @inline(__always)
    func decodeIndirect<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try source.settings.mode.isForeign(type)
            ? decodeForeign(type, at: index, nil) : make(type)
    }

    /// Not inlined, because every caller would then look up the metadata of `Value?`.
    @inline(never)
    private func decodeForeign<Value: Decodable>(
        _ type: Value.Type, at index: Int, _ key: @autoclosure () -> (any CodingKey)?
    ) throws -> Value {
        do {
            if let value = try source.read(index, { try $0.readForeign(type, source.settings) }) {
                return value
            }
        } catch {
            throw located(error, type, under: path(key()))
        }
        return try make(type, at: index, key())
    }

    @inline(__always)
    private func make<Value: Decodable>(
        _ type: Value.Type, at index: Int, _ key: consuming (any CodingKey)?
    ) throws -> Value {
        guard let key = consume key else { return try make(type) }
        var decoder = inner(index, key)
        defer {
            if isKnownUniquelyReferenced(&decoder) {
                decoder.parent = nil
                spare = decoder
            }
        }
        return try decoder.make(type)
    }

    @inline(__always)
    private func make<Value: Decodable>(_ type: Value.Type) throws -> Value {
        switch source.kind(index) {
        case .extension: try makeDateWrapper(type)
        case .string where source.settings.mode.isSerde: try makeDateWrapper(type)
        default: try isDictionary(type) ? makeDictionary(type) : initialize(type)
        }
    }

    /// Calls the type's `init(from:)`. On failure it restores the decoder's state, because the caller may try
    /// another type.
    private func initialize<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let outerType = valueType
        let outerKeys = fieldKeys
        let outerFailure = source.failure.take()
        defer { (valueType, source.failure) = (outerType, outerFailure) }
        valueType = type
        do {
            let value = try Value(from: self)
            if let failure = source.failure { throw failure }
            if check != nil, try !passesCheck(value) { return try initialize(type) }
            return value
        } catch {
            fieldKeys = outerKeys
            check = nil
            throw source.failure ?? error
        }
    }

    @inline(never)
    private func passesCheck(_ value: some Decodable) throws -> Bool {
        try check.take()?.accepts(value, from: self) ?? true
    }

    /// Keys that differ in the input can be equal in Swift, such as "07" and "7" for an `Int`.
    @inline(never)
    private func makeDictionary<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let value = try initialize(type)
        let valueCount = try source.read(index) { try $0.skipOne() }
        if let count = (value as? any Collection)?.count, count < valueCount / 2 {
            throw DecodingError(MessagePackError(.duplicateKey, at: offset), decoding: type, at: codingPath)
        }
        return value
    }

    /// A wrapper that calls `Date(from:)` itself asks only for a `Double`. It gets the timestamp as one, and
    /// the result stands only if it holds that date.
    @inline(never)
    private func makeDateWrapper<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if dateSeconds == nil, !isOptional(type), let foreign = source.settings.mode.foreignTypes,
            let seconds = source.read(index, { foreign.dateSeconds(&$0) })
        {
            dateSeconds = seconds
            defer { dateSeconds = nil }
            if let value = try? initialize(type),
                WrapperContents(of: value, source.settings.mode).dates[seconds] != nil
            {
                return value
            }
        }
        return try initialize(type)
    }

    // MARK: Containers

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        // An enum's keys name its cases, so they have no positions.
        let isPositional =
            source.kind(index) == .array && source.settings.readsStructsFromArrays && Key.hasFieldPositions
            && valueType.flatMap(TypeKind.init) != .enumeration
        do {
            let count = try enter(isArray: isPositional)
            if isPositional { try checkPositions(of: type, count: count) }
            fields = try FieldIndex(source, at: index, count: count, isPositional: isPositional)
        } catch {
            throw located(error, [String: Any].self, under: codingPath)
        }
        return KeyedDecodingContainer(KeyedDecoder<Key>(decoder: self))
    }

    @inline(never)
    private func checkPositions<Key: CodingKey>(of type: Key.Type, count: Int) throws {
        // Both types would count their positions from the first element.
        guard fieldKeys == nil || fieldKeys == type else {
            let text = "a type that uses two types of keys needs a map, but found an array"
            throw DecodingError.typeMismatch(
                [String: Any].self, .init(codingPath: [], debugDescription: text))
        }
        fieldKeys = type
        guard let fieldCount = Key.fieldCount, count > fieldCount else { return }
        let numbers = (0..<fieldCount).map { Key(fieldPosition: $0).intValue ?? $0 }
        try source.settings.checkArray(
            count: count, fieldCount: fieldCount,
            numberMax: numbers.elementsEqual(0..<fieldCount) ? nil : numbers.max(),
            isByNumber: source.settings.usesFieldNumbers, at: offset)
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        // With most types of keys, a dictionary asks for alternating keys and values, as a map has them.
        let isMap = source.kind(index) == .map && valueType.map(isDictionary) == true
        if source.settings.mode.isSerde, !isMap, let halves = try durationHalves() { return halves }
        do {
            let decoder = holdsBytes ? try numbers() : self
            decoder.elementCount = try decoder.enter(isArray: !isMap) * (isMap ? 2 : 1)
            return UnkeyedDecoder(decoder: decoder)
        } catch {
            throw DecodingError(error, decoding: [Any].self, at: codingPath)
        }
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { SingleDecoder(decoder: self) }

    /// Whether an unkeyed container gets this value's bytes as its elements.
    private var holdsBytes: Bool {
        func isBytes<Value: Sequence>(_ type: Value.Type) -> Bool { Value.Element.self == UInt8.self }
        let kind = source.kind(index)
        guard kind == .string, source.settings.readsBytesFromStrings,
            let sequence = valueType as? any Sequence.Type
        else { return kind == .binary }
        return isBytes(sequence)
    }

    private func enter(isArray: Bool) throws(MessagePackError) -> Int {
        guard depth < source.settings.limits.depthMax else { throw MessagePackError(.tooDeep, at: offset) }
        return try source.read(index) { (reader) throws(MessagePackError) in
            try isArray ? reader.readArrayHeader() : reader.readMapHeader()
        }
    }

    /// Rust's duration as the array that `Duration(from:)` expects. A first attempt converts only a map,
    /// because an array may be just two integers.
    @inline(never)
    private func durationHalves() throws -> (any UnkeyedDecodingContainer)? {
        var offset = offset
        guard source.durations?[index] ?? (source.kind(index) == .map),
            let duration = try? source.input.read(Duration.self, at: &offset, depth: depth) as Duration
        else { return nil }
        note(.duration(duration))
        let array = try MessagePackEncoder(.standard).encode(duration)
        let input = DecodingInput(bytes: array, settings: MessagePackDecoder(.standard))
        let decoder = ValueDecoder(try DecodingSource(input, array.indices), index: 0, depth: 0)
        decoder.parent = self
        return try decoder.unkeyedContainer()
    }

    private func numbers() throws(MessagePackError) -> ValueDecoder {
        let array = try source.read(index) { (reader) throws(MessagePackError) in
            try reader.readBinaryAsArray()
        }
        let input = DecodingInput(bytes: array, settings: source.settings)
        let decoder = ValueDecoder(try DecodingSource(input, array.indices), index: 0, depth: depth)
        decoder.parent = self
        return decoder
    }
}

/// Reads the fields of a struct, or the case of an enum, for code that `@MessagePack` generates.
///
/// Each field has an optional *slot*, which is nil until the field has been read.
public struct MessagePackFieldReader {
    @usableFromInline
    enum KeyKind { case name, number, position, other }

    @usableFromInline let offset: Int
    @usableFromInline var left = 0
    @usableFromInline var isArray = false
    @usableFromInline var kind = KeyKind.other
    @usableFromInline var keyOffset = 0
    /// The current key's number or position, or the length of its name, which ends at the reader's offset.
    @usableFromInline var key = -1

    /// Enters a struct of `count` fields. `numberMax` is given if their numbers differ from their positions.
    @inlinable @inline(__always)
    public init(
        _ reader: inout MessagePackReader, count: Int, numberMax: Int? = nil, options: MessagePackOptions = []
    ) throws {
        offset = reader.offset
        try reader.checkDepth()
        if try reader.peek() == .array {
            isArray = true
            (left, kind) = try Self.enterArray(&reader, count: count, numberMax: numberMax, options: options)
        } else {
            left = try reader.readMapHeader()
        }
    }

    /// Reads an enum's case: the only key of a map, or else a name alone.
    @inlinable
    public init(caseOf reader: inout MessagePackReader, hasPayload: Bool) throws {
        offset = reader.offset
        if hasPayload, try reader.readMapHeader() != 1 {
            throw corrupted("an enum needs a map with exactly one key", at: offset)
        }
        left = 1
        _ = try next(&reader)
    }

    @usableFromInline
    static func enterArray(
        _ reader: inout MessagePackReader, count: Int, numberMax: Int?, options: MessagePackOptions
    ) throws -> (count: Int, kind: KeyKind) {
        let settings = reader.settings
        let offset = reader.offset
        guard settings.readsStructsFromArrays || options.contains(.array) else {
            throw MessagePackError(.mismatch(expected: .map, found: .array), at: offset)
        }
        let isByNumber = settings.usesFieldNumbers || options.contains(.fieldNumbers)
        let found = try reader.readArrayHeader()
        try settings.checkArray(
            count: found, fieldCount: count, numberMax: numberMax, isByNumber: isByNumber, at: offset)
        return (found, isByNumber && numberMax != nil ? .number : .position)
    }

    /// Moves to the next field, whose value the caller then reads or skips. Returns false at the end.
    @inlinable @inline(__always)
    public mutating func next(_ reader: inout MessagePackReader) throws -> Bool {
        guard left > 0 else { return false }
        left &-= 1
        keyOffset = reader.offset
        if isArray {
            key &+= 1
        } else if case let marker = try reader.marker(), marker & 0xe0 == MessagePackMarker.stringMin {
            kind = .name
            key = try reader.take(header: 1, length: Int(marker & 0x1f)).count
        } else {
            (kind, key) = try Self.readKey(&reader)
        }
        return true
    }

    @usableFromInline
    static func readKey(_ reader: inout MessagePackReader) throws -> (KeyKind, Int) {
        let found = try reader.peek()
        if found == .string { return (.name, try reader.readUncheckedStringBytes().count) }
        if found == .binary { return (.name, try reader.readBinary().count) }
        if found == .integer, let number: Int = try? reader.readInteger() { return (.number, number) }
        try reader.skip()
        return (.other, 0)
    }

    /// Whether the current field has this name, number or position.
    @inlinable @inline(__always)
    public func matches(
        _ name: StaticString, number: Int?, position: Int, _ reader: borrowing MessagePackReader
    ) -> Bool {
        guard kind == .name else {
            return kind == .position ? key == position : kind == .number && key == number
        }
        let count = name.utf8CodeUnitCount
        guard key == count, count <= reader.position else { return false }
        let start = reader.position &- count
        for index in 0..<count where unsafe reader.input[unchecked: start &+ index] != name.utf8Start[index] {
            return false
        }
        return true
    }

    /// Skips the nil that stands for an absent field in an array, and returns whether there was one.
    @inlinable @inline(__always)
    public func skipAbsent(_ reader: inout MessagePackReader) throws -> Bool {
        guard isArray else { return false }
        return try reader.readNilIfPresent()
    }

    /// Like `skipAbsent`, but leaves the nil of an optional field, for which it is a value.
    @inlinable @inline(__always)
    public func skipAbsent<Value>(_ reader: inout MessagePackReader, unlessOptional slot: inout Value?) throws
        -> Bool
    {
        try isArray && !isOptional(Value.self) && reader.readNilIfPresent()
    }

    /// Fills the current field's slot with the result of `body`, and adds the name to an error's path.
    @inlinable @inline(__always)
    public func read<Value>(
        _ name: StaticString, into slot: inout Value?, _ body: (Value.Type) throws -> Value
    ) throws {
        guard slot == nil else { throw MessagePackError(.duplicateKey, at: keyOffset) }
        do {
            slot = try body(Value.self)
        } catch {
            throw located(error, Value.self, under: name)
        }
    }

    /// Runs `body` on the fields of the current case, which are one level deeper.
    @inlinable @inline(__always)
    public func payload<Value>(
        _ name: StaticString, _ reader: inout MessagePackReader,
        _ body: (inout MessagePackReader) throws -> Value
    ) throws -> Value {
        try reader.descend()
        defer { reader.depth &-= 1 }
        do {
            return try body(&reader)
        } catch {
            throw located(error, Value.self, under: name)
        }
    }

    /// An empty slot of a property's type.
    @inlinable @inline(__always)
    public static func slot<Owner, Value>(_ property: (Owner) -> Value) -> Value? { nil }

    /// The value of a required field.
    @inlinable @inline(__always)
    public func take<Value>(_ slot: inout Value?, _ name: StaticString) throws -> Value {
        guard let value = slot.take() else { throw Self.missing(name, isArray: isArray, at: offset) }
        return value
    }

    /// The value of an optional field.
    @inlinable @inline(__always)
    public func take<Value>(_ slot: inout Value??, _ name: StaticString) throws -> Value? {
        slot.take() ?? nil
    }

    /// The value of a field that has a default.
    @inlinable @inline(__always)
    public func take<Value>(_ slot: inout Value?, default value: Value) -> Value { slot.take() ?? value }

    /// An absent optional is nil whatever its default, because that is how nil is written.
    @inlinable @inline(__always)
    public func take<Value>(_ slot: inout Value??, default value: Value?) -> Value? { slot.take() ?? nil }

    /// The value of a field that has a default, in a type that writes nil. Only an absent key selects it.
    @inlinable @inline(__always)
    public func take<Value>(_ slot: inout Value?, absent value: Value) -> Value { slot.take() ?? value }

    /// The error for a case that `type` does not have.
    public func unknownCase(of type: Any.Type) -> DecodingError {
        corrupted("\(type) has no such case", at: keyOffset)
    }

    @usableFromInline
    static func missing(_ name: StaticString, isArray: Bool, at offset: Int) -> DecodingError {
        let text = "the \(isArray ? "array" : "map") at byte \(offset) has no key \(name)"
        return .keyNotFound(NameKey(stringValue: "\(name)"), .init(codingPath: [], debugDescription: text))
    }
}

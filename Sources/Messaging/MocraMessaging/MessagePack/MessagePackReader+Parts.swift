// Bounds-checked primitives for reading markers, words and lengths.

/// A decoded number, before conversion to the requested type.
@usableFromInline
enum MessagePackNumber {
    case unsigned(UInt64)
    case signed(Int64)
    case float(Double)
}

extension Span<UInt8> {
    /// - Precondition: the word lies within the span.
    @unsafe
    @inlinable
    package func bigEndian<Word: FixedWidthInteger & BitwiseCopyable>(at offset: Int, as type: Word.Type)
        -> Word
    {
        Word(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: type))
    }
}

extension MessagePackReader {
    @inlinable
    @inline(__always)
    func marker() throws(MessagePackError) -> UInt8 {
        guard position < input.count else { throw MessagePackError(.truncated, at: position) }
        return unsafe input[unchecked: position]
    }

    /// The big-endian word after the marker.
    @inlinable
    @inline(__always)
    func word<Word: FixedWidthInteger & BitwiseCopyable>(_ type: Word.Type) throws(MessagePackError) -> Word {
        guard input.count - position > MemoryLayout<Word>.size else {
            throw MessagePackError(.truncated, at: position)
        }
        return unsafe input.bigEndian(at: position + 1, as: type)
    }

    @inlinable
    func mismatch(_ expected: MessagePackKind, _ marker: UInt8) -> MessagePackError {
        let found = MessagePackKind(marker: marker)
        return MessagePackError(
            found == .reserved ? .reserved : .mismatch(expected: expected, found: found), at: position)
    }

    @inlinable
    @inline(__always)
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    mutating func take(header: Int, length: Int) throws(MessagePackError) -> Span<UInt8> {
        guard length <= limits.lengthBytesMax else { throw MessagePackError(.tooLong, at: position) }
        guard length <= input.count - position - header else {
            throw MessagePackError(.truncated, at: position)
        }
        let first = position + header
        position = first + length
        return unsafe input.extracting(unchecked: first..<position)
    }

    /// Enters an array or map with `count` elements that take `each` bytes at least.
    @inlinable
    @_lifetime(self: copy self)
    mutating func enter(header: Int, count: Int, each: Int) throws(MessagePackError) -> Int {
        guard count <= limits.countMax else { throw MessagePackError(.tooMany, at: position) }
        guard count * each <= input.count - position - header else {
            throw MessagePackError(.truncated, at: position)
        }
        position += header
        return count
    }

    /// Reads a string's bytes without validating them as UTF-8.
    @inlinable @inline(__always)
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readUncheckedStringBytes() throws(MessagePackError) -> Span<UInt8> {
        let found = try marker()
        if found & 0xe0 == MessagePackMarker.stringMin {
            return try take(header: 1, length: Int(found & 0x1f))
        }
        switch found {
        case MessagePackMarker.string8: return try take(header: 2, length: Int(try word(UInt8.self)))
        case MessagePackMarker.string16: return try take(header: 3, length: Int(try word(UInt16.self)))
        case MessagePackMarker.string32: return try take(header: 5, length: Int(try word(UInt32.self)))
        default: throw mismatch(.string, found)
        }
    }

    /// - Parameter expected: what the caller asked for, for the error.
    @usableFromInline
    @_lifetime(self: copy self)
    mutating func readNumber(
        _ found: UInt8, _ expected: MessagePackKind = .integer
    ) throws(MessagePackError) -> MessagePackNumber {
        let number: MessagePackNumber
        var size = 0
        switch found {
        case ...MessagePackMarker.positiveMax: number = .unsigned(UInt64(found))
        case MessagePackMarker.negativeMin...: number = .signed(Int64(Int8(bitPattern: found)))
        case MessagePackMarker.unsigned8: (number, size) = (.unsigned(UInt64(try word(UInt8.self))), 1)
        case MessagePackMarker.unsigned16: (number, size) = (.unsigned(UInt64(try word(UInt16.self))), 2)
        case MessagePackMarker.unsigned32: (number, size) = (.unsigned(UInt64(try word(UInt32.self))), 4)
        case MessagePackMarker.unsigned64: (number, size) = (.unsigned(try word(UInt64.self)), 8)
        case MessagePackMarker.signed8: (number, size) = (.signed(Int64(try word(Int8.self))), 1)
        case MessagePackMarker.signed16: (number, size) = (.signed(Int64(try word(Int16.self))), 2)
        case MessagePackMarker.signed32: (number, size) = (.signed(Int64(try word(Int32.self))), 4)
        case MessagePackMarker.signed64: (number, size) = (.signed(try word(Int64.self)), 8)
        case MessagePackMarker.float32:
            (number, size) = (.float(Double(Float(bitPattern: try word(UInt32.self)))), 4)
        case MessagePackMarker.float64:
            (number, size) = (.float(Double(bitPattern: try word(UInt64.self))), 8)
        default: throw mismatch(expected, found)
        }
        position += 1 + size
        return number
    }

    /// The length of an extension's header, including its type, and of its data. Only the header is
    /// bounds-checked.
    @inlinable @inline(__always)
    func extensionHeader() throws(MessagePackError) -> (header: Int, length: Int) {
        let found = try marker()
        let header: Int
        let length: Int
        switch found {
        case MessagePackMarker.fixedExtension1...MessagePackMarker.fixedExtension16:
            (header, length) = (2, 1 << Int(found - MessagePackMarker.fixedExtension1))
        case MessagePackMarker.extension8: (header, length) = (3, Int(try word(UInt8.self)))
        case MessagePackMarker.extension16: (header, length) = (4, Int(try word(UInt16.self)))
        case MessagePackMarker.extension32: (header, length) = (6, Int(try word(UInt32.self)))
        default: throw mismatch(.extension, found)
        }
        guard header <= input.count - position else { throw MessagePackError(.truncated, at: position) }
        return (header, length)
    }

    /// The size of the next scalar or container header, and the number of nested values that follow it.
    /// Checks the limits, but needs only the header to be within the input.
    @inline(__always)
    func extent() throws(MessagePackError) -> (bytes: Int, values: Int) {
        typealias Marker = MessagePackMarker
        let found = try marker()
        if found <= Marker.positiveMax || found >= Marker.negativeMin { return (1, 0) }
        if found < Marker.nil {
            if found >= Marker.stringMin { return try extent(header: 1, length: Int(found & 0x1f)) }
            return try extent(header: 1, count: Int(found & 0x0f), each: found < Marker.arrayMin ? 2 : 1)
        }
        switch found {
        case Marker.nil, Marker.false, Marker.true: return (1, 0)
        case Marker.unsigned8, Marker.signed8: return (2, 0)
        case Marker.unsigned16, Marker.signed16: return (3, 0)
        case Marker.unsigned32, Marker.signed32, Marker.float32: return (5, 0)
        case Marker.unsigned64, Marker.signed64, Marker.float64: return (9, 0)
        case Marker.string8, Marker.binary8: return try extent(header: 2, length: Int(word(UInt8.self)))
        case Marker.string16, Marker.binary16: return try extent(header: 3, length: Int(word(UInt16.self)))
        case Marker.string32, Marker.binary32: return try extent(header: 5, length: Int(word(UInt32.self)))
        case Marker.array16: return try extent(header: 3, count: Int(word(UInt16.self)), each: 1)
        case Marker.array32: return try extent(header: 5, count: Int(word(UInt32.self)), each: 1)
        case Marker.map16: return try extent(header: 3, count: Int(word(UInt16.self)), each: 2)
        case Marker.map32: return try extent(header: 5, count: Int(word(UInt32.self)), each: 2)
        case Marker.reserved: throw MessagePackError(.reserved, at: position)
        default:
            let (header, length) = try extensionHeader()
            return try extent(header: header, length: length)
        }
    }

    @inline(__always)
    private func extent(header: Int, length: Int) throws(MessagePackError) -> (Int, Int) {
        guard length <= limits.lengthBytesMax else { throw MessagePackError(.tooLong, at: position) }
        return (header + length, 0)
    }

    @inline(__always)
    private func extent(header: Int, count: Int, each: Int) throws(MessagePackError) -> (Int, Int) {
        guard count <= limits.countMax else { throw MessagePackError(.tooMany, at: position) }
        return (header, count * each)
    }

    /// Skips a scalar or a container's header. Returns the number of nested values that follow.
    @inline(__always)
    @_lifetime(self: copy self)
    mutating func skipOne() throws(MessagePackError) -> Int {
        let (bytes, values) = try extent()
        guard bytes &+ values <= input.count &- position else {
            throw MessagePackError(.truncated, at: position)
        }
        position &+= bytes
        return values
    }
}

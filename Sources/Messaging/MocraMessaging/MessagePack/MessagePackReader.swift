/// Reads MessagePack values in sequence from a span, without copying.
///
/// Strings and binaries are returned as spans of the input. Copy the reader to save its position. After an
/// error, the reader is at the start of the offending value, and later input is unchecked.
///
/// ```swift
/// var reader = MessagePackReader(bytes.span)
/// for _ in 0..<(try reader.readMapHeader()) {
///     let key = try reader.readString()
///     if key == "page" { page = try reader.readInteger(as: Int.self) } else { try reader.skip() }
/// }
/// try reader.finish()
/// ```
///
/// Ownership: borrows the input; so does every span that it gives out.
///
/// Errors: malformed input throws `MessagePackError`. Reading any input takes time linear in its length.
///
/// Source: msgpack/spec.md.
@safe
public struct MessagePackReader: ~Escapable {
    @usableFromInline package let input: Span<UInt8>
    /// The byte offset of the next value.
    @inlinable public var offset: Int { position }
    @usableFromInline package var position = 0
    /// The limits on the input.
    public let limits: MessagePackLimits
    /// The number of containers that `decode` is inside.
    @usableFromInline var depth = 0
    /// Set if a `MessagePackDecoder` made this reader, which cannot outlive that call.
    @usableFromInline var context: UnsafePointer<DecodingInput>?

    /// Reads from the first byte of `input` on.
    @inlinable
    @_lifetime(copy input)
    public init(_ input: Span<UInt8>, limits: MessagePackLimits = MessagePackLimits()) {
        self.input = input
        self.limits = limits
    }

    /// Whether nothing is left.
    @inlinable public var isAtEnd: Bool { position == input.count }

    /// Throws `trailingBytes` if any input remains.
    @inlinable
    public func finish() throws(MessagePackError) {
        guard isAtEnd else { throw MessagePackError(.trailingBytes, at: position) }
    }

    /// Returns the next value's type without consuming it.
    @inlinable
    public func peek() throws(MessagePackError) -> MessagePackKind {
        MessagePackKind(marker: try marker())
    }

    // MARK: Scalars

    /// Reads a nil, and throws for any other value.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readNil() throws(MessagePackError) {
        let found = try marker()
        guard found == MessagePackMarker.nil else { throw mismatch(.nil, found) }
        position += 1
    }

    /// Consumes the next value if it is nil, and returns whether it was.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readNilIfPresent() throws(MessagePackError) -> Bool {
        guard try marker() == MessagePackMarker.nil else { return false }
        position += 1
        return true
    }

    /// Reads a Boolean.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readBool() throws(MessagePackError) -> Bool {
        let found = try marker()
        guard found == MessagePackMarker.true || found == MessagePackMarker.false else {
            throw mismatch(.boolean, found)
        }
        position += 1
        return found == MessagePackMarker.true
    }

    /// Reads an integer in any numeric encoding, including a float. Throws `outOfRange` if it does not fit.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readInteger<Value: FixedWidthInteger>(
        as type: Value.Type = Value.self
    ) throws(MessagePackError) -> Value {
        let found = try marker()
        if found <= MessagePackMarker.positiveMax {
            position += 1
            return Value(truncatingIfNeeded: found)
        }
        let start = position
        let value: Value? =
            switch try readNumber(found) {
            case .unsigned(let number): Value(exactly: number)
            case .signed(let number): Value(exactly: number)
            case .float(let number): Value(exactly: number)
            }
        guard let value else {
            position = start
            throw MessagePackError(.outOfRange, at: start)
        }
        return value
    }

    /// Reads any number. Throws `outOfRange` for an integer that a `Double` cannot hold exactly.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readDouble() throws(MessagePackError) -> Double {
        let start = position
        let value: Double? =
            switch try readNumber(try marker(), .float) {
            case .unsigned(let number): Double(exactly: number)
            case .signed(let number): Double(exactly: number)
            case .float(let number): number
            }
        guard let value else {
            position = start
            throw MessagePackError(.outOfRange, at: start)
        }
        return value
    }

    // MARK: Bytes

    /// Reads a string as a span of validated UTF-8.
    @inlinable
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readStringBytes() throws(MessagePackError) -> Span<UInt8> {
        let start = position
        let bytes = try readUncheckedStringBytes()
        guard isUTF8(bytes) else {
            position = start
            throw MessagePackError(.invalidUTF8, at: start)
        }
        return bytes
    }

    /// A copy of a string, checked to be UTF-8.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readString() throws(MessagePackError) -> String {
        let start = position
        let bytes = try readUncheckedStringBytes()
        if let short = String(shortASCII: bytes) { return short }
        guard isUTF8(bytes) else {
            position = start
            throw MessagePackError(.invalidUTF8, at: start)
        }
        return unsafe bytes.withUnsafeBufferPointer { buffer in
            // This validates again, which is cheap compared with the allocation.
            unsafe String(decoding: buffer, as: UTF8.self)
        }
    }

    /// Reads a binary value as a span of the input.
    @inlinable
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readBinary() throws(MessagePackError) -> Span<UInt8> {
        let found = try marker()
        switch found {
        case MessagePackMarker.binary8: return try take(header: 2, length: Int(try word(UInt8.self)))
        case MessagePackMarker.binary16: return try take(header: 3, length: Int(try word(UInt16.self)))
        case MessagePackMarker.binary32: return try take(header: 5, length: Int(try word(UInt32.self)))
        default: throw mismatch(.binary, found)
        }
    }

    /// Reads a binary, or a string without validating it as UTF-8.
    @inlinable
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readBytes() throws(MessagePackError) -> Span<UInt8> {
        if try peek() == .string { return try readUncheckedStringBytes() }
        return try readBinary()
    }

    /// Reads the next value and its contents as they are encoded. `MessagePackWriter.append` writes them.
    ///
    /// Like `skip`, it neither validates UTF-8 nor limits the depth.
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readEncodedValue() throws(MessagePackError) -> Span<UInt8> {
        let start = position
        try skip()
        return input.extracting(start..<position)
    }

    /// An extension's type and how many bytes it has, which `readExtensionBytes` reads.
    @inlinable
    public func peekExtension() throws(MessagePackError) -> (type: Int8, byteCount: Int) {
        let (header, length) = try extensionHeader()
        return (Int8(bitPattern: unsafe input[unchecked: position + header - 1]), length)
    }

    /// The bytes of an extension, whose type `peekExtension` tells.
    @inlinable
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    public mutating func readExtensionBytes() throws(MessagePackError) -> Span<UInt8> {
        let (header, length) = try extensionHeader()
        return try take(header: header, length: length)
    }

    /// Reads a timestamp in its 32-bit, 64-bit or 96-bit form.
    @_lifetime(self: copy self)
    public mutating func readTimestamp() throws(MessagePackError) -> MessagePackTimestamp {
        let start = position
        guard try peekExtension().type == MessagePackTimestamp.extensionType else {
            throw MessagePackError(.invalidTimestamp, at: start)
        }
        let bytes = try readExtensionBytes()
        var seconds: Int64 = 0
        var nanoseconds: UInt64 = 0
        switch bytes.count {
        case 4:
            seconds = Int64(unsafe bytes.bigEndian(at: 0, as: UInt32.self))
        case 8:
            let both = unsafe bytes.bigEndian(at: 0, as: UInt64.self)
            nanoseconds = both >> 34
            seconds = Int64(both & (1 << 34 - 1))
        case 12:
            nanoseconds = UInt64(unsafe bytes.bigEndian(at: 0, as: UInt32.self))
            seconds = Int64(bitPattern: unsafe bytes.bigEndian(at: 4, as: UInt64.self))
        default:
            nanoseconds = .max
        }
        guard nanoseconds < 1_000_000_000 else {
            position = start
            throw MessagePackError(.invalidTimestamp, at: start)
        }
        return MessagePackTimestamp(seconds: seconds, nanoseconds: UInt32(nanoseconds))
    }

    // MARK: Arrays, maps and skipping

    /// Reads an array header and returns the number of elements.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func readArrayHeader() throws(MessagePackError) -> Int {
        let found = try marker()
        switch found {
        case MessagePackMarker.arrayMin...MessagePackMarker.arrayMax:
            return try enter(header: 1, count: Int(found & 0x0f), each: 1)
        case MessagePackMarker.array16:
            return try enter(header: 3, count: Int(try word(UInt16.self)), each: 1)
        case MessagePackMarker.array32:
            return try enter(header: 5, count: Int(try word(UInt32.self)), each: 1)
        default: throw mismatch(.array, found)
        }
    }

    /// Reads a map header and returns the number of key-value pairs.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func readMapHeader() throws(MessagePackError) -> Int {
        let found = try marker()
        switch found {
        case MessagePackMarker.mapMin...MessagePackMarker.mapMax:
            return try enter(header: 1, count: Int(found & 0x0f), each: 2)
        case MessagePackMarker.map16:
            return try enter(header: 3, count: Int(try word(UInt16.self)), each: 2)
        case MessagePackMarker.map32:
            return try enter(header: 5, count: Int(try word(UInt32.self)), each: 2)
        default: throw mismatch(.map, found)
        }
    }

    /// Skips the next value and its contents, without validating UTF-8 or limiting the depth.
    @_lifetime(self: copy self)
    public mutating func skip() throws(MessagePackError) {
        let start = position
        // The number of values left to skip. Each takes at least a byte, so the input's length bounds it.
        var left = 1
        do throws(MessagePackError) {
            while left > 0 {
                left += try skipOne() - 1
                if left > input.count - position { throw MessagePackError(.truncated, at: position) }
            }
        } catch {
            position = start
            throw error
        }
    }
}

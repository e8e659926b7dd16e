// Writes MessagePack into the caller's memory without allocating. The caller must supply correct counts.

/// Writes values one after the other into a span, each in its smallest encoding.
///
/// Overflow is reported only by `finish()`. Nothing is written past the end of the buffer, but `count` keeps
/// growing, so the error gives the required size.
///
/// ```swift
/// var buffer = [UInt8](repeating: 0, count: 64)
/// var span = buffer.mutableSpan
/// var writer = MessagePackWriter(span)
/// writer.writeMapHeader(count: 1)
/// writer.write("page")
/// writer.write(7)
/// let length = try writer.finish()   // 7
/// ```
///
/// Ownership: borrows the caller's memory for as long as it lives.
///
/// Source: msgpack/spec.md.
@safe
public struct MessagePackWriter: ~Copyable, ~Escapable {
    @usableFromInline var base: UnsafeMutableRawPointer
    @usableFromInline var capacity: Int
    /// Set if a `MessagePackEncoder` made this writer, whose buffer then grows.
    @usableFromInline var output: UnsafeMutablePointer<EncodingOutput>?
    /// How many bytes the values so far take, whether the buffer held them or not.
    @inlinable public var count: Int { used }
    @usableFromInline var used = 0

    /// Writes to the start of `output`.
    @inlinable
    @_lifetime(copy output)
    public init(_ output: consuming MutableSpan<UInt8>) {
        capacity = output.count
        // An empty span has no address, so it gets a dummy one that is never written to.
        unsafe base = output.withUnsafeMutableBufferPointer {
            unsafe UnsafeMutableRawPointer($0.baseAddress ?? UnsafeMutablePointer(bitPattern: 1)!)
        }
    }

    /// Returns the number of bytes written. Throws `noRoom` with the required size if they did not fit.
    @inlinable
    public func finish() throws(MessagePackError) -> Int {
        guard count <= capacity else { throw MessagePackError(.noRoom, at: count) }
        return count
    }

    // MARK: Scalars

    /// Writes nil, which takes one byte.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeNil() {
        put(MessagePackMarker.nil)
    }

    /// Writes a Boolean, which takes one byte.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func write(_ value: Bool) {
        put(value ? MessagePackMarker.true : MessagePackMarker.false)
    }

    /// Writes an integer in its shortest encoding.
    /// - Precondition: it fits in `Int64` or `UInt64`.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func write(_ value: some FixedWidthInteger) {
        if value >= 0 {
            writeUnsigned(UInt64(value))
        } else {
            writeNegative(Int64(value))
        }
    }

    /// Writes a 32-bit float.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func write(_ value: Float) {
        put(MessagePackMarker.float32, value.bitPattern)
    }

    /// Writes a 64-bit float, even if 32 bits would be exact.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func write(_ value: Double) {
        put(MessagePackMarker.float64, value.bitPattern)
    }

    // MARK: Bytes

    /// Writes a string with its header.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func write(_ value: String) {
        guard let (low, high) = value.shortWords, case let length = Int(high >> 56 & 0x0f), length >= 4,
            capacity &- used > length
        else { return writeCopy(of: value) }
        // Two overlapping stores from the string's registers, which touch no byte after it.
        let start = unsafe base + used + 1
        used &+= 1 &+ length
        unsafe (start - 1).storeBytes(of: MessagePackMarker.stringMin | UInt8(length), as: UInt8.self)
        if length > 8 {
            let shift = UInt64(8 &* (length &- 8))
            unsafe start.storeBytes(of: low, as: UInt64.self)
            unsafe (start + length - 8).storeBytes(
                of: low &>> shift | high &<< (64 &- shift), as: UInt64.self)
        } else {
            let last = UInt32(truncatingIfNeeded: low &>> UInt64(8 &* (length &- 4)))
            unsafe start.storeBytes(of: UInt32(truncatingIfNeeded: low), as: UInt32.self)
            unsafe (start + length - 4).storeBytes(of: last, as: UInt32.self)
        }
    }

    @inlinable
    @_lifetime(self: copy self)
    mutating func writeCopy(of value: String) {
        let written: Void? = unsafe value.utf8.withContiguousStorageIfAvailable {
            unsafe writeString(Span(_unsafeElements: $0))
        }
        guard written == nil else { return }
        // Only a bridged string can be non-contiguous.
        var value = value
        value.withUTF8 { unsafe writeString(Span(_unsafeElements: $0)) }
    }

    /// Writes bytes as a string. They must be UTF-8, which is not checked.
    /// - Precondition: less than 4 GiB.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func writeString(_ utf8: Span<UInt8>) {
        let length = utf8.count
        guard length > 0, length < 32, capacity &- used > length else { return writeAnyString(utf8) }
        let start = unsafe base + used
        used &+= 1 &+ length
        unsafe start.storeBytes(of: MessagePackMarker.stringMin | UInt8(length), as: UInt8.self)
        unsafe utf8.withUnsafeBufferPointer {
            unsafe (start + 1).copyMemory(from: $0.baseAddress!, byteCount: length)
        }
    }

    @inlinable
    @_lifetime(self: copy self)
    mutating func writeAnyString(_ utf8: Span<UInt8>) {
        writeStringHeader(byteCount: utf8.count)
        append(utf8)
    }

    /// Writes a binary value with its header.
    /// - Precondition: less than 4 GiB.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeBinary(_ bytes: Span<UInt8>) {
        writeBinaryHeader(byteCount: bytes.count)
        append(bytes)
    }

    /// Writes an extension value. MessagePack reserves the negative types.
    /// - Precondition: less than 4 GiB.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeExtension(type: Int8, _ bytes: Span<UInt8>) {
        writeExtensionHeader(type: type, byteCount: bytes.count)
        append(bytes)
    }

    /// Writes a timestamp in the shortest form that holds it.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func write(_ value: MessagePackTimestamp) {
        let type = MessagePackTimestamp.extensionType
        if value.seconds >> 34 != 0 {
            writeExtensionHeader(type: type, byteCount: 12)
            append(bigEndian: value.nanoseconds)
            append(bigEndian: UInt64(bitPattern: value.seconds))
        } else if value.nanoseconds != 0 || value.seconds > UInt32.max {
            writeExtensionHeader(type: type, byteCount: 8)
            append(bigEndian: UInt64(value.nanoseconds) << 34 | UInt64(value.seconds))
        } else {
            writeExtensionHeader(type: type, byteCount: 4)
            append(bigEndian: UInt32(value.seconds))
        }
    }

    // MARK: Headers

    /// Starts an array. Write `count` values next.
    /// - Precondition: `count` is 0 to 2³² − 1, as for the other headers.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeArrayHeader(count: Int) {
        if count < 16 {
            put(MessagePackMarker.arrayMin | UInt8(count))
        } else if count <= UInt16.max {
            put(MessagePackMarker.array16, UInt16(count))
        } else {
            put(MessagePackMarker.array32, UInt32(count))
        }
    }

    /// Starts a map. Write `count` key-value pairs next.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeMapHeader(count: Int) {
        if count < 16 {
            put(MessagePackMarker.mapMin | UInt8(count))
        } else if count <= UInt16.max {
            put(MessagePackMarker.map16, UInt16(count))
        } else {
            put(MessagePackMarker.map32, UInt32(count))
        }
    }

    /// Starts a string. Write its UTF-8 with `append` next.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func writeStringHeader(byteCount: Int) {
        if byteCount < 32 {
            put(MessagePackMarker.stringMin | UInt8(byteCount))
        } else if byteCount <= UInt8.max {
            put(MessagePackMarker.string8, UInt8(byteCount))
        } else if byteCount <= UInt16.max {
            put(MessagePackMarker.string16, UInt16(byteCount))
        } else {
            put(MessagePackMarker.string32, UInt32(byteCount))
        }
    }

    /// Starts a binary value. Write its bytes with `append` next.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func writeBinaryHeader(byteCount: Int) {
        if byteCount <= UInt8.max {
            put(MessagePackMarker.binary8, UInt8(byteCount))
        } else if byteCount <= UInt16.max {
            put(MessagePackMarker.binary16, UInt16(byteCount))
        } else {
            put(MessagePackMarker.binary32, UInt32(byteCount))
        }
    }

    /// Starts an extension. Write its data with `append` next.
    @inlinable
    @_lifetime(self: copy self)
    public mutating func writeExtensionHeader(type: Int8, byteCount: Int) {
        switch byteCount {
        case 1: put(MessagePackMarker.fixedExtension1)
        case 2: put(MessagePackMarker.fixedExtension2)
        case 4: put(MessagePackMarker.fixedExtension4)
        case 8: put(MessagePackMarker.fixedExtension8)
        case 16: put(MessagePackMarker.fixedExtension16)
        case ...Int(UInt8.max): put(MessagePackMarker.extension8, UInt8(byteCount))
        case ...Int(UInt16.max): put(MessagePackMarker.extension16, UInt16(byteCount))
        default: put(MessagePackMarker.extension32, UInt32(byteCount))
        }
        put(UInt8(bitPattern: type))
    }

    /// Appends raw bytes: the data after a header, or already encoded values.
    @inlinable @inline(__always)
    @_lifetime(self: copy self)
    public mutating func append(_ bytes: Span<UInt8>) {
        let length = bytes.count
        if length > 0, reserve(length) {
            unsafe bytes.withUnsafeBufferPointer {
                unsafe (base + used).copyMemory(from: UnsafeRawPointer($0.baseAddress!), byteCount: length)
            }
        }
        used += length
    }
}

// MARK: Integers and raw output

extension MessagePackWriter {
    /// Whether `length` more bytes fit, after growing the buffer if it can.
    @inlinable @inline(__always)
    mutating func reserve(_ length: Int) -> Bool {
        if _fastPath(capacity &- used >= length) { return true }
        guard let output = unsafe output else { return false }
        unsafe (base, capacity) = output.pointee.grow(by: length, used: used)
        return true
    }

    @inlinable
    @_lifetime(self: copy self)
    package mutating func writeUnsigned(_ value: UInt64) {
        if value <= MessagePackMarker.positiveMax {
            put(UInt8(truncatingIfNeeded: value))
        } else if value <= UInt8.max {
            put(MessagePackMarker.unsigned8, UInt8(truncatingIfNeeded: value))
        } else if value <= UInt16.max {
            put(MessagePackMarker.unsigned16, UInt16(truncatingIfNeeded: value))
        } else if value <= UInt32.max {
            put(MessagePackMarker.unsigned32, UInt32(truncatingIfNeeded: value))
        } else {
            put(MessagePackMarker.unsigned64, value)
        }
    }

    @inlinable
    @_lifetime(self: copy self)
    mutating func writeNegative(_ value: Int64) {
        if value >= -32 {
            put(UInt8(truncatingIfNeeded: value))
        } else if value >= Int8.min {
            put(MessagePackMarker.signed8, UInt8(truncatingIfNeeded: value))
        } else if value >= Int16.min {
            put(MessagePackMarker.signed16, UInt16(truncatingIfNeeded: value))
        } else if value >= Int32.min {
            put(MessagePackMarker.signed32, UInt32(truncatingIfNeeded: value))
        } else {
            put(MessagePackMarker.signed64, UInt64(bitPattern: value))
        }
    }

    @inlinable
    @_lifetime(self: copy self)
    package mutating func put(_ byte: UInt8) {
        if reserve(1) { unsafe base.storeBytes(of: byte, toByteOffset: used, as: UInt8.self) }
        used += 1
    }

    @inlinable
    @_lifetime(self: copy self)
    mutating func put<Word: FixedWidthInteger & BitwiseCopyable>(_ marker: UInt8, _ word: Word) {
        let length = 1 + MemoryLayout<Word>.size
        if reserve(length) {
            unsafe base.storeBytes(of: marker, toByteOffset: used, as: UInt8.self)
            unsafe base.storeBytes(of: word.bigEndian, toByteOffset: used + 1, as: Word.self)
        }
        used += length
    }

    @inlinable
    @_lifetime(self: copy self)
    package mutating func append<Word: FixedWidthInteger & BitwiseCopyable>(bigEndian word: Word) {
        let length = MemoryLayout<Word>.size
        if reserve(length) {
            unsafe base.storeBytes(of: word.bigEndian, toByteOffset: used, as: Word.self)
        }
        used += length
    }
}

// Writes whole values, by whichever of the two protocols their type has.

/// The settings and the growing output of one `MessagePackEncoder.encode` call.
@usableFromInline
struct EncodingOutput: ~Copyable {
    @usableFromInline let settings: MessagePackEncoder
    var bytes: Scratch<UInt8>

    /// Appends what `body` writes, unless it throws.
    @inline(__always)
    mutating func write<Failure>(_ body: (inout MessagePackWriter) throws(Failure) -> Void) throws(Failure) {
        let buffer = unsafe UnsafeMutableBufferPointer(start: bytes.base, count: bytes.capacity)
        let used = bytes.count
        bytes.count = unsafe try withUnsafeMutablePointer(to: &self) { (output) throws(Failure) in
            var writer = MessagePackWriter(unsafe buffer.mutableSpan)
            writer.used = used
            unsafe writer.output = output
            try body(&writer)
            return writer.used
        }
    }

    @usableFromInline @inline(never)
    mutating func grow(by length: Int, used: Int) -> (UnsafeMutableRawPointer, Int) {
        bytes.grow(to: used + length, keeping: used)
        return unsafe (UnsafeMutableRawPointer(bytes.base), bytes.capacity)
    }
}

extension MessagePackWriter {
    /// Writes one value directly.
    @inlinable @inline(__always)
    public mutating func encode(_ value: some MessagePackCodable) throws {
        try value.write(messagePack: &self)
    }

    /// Writes one `Encodable` value, with the settings of the encoder that made this writer, if any.
    public mutating func encode<Value: Encodable>(_ value: Value) throws {
        let settings = settings
        switch try settings.mode.foreignScalar(for: value) {
        case .string(let text): write(text)
        case .timestamp(let moment): write(moment)
        case .binary(let bytes):
            try beginBinary(byteCount: bytes.count)
            bytes.append(to: &self)
        case nil:
            let bytes = try settings.encodeWithContainers(value, isNested: true)
            append(bytes.span)
        }
    }

    /// Writes a value whose type is `direct`, without copying it as a cast would.
    @inline(__always)
    mutating func write<Value, Direct: MessagePackCodable>(_ value: Value, as direct: Direct.Type) throws {
        unsafe try withUnsafePointer(to: value) {
            unsafe try UnsafeRawPointer($0).assumingMemoryBound(to: direct).pointee.write(messagePack: &self)
        }
    }

    var settings: MessagePackEncoder {
        guard let output = unsafe output else { return MessagePackEncoder() }
        return unsafe output.pointee.settings
    }

    @inlinable @inline(__always)
    mutating func write<Value: FixedWidthInteger>(anyWidth value: Value) {
        guard Value.bitWidth == 128 else { return write(value) }
        writeBinaryHeader(byteCount: 16)
        append(bigEndian: UInt128(truncatingIfNeeded: value))
    }

    mutating func beginBinary(byteCount: Int) throws {
        guard byteCount <= UInt32.max else { throw unencodable([UInt8].self, "a binary must be under 4 GiB") }
        writeBytesHeader(byteCount: byteCount)
    }

    /// Starts a binary, or a string if the encoder has `writesBytesAsStrings`.
    mutating func writeBytesHeader(byteCount: Int) {
        if let output = unsafe output, unsafe output.pointee.settings.writesBytesAsStrings {
            writeStringHeader(byteCount: byteCount)
        } else {
            writeBinaryHeader(byteCount: byteCount)
        }
    }

    @inlinable
    mutating func writeElements<Element: MessagePackCodable>(_ values: [Element]) throws {
        writeArrayHeader(count: values.count)
        for index in values.indices {
            do {
                try values[index].write(messagePack: &self)
            } catch {
                throw located(error, Element.self, under: [IndexKey(index: index)])
            }
        }
    }
}

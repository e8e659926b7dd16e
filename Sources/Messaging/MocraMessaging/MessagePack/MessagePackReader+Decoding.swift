// Reads whole values, by whichever of the two protocols their type has.

/// What a reader knows about the `MessagePackDecoder.decode` call that made it.
@usableFromInline
struct DecodingInput {
    let bytes: [UInt8]
    let settings: MessagePackDecoder

    /// Reads a value of a type that is known only at run time to be `direct`, and advances `offset`.
    func read<Direct: MessagePackCodable, Value>(
        _ direct: Direct.Type, at offset: inout Int, depth: Int
    ) throws -> Value {
        try read(at: &offset, depth: depth) {
            unsafe unsafeBitCast(try Direct(messagePack: &$0), to: Value.self)
        }
    }

    /// Runs `body` on a reader that has these settings, and advances `offset`.
    @inline(__always)
    func read<Value>(
        at offset: inout Int, depth: Int, _ body: (inout MessagePackReader) throws -> Value
    ) throws -> Value {
        let bytes = bytes
        return unsafe try withUnsafePointer(to: self) { context in
            var reader = MessagePackReader(bytes.span, limits: settings.limits)
            reader.position = offset
            reader.depth = depth
            unsafe reader.context = context
            defer { offset = reader.position }
            return try body(&reader)
        }
    }
}

extension MessagePackReader {
    /// Reads one value directly.
    @inlinable @inline(__always)
    public mutating func decode<Value: MessagePackCodable>(_ type: Value.Type = Value.self) throws -> Value {
        // Counts the call as a level, so that the limit also covers recursion in hand-written conformances.
        try descend()
        defer { depth &-= 1 }
        return try Value(messagePack: &self)
    }

    /// Reads one `Decodable` value, with the settings of the decoder that made this reader, if any.
    public mutating func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try descend()
        defer { depth -= 1 }
        let settings = settings
        if settings.mode.isForeign(type), let value = try readForeign(type, settings) {
            return value
        }
        let start = position
        try skip()
        // A `Decoder` may outlive this call, so it cannot borrow the span.
        let whole = unsafe context?.pointee.bytes
        let bytes = whole ?? Array(copying: input.extracting(start..<position))
        let source = try DecodingSource(
            DecodingInput(bytes: bytes, settings: settings), whole == nil ? bytes.indices : start..<position)
        return try ValueDecoder(source, index: 0, depth: depth).decode(type, at: 0, nil)
    }

    var settings: MessagePackDecoder {
        unsafe context?.pointee.settings ?? MessagePackDecoder(limits: limits)
    }

    mutating func readForeign<Value>(_ type: Value.Type, _ settings: MessagePackDecoder) throws -> Value? {
        let start = position
        do {
            return try settings.mode.foreignTypes?.read(type, from: &self, settings)
        } catch let error as MessagePackValueError {
            throw corrupted(error.reason, at: start)
        }
    }

    @inlinable @inline(__always)
    func checkDepth() throws(MessagePackError) {
        guard depth < limits.depthMax else { throw MessagePackError(.tooDeep, at: position) }
    }

    @inlinable @inline(__always)
    mutating func descend() throws(MessagePackError) {
        try checkDepth()
        depth &+= 1
    }

    @inlinable
    mutating func readElements<Element: MessagePackCodable>() throws -> [Element] {
        if try peek() == .binary { return try readElementsOfBinary() }
        try descend()
        defer { depth &-= 1 }
        let count = try readArrayHeader()
        var values: [Element] = []
        // A false count must not reserve much more memory than the input takes.
        values.reserveCapacity(min(count, 1 + (1 << 16) / MemoryLayout<Element>.stride))
        do {
            for _ in 0..<count { values.append(try Element(messagePack: &self)) }
        } catch {
            throw located(error, Element.self, under: [IndexKey(index: values.count)])
        }
        return values
    }

    @usableFromInline
    mutating func readElementsOfBinary<Element: MessagePackCodable>() throws -> [Element] {
        var offset = 0
        let numbers = DecodingInput(bytes: try readBinaryAsArray(), settings: settings)
        return try numbers.read([Element].self, at: &offset, depth: depth)
    }

    /// Encodes a binary or a string again as an array of numbers, which is how `Data` decodes.
    mutating func readBinaryAsArray() throws(MessagePackError) -> [UInt8] {
        let bytes = try readBytes()
        // Two bytes a number at most, and five for the header.
        var array = [UInt8](repeating: 0, count: 2 * bytes.count + 5)
        var writer = MessagePackWriter(array.mutableSpan)
        writer.writeArrayHeader(count: bytes.count)
        for index in bytes.indices { writer.write(bytes[index]) }
        let count = writer.count
        array.removeLast(array.count - count)
        return array
    }
}

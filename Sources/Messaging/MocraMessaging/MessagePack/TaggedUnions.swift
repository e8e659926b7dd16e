// Enums whose case is named by a tag, for code that `@MessagePack(tag:)` generates. The tag is an entry of
// the map that holds the case's fields, or the first element of their array.

extension MessagePackFieldReader {
    /// Finds a union's tag, which `matches` then compares. Pass a copy of the reader, since this moves it.
    public init(tag name: StaticString, _ reader: inout MessagePackReader) throws {
        let offset = reader.offset
        guard let tag = try TagPlace(name, in: reader) else {
            throw Self.missing(name, isArray: try reader.peek() == .array, at: offset)
        }
        reader.position = tag.value
        try self.init(caseOf: &reader, hasPayload: false)
    }

    /// Runs `body` on a union's fields without their tag, to read a case's only value.
    public static func untagged<Value>(
        _ name: StaticString, _ reader: inout MessagePackReader,
        _ body: (inout MessagePackReader) throws -> Value
    ) throws -> Value {
        let isMap = try reader.peek() == .map
        // A struct skips the tag as an unknown key, so it needs no copy.
        let skipsTag = isMap && TypeKind(of: Value.self) == .structure && !isDictionary(Value.self)
        guard !skipsTag, let tag = try TagPlace(name, in: reader) else { return try body(&reader) }
        var contents = reader
        let count = try isMap ? contents.readMapHeader() : contents.readArrayHeader()
        try reader.skip()
        var bytes = [UInt8](repeating: 0, count: 5 + reader.offset - contents.offset)
        var writer = MessagePackWriter(bytes.mutableSpan)
        writer.writeHeader(count: count - 1, isMap: isMap)
        writer.append(reader.input.extracting(contents.offset..<tag.entry.lowerBound))
        writer.append(reader.input.extracting(tag.entry.upperBound..<reader.offset))
        let length = writer.count
        bytes.removeLast(bytes.count - length)
        var offset = 0
        return try DecodingInput(bytes: bytes, settings: reader.settings)
            .read(at: &offset, depth: reader.depth, body)
    }
}

extension MessagePackFieldWriter {
    /// Writes the map or array that `body` writes, with a tag before its contents.
    public static func tagged(
        _ name: StaticString, _ tag: some MessagePackCodable, _ writer: inout MessagePackWriter,
        _ body: (inout MessagePackWriter) throws -> Void
    ) throws {
        let settings = writer.settings
        let bytes = unsafe try withStackMemory(of: UInt8.self) { memory in
            var output = unsafe EncodingOutput(settings: settings, bytes: Scratch(in: memory))
            try output.write(body)
            return unsafe Array(UnsafeBufferPointer(start: output.bytes.base, count: output.bytes.count))
        }
        var reader = MessagePackReader(bytes.span)
        let isMap = try reader.peek() == .map
        guard try isMap || reader.peek() == .array else {
            throw unencodable(Any.self, "the case \(tag) needs a struct, or a label for its value")
        }
        guard try !isMap || TagPlace(name, in: reader) == nil else {
            throw unencodable(Any.self, "the value of the case \(tag) has a key \(name), which is the tag's")
        }
        let count = try isMap ? reader.readMapHeader() : reader.readArrayHeader()
        writer.writeHeader(count: count + 1, isMap: isMap)
        if isMap { writer.write(name.description) }
        try writer.encode(tag)
        writer.append(bytes.span.extracting(droppingFirst: reader.offset))
    }
}

/// Where a union's tag is in the input.
private struct TagPlace {
    /// The key, if there is one, and the value.
    let entry: Range<Int>
    let value: Int

    /// Searches the map or array that the reader is at. Throws if a map has two tags.
    init?(_ name: StaticString, in start: MessagePackReader) throws {
        var reader = start
        var found: (entry: Range<Int>, value: Int)?
        if try reader.peek() == .array {
            guard try reader.readArrayHeader() > 0 else { return nil }
            let value = reader.offset
            try reader.skip()
            found = (value..<reader.offset, value)
        } else {
            var fields = try MessagePackFieldReader(&reader, count: 0)
            while try fields.next(&reader) {
                let isTag = fields.matches(name, number: nil, position: -1, reader)
                let value = reader.offset
                try reader.skip()
                guard isTag else { continue }
                guard found == nil else { throw MessagePackError(.duplicateKey, at: fields.keyOffset) }
                found = (fields.keyOffset..<reader.offset, value)
            }
        }
        guard let found else { return nil }
        (entry, value) = found
    }
}

extension MessagePackWriter {
    fileprivate mutating func writeHeader(count: Int, isMap: Bool) {
        if isMap { writeMapHeader(count: count) } else { writeArrayHeader(count: count) }
    }
}

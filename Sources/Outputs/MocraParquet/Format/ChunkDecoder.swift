/// Loads chunks that `ChunkEncoder` wrote, so that their row group can be shortened, extended or converted.
struct ChunkDecoder: ~Copyable {
    /// How many more bytes of levels and values the row group may have.
    private var budget: Int
    private var dictionary = ByteBuffer()
    private var entries: [Range<Int>] = []

    init(bytesMax: Int) { budget = bytesMax }

    mutating func decode(_ chunk: ColumnChunk, in file: ParquetFile, rows: Int, into column: inout Column)
        throws(ParquetError)
    {
        let stored = try file.read(chunk.place)
        var pages = ByteReader(stored.span)
        try decode(&pages, rows: rows, into: &column)
        guard pages.isAtEnd else { throw .damaged }
    }

    /// Appends the chunk that comes next in `pages`.
    mutating func decode(_ pages: inout ByteReader, rows: Int, into column: inout Column) throws(ParquetError)
    {
        entries = []
        var found = 0
        while found < rows {
            let header = try ThriftStruct(from: &pages)
            let length = header[number: 2]
            guard length <= min(Int(Int32.max), budget + 4_096) else { throw .damaged }
            let page = try PageCodec.decompress(try pages.take(header[number: 3]), count: length)
            if header[number: 1] == PageType.dictionary.rawValue {
                try adopt(dictionary: page.span, of: column.type)
            } else {
                found += try decodeData(page.span, header[struct: 5], into: &column)
            }
        }
        guard found == rows else { throw .damaged }
    }

    private mutating func spend(_ bytes: Int) throws(ParquetError) {
        guard bytes <= budget else { throw .damaged }
        budget -= bytes
    }

    /// Passes over a value in the plain encoding, and returns its place, with its length if it has one.
    private static func skipValue(_ type: ValueType, in input: inout ByteReader) throws(ParquetError)
        -> Range<Int>
    {
        let start = input.position
        if let width = type.width { _ = try input.take(width) } else { _ = try input.takeSized() }
        return start..<input.position
    }

    private mutating func adopt(dictionary page: Bytes, of type: ValueType) throws(ParquetError) {
        guard type != .bool else { throw .damaged }
        entries = []
        var input = ByteReader(page)
        while !input.isAtEnd { entries.append(try Self.skipValue(type, in: &input)) }
        dictionary.cut(to: 0)
        dictionary.append(page)
    }

    /// Returns the page's number of rows.
    private mutating func decodeData(_ page: Bytes, _ details: ThriftStruct, into column: inout Column)
        throws(ParquetError) -> Int
    {
        let count = details[number: 1]
        try spend(count)
        var input = ByteReader(page)
        var levels: [UInt8] = []
        for part in Level.parts(isList: column.isList) {
            var runs = ByteReader(try input.takeSized())
            let numbers = try Runs.read(from: &runs, count: count, width: part.width)
            if levels.isEmpty { levels = Array(repeating: 0, count: count) }
            for index in levels.indices { levels[index] |= UInt8(numbers[index]) << part.shift }
        }
        guard let first = levels.first, !Level.isRepeated(first) else { throw .damaged }
        column.levels.append(levels.span)
        let valueCount = levels.count { column.hasValue(at: $0) }
        if details[number: 2] == PageEncoding.dictionary.rawValue {
            let width = try input.number(width: 1)
            for index in try Runs.read(from: &input, count: valueCount, width: width) {
                guard index < entries.count else { throw .damaged }
                try spend(entries[Int(index)].count)
                column.values.append(dictionary.span.extracting(entries[Int(index)]))
            }
        } else if column.type == .bool {
            let bits = try input.take((valueCount + 7) / 8)
            try spend(valueCount)
            for index in 0..<valueCount { column.values.append(bits[index / 8] >> (index % 8) & 1) }
        } else {
            let start = input.position
            for _ in 0..<valueCount { _ = try Self.skipValue(column.type, in: &input) }
            try spend(input.position - start)
            column.values.append(page.extracting(start..<input.position))
        }
        return levels.count { !Level.isRepeated($0) }
    }
}

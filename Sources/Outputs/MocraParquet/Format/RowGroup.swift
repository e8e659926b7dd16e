/// The metadata of one column's pages in a row group.
struct ColumnChunk {
    /// Beyond any file, and far from an overflow.
    private static let offsetMax: Int = 1 << 48

    /// The ColumnMetaData struct.
    private(set) var details: ThriftStruct

    init(details: ThriftStruct) { self.details = details }

    init(stored chunk: ThriftStruct) throws(ParquetError) {
        details = chunk[struct: 3]
        guard [6, 7, 9, 11].allSatisfy({ details[number: $0] < Self.offsetMax }),
            place.lowerBound >= Footer.magic.count, place.count <= UInt32.max, plainBytes <= UInt32.max
        else { throw .damaged }
    }

    var stored: ThriftStruct { [2: .i64(0), 3: .struct(details)] }
    var plainBytes: Int { details[number: 6] }
    var statistics: ThriftStruct { details[struct: 12] }

    /// Where its pages are in the file.
    var place: Range<Int> {
        let start = details[number: details[11] == nil ? 9 : 11]
        return start..<start + details[number: 7]
    }

    func moved(to start: Int) -> ColumnChunk {
        var moved = self
        moved.details[9] = .i64(start + max(0, details[number: 9] - place.lowerBound))
        if details[11] != nil { moved.details[11] = .i64(start) }
        return moved
    }
}

/// A row group that is in the file. Its metadata stays encoded, because a large file has many.
struct RowGroup {
    let rows: Int
    /// The offset after the last of its chunks.
    let end: Int
    let metadata: [UInt8]

    init(rows: Int, chunks: [ColumnChunk]) {
        self.rows = rows
        end = chunks.map(\.place.upperBound).max() ?? 0
        let fields: ThriftStruct = [
            1: .structs(chunks.map(\.stored)), 2: .i64(chunks.reduce(0) { $0 + $1.plainBytes }),
            3: .i64(rows),
            5: .i64(chunks.first?.place.lowerBound ?? 0), 6: .i64(chunks.reduce(0) { $0 + $1.place.count }),
        ]
        metadata = fields.encoded
    }

    init(stored group: ThriftStruct, columnCount: Int) throws(ParquetError) {
        let chunks = try group[structs: 1].map(ColumnChunk.init(stored:))
        guard 1...Int(UInt32.max) ~= group[number: 3], chunks.count == columnCount else { throw .damaged }
        self.init(rows: group[number: 3], chunks: chunks)
    }

    func chunks() throws(ParquetError) -> [ColumnChunk] {
        try ThriftStruct(decoding: metadata.span)[structs: 1].map(ColumnChunk.init(stored:))
    }
}

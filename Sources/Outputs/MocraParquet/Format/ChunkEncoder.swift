// Field ids and constants in this folder are those of parquet.thrift.

enum PageType: Int {
    case data = 0
    case dictionary = 2
}

enum PageEncoding: Int {
    case plain = 0
    case runs = 3
    case dictionary = 8
}

/// Encodes column chunks: an optional dictionary page, and version 1 data pages that end at row boundaries.
struct ChunkEncoder: ~Copyable {
    /// Guard of `@unchecked Sendable`: only its own job uses it while the runner works.
    private final class Page: @unchecked Sendable {
        var body = ByteBuffer()
        var compressed = ByteBuffer()
        var type = PageType.data
        var details: ThriftStruct = [:]

        func compress(with codec: inout PageCodec) { codec.compress(body, into: &compressed) }
    }

    /// The part of a column that one page holds.
    private struct Extent {
        var levels: Range<Int> = 0..<0
        var values: Range<Int> = 0..<0
        /// With a dictionary, a value counts as 4 bytes.
        var bytes: Range<Int> = 0..<0
    }

    private static let pendingPagesMax: Int = 32
    private static let zstdCodec: Int = 6

    /// The pages of all chunks so far.
    private(set) var output = ByteBuffer()
    /// The position of `output` in the file.
    let offset: Int
    private let pageBytes: Int
    private let runner: ParquetEncoder.Runner?
    private var codec = PageCodec()
    private var pending: [Page] = []
    private var idle: [Page] = []
    /// The size of the current chunk's pages before compression, with their headers.
    private var plainBytes: Int = 0

    init(offset: Int, pageBytes: Int, runner: ParquetEncoder.Runner?) {
        self.offset = offset
        self.pageBytes = pageBytes
        self.runner = runner
    }

    mutating func encode(_ column: borrowing Column) -> ColumnChunk {
        let start = offset + output.count
        let valueCount = column.valueCount
        let dictionary = ValueDictionary(of: column, valueCount: valueCount, bytesMax: 2 * pageBytes)
        let hasDictionary = dictionary.count > 0
        plainBytes = 0
        if hasDictionary {
            let page = addPage(.dictionary, count: dictionary.count, encoding: .plain)
            page.body.append(dictionary.entries.span)
            writePendingPages()
        }
        let dataOffset = offset + output.count
        var extent = Extent()
        while extent.levels.upperBound < column.levels.count {
            extent = self.extent(after: extent, in: column, hasDictionary: hasDictionary)
            let page = addPage(
                .data, count: extent.levels.count, encoding: hasDictionary ? .dictionary : .plain)
            Self.write(extent, of: column, dictionary, to: &page.body)
            if pending.count == Self.pendingPagesMax { writePendingPages() }
        }
        writePendingPages()
        let nulls = column.levels.count - valueCount
        let statistics =
            hasDictionary
            ? Statistics.of(dictionary.entries.span, type: column.type, nulls: nulls)
            : Statistics.of(column.values.span, type: column.type, nulls: nulls)
        let encodings: [PageEncoding] = hasDictionary ? [.plain, .runs, .dictionary] : [.plain, .runs]
        let path: [ThriftValue] =
            [.binary(column.name.span.array)] + (column.isList ? [.text("list"), .text("element")] : [])
        return ColumnChunk(details: [
            1: .i32(column.type.physicalType), 2: .list(of: .i32, encodings.map { .i32($0.rawValue) }),
            3: .list(of: .binary, path), 4: .i32(Self.zstdCodec), 5: .i64(column.levels.count),
            6: .i64(plainBytes), 7: .i64(offset + output.count - start), 9: .i64(dataOffset),
            11: hasDictionary ? .i64(start) : nil, 12: .struct(statistics),
        ])
    }

    /// Adds the pages of a chunk that is encoded already.
    mutating func copy(_ chunk: ColumnChunk, pages: Bytes) -> ColumnChunk {
        defer { output.append(pages) }
        return chunk.moved(to: offset + output.count)
    }

    // MARK: Data pages

    private func extent(after previous: Extent, in column: borrowing Column, hasDictionary: Bool) -> Extent {
        let levels = column.levels.span
        let values = column.values.span
        var level = previous.levels.upperBound
        var value = previous.values.upperBound
        var byte = previous.bytes.upperBound
        let limit = byte + level + pageBytes
        while level < levels.count, Level.isRepeated(levels[level]) || byte + level < limit {
            if column.hasValue(at: levels[level]) {
                value += 1
                byte = hasDictionary ? byte + 4 : column.type.content(in: values, at: byte).upperBound
            }
            level += 1
        }
        return Extent(
            levels: previous.levels.upperBound..<level, values: previous.values.upperBound..<value,
            bytes: previous.bytes.upperBound..<byte)
    }

    private static func write(
        _ extent: Extent, of column: borrowing Column, _ dictionary: borrowing ValueDictionary,
        to page: inout ByteBuffer
    ) {
        let levels = column.levels.span.extracting(extent.levels)
        for part in Level.parts(isList: column.isList) {
            var numbers = [UInt16](repeating: 0, count: levels.count)
            var target = numbers.mutableSpan
            for index in levels.indices { target[index] = UInt16(levels[index] &>> part.shift & 3) }
            let start = page.beginSized()
            Runs.write(numbers.span, width: part.width, to: &page)
            page.endSized(start)
        }
        guard dictionary.count == 0 else {
            page.append(UInt8(dictionary.indexWidth))
            let indexes = dictionary.indexes
            return Runs.write(indexes.span.extracting(extent.values), width: dictionary.indexWidth, to: &page)
        }
        let values = column.values.span.extracting(extent.bytes)
        guard column.type == .bool else { return page.append(values) }
        for start in stride(from: 0, to: values.count, by: 8) {
            var bits: UInt8 = 0
            for bit in 0..<min(8, values.count - start) { bits |= values[start + bit] &<< bit }
            page.append(bits)
        }
    }

    // MARK: Compression

    private mutating func addPage(_ type: PageType, count: Int, encoding: PageEncoding) -> Page {
        let page = idle.popLast() ?? Page()
        let levelEncoding: ThriftValue? = type == .data ? .i32(PageEncoding.runs.rawValue) : nil
        page.type = type
        page.details = [1: .i32(count), 2: .i32(encoding.rawValue), 3: levelEncoding, 4: levelEncoding]
        pending.append(page)
        return page
    }

    private mutating func writePendingPages() {
        if let runner, pending.count > 1 {
            runner(
                pending.map { page in
                    { @Sendable in
                        var codec = PageCodec()
                        page.compress(with: &codec)
                    }
                })
        } else {
            for page in pending { page.compress(with: &codec) }
        }
        for page in pending {
            let start = output.count
            let header: ThriftStruct = [
                1: .i32(page.type.rawValue), 2: .i32(page.body.count), 3: .i32(page.compressed.count),
                page.type == .data ? 5 : 7: .struct(page.details),
            ]
            header.write(to: &output)
            plainBytes += output.count - start + page.body.count
            output.append(contentsOf: page.compressed)
            page.body.cut(to: 0)
            page.compressed.cut(to: 0)
        }
        idle += pending.reversed()
        pending = []
    }
}

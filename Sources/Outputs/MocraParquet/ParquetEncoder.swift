internal import Glibc
internal import MocraJSON

/// Writes JSON Lines as a Parquet file with flat columns and lists, compressed with zstd.
///
/// A schema is JSON: `{"fields":{"url":"string","tags":"list:string","price":null},"rest":"infer"}`. The
/// types are string, int, float, bool, time and json, and a list of any but the last. The first items decide
/// a type that is null. `rest` says what happens to other fields: `infer` adds a column for those that the
/// first items have, `other` keeps them in the last column, `_other`, and `drop` leaves them out.
///
/// A column of integers becomes one of doubles at its first fraction, if that changes none of its values. Any
/// other value that does not fit its column goes to `_other`.
///
/// Errors: after `oversizedLine` the encoder still has the earlier lines. After any other, discard it.
/// Ownership: the caller keeps the descriptor, which is that of a regular file.
package struct ParquetEncoder: ~Copyable {
    /// Runs jobs on any threads, and returns when all have returned.
    package typealias Runner = @Sendable ([@Sendable () -> Void]) -> Void

    package struct Options: Sendable {
        /// The JSON that decides the schema.
        package var sampleBytes: Int = 8 << 20
        /// The buffered values that make a row group.
        package var groupBytes: Int = 32 << 20
        package var pageBytes: Int = 1 << 20
        /// At most 256 MiB, so that a page stays below the format's limit of 2 GiB.
        package var lineBytesMax: Int = 256 << 20
        /// The fields whose integers never become doubles, because the user has declared their type.
        package var declaredIntegers: Set<String> = []
        /// Compresses pages concurrently. The file's bytes do not depend on it.
        package var runner: Runner?

        package init() {}
    }

    /// The footer's length and the magic.
    private static let trailerBytes: Int = 8

    /// The first column that this encoder has turned from integers into doubles.
    package private(set) var firstWidened: String?

    private let file: ParquetFile
    private let options: Options
    private var footer: Footer
    private var table: Table
    private var index = JSONIndex()
    /// The lines that wait for the schema.
    private var sample = ByteBuffer()
    private var sampleRows: Int = 0
    /// Buffered bytes before and after the last compression, which give the ratio for estimates.
    private var measured: (plain: Int, compressed: Int) = (0, 0)

    // MARK: Opening

    private init(_ footer: Footer, _ file: ParquetFile, _ options: Options) {
        self.file = file
        self.options = options
        self.footer = footer
        table = Table(footer.schema)
    }

    /// Starts a file without rows.
    package static func start(_ descriptor: Int32, schema: [UInt8], _ options: Options) throws(ParquetError)
        -> ParquetEncoder
    {
        let file = ParquetFile(descriptor: descriptor)
        let footer = Footer(schema: try Schema(json: schema))
        try file.cut(to: 0)
        let magic = Footer.magic
        try file.write(magic.span, at: 0)
        return ParquetEncoder(footer, file, options)
    }

    /// Continues a finished file, which stays intact until the next `write` or `finish`.
    package static func reopen(_ descriptor: Int32, _ options: Options) throws(ParquetError) -> ParquetEncoder
    {
        let file = ParquetFile(descriptor: descriptor)
        let end = try file.size() - trailerBytes
        let trailer = try file.read(end..<end + trailerBytes)
        guard trailer.span.array.suffix(4).elementsEqual(Footer.magic) else { throw .damaged }
        let start = end - Int(trailer.span.load(UInt32.self))
        let stored = try file.read(start..<end)
        let footer = try Footer.decoding(stored.span)
        guard footer.end == start else { throw .damaged }
        return ParquetEncoder(footer, file, options)
    }

    /// Continues an unfinished file.
    package static func restore(_ descriptor: Int32, checkpoint: Span<UInt8>, _ options: Options)
        throws(ParquetError) -> ParquetEncoder
    {
        let file = ParquetFile(descriptor: descriptor)
        var input = ByteReader(checkpoint)
        let footer = try Footer.decoding(try input.takeSized())
        let rows = try input.number(width: 8)
        guard try footer.end <= file.size() else { throw .damaged }
        var encoder = ParquetEncoder(footer, file, options)
        if footer.schema.isDecided {
            var decoder = encoder.makeDecoder()
            for number in encoder.table.columns.indices {
                try decoder.decode(&input, rows: rows, into: &encoder.table.columns[number])
            }
            guard input.isAtEnd else { throw .damaged }
            encoder.table.setRows(rows)
        } else {
            let lines = input.takeRest()
            guard rows == 0, lines.isEmpty || lines[lines.count - 1] == 0x0A else { throw .damaged }
            encoder.sample.append(lines)
            encoder.keepSample(rows: .max)
        }
        return encoder
    }

    /// Drops all but the first rows, without changing the file. The last row group that remains is buffered
    /// again, so later rows extend it. That invalidates earlier checkpoints at the next `write` or `finish`.
    /// If the file was finished before the sample was complete, the schema becomes undecided again.
    package mutating func keep(rows: Int) throws(ParquetError) {
        guard 0...rowCount ~= rows else { throw .system(errno: EINVAL) }
        if let declared = footer.declaredSchema { try reopenSample(declared: declared) }
        guard footer.schema.isDecided else { return keepSample(rows: rows) }
        var groups = footer.groups
        var stored = footer.rows
        var last: RowGroup?
        while rows <= stored, let group = groups.popLast() {
            stored -= group.rows
            last = group
        }
        footer.groups = groups
        if let last { try load(last) }
        table.keep(rows: rows - stored)
    }

    // MARK: Writing

    /// Adds a row for each line. Invalid UTF-8 becomes U+FFFD. A line that is not a JSON object is stored in
    /// `_other`, as the member `_item`.
    package mutating func write(_ lines: Span<UInt8>) throws(ParquetError) {
        try lines.forEachLine { line throws(ParquetError) in
            guard line.count <= options.lineBytesMax else { throw .oversizedLine }
            if footer.schema.isDecided { return try addRow(line) }
            sample.append(line)
            sample.append("\n")
            sampleRows += 1
            if sample.count >= options.sampleBytes { try decideSchema() }
        }
    }

    /// Writes the buffered rows and the footer, and cuts off whatever follows them. It does not sync.
    package mutating func finish() throws(ParquetError) {
        if !footer.schema.isDecided { try decideSchema() }
        if table.rows > 0 { try flushGroup() }
        var output = ByteBuffer()
        footer.write(to: &output)
        guard let length = Int32(exactly: output.count) else { throw .system(errno: EFBIG) }
        output.append(number: length)
        let magic = Footer.magic
        output.append(magic.span)
        try file.write(output.span, at: footer.end)
        try file.cut(to: footer.end + output.count)
    }

    /// With the first `flushedBytes` of the file, this is the encoder's whole state:
    ///
    /// ```
    /// footer length (4 bytes) | footer | buffered rows (8 bytes) | those rows as a row group, or the sample
    /// ```
    package func checkpoint() -> [UInt8] {
        var output = ByteBuffer()
        let start = output.beginSized()
        footer.write(to: &output)
        output.endSized(start)
        output.append(number: table.rows)
        if table.rows > 0 {
            var encoder = makeEncoder()
            _ = encodeGroup(with: &encoder)
            output.append(encoder.output.span)
        }
        output.append(sample.span)
        return output.span.array
    }

    // MARK: Queries

    package var rowCount: Int { footer.rows + table.rows + sampleRows }

    /// Where the last row group ends.
    package var flushedBytes: Int { footer.end }

    /// Nil while it is undecided.
    package var schema: [UInt8]? { footer.schema.isDecided ? footer.schema.json : nil }

    /// The values that this encoder put in `_other` although they have a column, and the first such column.
    package var misfits: (count: Int, column: String) { (table.misfits, table.firstMisfit) }

    /// Estimates the size of the finished file.
    package mutating func estimate() -> Int {
        let buffered = table.byteCount + sample.count
        guard buffered > 0 else { return footer.end + footer.metadataBytes }
        // Measuring after each doubling costs at most twice the encoding of one row group.
        if buffered >= 2 * measured.plain { measured = (buffered, compressedSize()) }
        return footer.end + footer.metadataBytes + buffered * measured.compressed / measured.plain
    }

    private func compressedSize() -> Int {
        guard footer.schema.isDecided else {
            var codec = PageCodec(level: 1, hasChecksum: false)
            var output = ByteBuffer()
            codec.compress(sample, into: &output)
            return output.count
        }
        var encoder = makeEncoder()
        _ = encodeGroup(with: &encoder)
        return encoder.output.count
    }

    // MARK: Row groups

    private mutating func addRow(_ line: Bytes, widens: Bool = true) throws(ParquetError) {
        if table.byteCount >= options.groupBytes { try flushGroup() }
        line.withValidUTF8 { line in
            table.add(line, footer.schema, using: &index) { column in
                let name = String(decoding: footer.schema.fields[column].name, as: UTF8.self)
                return widens && !options.declaredIntegers.contains(name)
                    && footer.hasOnlySmallIntegers(in: column)
            }
        }
        while let column = table.widened.popLast() { try widenStoredGroups(column) }
    }

    /// Converts a column's chunks in the file. The new ones go to its end, so every checkpoint stays valid.
    private mutating func widenStoredGroups(_ number: Int) throws(ParquetError) {
        let field = footer.schema.fields[number]
        var groups = footer.groups
        var end = footer.end
        for (position, group) in groups.enumerated() {
            var chunks = try group.chunks()
            var column = Column(field)
            var decoder = makeDecoder()
            try decoder.decode(chunks[number], in: file, rows: group.rows, into: &column)
            column.widen()
            var encoder = ChunkEncoder(offset: end, pageBytes: options.pageBytes, runner: options.runner)
            chunks[number] = encoder.encode(column)
            // Readers that split a file place a row group by its first chunk, so the others must follow.
            for other in chunks.indices.dropFirst() where number == 0 {
                let pages = try file.read(chunks[other].place)
                chunks[other] = encoder.copy(chunks[other], pages: pages.span)
            }
            try file.write(encoder.output.span, at: end)
            end += encoder.output.count
            groups[position] = RowGroup(rows: group.rows, chunks: chunks)
        }
        footer.groups = groups
        footer.schema.setType(.float, isList: field.isList, at: number)
        firstWidened = firstWidened ?? String(decoding: field.name, as: UTF8.self)
    }

    private func makeEncoder() -> ChunkEncoder {
        ChunkEncoder(offset: footer.end, pageBytes: options.pageBytes, runner: options.runner)
    }

    private func makeDecoder() -> ChunkDecoder {
        // A row can have a level in each column, and 6 bytes for each byte of its line.
        ChunkDecoder(bytesMax: options.groupBytes + 8 * options.lineBytesMax + table.columns.count)
    }

    private func encodeGroup(with encoder: inout ChunkEncoder) -> RowGroup {
        RowGroup(rows: table.rows, chunks: table.columns.indices.map { encoder.encode(table.columns[$0]) })
    }

    private mutating func flushGroup() throws(ParquetError) {
        var encoder = makeEncoder()
        let group = encodeGroup(with: &encoder)
        try file.write(encoder.output.span, at: encoder.offset)
        footer.groups.append(group)
        measured = (table.byteCount, encoder.output.count)
        let isOversized = table.byteCount > 2 * options.groupBytes
        for number in table.columns.indices { table.columns[number].reset(isOversized: isOversized) }
        table.setRows(0)
        index = JSONIndex()
    }

    /// Replaces the buffered rows with those of one of the file's row groups.
    private mutating func load(_ group: RowGroup) throws(ParquetError) {
        table.keep(rows: 0)
        var decoder = makeDecoder()
        for (number, chunk) in try group.chunks().enumerated() {
            try decoder.decode(chunk, in: file, rows: group.rows, into: &table.columns[number])
        }
        table.setRows(group.rows)
    }

    // MARK: The sample

    private mutating func decideSchema() throws(ParquetError) {
        var lines = ByteBuffer()
        swap(&lines, &sample)
        let inference = Inference(footer.schema, from: lines.span)
        // A line that is not an object is stored like an object with the field `_item`. Its row cannot be
        // turned back into that line, so the schema becomes final.
        if lines.count < options.sampleBytes, inference.hasOnlyObjects {
            footer.declaredSchema = footer.schema.json
        }
        footer.schema = inference.schema
        table = Table(footer.schema)
        measured = (0, 0)
        sampleRows = 0
        // If the sample's fractions have not made a column one of doubles, its large integers prevent that.
        try lines.span.forEachLine { line throws(ParquetError) in try addRow(line, widens: false) }
    }

    /// Cuts the sample after this many lines, or after its last one.
    private mutating func keepSample(rows: Int) {
        var end = 0
        sampleRows = 0
        while sampleRows < rows, end < sample.count {
            end = sample.span.line(at: end).upperBound + 1
            sampleRows += 1
        }
        sample.cut(to: end)
    }

    /// Turns the rows of a file that was finished before its sample was complete into a sample again.
    private mutating func reopenSample(declared: [UInt8]) throws(ParquetError) {
        for group in footer.groups {
            try load(group)
            RowLines.write(table, to: &sample)
        }
        footer = Footer(schema: try Inference.reopening(footer.schema, declared: declared))
        table = Table(footer.schema)
        measured = (0, 0)
    }
}

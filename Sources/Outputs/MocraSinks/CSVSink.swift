internal import Synchronization

/// Writes each item as one row of a CSV file (RFC 4180), with the names of the fields as its first row.
/// A file that is named `.tsv` has tabs instead of commas.
///
/// Shape: queued and written like `JSONLinesSink`. Strings are written as text, and other values as JSON.
/// Null and missing fields are empty, and an empty string is `""`. Fields without a column go into a last
/// column, `_other`, as a JSON object, unless the columns are fixed with `CSVColumns.only`.
public final class CSVSink: Sink {
    /// The path as given; `-` is standard output.
    public let path: String
    private let writer: ItemWriter<ItemFile>

    public var name: String { "csv:\(files.place)" }
    public var commitBytes: ClosedRange<Int> { writer.file.commitBytes }

    /// Whether text that a spreadsheet would run as a formula gets a leading apostrophe. True by default; set
    /// it before the first write. A resumed run restores the value that it started with.
    public var escapesFormulas: Bool {
        get { escaping != .none }
        set { escaping = newValue ? .formulas : .none }
    }

    package var escaping: FormulaEscaping {
        get { writer.file.escaping }
        set { writer.file.escaping = newValue }
    }

    /// Opens the output, like `JSONLinesSink`. Appending to a file keeps its columns.
    ///
    /// - Parameters:
    ///   - columns: Which fields get a column.
    ///   - compression: Nil infers it from the path's extension, `.gz` or `.zst`.
    ///   - rotateBytes: The size at which to start a new file, with its own header row.
    ///
    /// Errors: `SinkError.cannotOpen`. An item that is not a JSON object ends the run with `unfit`.
    public init(
        path: String, columns: CSVColumns = .ofFirstItems, appending: Bool = false, capacity: Int = 1_024,
        compression: OutputCompression? = nil, rotateBytes: Int? = nil
    ) throws(SinkError) {
        self.path = path
        let options = ItemFile.Options(
            compression: compression ?? OutputCompression(path: path), rotateBytes: rotateBytes,
            columns: columns)
        writer = ItemWriter(
            try ItemFile(path: path, appending: appending, options), capacity: capacity)
    }

    public func write(_ items: ItemBatch) async throws(SinkError) { try await writer.write(items) }
    public func commit() async throws(SinkError) -> UInt64? { try await writer.commit() }
    public func rewind(to position: UInt64) async throws(SinkError) { try writer.file.rewind(to: position) }
    public func close() async throws(SinkError) { try await writer.close() }
}

extension CSVSink: WarningSource {
    package var warnings: [CrawlWarning] { writer.file.headerWarning.withLock { $0.map { [$0] } ?? [] } }
}

extension CSVSink: FileSink {
    package var files: OutputFiles { writer.file.files }
    package func check(_ claim: OutputClaim) throws(SinkError) { try writer.file.check(claim) }
}

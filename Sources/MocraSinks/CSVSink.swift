// Items as a table. Must not know queues or files: ItemWriter and ItemFile have them.
internal import Synchronization

/// Writes each item as one row of a CSV file (RFC 4180), with the names of the fields as its first row.
///
/// Shape: see `JSONLinesSink` for queue and thread. Of an item that is an object each field with a column is
/// a cell: a text as it is, a number, `true` and `false` as in JSON, arrays and objects as their JSON,
/// nothing for null and for a field that is missing, `""` for an empty text. What has no column is in the
/// last one,
/// `_other`, as a JSON object, unless the columns were named for good (`CSVColumns.only`).
public final class CSVSink: Sink {
    /// The path as given; `-` is standard output.
    public let path: String
    private let writer: ItemWriter<ItemFile>

    public var name: String { "csv:\(writer.file.place)" }
    public var commitBytes: ClosedRange<Int> { writer.file.commitBytes }

    /// Whether text that a spreadsheet would run as a formula gets a leading apostrophe. True by default; set
    /// it before the first write. A resumed run restores the value that it started with.
    public var escapesFormulas: Bool {
        get { writer.file.escapesFormulas }
        set { writer.file.escapesFormulas = newValue }
    }

    /// Opens the output, as `JSONLinesSink`. A file that is appended to keeps its columns.
    ///
    /// - Parameters:
    ///   - columns: The fields that have one.
    ///   - compression: Nil for what the path's end says: `.gz` or `.zst`.
    ///   - rotateBytes: From which size on a file ends and the next one begins, with a first row of its own.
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

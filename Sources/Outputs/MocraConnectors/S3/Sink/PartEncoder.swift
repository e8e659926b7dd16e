internal import Glibc
internal import MocraConfiguration
internal import MocraFastPath

/// Converts a sealed part from JSON Lines to the destination's format. Its calls block.
///
/// The first part decides the columns of CSV and the schema of Parquet, which later parts then share.
struct PartEncoder: Sendable {
    /// What `format.json` holds.
    struct Format: Codable {
        var escapesFormulas: Bool
        var csvColumns: [String]?
        var parquetSchema: String?
    }

    static let outputSuffix: String = "encoded"

    let destination: S3Destination
    let spool: SpoolDirectory
    let columns: CSVColumns
    let fieldTypes: [DeclaredFieldType]
    let onProgress: @Sendable () -> Void
    /// Gets the number of a Parquet part's values that did not fit their column, and the first such column.
    let onMisfits: @Sendable (Int, String) -> Void
    let onWarning: @Sendable (String) -> Void

    /// Returns the file to upload, and its number of items.
    func encode(_ source: String) throws(SinkError) -> (file: String, items: Int) {
        if destination.format == .jsonl, destination.compression == .none {
            return (source, try forEachBlock(of: source) { _ throws(SinkError) in })
        }
        var format =
            try spool.read(Format.self, from: SpoolDirectory.formatFile) ?? Format(escapesFormulas: true)
        let items =
            destination.format == .parquet
            ? try writeParquet(source, &format) : try writeText(source, &format)
        try spool.write(format, to: SpoolDirectory.formatFile)
        return (outputFile(source), items)
    }

    private func outputFile(_ source: String) -> String { "\(source).\(Self.outputSuffix)" }

    private func writeParquet(_ source: String, _ format: inout Format) throws(SinkError) -> Int {
        let memory = try spool.access(outputFile(source)) { path throws(FileDescriptor.Failure) in
            try MemoryFile(for: path)
        }
        let writer = try ParquetWriter(
            path: spool.path(of: outputFile(source)), columns: columns, types: fieldTypes,
            schema: format.parquetSchema.map { Array($0.utf8) }, memory: memory)
        let items = try forEachBlock(of: source) { lines throws(SinkError) in try writer.write(lines) }
        try writer.finish()
        try spool.access(outputFile(source)) { _ throws(FileDescriptor.Failure) in try memory?.store() }
        let (count, column) = writer.misfits
        onMisfits(count, column)
        if format.parquetSchema != nil, let warning = writer.wideningWarning(in: destination.location.place) {
            onWarning(warning)
        }
        format.parquetSchema = writer.schema.map { String(decoding: $0, as: UTF8.self) }
        return items
    }

    private func writeText(_ source: String, _ format: inout Format) throws(SinkError) -> Int {
        let output = try Output(spool, outputFile(source), destination.compression)
        guard destination.format == .csv else {
            let items = try forEachBlock(of: source) { lines throws(SinkError) in try output.write(lines) }
            try output.finish()
            return items
        }
        var table = CSVTable(
            columns == .ofFirstItems ? format.csvColumns.map { .atLeast($0) } ?? columns : columns)
        table.escaping = format.escapesFormulas ? .formulas : .none
        var hasHeader = false
        let items = try forEachBlock(of: source) { lines throws(SinkError) in
            let rows: [UInt8]
            do throws(CSVTable.Fault) {
                rows = try table.rows(lines) + table.decide()
            } catch {
                throw .unfit(path: destination.location.place, reason: error.reason)
            }
            try output.write(exchange(&hasHeader, with: true) ? rows : (table.header ?? []) + rows)
        }
        try output.finish()
        format.csvColumns = table.names
        return items
    }

    private func forEachBlock(of source: String, _ body: ([UInt8]) throws(SinkError) -> Void)
        throws(SinkError) -> Int
    {
        try spool.forEachBlock(of: source) { lines throws(SinkError) in
            onProgress()
            try body(lines)
        }
    }
}

/// A new file, in which each write becomes one gzip member or zstd frame if it is compressed.
private final class Output {
    private let spool: SpoolDirectory
    private let name: String
    private let file: FileDescriptor
    /// Nil without compression.
    private var frames: FrameQueue?

    init(_ spool: SpoolDirectory, _ name: String, _ compression: OutputCompression) throws(SinkError) {
        (self.spool, self.name) = (spool, name)
        file = try spool.access(name) { path throws(FileDescriptor.Failure) in
            try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_TRUNC)
        }
        frames = FramePackers.forItems(compression).map { FrameQueue($0, path: spool.path(of: name)) }
    }

    func write(_ bytes: [UInt8]) throws(SinkError) {
        if frames == nil { try append(bytes) } else { try frames?.add(bytes, write: append) }
    }

    func finish() throws(SinkError) { try frames?.drain(write: append) }

    private func append(_ bytes: [UInt8]) throws(SinkError) {
        try spool.access(name) { _ throws(FileDescriptor.Failure) in try file.write(bytes) }
    }
}

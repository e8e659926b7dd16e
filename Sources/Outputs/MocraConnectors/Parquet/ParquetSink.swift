internal import Glibc
internal import MocraConfiguration

/// Writes each item as a row of a local Parquet file, on a thread of its own.
final class ParquetSink: FileSink, WarningSource {
    private let writer: ItemWriter<ParquetOutput>

    /// Checks the path. No file changes before the first write, commit or rewind.
    init(path: String, rotateBytes: Int?, context: SinkContext) throws(SinkError) {
        let output = ParquetOutput(
            path: try Self.target(of: path), rotateBytes: rotateBytes, context: context)
        try output.files.requireNoOtherWriter()
        writer = ItemWriter(output, capacity: context.capacity)
    }

    var files: OutputFiles { writer.file.files }
    var name: String { "parquet:\(files.place)" }
    var commitBytes: ClosedRange<Int> { writer.file.commitBytes }
    var warnings: [CrawlWarning] { writer.file.warnings }

    func write(_ items: ItemBatch) async throws(SinkError) { try await writer.write(items) }
    func commit() async throws(SinkError) -> UInt64? { try await writer.commit() }
    func rewind(to position: UInt64) async throws(SinkError) { try writer.file.rewind(to: position) }
    func check(_ claim: OutputClaim) throws(SinkError) { try writer.file.check(claim) }
    func handOver() throws(SinkError) { try writer.file.handOver() }
    func close() async throws(SinkError) { try await writer.close() }

    /// Returns the absolute path without symbolic links, which is the same whether or not the file exists.
    private static func target(of path: String) throws(SinkError) -> String {
        guard !path.utf8.contains(0) else {
            throw .cannotOpen(path: path, reason: "a path cannot contain a NUL byte")
        }
        var status = stat()
        if unsafe stat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
            throw .cannotOpen(path: path, reason: "Parquet output requires a regular file")
        }
        guard let target = OutputFiles.resolved(path) else {
            throw .cannotOpen(path: path, reason: "its directory does not exist")
        }
        guard unsafe access(FilePaths.folder(of: target), W_OK) == 0 else {
            throw .cannotOpen(path: path, reason: "its directory is not writable")
        }
        return target
    }
}

extension CrawlWarning {
    static func columnMismatch(in place: String, count: Int, column: String) -> CrawlWarning {
        CrawlWarning("column_mismatch", subject: place, count: count, example: column)
    }
}

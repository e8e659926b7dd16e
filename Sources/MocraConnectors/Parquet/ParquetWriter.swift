internal import MocraConfiguration

/// Writes one Parquet file from JSON Lines. The file is readable only after `finish()`.
///
/// Isolation: any thread. Calls compress and write, so they must not run on a ring loop.
final class ParquetWriter: Sendable {
    init(path: String, columns: CSVColumns, schema: [UInt8]? = nil) throws(SinkError) {
        throw .cannotOpen(path: path, reason: "the encoder is not in this commit")
    }

    func write(_ lines: [UInt8]) throws(SinkError) {}
    var byteCount: Int { 0 }
    var schema: [UInt8]? { nil }
    func finish() throws(SinkError) {}
}

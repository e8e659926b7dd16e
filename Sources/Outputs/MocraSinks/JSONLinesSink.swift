/// Writes each item as one line of JSON.
///
/// Shape: loops put batches into a bounded queue, and a thread writes them in order. A slow disk or reader
/// fills the queue, which makes the loops' workers wait.
public final class JSONLinesSink: Sink {
    /// The path as given; `-` is standard output.
    public let path: String
    private let writer: ItemWriter<ItemFile>

    public var name: String { "jsonl:\(files.place)" }
    public var commitBytes: ClosedRange<Int> { writer.file.commitBytes }

    /// Opens the output. A file is created if it is missing; unless `appending`, the first item replaces what
    /// it held.
    ///
    /// - Parameters:
    ///   - capacity: The number of batches to queue. A batch holds one page's items.
    ///   - compression: Nil infers it from the path's extension, `.gz` or `.zst`.
    ///   - rotateBytes: The size at which to start a new file, or nil for one file. `items.jsonl` becomes
    ///     `items-00001.jsonl`, `items-00002.jsonl` and so on.
    ///
    /// Errors: `SinkError.cannotOpen`.
    public convenience init(
        path: String, appending: Bool = false, capacity: Int = 1_024, compression: OutputCompression? = nil,
        rotateBytes: Int? = nil
    ) throws(SinkError) {
        try self.init(
            path: path, appending: appending, capacity: capacity, compression: compression,
            rotateBytes: rotateBytes, isArray: false)
    }

    /// - Parameter isArray: Whether each file is one JSON array instead.
    package init(
        path: String, appending: Bool, capacity: Int, compression: OutputCompression? = nil,
        rotateBytes: Int?, isArray: Bool
    ) throws(SinkError) {
        self.path = path
        let options = ItemFile.Options(
            compression: compression ?? OutputCompression(path: path), rotateBytes: rotateBytes,
            isArray: isArray)
        writer = ItemWriter(
            try ItemFile(path: path, appending: appending, options), capacity: capacity)
    }

    /// Standard output.
    ///
    /// Errors: `SinkError.cannotOpen` when it is closed.
    public static func standardOutput(capacity: Int = 1_024) throws(SinkError) -> JSONLinesSink {
        try JSONLinesSink(path: "-", capacity: capacity)
    }

    public func write(_ items: ItemBatch) async throws(SinkError) { try await writer.write(items) }
    public func commit() async throws(SinkError) -> UInt64? { try await writer.commit() }
    public func rewind(to position: UInt64) async throws(SinkError) { try writer.file.rewind(to: position) }
    public func close() async throws(SinkError) { try await writer.close() }
}

extension JSONLinesSink: FileSink {
    package var files: OutputFiles { writer.file.files }
    package func check(_ claim: OutputClaim) throws(SinkError) { try writer.file.check(claim) }
}

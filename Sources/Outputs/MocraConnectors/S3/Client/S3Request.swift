internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// One request to a bucket, before it is signed.
struct S3Request: Sendable {
    fileprivate static let pieceBytes = 256 << 10

    var method: String
    /// Empty for the bucket itself.
    var key: String
    var query: [String: String] = [:]
    var headers: [HeaderField] = []
    var body: [UInt8] = []
    /// Sent instead of `body`.
    var file: FileSlice?
    /// Error statuses that the caller handles.
    var expected: Set<Int> = []
    /// An XML element that a successful response has.
    var result: String?
    /// After this many failures, an unknown error goes to the caller, which has another way to continue.
    var unknownFailuresMax: Int

    init(_ method: String, _ key: String, query: [String: String] = [:], headers: [HeaderField] = []) {
        (self.method, self.key, self.query, self.headers) = (method, key, query, headers)
        // Deleting is never essential, and stores refuse it in many ways.
        unknownFailuresMax = method == "DELETE" ? 0 : .max
    }

    var length: Int { file?.range.count ?? body.count }

    /// Whether the body is sent in pieces, so that its progress is known.
    var isStreamed: Bool { method == "PUT" && (file != nil || body.count > Self.pieceBytes) }

    /// A request body that streams the file or the bytes, and calls `onPiece` as it does.
    func content(onPiece: @escaping @Sendable () -> Void) -> FetchContent {
        let position = Atomic(0)
        return FetchContent(length: length) {
            let offset = position.add(Self.pieceBytes, ordering: .relaxed).oldValue
            guard offset < length else { return nil }
            onPiece()
            let count = min(Self.pieceBytes, length - offset)
            guard let slice = file else { return Array(body[offset..<offset + count]) }
            let piece = try await BlockingPool.disk.run { () throws(FileDescriptor.Failure) in
                try slice.file.read(from: slice.range.lowerBound + offset, bytesMax: count)
            }
            return piece.isEmpty ? nil : piece
        }
    }
}

/// A range of a file with its checksums. It is read from the disk again for each attempt to send it.
struct FileSlice: Sendable {
    let file: FileDescriptor
    let range: Range<Int>
    let hash: ContentHash
    /// In Base64.
    let md5: String?

    private static let hashing: BlockingPool = BlockingPool(
        name: "mocra-hash", threadsMax: max(4, ResourcePlan.process.encoders))

    /// Reads the range to compute its checksums. One that is sent in chunks needs no MD5 of its own.
    static func read(
        _ file: FileDescriptor, _ range: Range<Int>, needsMD5: Bool = true,
        onPiece: @escaping @Sendable () -> Void = {}
    ) async throws(AWSError) -> FileSlice {
        let pieceBytes = S3Request.pieceBytes
        do throws(FileDescriptor.Failure) {
            return try await hashing.run { () throws(FileDescriptor.Failure) in
                var hasher = ContentHasher()
                var md5 = MD5Hasher()
                for offset in stride(from: range.lowerBound, to: range.upperBound, by: pieceBytes) {
                    let piece = try file.read(
                        from: offset, bytesMax: min(pieceBytes, range.upperBound - offset))
                    hasher.update(piece.span)
                    if needsMD5 { md5.update(piece) }
                    onPiece()
                }
                return FileSlice(
                    file: file, range: range, hash: hasher.finish(), md5: needsMD5 ? md5.finish() : nil)
            }
        } catch {
            throw AWSError("cannot read the file to upload: \(error.reason)")
        }
    }
}

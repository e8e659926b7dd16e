internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// One request to a bucket, before it is signed.
struct S3Request: Sendable {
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

    init(_ method: String, _ key: String, query: [String: String] = [:], headers: [HeaderField] = []) {
        (self.method, self.key, self.query, self.headers) = (method, key, query, headers)
    }
}

/// A range of a file with its checksum. It is read from the disk again for each attempt to send it.
struct FileSlice: Sendable {
    private static let pieceBytes = 256 << 10

    let file: FileDescriptor
    let range: Range<Int>
    let hash: ContentHash

    /// Reads the range to compute its checksum.
    static func read(_ file: FileDescriptor, _ range: Range<Int>) async throws(AWSError) -> FileSlice {
        do throws(FileDescriptor.Failure) {
            return try await BlockingPool.disk.run { () throws(FileDescriptor.Failure) in
                var hasher = ContentHasher()
                for offset in stride(from: range.lowerBound, to: range.upperBound, by: pieceBytes) {
                    let piece = try file.read(
                        from: offset, bytesMax: min(pieceBytes, range.upperBound - offset))
                    hasher.update(piece.span)
                }
                return FileSlice(file: file, range: range, hash: hasher.finish())
            }
        } catch {
            throw AWSError("cannot read the file to upload: \(error.reason)")
        }
    }

    /// A request body that streams the range, and calls `onPiece` as it does.
    func content(onPiece: @escaping @Sendable () -> Void) -> FetchContent {
        let position = Atomic(range.lowerBound)
        return FetchContent(length: range.count) {
            let offset = position.add(Self.pieceBytes, ordering: .relaxed).oldValue
            guard offset < range.upperBound else { return nil }
            onPiece()
            let piece = try await BlockingPool.disk.run { () throws(FileDescriptor.Failure) in
                try file.read(from: offset, bytesMax: min(Self.pieceBytes, range.upperBound - offset))
            }
            return piece.isEmpty ? nil : piece
        }
    }
}

internal import Glibc
internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Moves a sink's parts to the bucket in two steps. `stage` sends the bytes, for several parts at once, and
/// `publish` makes one visible. The bucket thus never has a part without those before it.
final class PartTransfer: Sendable {
    struct Staged: Sendable {
        let files: SealedPart.Prepared
        let key: String
        let content: FileSlice
        /// As `SealedPart.mayExist`.
        let mayExist: Bool
        /// Nil if `publish` sends the part in one request.
        var chunks: (upload: MultipartUpload, tags: [String])?

        var metadata: [String: String] { ["items": "\(files.items)"] }
    }

    private static let chunkBytes: Int = 8 << 20
    /// For a smaller part, the additional requests take longer than its bytes.
    private static let stagedBytesMin: Int = 1_000_000

    private let client: S3Client
    private let spool: SpoolDirectory
    /// Set once the store has refused a chunk. With SSE-KMS, chunks need `kms:Decrypt`, unlike whole objects.
    private let refusesChunks: Atomic<Bool> = Atomic(false)
    private let onWarning: @Sendable (String) -> Void
    /// Guards the spool's list of unfinished uploads.
    private let listing: Mutex<Void> = Mutex(())

    init(_ client: S3Client, _ spool: SpoolDirectory, onWarning: @escaping @Sendable (String) -> Void) {
        self.client = client
        self.spool = spool
        self.onWarning = onWarning
    }

    /// How many parts keep all upload slots busy while the next ones are prepared.
    static func partsInFlight(ofBytes bytes: Int) -> Int {
        let slots = ResourcePlan.process.uploads
        return bytes < stagedBytesMin ? 2 : max(2, min(slots, 2 * slots * chunkBytes / bytes))
    }

    /// - Parameter isFirstInQueue: Whether all earlier parts are published. A single chunk then gains
    ///   nothing.
    func stage(_ files: SealedPart.Prepared, in directory: String, isFirstInQueue: Bool, mayExist: Bool)
        async throws
        -> Staged
    {
        let (file, size) = try open(files.object)
        let isChunked =
            !mayExist && size > (isFirstInQueue ? Self.chunkBytes : Self.stagedBytesMin)
            && !refusesChunks.load(ordering: .relaxed)
        let content = try await FileSlice.read(
            file, 0..<size, needsMD5: !isChunked, onPiece: client.noteProgress)
        var staged = Staged(
            files: files, key: directory + files.object.name, content: content, mayExist: mayExist)
        guard isChunked else { return staged }
        let headers = S3Objects.headers(of: content, metadata: staged.metadata)
        let upload = try await MultipartUpload(staged.key, headers: headers, client)
        try await changeUnfinished { $0.append(upload) }
        do throws(AWSError) {
            staged.chunks = (upload, try await upload.send(content, chunkBytes: Self.chunkBytes, client))
        } catch {
            try await recover(from: error, of: upload)
        }
        return staged
    }

    /// Makes the part's index and then the part visible.
    func publish(_ staged: Staged, in directory: String) async throws -> Manifest.Part {
        let objects = S3Objects(client: client)
        if let index = staged.files.index {
            let (file, size) = try open(index)
            let content = try await FileSlice.read(file, 0..<size)
            _ = try await objects.put(directory + index.name, content, metadata: staged.metadata)
        }
        var content = staged.content
        if try await !complete(staged) {
            if content.md5 == nil {
                content = try await FileSlice.read(content.file, content.range, onPiece: client.noteProgress)
            }
            let isNew: Bool = try await objects.put(
                staged.key, content, metadata: staged.metadata, replacing: !staged.mayExist)
            guard isNew else { return try await Manifest.part(at: staged.key, in: objects).get() }
        }
        return Manifest.Part(
            key: staged.key, items: staged.files.items, bytes: content.range.count,
            sha256: content.hash.description)
    }

    /// Aborts the uploads that this process or an earlier one has begun. No part may be in flight.
    func abortUnfinished() async throws {
        for upload in try await changeUnfinished({ _ in }) { try await abort(upload) }
    }

    /// Returns false if the part still has to be sent.
    private func complete(_ staged: Staged) async throws -> Bool {
        guard let (upload, tags) = staged.chunks else { return false }
        do throws(AWSError) {
            try await upload.complete(tags, client)
        } catch {
            try await recover(from: error, of: upload)
            // The response to an earlier attempt may have been lost.
            let found = try await S3Objects(client: client).head(staged.key)
            return found?.sha256 == staged.content.hash.description
        }
        try await changeUnfinished { $0.removeAll { $0 == upload } }
        return true
    }

    /// Drops an upload that the store has lost or does not allow, and throws any other error.
    private func recover(from error: AWSError, of upload: MultipartUpload) async throws {
        let isRefused = error.code == "AccessDenied" || error.status == 501
        let isLost = error.isUnknown || ["NoSuchUpload", "InvalidPart"].contains(error.code)
        guard isRefused || isLost else { throw error }
        if isRefused, !refusesChunks.exchange(true, ordering: .relaxed) {
            onWarning("multipart uploads are refused (\(error.message)), so parts use one connection")
        }
        try await abort(upload)
    }

    private func abort(_ upload: MultipartUpload) async throws {
        // The upload may be gone, or the credentials may not allow this.
        _ = try? await client.send(upload.abortRequest)
        try Task.checkCancellation()
        try await changeUnfinished { $0.removeAll { $0 == upload } }
    }

    @discardableResult
    private func changeUnfinished(_ change: @escaping @Sendable (inout [MultipartUpload]) -> Void)
        async throws -> [MultipartUpload]
    {
        try await BlockingPool.disk.run { [self] in
            try listing.withLock { _ in
                let name = SpoolDirectory.unfinishedFile
                var uploads = try spool.read([MultipartUpload].self, from: name) ?? []
                change(&uploads)
                if uploads.isEmpty { try spool.remove(name) } else { try spool.write(uploads, to: name) }
                return uploads
            }
        }
    }

    private func open(_ object: SealedPart.Object) throws(SinkError) -> (FileDescriptor, size: Int) {
        try spool.access(object.file) { path throws(FileDescriptor.Failure) in
            let file = try FileDescriptor(path, flags: O_RDONLY)
            return (file, try file.size())
        }
    }
}

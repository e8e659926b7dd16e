import Glibc

/// A content-addressed blob store in a directory. A blob's path is `ab/abcdef…`, from its hash.
///
/// Each blob is written to a temporary file, synced and renamed, and then its directory is synced. A crash
/// leaves the whole blob or none, and possibly an unused `.new` file. Reads verify the hash.
///
/// Identical content shares one file, and references are not counted. Call `remove` only if no other message
/// has the same payload and nothing is storing it concurrently.
///
/// Isolation: any thread or process, including concurrent puts of the same content. Calls block on the disk.
public struct FileBlobStore: BlobStore {
    private let folder: String

    /// Opens the store, creating `folder` if needed. Its parent must exist.
    public init(folder: String) throws(EnvelopeError) {
        var path = folder
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        self.folder = path
        try Self.makeFolder(path)
    }

    /// Stores the content, and returns once the file and its directory entry are synced.
    public func put(_ content: Span<UInt8>, as hash: ContentHash) throws(EnvelopeError) {
        let path = path(of: hash)
        let parent = parent(of: hash)
        try Self.makeFolder(parent)
        if isStored(content, hash) {
            // The writer that created it may not have synced the directory.
            return try Self.sync(folder: parent)
        }
        let temporary = "\(path).\(getpid()).\(UInt64.random(in: 0...UInt64.max).hexadecimal).new"
        do throws(EnvelopeError) {
            try Self.write(content, to: temporary)
            guard unsafe rename(temporary, path) == 0 else { throw Self.failure("rename to", path) }
        } catch {
            // Cleanup is best effort. The write error is the one to report.
            _ = unsafe unlink(temporary)
            throw error
        }
        try Self.sync(folder: parent)
    }

    /// Reads the whole file, and compares it with its hash.
    public func get(_ hash: ContentHash, bytesMax: Int) throws(EnvelopeError) -> [UInt8] {
        let path = path(of: hash)
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { throw .missingBlob(hash) }
            throw Self.failure("open", path)
        }
        defer { _ = close(descriptor) }
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else { throw Self.failure("read the size of", path) }
        guard status.st_size <= bytesMax else { throw .tooLarge(bytesMax: bytesMax) }
        let content = try Self.read(descriptor, byteCount: Int(status.st_size), path)
        guard ContentHash(of: content.span) == hash else { throw .damagedBlob(hash) }
        return content
    }

    /// Deletes the content, for every message that has it; nothing happens if there is none.
    public func remove(_ hash: ContentHash) throws(EnvelopeError) {
        let path = path(of: hash)
        guard unsafe unlink(path) == 0 || errno == ENOENT else { throw Self.failure("delete", path) }
    }

    /// Whether an intact copy is stored. A corrupt one is rewritten.
    private func isStored(_ content: Span<UInt8>, _ hash: ContentHash) -> Bool {
        var status = stat()
        guard unsafe stat(path(of: hash), &status) == 0, status.st_size == content.count else { return false }
        // An unreadable file counts as missing. Rewriting it either fixes it or reports the error.
        return (try? get(hash, bytesMax: content.count)) != nil
    }

    // MARK: Paths

    private func parent(of hash: ContentHash) -> String { "\(folder)/\(hash.description.prefix(2))" }

    private func path(of hash: ContentHash) -> String { "\(parent(of: hash))/\(hash)" }

    // MARK: Files

    private static func makeFolder(_ path: String) throws(EnvelopeError) {
        guard unsafe mkdir(path, 0o700) == 0 || errno == EEXIST else {
            throw failure("create the directory", path)
        }
        // Sync even if the directory existed, because its creator may not have.
        let slash = path.lastIndex(of: "/")
        try sync(folder: slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? ".")
    }

    private static func write(_ content: Span<UInt8>, to path: String) throws(EnvelopeError) {
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure("make", path) }
        defer { _ = close(descriptor) }
        var done = 0
        while done < content.count {
            let written = unsafe content.withUnsafeBytes {
                unsafe Glibc.write(descriptor, $0.baseAddress! + done, $0.count - done)
            }
            if written < 0, errno == EINTR { continue }
            guard written > 0 else { throw failure("write", path) }
            done += written
        }
        guard fsync(descriptor) == 0 else { throw failure("sync", path) }
    }

    private static func read(
        _ descriptor: Int32, byteCount: Int, _ path: String
    ) throws(EnvelopeError) -> [UInt8] {
        var fault: EnvelopeError?
        let content = unsafe [UInt8](unsafeUninitializedCapacity: byteCount) { buffer, count in
            while count < byteCount {
                let got = unsafe Glibc.read(descriptor, buffer.baseAddress! + count, byteCount - count)
                if got < 0, errno == EINTR { continue }
                if got < 0 { fault = failure("read", path) }
                // If the file has shrunk, the hash check will fail.
                guard got > 0 else { return }
                count += got
            }
        }
        if let fault { throw fault }
        return content
    }

    private static func sync(folder path: String) throws(EnvelopeError) {
        let descriptor = unsafe open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure("open the directory", path) }
        defer { _ = close(descriptor) }
        guard fsync(descriptor) == 0 else { throw failure("sync the directory", path) }
    }

    private static func failure(_ what: String, _ path: String) -> EnvelopeError {
        let reason = unsafe String(cString: strerror(errno))
        return .blobStore("cannot \(what) \(path): \(reason)")
    }
}

import Glibc
import Synchronization

/// Reads and writes small files whole, such as time zone files, state files and secrets.
package enum SmallFile {
    /// A failed system call's `errno`.
    package struct Failure: Error, Equatable {
        package let code: Int32
        /// Why an encrypted file cannot be unlocked.
        package fileprivate(set) var cause: StoreError?

        package init(code: Int32) {
            self.code = code
        }

        package var reason: String { cause?.description ?? DataKeys.reason(code) }
    }

    /// The default size limit. A larger file is probably the wrong one.
    static let bytesMax = 4 << 20

    package static func read(_ path: String) throws(Failure) -> [UInt8] { try read(path, bytesMax: bytesMax) }

    package static func read(_ path: String, bytesMax: Int) throws(Failure) -> [UInt8] {
        guard !path.utf8.contains(0) else { throw Failure(code: EINVAL) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Failure(code: errno) }
        defer { close(descriptor) }
        if let bytes = try readSealed(descriptor, path, bytesMax) { return bytes }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 1 << 14)
        while true {
            let count = unsafe Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw Failure(code: errno) }
            if count == 0 { return bytes }
            guard bytes.count + count <= bytesMax else { throw Failure(code: EFBIG) }
            bytes += buffer[..<count]
        }
    }

    /// Nil if the file is not encrypted.
    private static func readSealed(_ descriptor: Int32, _ path: String, _ bytesMax: Int) throws(Failure)
        -> [UInt8]?
    {
        let sealed: SealedFile?
        do throws(StoreError) {
            sealed = try DataDirectory.attach(to: descriptor, path: path)
        } catch {
            var failure = Failure(code: ENOKEY)
            failure.cause = error
            throw failure
        }
        guard let sealed else { return nil }
        guard sealed.size <= bytesMax else { throw Failure(code: EFBIG) }
        // The file was replaced as a whole, so no crash explains an incomplete end.
        guard sealed.ending == .clean else { throw Failure(code: EBADMSG) }
        do throws(FileDescriptor.Failure) {
            return try sealed.read(bytesMax: bytesMax)
        } catch {
            throw Failure(code: error.code)
        }
    }

    /// Replaces the file atomically with one that only its owner can read. If `durably`, the file and its
    /// name are synced before this returns.
    package static func replace(_ path: String, _ bytes: [UInt8], durably: Bool = true) throws(Failure) {
        let temporary = path + ".new"
        let descriptor = unsafe open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Failure(code: errno) }
        do throws(Failure) {
            try write(bytes, to: descriptor, temporary, durably: durably)
        } catch {
            close(descriptor)
            unsafe unlink(temporary)
            throw error
        }
        guard close(descriptor) == 0, unsafe rename(temporary, path) == 0 else { throw Failure(code: errno) }
        guard durably else { return }
        // Sync the directory, so that the rename survives a power cut.
        try syncDirectory(FilePaths.folder(of: path))
    }

    /// Durably overwrites a file of the same length in place. A disk writes one sector atomically, so this is
    /// as safe as `replace`, at half the syncs.
    static func overwrite(_ path: String, _ bytes: [UInt8]) throws(Failure) {
        precondition(bytes.count <= 512, "a write of several sectors can be torn")
        guard !DataKeys.isActive else { return try replace(path, bytes) }
        let descriptor = unsafe open(path, O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return try replace(path, bytes) }
        defer { close(descriptor) }
        try write(bytes, to: descriptor, path, durably: false)
        guard fdatasync(descriptor) == 0 else { throw Failure(code: errno) }
    }

    /// Makes the names in a directory durable.
    package static func syncDirectory(_ folder: String) throws(Failure) {
        let parent = unsafe open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard parent >= 0 else { throw Failure(code: errno) }
        defer { close(parent) }
        guard fsync(parent) == 0 else { throw Failure(code: errno) }
    }

    /// Appends durably, creating the file if needed.
    package static func append(_ bytes: [UInt8], to path: String) throws(Failure) {
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Failure(code: errno) }
        defer { close(descriptor) }
        try write(bytes, to: descriptor, path, durably: true)
    }

    /// Serializes writes to encrypted files, each of which allows only one writer at a time.
    private static let sealedAppends = Mutex(())

    private static func write(_ bytes: [UInt8], to descriptor: Int32, _ path: String, durably: Bool)
        throws(Failure)
    {
        var written = 0
        do throws(FileDescriptor.Failure) {
            if DataKeys.isActive {
                try sealedAppends.withLock { _ throws(FileDescriptor.Failure) in
                    guard let sealed = try SealedFile.attach(to: descriptor, path: path) else { return }
                    try sealed.append(bytes)
                    written = bytes.count
                }
            }
        } catch {
            throw Failure(code: error.code)
        }
        while written < bytes.count {
            let count = unsafe bytes[written...].withUnsafeBytes {
                unsafe Glibc.write(descriptor, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw Failure(code: count < 0 ? errno : EIO) }
            written += count
        }
        guard !durably || fsync(descriptor) == 0 else { throw Failure(code: errno) }
    }
}

import Glibc

/// Reads small files whole, such as time zone files, state files and secrets.
package enum SmallFile {
    package typealias Failure = FileDescriptor.Failure

    /// The default size limit. A larger file is probably the wrong one.
    static let bytesMax = 4 << 20

    package static func read(_ path: String) throws(Failure) -> [UInt8] { try read(path, bytesMax: bytesMax) }

    package static func read(_ path: String, bytesMax: Int) throws(Failure) -> [UInt8] {
        guard !path.utf8.contains(0) else { throw Failure(EINVAL) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Failure(errno) }
        defer { close(descriptor) }
        if let bytes = try readSealed(descriptor, path, bytesMax) { return bytes }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 1 << 14)
        while true {
            let count = unsafe Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw Failure(errno) }
            if count == 0 { return bytes }
            guard bytes.count + count <= bytesMax else { throw Failure(EFBIG) }
            bytes += buffer[..<count]
        }
    }

    /// As `read`, for a file of a state or data directory. Nil if it does not exist.
    package static func load(_ path: String) throws(StoreError) -> [UInt8]? {
        do throws(Failure) {
            return try read(path)
        } catch {
            if error.code == ENOENT { return nil }
            throw error.cause as? StoreError
                ?? StoreError(errno: error.code, path: path, what: "cannot be read")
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
            var failure = Failure(ENOKEY)
            failure.cause = error
            throw failure
        }
        guard let sealed else { return nil }
        guard sealed.size <= bytesMax else { throw Failure(EFBIG) }
        // The file was replaced as a whole, so no crash explains an incomplete end.
        guard sealed.ending == .clean else { throw Failure(EBADMSG) }
        return try sealed.read(bytesMax: bytesMax)
    }
}

import Glibc

extension DurableFile {
    /// Ends the name of a conversion's temporary file. Backups leave such files out.
    static let conversionSuffix = ".converting.new"

    /// Replaces a file with bytes that are stored as `fill` writes them, even in an encrypted directory.
    ///
    /// - Parameter status: Has the owner and the mode for the new file.
    static func convert(_ path: String, like status: stat, _ fill: (FileDescriptor) throws(Failure) -> Void)
        throws(StoreError)
    {
        try StoreError.writing(path, what: "cannot be replaced") {
            unsafe unlink(path + conversionSuffix)
            let new = try DurableFile(creating: path + conversionSuffix)
            try fill(new.file)
            // A failure is ignored: only root can give a file to another owner, and only root needs to.
            _ = fchown(new.file.number, status.st_uid, status.st_gid)
            _ = fchmod(new.file.number, status.st_mode & 0o777)
            try new.publish(as: path)
        }
    }

    /// Replaces a file in the `SealedFormat` with its content, whose key must be unlocked.
    package static func unseal(_ path: String) throws(StoreError) {
        var status = stat()
        _ = unsafe stat(path, &status)
        try convert(path, like: status) { target throws(Failure) in
            let source = try FileDescriptor.raw(path)
            defer { withExtendedLifetime(source) {} }
            let sealed = try SealedFile(source.number, key: nil)
            var offset = 0
            while case let piece = try sealed.read(from: offset, bytesMax: 1 << 20), !piece.isEmpty {
                try target.write(piece)
                offset += piece.count
            }
        }
    }
}

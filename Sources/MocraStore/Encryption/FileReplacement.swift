import Glibc

/// Replaces a file so that a crash leaves either its old or its new content.
package enum FileReplacement {
    /// Ends the name of the temporary file. Backups leave such files out.
    static let suffix = ".converting.new"

    /// - Parameter status: Has the owner and the mode for the new file.
    static func run(
        _ path: String, like status: stat, _ fill: (FileDescriptor) throws(FileDescriptor.Failure) -> Void
    )
        throws(StoreError)
    {
        let temporary = path + suffix
        do throws(FileDescriptor.Failure) {
            unsafe unlink(temporary)
            let number = unsafe open(temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            let file = try FileDescriptor(owning: number < 0 ? -errno : number)
            try fill(file)
            // A failure is ignored: only root can give a file to another owner, and only root needs to.
            _ = fchown(number, status.st_uid, status.st_gid)
            _ = fchmod(number, status.st_mode & 0o777)
            try file.sync()
            guard unsafe rename(temporary, path) == 0 else { throw FileDescriptor.Failure(errno) }
            try FileDescriptor(FilePaths.folder(of: path), flags: O_RDONLY | O_DIRECTORY).sync()
        } catch {
            unsafe unlink(temporary)
            throw StoreError(errno: error.code, path: path, what: "cannot be replaced")
        }
    }

    /// Replaces a file in the `SealedFormat` with its content, whose key must be unlocked.
    package static func unseal(_ path: String) throws(StoreError) {
        var status = stat()
        _ = unsafe stat(path, &status)
        try run(path, like: status) { target throws(FileDescriptor.Failure) in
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

extension FileDescriptor {
    /// Opens a file for reading its bytes as they are on disk.
    package static func raw(_ path: String) throws(Failure) -> FileDescriptor {
        let number = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        return try FileDescriptor(owning: number < 0 ? -errno : number)
    }
}

internal import FoundationEssentials
internal import Glibc

/// Private files and directories in `TMPDIR`.
package enum TemporaryFiles {
    package static var parent: String { ProcessInfo.processInfo.environment["TMPDIR"] ?? "/tmp" }

    /// Creates a directory, which the caller removes.
    package static func directory() throws(FileDescriptor.Failure) -> String {
        var template = Array("\(parent)/mocra-XXXXXX".utf8CString)
        guard unsafe mkdtemp(&template) != nil else { throw FileDescriptor.Failure(errno) }
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Opens a file for reading and writing that disappears with its descriptor.
    static func unnamed() throws(FileDescriptor.Failure) -> FileDescriptor {
        var template = Array("\(parent)/mocra-XXXXXX".utf8CString)
        let number = unsafe mkstemp(&template)
        let file = try FileDescriptor(owning: number < 0 ? -errno : number)
        _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        unsafe unlink(template)
        return file
    }
}

extension FileDescriptor {
    /// Cuts the file, and continues writing at its new end.
    package func truncate(to length: Int) throws(Failure) {
        guard ftruncate(number, length) == 0, lseek(number, length, SEEK_SET) >= 0 else {
            throw Failure(errno)
        }
    }

    package func size() throws(Failure) -> Int {
        var status = stat()
        guard unsafe fstat(number, &status) == 0 else { throw Failure(errno) }
        return status.st_size
    }
}

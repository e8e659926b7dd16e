internal import FoundationEssentials
internal import Glibc

/// Private files and directories in `TMPDIR`.
package enum TemporaryFiles {
    package static var parent: String { ProcessInfo.processInfo.environment["TMPDIR"] ?? "/tmp" }

    /// Creates a directory, which the caller removes.
    package static func directory() throws(FileDescriptor.Failure) -> String {
        var template = Array("\(parent)/mocra-XXXXXX".utf8CString)
        guard unsafe mkdtemp(&template) != nil else { throw FileDescriptor.Failure(errno) }
        let path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        DataKeys.protectTemporary(path)
        return path
    }

    /// Opens a file for reading and writing that disappears with its descriptor.
    package static func unnamed(in directory: String = parent, key: DataKey? = nil) throws(FileDescriptor
        .Failure) -> FileDescriptor
    {
        var template = Array("\(directory)/mocra-XXXXXX".utf8CString)
        let number = unsafe mkstemp(&template)
        guard number >= 0 else { throw FileDescriptor.Failure(errno) }
        let file = try FileDescriptor(
            owning: number, sealed: key == nil ? nil : try SealedFile(number, key: key))
        _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        unsafe unlink(template)
        return file
    }
}

extension FileDescriptor {
    /// Cuts the file, and continues writing at its new end.
    package func truncate(to length: Int) throws(Failure) {
        if let sealed { return try sealed.truncate(to: length) }
        guard ftruncate(number, length) == 0, lseek(number, length, SEEK_SET) >= 0 else {
            throw Failure(errno)
        }
    }

    package func size() throws(Failure) -> Int {
        if let sealed { return sealed.size }
        var status = stat()
        guard unsafe fstat(number, &status) == 0 else { throw Failure(errno) }
        return status.st_size
    }
}

import Glibc

/// Notices that an open output file was renamed, deleted, cut or replaced.
///
/// Its path must lead to what was written. Inode numbers never decide that, because some file systems keep
/// changing them: a new number or size only makes the watch compare a few bytes.
///
/// Ownership: the descriptor must stay open while this is used.
package struct FileWatch: Sendable {
    private static let sampleBytes: Int = 256
    /// The part of a file's start that no writer changes again, such as Parquet's `PAR1`.
    private static let magicBytes: Int = 4

    private let descriptor: Int32
    private let path: String
    /// Finds the file after the working directory or a symbolic link has changed.
    private let resolvedPath: String
    private let isAppendOnly: Bool
    private let inode: ino_t
    /// Set for a standard stream that leads to a named file. Whoever opened it may rename that.
    private let watchesLinks: Bool
    private var length: Int
    private var sample: (offset: Int, bytes: [UInt8]) = (0, [])

    /// Nil for a pipe or a device.
    ///
    /// - Parameter isAppendOnly: Whether the writer calls `noteAppend`. Others may then append too.
    package init?(_ descriptor: Int32, path: String, isAppendOnly: Bool) {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        watchesLinks = path == "-" || path.hasPrefix("/dev/std") || path.hasPrefix("/dev/fd/")
        if watchesLinks, status.st_nlink == 0 { return nil }
        self.descriptor = descriptor
        self.path = path
        self.isAppendOnly = isAppendOnly
        resolvedPath = FilePaths.resolved(path) ?? path
        inode = status.st_ino
        length = watchesLinks ? 0 : status.st_size
        takeSample()
    }

    /// Call it before each write, and before reporting anything as written. It usually costs one `stat`.
    ///
    /// - Parameter comparing: Whether to compare the sample even if the file seems unchanged.
    package func check(comparing: Bool = false) throws(SinkError) {
        if watchesLinks {
            guard let status = ownStatus, status.st_nlink == 0 || status.st_size < length else { return }
        } else if isIntact(at: path, comparing) || isIntact(at: resolvedPath, comparing) {
            return
        } else if let status = ownStatus, status.st_nlink > 0, status.st_size >= length,
            (try? SealedFile.raw(descriptor, at: sample.offset, count: sample.bytes.count)) ?? sample.bytes
                == sample.bytes,
            !isAtPath(status)
        {
            throw .refused(place: path.debugDescription, reason: SinkError.movedReason)
        }
        throw .disturbed(path)
    }

    /// This many bytes were appended.
    mutating func noteAppend(of count: Int, endingWith bytes: [UInt8]) throws(SinkError) {
        let end = lseek(descriptor, 0, SEEK_CUR)
        // The file may have been cut between the check and the write.
        if watchesLinks, end >= 0, end < length + count { throw .disturbed(path) }
        if end != length + count { try check(comparing: true) }
        let last = Array(bytes.suffix(Self.sampleBytes))
        length = end
        sample = (end - last.count, last)
    }

    /// The file may have been written at any offset.
    package mutating func noteWrite(mayShrink: Bool = false) throws(SinkError) {
        guard let size = ownStatus?.st_size, size != length else { return }
        guard size > length || mayShrink else { throw .disturbed(path) }
        length = size
        if sample.bytes.isEmpty { return takeSample() }
        // A write after a cut leaves a hole at the start.
        let found = try? SealedFile.raw(descriptor, at: 0, count: sample.bytes.count)
        guard found ?? sample.bytes == sample.bytes else { throw .disturbed(path) }
    }

    private var ownStatus: stat? {
        var status = stat()
        return unsafe fstat(descriptor, &status) == 0 ? status : nil
    }

    private func isAtPath(_ own: stat) -> Bool {
        var named = stat()
        return unsafe stat(resolvedPath, &named) == 0 && named.st_ino == own.st_ino
    }

    private mutating func takeSample() {
        guard length > 0, !watchesLinks else { return }
        let count = min(length, isAppendOnly ? Self.sampleBytes : Self.magicBytes)
        let offset = isAppendOnly ? length - count : 0
        let bytes = Self.read(path, at: offset, count: count) ?? []
        // After a power cut, a header may read as zeros until it is written again.
        sample = (offset, bytes.allSatisfy { $0 == 0 } ? [] : bytes)
    }

    private func isIntact(at path: String, _ comparing: Bool) -> Bool {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return ![ENOENT, ENOTDIR, ESTALE].contains(errno) }
        let hasLength = status.st_size == length
        if hasLength, status.st_ino == inode, !comparing { return true }
        guard status.st_mode & S_IFMT == S_IFREG, hasLength || isAppendOnly && status.st_size > length else {
            return false
        }
        guard !sample.bytes.isEmpty, let found = Self.read(path, at: sample.offset, count: sample.bytes.count)
        else { return hasLength || status.st_ino == inode }
        return found == sample.bytes
    }

    /// Nil if the file cannot be read, as in some mounted buckets while it is open.
    private static func read(_ path: String, at offset: Int, count: Int) -> [UInt8]? {
        try? FileDescriptor.raw(path).read(from: offset, bytesMax: count)
    }
}

extension SinkError {
    package static let disturbedReason: String =
        "it was moved, deleted, cut or replaced while it was open, so items may be missing"

    /// In place of `disturbedReason`, if the file is still whole under another name.
    package static let movedReason: String =
        "it was moved while it was open, so items may be missing under this name"

    static func disturbed(_ path: String) -> SinkError {
        .refused(place: path == "-" ? "standard output" : path.debugDescription, reason: disturbedReason)
    }
}

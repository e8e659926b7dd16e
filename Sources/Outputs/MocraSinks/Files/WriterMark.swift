import Glibc

/// Keeps a process from truncating an output file that another process is writing.
///
/// Each writer locks one byte of its own, far beyond the file's end. Unlike `flock`, this lets a process open
/// its own file twice, and lets several append. On a file system without locks, no writer sees another.
enum WriterMark {
    /// `F_OFD_GETLK` and `F_OFD_SETLK`, whose locks last until their own descriptor is closed.
    private static let getLock: Int32 = 36
    private static let setLock: Int32 = 37
    private static let firstByte: off_t = 1 << 62
    /// The byte that this process locks. It is random, because process ids repeat between containers.
    private static let ownByte: off_t = firstByte + off_t.random(in: 1..<1 << 60)

    static func set(on descriptor: Int32) {
        var lock = range(from: ownByte, length: 1)
        _ = unsafe fcntl(descriptor, setLock, &lock)
    }

    /// Errors: `cannotOpen` if another process has marked the file.
    static func requireNoOther(at path: String) throws(SinkError) {
        let descriptor: Int32 = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        // A length of 0 has no end.
        let others = [
            range(from: firstByte, length: ownByte - firstByte), range(from: ownByte + 1, length: 0),
        ]
        for var lock in others {
            // A reader's lock on the whole file is no mark.
            if unsafe fcntl(descriptor, getLock, &lock) == 0, lock.l_type == Int16(F_WRLCK) {
                throw .cannotOpen(path: path, reason: "another process is writing it")
            }
        }
    }

    private static func range(from start: off_t, length: off_t) -> flock {
        flock(l_type: Int16(F_WRLCK), l_whence: Int16(SEEK_SET), l_start: start, l_len: length, l_pid: 0)
    }
}

extension OutputFiles {
    /// Throws if another process is writing the series. A writer has only its last part and the manifest
    /// open.
    package func requireNoOtherWriter() throws(SinkError) {
        guard let numbered else { return }
        try WriterMark.requireNoOther(at: PartManifest.paths(of: path)[0])
        if let last = numbered.numbers().last { try WriterMark.requireNoOther(at: path(last)) }
    }
}

import Glibc

/// Tells a watcher whether a file has changed.
package enum FileStamp {
    /// The file's inode, size and modification time. Empty if the file does not exist.
    package static func of(_ path: String) -> [Int] {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return [] }
        return [
            Int(truncatingIfNeeded: status.st_ino), status.st_size, status.st_mtim.tv_sec,
            status.st_mtim.tv_nsec,
        ]
    }
}

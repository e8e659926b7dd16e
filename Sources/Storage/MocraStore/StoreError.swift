/// A failure of the store. `description` gives the cause, the path and the remedy.
public enum StoreError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Another process has the directory open for writing.
    case locked(path: String)
    /// The directory was written by a version with another format.
    case format(path: String, found: Int, known: Int)
    /// The directory is not a mocra store.
    case foreign(path: String, reason: String)
    /// The stored data is corrupt.
    case corrupt(path: String, reason: String)
    /// The disk is full.
    case full(path: String, reason: String)
    /// Less disk space is free than the reserve, so no run can start. Units: bytes.
    case nearlyFull(path: String, freeBytes: Int, reserveBytes: Int)
    /// The file system is read-only.
    case readOnly(path: String, reason: String)
    /// Any other I/O error.
    case io(path: String, reason: String)
    /// The store is closed or has failed, and accepts no more writes.
    case closed(path: String)

    public var description: String {
        switch self {
        case .locked(let path):
            "\(path) is in use by another mocra process: stop that one first, or choose another directory"
        case .format(let path, let found, let known) where found > known:
            "\(path) was written by a newer mocra (format \(found), this version supports \(known)):"
                + " upgrade mocra, or use another directory"
        case .format(let path, let found, let known):
            "\(path) has the older format \(found), this mocra writes \(known): use the version that wrote"
                + " it, or another directory"
        case .foreign(let path, let reason):
            "\(path) cannot be used for mocra data (\(reason)): check the path; new data needs a new or"
                + " empty directory"
        case .corrupt(let path, let reason):
            "\(path) is damaged (\(reason)): run `mocra verify \(path)` for details, and restore a backup"
        case .full(let path, let reason):
            "the disk containing \(path) is full (\(reason)): free some space and restart; no accepted work"
                + " is lost"
        case .nearlyFull(let path, let free, let reserve):
            "the disk containing \(path) has only \(HumanText.bytes(free)) free, less than the"
                + " \(HumanText.bytes(reserve)) reserve (store.disk_reserve): free some space, or lower"
                + " that key or --disk-reserve"
        case .readOnly(let path, let reason):
            "\(path) cannot be written (\(reason)): check its owner, permissions and mount options"
        case .io(let path, let reason):
            "\(path): \(reason)"
        case .closed(let path):
            "the store in \(path) is closed"
        }
    }
}

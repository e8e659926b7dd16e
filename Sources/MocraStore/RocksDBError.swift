// What RocksDB and the system say went wrong, as the store's own errors. RocksDB's C API gives text alone,
// and the text begins with the kind. Must not know what was tried.

import CRocksDB
import Glibc

extension StoreError {
    /// RocksDB's text for a failure.
    init(rocksDB message: String, path: String) {
        // Where a table file is missing RocksDB looks for one of an older name last, and complains of that.
        let text = message.split(separator: ".ldb", omittingEmptySubsequences: false).joined(
            separator: ".sst")
        let isLock = text.contains("/LOCK:")
        if isLock, text.contains("lock hold by current process") || text.contains(Self.text(EAGAIN)) {
            self = .locked(path: path)
        } else if text.contains(Self.text(ENOSPC)) || text.contains(Self.text(EDQUOT)) {
            self = .full(path: path, reason: text)
        } else if text.contains(Self.text(EROFS)) || text.contains(Self.text(EACCES))
            || text.contains(Self.text(EPERM))
        {
            self = .readOnly(path: path, reason: text)
        } else if text.hasPrefix("Corruption") || text.contains(Self.text(ENOENT)) {
            // A file that RocksDB knows of and that is not there is damage, whatever kind it says.
            self = .corrupt(path: path, reason: text)
        } else {
            self = .io(path: path, reason: text)
        }
    }

    /// An error number of the system.
    package init(errno number: Int32, path: String, what: String) {
        let reason = "\(what): \(Self.text(number))"
        self =
            switch number {
            case ENOSPC, EDQUOT: .full(path: path, reason: reason)
            case EROFS, EACCES, EPERM: .readOnly(path: path, reason: reason)
            default: .io(path: path, reason: reason)
            }
    }

    private static func text(_ number: Int32) -> String {
        DataKeys.reason(number)
    }
}

/// Switches RocksDB's counters off for the calling thread, which keeps them for every comparison of keys:
/// a tenth of a write's time.
@inline(__always)
func withoutCounters() {
    rocksdb_set_perf_level(Int32(rocksdb_disable))
}

/// Calls RocksDB with a place for its error, and throws what it left there.
@inline(__always)
func callingRocksDB<Result>(
    _ path: String, _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
) throws(StoreError) -> Result {
    var message: UnsafeMutablePointer<CChar>?
    let result = unsafe body(&message)
    guard let message = unsafe message else { return result }
    throw unsafe takeError(message, path)
}

/// The error of a message that RocksDB allocated, which is freed.
func takeError(_ message: UnsafeMutablePointer<CChar>, _ path: String) -> StoreError {
    defer { unsafe rocksdb_free(message) }
    return unsafe StoreError(rocksDB: String(cString: message), path: path)
}

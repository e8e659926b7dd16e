// Converts RocksDB and system errors to `StoreError`. RocksDB's C API gives only a message, which starts with
// the error's kind.

import CRocksDB
import Glibc

extension StoreError {
    /// Classifies a RocksDB error message.
    init(rocksDB message: String, path: String) {
        // For a missing table file, RocksDB tries the legacy `.ldb` name last and reports that one.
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
            // A missing file that RocksDB expects is corruption, whatever kind it reports.
            self = .corrupt(path: path, reason: text)
        } else {
            self = .io(path: path, reason: text)
        }
    }

    /// Classifies an `errno` value. `what` names the failure, as in "cannot be read".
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

/// Disables RocksDB's perf counters on this thread. They count every key comparison, which costs a tenth of a
/// write's time.
@inline(__always)
func withoutCounters() {
    rocksdb_set_perf_level(Int32(rocksdb_disable))
}

/// Calls `body` with an error out-parameter, and throws if RocksDB sets it.
@inline(__always)
func callingRocksDB<Result>(
    _ path: String, _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
) throws(StoreError) -> Result {
    var message: UnsafeMutablePointer<CChar>?
    let result = unsafe body(&message)
    guard let message = unsafe message else { return result }
    throw unsafe takeError(message, path)
}

/// Converts a message that RocksDB allocated, and frees it.
func takeError(_ message: UnsafeMutablePointer<CChar>, _ path: String) -> StoreError {
    defer { unsafe rocksdb_free(message) }
    return unsafe StoreError(rocksDB: String(cString: message), path: path)
}

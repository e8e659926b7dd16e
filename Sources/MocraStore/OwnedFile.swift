import Glibc

/// Durable operations on a node's small, owner-only files and its directories, which throw `StoreError`.
package enum OwnedFile {
    /// The file's contents, or nil if it does not exist.
    package static func read(_ path: String) throws(StoreError) -> [UInt8]? {
        do throws(SmallFile.Failure) {
            return try SmallFile.read(path)
        } catch {
            if error.code == ENOENT { return nil }
            if let cause = error.cause { throw cause }
            throw StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }

    /// Replaces the contents atomically and durably.
    package static func replace(_ path: String, _ bytes: [UInt8]) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.replace(path, bytes)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// As `replace`, but writes in place. `bytes` must have the file's current length, and at most 512 bytes.
    package static func overwrite(_ path: String, _ bytes: [UInt8]) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.overwrite(path, bytes)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// Appends durably, creating the file if needed.
    package static func append(_ bytes: [UInt8], to path: String) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.append(bytes, to: path)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// Creates a directory and any missing parents.
    package static func makeDirectory(_ path: String) throws(StoreError) { try StoreDirectory(path).make() }

    /// Locks a directory until `unlockDirectory` is called or the process exits.
    ///
    /// Errors: `locked` if it is already locked.
    package static func lockDirectory(_ path: String) throws(StoreError) -> Int32 {
        try StoreDirectory(path).lock()
    }

    package static func unlockDirectory(_ lock: Int32) { StoreDirectory.unlock(lock) }
}

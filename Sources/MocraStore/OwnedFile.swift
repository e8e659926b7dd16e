// Small files and directories of a node, for targets above this one. Must not know what they say.

import Glibc

/// A file that is replaced or grows as a whole, readable by its owner alone.
package enum OwnedFile {
    /// What a file says; nil where there is none.
    package static func read(_ path: String) throws(StoreError) -> [UInt8]? {
        do throws(SmallFile.Failure) {
            return try SmallFile.read(path)
        } catch {
            if error.code == ENOENT { return nil }
            if let cause = error.cause { throw cause }
            throw StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }

    /// Puts new content in the place of the old at once; on return the disk has it.
    package static func replace(_ path: String, _ bytes: [UInt8]) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.replace(path, bytes)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// As `replace`, for a few bytes in the place of as many.
    package static func overwrite(_ path: String, _ bytes: [UInt8]) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.overwrite(path, bytes)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// Adds to a file, which is made where there is none; on return the disk has it.
    package static func append(_ bytes: [UInt8], to path: String) throws(StoreError) {
        do throws(SmallFile.Failure) {
            try SmallFile.append(bytes, to: path)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }

    /// Makes a directory, and those above it, where they are missing.
    package static func makeDirectory(_ path: String) throws(StoreError) { try StoreDirectory(path).make() }

    /// Takes a directory for this process, until `unlockDirectory` or its end.
    ///
    /// Errors: `locked` while another one has it.
    package static func lockDirectory(_ path: String) throws(StoreError) -> Int32 {
        try StoreDirectory(path).lock()
    }

    package static func unlockDirectory(_ lock: Int32) { StoreDirectory.unlock(lock) }
}

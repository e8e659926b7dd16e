// Single-file backups: a tar archive compressed with zstd. This is the only file that imports libarchive.

import CLibArchive
import Glibc
package import MocraEngine
import MocraFastPath

/// A backup that `tar --zstd -xf` unpacks as well.
@safe package final class BackupArchive: BackupWriter {
    private let path: String
    private let descriptor: Int32
    private let archive: OpaquePointer

    /// The temporary path of an archive that is still being written.
    package static func partialPath(of path: String) -> String { path + ".partial" }

    /// Writes a snapshot to a temporary file, and renames it to `path` once it is complete.
    package static func write(
        _ snapshot: DirectorySnapshot, to path: String, onProgress: (Backup.Summary) -> Void
    ) throws(StoreError) -> Backup.Summary {
        let partial = partialPath(of: path)
        try snapshot.checkIsOutside(FilePaths.folder(of: path))
        do throws(StoreError) {
            let summary = try Backup.write(snapshot, to: BackupArchive(partial), onProgress: onProgress)
            try StoreError.writing(path) { try DurableFile.move(partial, to: path) }
            return summary
        } catch {
            unsafe unlink(partial)
            throw error
        }
    }

    /// Writes small in-memory files to a new archive.
    package static func write(_ files: [(name: String, bytes: [UInt8])], to path: String) throws(StoreError) {
        // An existing file may be a backup, which has the same extension.
        guard unsafe access(path, F_OK) != 0 else {
            throw .io(path: path, reason: "the file already exists: choose another name, or remove it")
        }
        let archive = try BackupArchive(path)
        for file in files { try archive.add(file.name, file.bytes) }
        try archive.end()
        try StoreError.writing(path) { try DurableFile.syncDirectory(FilePaths.folder(of: path)) }
    }

    init(_ path: String) throws(StoreError) {
        self.path = path
        descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw StoreError(errno: errno, path: path, what: "cannot be written") }
        unsafe archive = archive_write_new()
        unsafe archive_write_add_filter_zstd(archive)
        unsafe archive_write_set_format_pax_restricted(archive)
        guard unsafe archive_write_open_fd(archive, descriptor) == ARCHIVE_OK else { throw failure() }
    }

    deinit {
        unsafe archive_write_free(archive)
        close(descriptor)
    }

    func add(
        _ file: SnapshotFile, _ pieces: (Take) throws(StoreError) -> Void
    ) throws(StoreError) -> ContentHash? {
        try begin(file.name, byteCount: file.byteCount, file.mode, modifiedS: file.modifiedS)
        try pieces { piece throws(StoreError) in try write(piece) }
        return nil
    }

    func finish(_ sums: [UInt8]) throws(StoreError) {
        try add(Backup.sumsName, sums)
        try end()
    }

    private func add(_ name: String, _ bytes: [UInt8]) throws(StoreError) {
        try begin(name, byteCount: bytes.count, 0o600, modifiedS: time(nil))
        try write(bytes.span)
    }

    private func end() throws(StoreError) {
        guard unsafe archive_write_close(archive) == ARCHIVE_OK else { throw failure() }
        guard fsync(descriptor) == 0 else {
            throw StoreError(errno: errno, path: path, what: "cannot be written")
        }
    }

    private func begin(_ name: String, byteCount: Int, _ mode: mode_t, modifiedS: Int) throws(StoreError) {
        let entry = unsafe archive_entry_new()
        defer { unsafe archive_entry_free(entry) }
        unsafe archive_entry_set_pathname(entry, name)
        unsafe archive_entry_set_size(entry, Int64(byteCount))
        unsafe archive_entry_set_filetype(entry, S_IFREG)
        unsafe archive_entry_set_perm(entry, mode)
        unsafe archive_entry_set_mtime(entry, modifiedS, 0)
        // libarchive warns about a name that is invalid in the locale, but stores its bytes unchanged.
        guard unsafe archive_write_header(archive, entry) >= ARCHIVE_WARN else { throw failure() }
    }

    private func write(_ piece: Span<UInt8>) throws(StoreError) {
        let count = unsafe piece.withUnsafeBytes {
            unsafe archive_write_data(archive, $0.baseAddress, $0.count)
        }
        guard count == piece.count else { throw failure() }
    }

    private func failure() -> StoreError {
        StoreError(errno: unsafe archive_errno(archive), path: path, what: "cannot be written")
    }

    // MARK: Reading

    /// Restores an archive to a new directory.
    ///
    /// Errors: `foreign` if the target is not empty; `io` if the file is not a complete backup. The target is
    /// then unchanged.
    package static func restore(_ path: String, to target: String, region: String? = nil) throws(StoreError)
        -> Backup.Summary
    {
        guard let archive = unsafe archive_read_new() else { throw .io(path: path, reason: "out of memory") }
        defer { unsafe archive_read_free(archive) }
        unsafe archive_read_support_filter_zstd(archive)
        unsafe archive_read_support_format_tar(archive)
        guard unsafe access(path, R_OK) == 0 else {
            throw StoreError(errno: errno, path: path, what: "cannot be read")
        }
        guard unsafe archive_read_open_filename(archive, path, 1 << 20) == ARCHIVE_OK else {
            throw .io(path: path, reason: "not a complete backup archive")
        }
        var restoring = try Restoring(to: target, region: region)
        do throws(StoreError) {
            try unsafe read(archive, path, &restoring)
            return try restoring.finish()
        } catch {
            restoring.giveUp()
            throw error
        }
    }

    private static func read(
        _ archive: OpaquePointer, _ path: String, _ restoring: inout Restoring
    ) throws(StoreError) {
        func failure() -> StoreError {
            let reason = unsafe archive_error_string(archive).map { unsafe String(cString: $0) }
            return .io(path: path, reason: "not a complete backup archive: \(reason ?? "truncated")")
        }
        var buffer = [UInt8](repeating: 0, count: 1 << 20)
        while true {
            var entry: OpaquePointer?
            let result = unsafe archive_read_next_header(archive, &entry)
            if result == ARCHIVE_EOF { return }
            guard result >= ARCHIVE_WARN, let entry = unsafe entry,
                let name = unsafe archive_entry_pathname(entry)
            else {
                throw failure()
            }
            guard unsafe archive_entry_filetype(entry) == S_IFREG, unsafe archive_entry_hardlink(entry) == nil
            else { throw .io(path: path, reason: "not a mocra backup: an entry is not a regular file") }

            let mode = unsafe archive_entry_perm(entry)
            try restoring.add(unsafe String(cString: name), mode: mode) { take throws(StoreError) in
                while true {
                    let count = unsafe archive_read_data(archive, &buffer, buffer.count)
                    guard count >= 0 else { throw failure() }
                    if count == 0 { return }
                    try take(buffer.span.extracting(0..<count))
                }
            }
        }
    }
}

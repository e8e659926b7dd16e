// Restores a backup of any format.

import Foundation
import MocraEngine
import MocraFastPath

/// Writes a backup's files to a staging directory, and moves them to the target once all are verified.
struct Restoring: ~Copyable {
    private let target: String
    private let partial: String
    private let isInside: Bool
    private let region: String?
    private var encryption: BackupEncryption?
    private var sums: [String: ContentHash] = [:]
    private var summary = Backup.Summary()

    /// Errors: `foreign` if the target is not empty.
    init(to target: String, region: String?) throws(StoreError) {
        self.region = region
        var target = target
        while target.count > 1, target.hasSuffix("/") { target.removeLast() }
        self.target = target
        // An existing target may be a mount point, which a rename cannot replace, so staging goes inside it.
        isInside = FileManager.default.fileExists(atPath: target)
        partial = isInside ? target + "/.restoring" : target + ".restoring"
        // Remove the remains of an earlier attempt.
        giveUp()
        if isInside, try !StoreDirectory(target).names().allSatisfy({ $0 == "lost+found" }) {
            throw .foreign(path: target, reason: "it is not empty")
        }
        try DataDirectory.make(partial)
    }

    /// Writes a file. `pieces` supplies its content in chunks.
    mutating func add(
        _ name: String, mode: mode_t, _ pieces: (BackupWriter.Take) throws(StoreError) -> Void
    ) throws(StoreError) {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        guard !parts.contains(where: { ["", ".", ".."].contains($0) }), !name.utf8.contains(0) else {
            throw .io(path: target, reason: "the backup has an invalid file name, \(name.debugDescription)")
        }
        if parts.count > 1 {
            try StoreDirectory(partial + "/" + parts.dropLast().joined(separator: "/")).make()
        }
        var hasher = ContentHasher()
        var byteCount = 0
        try DurableFile.copy(to: partial + "/" + name, mode: mode) { file throws(StoreError) in
            try pieces { piece throws(StoreError) in
                hasher.update(piece)
                byteCount += piece.count
                try file.write(piece)
            }
        }
        guard name != Backup.sumsName else { return }
        // The keyring is a backup's first file, so a missing key is reported before the rest is downloaded.
        if name == Keyring.fileName, let keyring = try Keyring.read(in: partial) {
            let key = try keyring.key(DataDirectory.settings, for: "the backup")
            encryption = BackupEncryption(keyring: keyring, key: key)
        }
        sums[name] = hasher.finish()
        summary.files += 1
        summary.bytes += byteCount
    }

    /// Verifies all files against the backup's checksums, and moves them to the target.
    ///
    /// Errors: `io` if a file is damaged or missing; `format` if a store's format version is unsupported.
    mutating func finish() throws(StoreError) -> Backup.Summary {
        let mark = "/store/CURRENT"
        let sealed = encryption.map { $0.folder + "/" } ?? "/"
        let runs = sums.keys.filter { !$0.hasPrefix(sealed) }.map { "/" + $0 }.filter { $0.hasSuffix(mark) }
            .map { $0.dropLast(mark.count) }
        let listed = try BackupSums(in: partial)
        for (name, sum) in listed.files where sums.removeValue(forKey: name) != sum {
            throw .io(path: target, reason: "the backup's \(name) is missing or fails its checksum")
        }
        if let other = sums.keys.min() {
            throw .io(path: target, reason: "the backup has no checksum for the file \(other)")
        }
        try unlock(listed)
        defer { DataKeys.protect(partial, with: nil) }
        try Backup.checkRegion(listed.region, is: region, of: target)
        do throws(StoreError) {
            for run in runs { try StoredRun.checkFormat(partial + run) }
        } catch {
            guard case .format(_, let found, let known) = error else { throw error }
            throw .format(path: "the backup", found: found, known: known)
        }
        unsafe unlink(partial + "/" + Backup.sumsName)
        if runs.contains("/\(SharedStore.directoryName)") { try linkSharedRuns() }
        try DirectoryRuns(in: partial).markRestored()
        keepOwner()
        let moves = isInside ? try StoreDirectory(partial).names().map { ("/" + $0, "/" + $0) } : [("", "")]
        try StoreError.writing(target) { [partial, target] in
            // The steps above have added files, and changed owners.
            try DurableFile.syncTree(partial, withFiles: true)
            for (from, to) in moves { try DurableFile.move(partial + from, to: target + to) }
        }
        if isInside { giveUp() }
        return summary
    }

    /// Authenticates an encrypted backup, before anything in it is opened.
    private func unlock(_ listed: BackupSums) throws(StoreError) {
        guard let encryption else {
            guard DataDirectory.settings.isEnabled else { return }
            throw .io(
                path: target,
                reason:
                    "the backup is not encrypted, so it cannot be authenticated: unset encryption.enabled to"
                    + " restore it")
        }
        guard listed.isAuthentic(encryption.key) else {
            throw .io(path: target, reason: "the backup was altered: its \(Backup.sumsName) is not authentic")
        }
        DataKeys.protect(partial, with: encryption.key)
        try encryption.restoreReadable(listed.files.map(\.name), in: partial)
        try? FileManager.default.removeItem(atPath: partial + "/" + encryption.folder)
    }

    /// Writes the records and links of the runs in the shared store, which a backup leaves out.
    private func linkSharedRuns() throws(StoreError) {
        let shared: SharedStore
        do throws(StoreError) {
            shared = try SharedStore(reading: SharedStore.path(in: partial))
        } catch {
            // The store is empty if a process was killed while creating it. That is harmless only if every
            // run has its own record file, since a missing record would have been in the store.
            guard case .foreign(_, reason: "it is empty") = error else { throw error }
            let runs = try StoreDirectory(partial + "/runs")
            try runs.make()
            let records = try runs.names().map { RunDirectory(of: $0, in: partial).recordPath }
            guard records.allSatisfy(FileManager.default.fileExists) else { throw error }
            return
        }
        defer { shared.release() }
        try RunDirectory.repairAll(in: partial, from: shared)
    }

    /// When root restores into another user's directory, gives the restored files to that user.
    private func keepOwner() {
        var attributes = stat()
        guard geteuid() == 0, isInside, unsafe stat(target, &attributes) == 0, attributes.st_uid != 0
        else { return }
        for name in (try? FileManager.default.subpathsOfDirectory(atPath: partial)) ?? [] {
            _ = unsafe lchown(partial + "/" + name, attributes.st_uid, attributes.st_gid)
        }
    }

    /// Deletes the staging directory. If that fails, the next restore tries again.
    func giveUp() { try? FileManager.default.removeItem(atPath: partial) }
}

// Backups as sibling folders. An unchanged file is stored once, however many backups contain it.

import Foundation
package import MocraEngine
import MocraFastPath

/// A folder with backups, each a folder named by its time.
package final class BackupFolder: BackupWriter {
    /// The path of the backup in progress.
    private let partial: String
    private let previous: String?
    private var previousSums: [String: ContentHash] = [:]

    /// Copies a snapshot to a new folder in `destination`, applies the retention policy, and returns the
    /// folder's name. Files that are unchanged since the directory's previous backup are hard-linked.
    package static func write(
        _ snapshot: DirectorySnapshot, in destination: String, at time: WallClockInstant,
        policy: Backup.Policy = Backup.Policy(), onProgress: (Backup.Summary) -> Void
    ) throws(StoreError) -> (name: String, summary: Backup.Summary) {
        try StoreDirectory(destination).make()
        try snapshot.checkIsOutside(destination)
        // A concurrent backup would delete this one's partial files as leftovers.
        let lock = try StoreDirectory(destination).lock()
        defer { StoreDirectory.unlock(lock) }
        let earlier = try backups(in: destination)
        let before = earlier.last
        let name = try RestorePoint.name(at: time, after: before, in: destination)
        let region = before.flatMap { try? BackupSums(in: destination + "/" + $0) }?.region
        try Backup.checkRegion(region, is: snapshot.region, of: destination)
        let partial = destination + "/.partial"
        // The files of another directory may have the same names, sizes and times.
        let id = snapshot.identity.map { ContentHash(of: $0.span).description }
        let previous = earlier.lazy.map { destination + "/" + $0 }.last { BackupOrigin(folder: $0).id == id }
        var summary: Backup.Summary
        do throws(StoreError) {
            let writer = try BackupFolder(partial, previous: previous)
            summary = try Backup.write(snapshot, to: writer, onProgress: onProgress)
        } catch {
            // Free the space, since the disk may be full. The next backup removes whatever remains.

            try? FileManager.default.removeItem(atPath: partial)
            throw error
        }
        // Older backups may go only once this one would survive a power cut.
        try StoreError.writing(destination) {
            try DurableFile.syncTree(partial, withFiles: false)
            try DurableFile.move(partial, to: destination + "/" + name)
        }
        guard policy.keep != nil || policy.deletesOthers else { return (name, summary) }
        var retention = BackupRetention(
            policy, BackupOrigin(folder: destination + "/" + name), isRestored: snapshot.isRestored)
        let expired = earlier.reversed().filter {
            !retention.retains(BackupOrigin(folder: "\(destination)/\($0)"))
        }
        try drop(expired, in: destination)
        summary.otherBackups = retention.others
        return (name, summary)
    }

    /// The names of the complete backups, oldest first.
    package static func backups(in destination: String) throws(StoreError) -> [String] {
        try named(in: destination).filter { isWhole("\(destination)/\($0)") }
    }

    /// Describes one of `backups`.
    static func point(_ name: String, in destination: String) -> RestorePoint {
        struct Record: Decodable { let position: UInt64 }
        let (folder, files) = (destination + "/" + name, FileManager.default)
        guard let sums = try? BackupSums(in: folder) else { return RestorePoint(name: name, isDamaged: true) }
        let sizes = sums.files.map {
            (try? files.attributesOfItem(atPath: folder + "/" + $0.name))?[.size] as? Int
        }
        let record = files.contents(atPath: folder + "/raft/" + RaftFiles.recordName)
        return RestorePoint(
            name: name,
            position: record.flatMap { try? JSONDecoder().decode(Record.self, from: $0) }?.position,
            region: sums.region, origin: BackupOrigin(folder: folder).label, isEncrypted: sums.isEncrypted,
            isDamaged: sizes.contains(nil),
            summary: Backup.Summary(files: sizes.count, bytes: sizes.reduce(0) { $0 + ($1 ?? 0) }))
    }

    /// The names of all backup folders, including partly deleted ones.
    private static func named(in destination: String) throws(StoreError) -> [String] {
        try StoreDirectory(destination).names().filter { $0.wholeMatch(of: /\d{8}T\d{6}Z/) != nil }.sorted()
    }

    private static func isWhole(_ backup: String) -> Bool {
        FileManager.default.fileExists(atPath: backup + "/" + Backup.sumsName)
    }

    /// Deletes these backups, and the remains of earlier interrupted deletions.
    private static func drop(_ expired: [String], in destination: String) throws(StoreError) {
        // The checksum file goes first, so that an interrupted deletion never looks like a complete backup.
        for name in expired {
            unsafe unlink("\(destination)/\(name)/\(Backup.sumsName)")
            try? DurableFile.syncDirectory("\(destination)/\(name)")
        }
        for name in try named(in: destination) where !isWhole("\(destination)/\(name)") {
            // What cannot be removed now is tried again with the next backup.
            try? FileManager.default.removeItem(atPath: "\(destination)/\(name)")
        }
    }

    private init(_ partial: String, previous: String?) throws(StoreError) {
        self.partial = partial
        self.previous = previous
        // Remove the remains of an interrupted backup. If that fails, creating a file there reports it.
        try? FileManager.default.removeItem(atPath: partial)
        try DataDirectory.make(partial)
        guard let previous else { return }
        for (name, sum) in try BackupSums(in: previous).files { previousSums[name] = sum }
    }

    func add(
        _ file: SnapshotFile, _ pieces: (Take) throws(StoreError) -> Void
    ) throws(StoreError) -> ContentHash? {
        if let slash = file.name.lastIndex(of: "/") {
            try StoreDirectory(partial + "/" + file.name[..<slash]).make()
        }
        if file.isSettled, let previous, let sum = previousSums[file.name],
            Self.isSame(previous + "/" + file.name, file),
            unsafe link(previous + "/" + file.name, partial + "/" + file.name) == 0
        {
            return sum
        }
        // A recently modified file can change again without a new mtime. Backdating the copy keeps the next
        // backup from reusing it.
        let modifiedS = file.modifiedS - (file.isSettled ? 0 : 2)
        try DurableFile.copy(to: partial + "/" + file.name, mode: file.mode, modifiedS: modifiedS) {
            copy throws(StoreError) in
            try pieces { piece throws(StoreError) in try copy.write(piece) }
        }
        return nil
    }

    private static func isSame(_ path: String, _ file: SnapshotFile) -> Bool {
        var status = stat()
        return unsafe lstat(path, &status) == 0 && Int(status.st_size) == file.byteCount
            && status.st_mtim.tv_sec == file.modifiedS
    }

    func finish(_ sums: [UInt8]) throws(StoreError) {
        try DurableFile.copy(to: partial + "/" + Backup.sumsName, mode: 0o600) { list throws(StoreError) in
            try list.write(sums.span)
        }
    }

    /// Restores a backup to a new directory. If `path` holds several backups, restores the newest.
    ///
    /// Errors: as `BackupArchive.restore`.
    package static func restore(_ path: String, to target: String, region: String? = nil) throws(StoreError)
        -> Backup.Summary
    {
        var path = path
        if !isWhole(path) {
            guard let newest = try backups(in: path).last else {
                throw .foreign(path: path, reason: "no backup found")
            }
            path += "/" + newest
        }
        let names = try BackupSums(in: path).files.map(\.name)
        var restoring = try Restoring(to: target, region: region)
        do throws(StoreError) {
            for name in names + [Backup.sumsName] {
                guard let file = try SnapshotFile(path, name) else {
                    throw .io(path: path, reason: "the backup's \(name) is missing")
                }
                defer { file.close() }
                try restoring.add(name, mode: file.mode) { take throws(StoreError) in
                    try file.forEachPiece(take)
                }
            }
            return try restoring.finish()
        } catch {
            restoring.giveUp()
            throw error
        }
    }
}

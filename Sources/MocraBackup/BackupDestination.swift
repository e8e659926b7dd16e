import Foundation
package import MocraEngine

/// Where backups are: a local path, or the URL of an object store.
package struct BackupDestination {
    private let path: String
    private let bucket: BackupBucket?

    package init(_ text: String) throws(StoreError) { (path, bucket) = (text, try BackupBucket(text)) }

    /// The path or URL for messages.
    package var place: String { bucket?.place ?? path }

    package var isRemote: Bool { bucket != nil }

    /// Whether it is one archive, as opposed to a series of backups.
    package var isArchive: Bool {
        var isDirectory: ObjCBool = false
        let exists = unsafe FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory)
        return isRemote ? place.hasSuffix(".tar.zst") : exists && !isDirectory.boolValue
    }

    /// Writes one archive.
    package func writeArchive(_ snapshot: DirectorySnapshot, onProgress: (Backup.Summary) -> Void)
        throws(StoreError) -> Backup.Summary
    {
        if let bucket { return try bucket.writeArchive(snapshot, onProgress: onProgress) }
        return try BackupArchive.write(snapshot, to: path, onProgress: onProgress)
    }

    /// Adds an incremental backup. With `keeping`, the oldest ones are deleted afterwards.
    package func add(_ snapshot: DirectorySnapshot, keeping count: Int?, onProgress: (Backup.Summary) -> Void)
        throws(StoreError) -> (name: String, summary: Backup.Summary)
    {
        if let bucket {
            return try bucket.write(snapshot, at: .now(), keeping: count, onProgress: onProgress)
        }
        return try BackupFolder.write(snapshot, in: path, at: .now(), keeping: count, onProgress: onProgress)
    }

    /// The names of the backups, oldest first.
    package func names() throws(StoreError) -> [String] {
        if let bucket { return try bucket.names() }
        return try BackupFolder.backups(in: path)
    }

    package func point(_ name: String) throws(StoreError) -> RestorePoint {
        if let bucket { return try bucket.point(name) }
        return BackupFolder.point(name, in: path)
    }

    /// The latest backup at or before a limit.
    package func latest(atOrBefore limit: RestorePoint.Limit) throws(StoreError) -> String? {
        for name in try names().reversed() {
            switch limit {
            case .time(let time):
                if let began = RestorePoint.time(ofName: name), began <= time { return name }
            case .position(let position):
                if let reached = try point(name).position, reached <= position { return name }
            }
        }
        return nil
    }

    /// Restores a backup to a new directory, and returns its name if it has one.
    ///
    /// - Parameters:
    ///   - name: Nil for the newest, or for the one that the path itself is.
    ///   - region: Refuses a backup of another region.
    package func restore(_ name: String?, to target: String, region: String?) throws(StoreError)
        -> (name: String?, summary: Backup.Summary)
    {
        if isArchive {
            if let bucket { return (nil, try bucket.restoreArchive(to: target, region: region)) }
            return (nil, try BackupArchive.restore(path, to: target, region: region))
        }
        let name = name == nil ? try names().last : name
        guard let bucket else {
            let folder = name.map { path + "/" + $0 } ?? path
            return (name, try BackupFolder.restore(folder, to: target, region: region))
        }
        guard let name else { throw .foreign(path: place, reason: "no backup found") }
        return (name, try bucket.restore(name, to: target, region: region))
    }
}

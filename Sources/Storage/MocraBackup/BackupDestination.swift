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

    /// Adds an incremental backup. Afterwards it deletes those that the policy does not retain.
    package func add(
        _ snapshot: DirectorySnapshot, policy: Backup.Policy, onProgress: (Backup.Summary) -> Void
    ) throws(StoreError) -> (name: String, summary: Backup.Summary) {
        let snapshot = snapshot.identified()
        if let bucket {
            return try bucket.write(snapshot, at: .now(), policy: policy, onProgress: onProgress)
        }
        return try BackupFolder.write(snapshot, in: path, at: .now(), policy: policy, onProgress: onProgress)
    }

    /// The newest backup of any directory but the one that `name` was made of.
    package func newest(ofAnotherDirectoryThan name: String) throws(StoreError) -> String? {
        let origin = try point(name).origin
        for other in try names().reversed() {
            let found = try point(other)
            if !found.isDamaged, found.origin != origin { return other }
        }
        return nil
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
    ///   - name: Nil selects the newest backup, or the destination itself if it is a single backup.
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
        if let name { return (name, try bucket.restore(name, to: target, region: region)) }
        guard let (series, own) = try seriesAndName(), try series.names().contains(own) else {
            throw .foreign(path: place, reason: "no backup found")
        }
        return (nil, try series.restore(own, to: target, region: region))
    }

    /// Splits the URL of one backup, as `backup stream` prints it. Nil if it does not end in a backup's name.
    private func seriesAndName() throws(StoreError) -> (BackupBucket, String)? {
        let address = path.prefix { $0 != "?" }
        let key = address.hasSuffix("/") ? address.dropLast() : address
        guard let slash = key.lastIndex(of: "/"), case let name = String(key[slash...].dropFirst()),
            RestorePoint.time(ofName: name) != nil
        else { return nil }
        return try BackupBucket(String(key[...slash] + path[address.endIndex...])).map { ($0, name) }
    }
}

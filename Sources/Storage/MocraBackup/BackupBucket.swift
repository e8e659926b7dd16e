import FoundationEssentials
import MocraEngine
import MocraFastPath

/// Incremental backups in an object store.
///
/// ```
/// backups/NAME.json      a backup's manifest, which is written last
/// objects/NAME-SHA256    up to 8 MiB of a file, uploaded by that backup and shared with later ones
/// ```
/// No lock is needed. A writer lists the manifests after it has stored its own, and withdraws that if another
/// has appeared since it began. Only a writer that has passed this check deletes anything, and only objects
/// that are older than its backup. Objects that are newer than all backups are therefore safe to reuse.
final class BackupBucket {
    struct Manifest: Codable {
        struct File: Codable {
            var name: String
            var mode: UInt32
            var bytes: Int
            var sha256: String
            /// The source file's inode, size and ctime. The next backup reuses this entry if they are
            /// unchanged. Nil if the file may still have been changing.
            var stamp: String?
            var objects: [String]
        }

        var format = 1
        var region: String?
        var position: UInt64?
        var files: [File] = []
        /// The text of `BackupSums`.
        var sums = ""

        var origin: BackupOrigin { BackupOrigin(files.map { ($0.name, $0.sha256) }) }
    }

    private static let objectBytes = 8 << 20
    private static let manifestBytesMax = 1 << 30

    let place: String
    private let bucket: any ObjectBucket
    /// A temporary file for downloads and for an archive to upload. It adds no encryption to the backup's.
    private let scratch: FileDescriptor

    /// Nil unless the text is an object store's URL.
    init?(_ url: String) throws(StoreError) {
        guard let store = RemoteFiles.store(for: url) as? any ObjectBucketStore else { return nil }
        let shown = RemoteFiles.place(of: url)
        place = shown.hasSuffix("/") ? String(shown.dropLast()) : shown
        bucket = try Self.calling { () throws(RemoteFileError) in try store.open(url) }
        do throws(FileDescriptor.Failure) {
            scratch = try TemporaryFiles.unnamed()
        } catch {
            throw .io(path: TemporaryFiles.parent, reason: "cannot be written (\(error.reason)): set TMPDIR")
        }
    }

    /// The names of the backups, oldest first.
    func names() throws(StoreError) -> [String] {
        try list("backups/").filter { $0.hasSuffix(".json") }.map { String($0.dropLast(".json".count)) }
            .filter { RestorePoint.time(ofName: $0) != nil }.sorted()
    }

    /// Downloads a backup's manifest. Nil if it is damaged, or has a newer format.
    func manifest(_ name: String) throws(StoreError) -> Manifest? {
        let bytes = try get("backups/\(name).json", bytesMax: Self.manifestBytesMax)
        let manifest = try? JSONDecoder().decode(Manifest.self, from: Data(bytes))
        return manifest?.format == 1 ? manifest : nil
    }

    func point(_ name: String) throws(StoreError) -> RestorePoint {
        guard let manifest = try manifest(name) else { return RestorePoint(name: name, isDamaged: true) }
        let bytes = manifest.files.reduce(0) { $0 &+ $1.bytes }
        return RestorePoint(
            name: name, position: manifest.position, region: manifest.region, origin: manifest.origin.label,
            isEncrypted: manifest.files.contains { $0.name == Keyring.fileName },
            summary: Backup.Summary(files: manifest.files.count, bytes: bytes))
    }

    // MARK: Writing

    func write(
        _ snapshot: DirectorySnapshot, at time: WallClockInstant, policy: Backup.Policy,
        onProgress: (Backup.Summary) -> Void
    ) throws(StoreError) -> (name: String, summary: Backup.Summary) {
        let before = try names()
        let name = try RestorePoint.name(at: time, after: before.last, in: place)
        let previous = try before.last.flatMap { name throws(StoreError) in try manifest(name) }
        try Backup.checkRegion(previous?.region, is: snapshot.region, of: place)
        let stored = Set(try list("objects/"))
        let upload = Upload(self, name: name, previous: previous, stored: stored, before: before)
        (upload.manifest.region, upload.manifest.position) = (snapshot.region, snapshot.position)
        var summary = try Backup.write(snapshot, to: upload, onProgress: onProgress)
        summary.uploadedBytes = upload.uploadedBytes
        guard Set(try names()).isSubset(of: before + [name]) else {
            try delete("backups/\(name).json")
            throw conflict
        }
        guard try manifest(name)?.sums == upload.manifest.sums else { throw conflict }
        var retention = BackupRetention(policy, upload.manifest.origin, isRestored: snapshot.isRestored)
        var unused = stored.subtracting(upload.manifest.files.flatMap(\.objects))
            .filter { Self.uploader(of: $0).map { $0 < name } == true }
        if policy.keep == nil, !policy.deletesOthers {
            // No backup expires, so only the objects that failed attempts uploaded can be unused.
            let uploaders = Set(before)
            unused = unused.filter { !uploaders.contains(Self.uploader(of: $0) ?? "") }
            if unused.isEmpty { return (name, summary) }
        }
        try prune(before, &retention, unused: unused)
        summary.otherBackups = retention.others
        return (name, summary)
    }

    /// Deletes the manifests first, so that no backup is ever listed without its objects.
    ///
    /// - Parameter unused: The objects that the new backup does not need, including those of failed ones.
    private func prune(_ before: [String], _ retention: inout BackupRetention, unused: Set<String>)
        throws(StoreError)
    {
        var (unused, expired) = (unused, [String]())
        for name in before.reversed() {
            let manifest = try manifest(name)
            if !retention.retains(manifest?.origin) {
                expired.append(name)
            } else if let manifest {
                unused.subtract(manifest.files.flatMap(\.objects))
            } else {
                // The objects of a damaged manifest are unknown, so all stay until it has expired.
                unused = []
            }
        }
        for name in expired.reversed() { try delete("backups/\(name).json") }
        for object in unused.sorted() { try delete("objects/" + object) }
    }

    private var conflict: StoreError {
        .io(path: place, reason: "another process writes backups here: give each its own destination")
    }

    /// The name of the backup that has uploaded an object. Nil for an object that is not a backup's.
    private static func uploader(of object: String) -> String? {
        let name = String(object.prefix { $0 != "-" })
        return RestorePoint.time(ofName: name) == nil ? nil : name
    }

    private final class Upload: BackupWriter {
        var manifest = Manifest()
        private(set) var uploadedBytes = 0
        private let owner: BackupBucket
        private let name: String
        /// The backups that were there when this one began.
        private let before: [String]
        /// The previous backup's files whose objects all exist, by name.
        private var files: [String: Manifest.File] = [:]
        /// Object names, by checksum.
        private var objects: [Substring: String] = [:]

        init(_ owner: BackupBucket, name: String, previous: Manifest?, stored: Set<String>, before: [String])
        {
            self.owner = owner
            self.name = name
            self.before = before
            // Reuse the objects that failed attempts have uploaded since the last backup.
            for object in stored where BackupBucket.uploader(of: object) ?? "" > before.last ?? "" {
                objects[object.suffix(64)] = object
            }
            for file in previous?.files ?? [] {
                if file.objects.allSatisfy(stored.contains) { files[file.name] = file }
                for object in file.objects where stored.contains(object) {
                    objects[object.suffix(64)] = object
                }
            }
        }

        func add(
            _ file: SnapshotFile, _ pieces: (Take) throws(StoreError) -> Void
        ) throws(StoreError) -> ContentHash? {
            if file.isSettled, let known = files[file.name], known.stamp == file.stamp,
                let sum = ContentHash(known.sha256)
            {
                manifest.files.append(known)
                return sum
            }
            var hasher = ContentHasher()
            var (buffer, parts) = ([UInt8](), [String]())
            try pieces { piece throws(StoreError) in
                hasher.update(piece)
                buffer.append(piece: piece)
                guard buffer.count >= BackupBucket.objectBytes else { return }
                parts.append(try store(Array(buffer.prefix(BackupBucket.objectBytes))))
                buffer.removeFirst(BackupBucket.objectBytes)
            }
            if !buffer.isEmpty { parts.append(try store(buffer)) }
            manifest.files.append(
                Manifest.File(
                    name: file.name, mode: file.mode, bytes: file.byteCount,
                    sha256: hasher.finish().description,
                    stamp: file.isSettled ? file.stamp : nil, objects: parts))
            return nil
        }

        func finish(_ sums: [UInt8]) throws(StoreError) {
            manifest.sums = String(decoding: sums, as: UTF8.self)
            guard let json = try? JSONEncoder().encode(manifest) else {
                preconditionFailure("it always encodes")
            }
            // A backup that began in the same second has the same name.
            guard Set(try owner.names()).isSubset(of: before) else { throw owner.conflict }
            try owner.put("backups/\(name).json", Array(json))
        }

        private func store(_ bytes: [UInt8]) throws(StoreError) -> String {
            let sum = ContentHash(of: bytes.span).description
            if let object = objects[sum[...]] { return object }
            let object = "\(name)-\(sum)"
            try owner.put("objects/" + object, bytes)
            objects[sum[...]] = object
            uploadedBytes += bytes.count
            return object
        }
    }

    // MARK: Restoring

    func restore(_ name: String, to target: String, region: String?) throws(StoreError) -> Backup.Summary {
        guard let manifest = try manifest(name) else {
            throw .io(
                path: "\(place)/backups/\(name).json",
                reason: "it is damaged, or a newer mocra wrote it: choose an earlier backup with --at")
        }
        try Backup.checkRegion(manifest.region, is: region, of: place)
        var restoring = try Restoring(to: target, region: region)
        do throws(StoreError) {
            for file in manifest.files {
                try restoring.add(file.name, mode: file.mode) { take throws(StoreError) in
                    for object in file.objects {
                        let bytes = try get("objects/" + object, bytesMax: Self.objectBytes)
                        guard ContentHash(of: bytes.span).description == object.suffix(64) else {
                            throw .io(
                                path: "\(place)/objects/\(object)",
                                reason: "this part of the backup's \(file.name) fails its checksum")
                        }
                        try take(bytes.span)
                    }
                }
            }
            let sums = Array(manifest.sums.utf8)
            try restoring.add(Backup.sumsName, mode: 0o600) { take throws(StoreError) in try take(sums.span) }
            return try restoring.finish()
        } catch {
            restoring.giveUp()
            throw error
        }
    }

    // MARK: Archives

    /// A path for the scratch file, which leaves nothing behind if the process is killed.
    private var scratchPath: String { "/proc/self/fd/\(scratch.number)" }

    /// Uploads a snapshot as one archive, to the object that the URL names. `uploadedBytes` is its size.
    func writeArchive(_ snapshot: DirectorySnapshot, onProgress: (Backup.Summary) -> Void) throws(StoreError)
        -> Backup.Summary
    {
        var summary: Backup.Summary
        do throws(StoreError) {
            summary = try Backup.write(snapshot, to: BackupArchive(scratchPath), onProgress: onProgress)
        } catch .full(scratchPath, let reason) {
            throw .io(path: TemporaryFiles.parent, reason: "the archive \(reason): set TMPDIR")
        }
        try Self.calling { () throws(RemoteFileError) in try bucket.upload(scratch) }
        summary.uploadedBytes = try? scratch.size()
        return summary
    }

    func restoreArchive(to target: String, region: String?) throws(StoreError) -> Backup.Summary {
        try Self.calling { () throws(RemoteFileError) in try bucket.download(nil, to: scratch, bytesMax: .max)
        }
        do throws(StoreError) {
            return try BackupArchive.restore(scratchPath, to: target, region: region)
        } catch .io(scratchPath, let reason) {
            throw .io(path: place, reason: reason)
        }
    }

    // MARK: Requests

    private func list(_ prefix: String) throws(StoreError) -> [String] {
        try Self.calling { () throws(RemoteFileError) in try bucket.list(prefix) }
            .map { String($0.dropFirst(prefix.count)) }
    }

    private func get(_ name: String, bytesMax: Int) throws(StoreError) -> [UInt8] {
        try Self.calling { () throws(RemoteFileError) in
            try bucket.download(name, to: scratch, bytesMax: bytesMax)
        }
        do throws(FileDescriptor.Failure) {
            return try scratch.read(bytesMax: bytesMax)
        } catch {
            throw StoreError(errno: error.code, path: TemporaryFiles.parent, what: "cannot be read")
        }
    }

    private func put(_ name: String, _ bytes: [UInt8]) throws(StoreError) {
        try Self.calling { () throws(RemoteFileError) in try bucket.put(name, bytes) }
    }

    private func delete(_ name: String) throws(StoreError) {
        try Self.calling { () throws(RemoteFileError) in try bucket.delete(name) }
    }

    private static func calling<Value>(_ body: () throws(RemoteFileError) -> Value) throws(StoreError)
        -> Value
    {
        do throws(RemoteFileError) {
            return try body()
        } catch {
            let parts = error.description.split(separator: ": ", maxSplits: 1)
            throw .io(path: String(parts[0]), reason: String(parts.last ?? ""))
        }
    }
}

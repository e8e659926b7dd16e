// A crash-consistent snapshot of a data directory, taken while another process writes to it.

import Foundation
import Glibc
package import MocraEngine

/// The files of a directory with crawls: a node's, or one crawl's.
///
/// Files that are read later are newer, and recovery tolerates that in only one order: a run's progress
/// records, then its store, then its items. Recovery drops the items that the store has not committed. A
/// node's shared store also holds run records, so it is read before all runs.
package struct DirectorySnapshot {
    /// A cluster member's Raft directory, which a backup always names `raft`.
    package struct Raft {
        let path: String
        let record: [UInt8]

        package init(path: String, record: [UInt8]) {
            self.path = path
            self.record = record
        }
    }

    let path: String
    private let raft: Raft?
    private(set) var encryption: BackupEncryption?
    /// The region and the Raft log position that the backup is labelled with.
    package var region: String?
    package var position: UInt64?
    /// Polled while files are copied. Returning true aborts the backup with an error.
    package var isCancelled: () -> Bool = { false }

    /// The content of the backup's identity file. Nil until `identified()` sets it.
    private(set) var identity: [UInt8]?

    package var isEncrypted: Bool { encryption != nil }

    var isRestored: Bool { FileManager.default.fileExists(atPath: path + "/" + Incarnation.fileName) }

    /// Returns a copy with the directory's identity, which tells its backups from those of other directories
    /// in a destination. A read-only directory may have no identity, and is then recognized by its stores.
    func identified() -> DirectorySnapshot {
        var snapshot = self
        let run = RunDirectory(path).isShared ? FilePaths.resolved(path)?.split(separator: "/").last : nil
        let id = run.map(String.init) ?? (try? Incarnation.identity(of: path))
        snapshot.identity = id.map { Array("\($0)\n".utf8) }
        return snapshot
    }

    /// Errors: `foreign` if the directory holds no crawl state.
    package init(_ path: String, raft: Raft? = nil) throws(StoreError) {
        self.path = path
        self.raft = raft
        let names = try StoreDirectory(path).names()
        guard
            names.contains("runs") || names.contains("store") || SharedCache.exists(dataDirectory: path)
                || raft != nil
        else {
            throw .foreign(path: path, reason: "no crawl state found")
        }
        encryption = try BackupEncryption.of(path)
        // A backup can hold only one data key.
        if let raft, let id = BackupEncryption.keyID(ofStore: raft.path + "/store"), id != encryption?.key.id
        {
            throw .io(path: raft.path, reason: "it is encrypted with another data key than \(path)")
        }
    }

    /// For reading only the store in a directory.
    private init(storeIn path: String) { (self.path, raft) = (path, nil) }

    /// Refuses a destination inside the directory, because the next backup would include it.
    ///
    /// Errors: `foreign`.
    func checkIsOutside(_ folder: String) throws(StoreError) {
        guard let own = FilePaths.resolved(path), let other = FilePaths.resolved(folder) else { return }
        guard other != own, !other.hasPrefix(own + "/") else {
            throw .foreign(path: folder, reason: "it is inside the directory being backed up")
        }
    }

    /// Calls `body` with each file. The file is open only during the call.
    func forEachFile(_ body: (SnapshotFile) throws(StoreError) -> Void) throws(StoreError) {
        guard let encryption else { return try visitAll(body) }
        try body(SnapshotFile(name: Keyring.fileName, content: encryption.keyring.json))
        try visitAll { file throws(StoreError) in
            if file.name != Keyring.fileName { try body(try encryption.protecting(file)) }
        }
    }

    private func visitAll(_ body: (SnapshotFile) throws(StoreError) -> Void) throws(StoreError) {
        // The identity file is never encrypted, so that it has the same checksum in all backups.
        if let identity { try body(SnapshotFile(name: Incarnation.identityFileName, content: identity)) }
        if let raft {
            // The log comes first, so that it never calls a run finished whose items are missing.
            try body(SnapshotFile(name: "raft/" + RaftFiles.recordName, content: raft.record))
            try DirectorySnapshot(storeIn: raft.path).visitStore("store") { file throws(StoreError) in
                var file = file
                file.name = "raft/" + file.name
                try body(file)
            }
        }
        try visit("", depth: 0, body)
    }

    /// Symbolic links are followed, so deeper nesting is taken for a link loop.
    private static let depthMax = 32

    private func visit(
        _ folder: String, depth: Int, _ body: (SnapshotFile) throws(StoreError) -> Void
    ) throws(StoreError) {
        guard depth < Self.depthMax else {
            throw .io(
                path: path + "/" + folder,
                reason: "directories are nested too deeply: check for a symbolic link loop")
        }
        let names: [String]
        do throws(StoreError) {
            names = try StoreDirectory(path + "/" + folder).names()
        } catch {
            // Skip a run that was deleted during the backup.
            if !folder.isEmpty, unsafe access(path + "/" + folder, F_OK) != 0 { return }
            throw error
        }
        for name in names.sorted(by: { (Self.rank($0), $0) < (Self.rank($1), $1) })
        where !Self.isOmitted(name) {
            // The shared store has the run's rows and record, and a restore writes these two files from it.
            if name == "store" || name == "run.json" && depth > 0, RunDirectory(path + "/" + folder).isShared
            {
                let link = path + "/" + folder + "/store"
                // A run that was dropped meanwhile has no link any more.
                if unsafe access(link, F_OK) != 0, RunDirectory(path + "/" + folder).isShared {
                    throw .corrupt(path: link, reason: "the shared store that it links to is missing")
                }
                if depth == 0 { try visitExport(body) }
                continue
            }
            let isStore = name == "store"
            let name = folder.isEmpty ? name : folder + "/" + name
            var status = stat()
            guard unsafe stat(path + "/" + name, &status) == 0 else { continue }
            switch status.st_mode & S_IFMT {
            case S_IFDIR where isRaft(name): continue
            case S_IFDIR where isStore: try visitStore(name, body)
            case S_IFDIR: try visit(name, depth: depth + 1, body)
            case S_IFREG:
                guard let file = try SnapshotFile(path, name) else { continue }
                defer { file.close() }
                try body(file)
            default: continue
            }
        }
    }

    private func isRaft(_ folder: String) -> Bool {
        guard let raft else { return false }
        return folder == "raft" || FilePaths.resolved(path + "/" + folder) == FilePaths.resolved(raft.path)
    }

    /// The copy order: progress records, the shared store, other stores and runs, then items and the rest.
    private static func rank(_ name: String) -> Int {
        switch name {
        case "node.json", "run.json", "crawl.json", "schedules.json", "schedules": 0
        case SharedStore.directoryName: 1
        case "store", "runs": 2
        default: 3
        }
    }

    /// Whether a backup omits the file. Omitted are those that a new process recreates, such as leases,
    /// locks, caches and temporary files, and the checksum file of a backup that was unpacked by hand.
    private static func isOmitted(_ name: String) -> Bool {
        ["leases", "lock", "store.dropped", "response-cache", "lost+found", Backup.sumsName].contains(name)
            || name == RaftFiles.liveMarkerName || name == RunRecordWriter.trashName
            || name == ShardStore.cacheDirectoryName || name.hasSuffix(".new")
            || [Incarnation.identityFileName, Incarnation.fileName, Incarnation.crawlFileName].contains(name)
            // The journals are ahead of a backup, so a restored position would cut off delivered items.
            || name.hasSuffix(SharedSinks.positionSuffix)
    }

    // MARK: Stores

    /// For a backup of one run of a node: exports the run's rows from the shared store to a separate store.
    private func visitExport(_ body: (SnapshotFile) throws(StoreError) -> Void) throws(StoreError) {
        let folder = FileManager.default.temporaryDirectory.path + "/mocra-run-\(UUID())"
        guard unsafe mkdir(folder, 0o700) == 0 else {
            throw StoreError(errno: errno, path: folder, what: "cannot be created")
        }
        // A leftover in the temporary directory does not spoil the backup.
        defer { try? FileManager.default.removeItem(atPath: folder) }
        DataKeys.protect(folder, with: encryption?.key)
        defer { DataKeys.protect(folder, with: nil) }
        let source = try RunDirectory(path).openForReading(in: nil)
        defer { source.close() }
        let copy = try RocksDBStore(path: folder + "/store")
        defer { copy.close() }
        _ = try source.copyRows(to: copy)
        copy.close()
        try DirectorySnapshot(storeIn: folder).visitStore("store", body)
    }

    /// Visits a consistent set of a RocksDB store's files. Open files stay readable after RocksDB deletes
    /// them, so it is enough that the listing and the MANIFEST's size do not change while they are opened.
    /// Writes that reach the write-ahead log meanwhile are newer than all else, so the copy may include or
    /// omit them.
    private func visitStore(
        _ folder: String, _ body: (SnapshotFile) throws(StoreError) -> Void
    ) throws(StoreError) {
        for _ in 0..<Self.looksMax {
            let found = try look(at: folder)
            defer { for file in found.files { file.close() } }
            guard found.isWhole else { continue }
            for file in found.files { try body(file) }
            return
        }
        throw .io(path: path + "/" + folder, reason: "its files change too fast to be copied: try again")
    }

    /// The maximum number of attempts. Flushes are seconds apart, and an attempt takes far less than a
    /// second.
    private static let looksMax = 10_000

    private func look(at folder: String) throws(StoreError) -> (files: [SnapshotFile], isWhole: Bool) {
        let names = try storeNames(folder)
        var files: [SnapshotFile] = []
        do throws(StoreError) {
            for name in names {
                let isFinal = name.hasSuffix(".sst")
                guard let file = try SnapshotFile(path, folder + "/" + name, isFinal: isFinal) else {
                    return (files, false)
                }
                files.append(file)
            }
            let hasGrown = files.contains { $0.name.contains("/MANIFEST-") && $0.hasChanged }
            return (files, try storeNames(folder) == names && !hasGrown)
        } catch {
            for file in files { file.close() }
            throw error
        }
    }

    /// The store's files, without RocksDB's info logs and lock file. The MANIFEST sorts before the tables
    /// that it lists, so those are complete when they are opened.
    private func storeNames(_ folder: String) throws(StoreError) -> [String] {
        try StoreDirectory(path + "/" + folder).names().filter { $0 != "LOCK" && !$0.hasPrefix("LOG") }
            .sorted(by: >)
    }
}

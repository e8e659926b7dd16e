import FoundationEssentials
import Glibc

/// Moves the runs of a node that have their own store into the shared one.
///
/// A run's own store stays authoritative until its copy is synced and counted. One rename then retires it, so
/// an interrupted migration loses nothing and can be repeated.
package struct StoreMigration {
    /// A run that has its own store.
    package struct Run: Sendable {
        package let id: String
        package let bytes: Int

        /// An estimate of the free space that moving it takes: the copy, a compaction of it, and the log,
        /// which is not compressed.
        package var requiredBytes: Int { 2 * bytes + min(8 * bytes, StoreOptions().walBytesMax) + (16 << 20) }
    }

    private let dataDirectory: String

    package init(dataDirectory: String) { self.dataDirectory = dataDirectory }

    /// The runs that remain to be moved. Changes nothing.
    package func pendingRuns() throws(StoreError) -> [Run] {
        var runs: [Run] = []
        for id in try StoreDirectory(dataDirectory + "/runs").names().sorted() {
            let run = RunDirectory(of: id, in: dataDirectory)
            guard run.hasOwnStore, unsafe access(run.recordPath, F_OK) == 0, run.originalID == nil else {
                continue
            }
            runs.append(Run(id: id, bytes: try StoreDirectory(run.storePath).fileBytes()))
        }
        return runs
    }

    /// Moves one run, and returns its number of rows. `shared` must already have the run's record.
    package func move(_ pending: Run, into shared: SharedStore) async throws(StoreError) -> Int {
        let id = pending.id
        let run = RunDirectory(of: id, in: dataDirectory)
        // A partial copy that fills the disk would keep the node from starting.
        if let free = DiskGuard.freeBytes(of: shared.database.path), free < pending.requiredBytes {
            throw .io(
                path: shared.database.path,
                reason: "moving run \(id) needs \(HumanText.bytes(pending.requiredBytes)) of free disk space,"
                    + " and there is \(HumanText.bytes(Int(free))). The run stays usable where it is"
            )
        }
        // An interrupted attempt may have left rows, and the run may have continued since.
        try await shared.commit { batch throws(StoreError) in try shared.deleteRows(of: id, &batch) }
        let rows = try copy(run, into: shared)
        let retired = Self.retiredPath(of: run)
        try? FileManager.default.removeItem(atPath: retired)
        guard unsafe rename(run.storePath, retired) == 0,
            unsafe symlink(RunDirectory.linkTarget(in: dataDirectory), run.storePath) == 0
        else { throw StoreError(errno: errno, path: run.storePath, what: "cannot be replaced") }
        do throws(FileDescriptor.Failure) {
            try DurableFile.syncDirectory(run.path)
        } catch {
            throw StoreError(errno: error.code, path: run.path, what: "cannot be written")
        }
        try deleteRetiredStore(of: run)
        return rows
    }

    /// Deletes the stores that an interrupted migration had already replaced.
    package func deleteRetiredStores() throws(StoreError) {
        for id in try StoreDirectory(dataDirectory + "/runs").names() {
            let run = RunDirectory(of: id, in: dataDirectory)
            if run.isShared { try deleteRetiredStore(of: run) }
        }
    }

    private func copy(_ run: RunDirectory, into shared: SharedStore) throws(StoreError) -> Int {
        let directory = try StoreDirectory(run.storePath)
        // A process that died while it created the store had accepted nothing.
        guard try directory.content() == .store else { return 0 }
        let lock = try directory.lock()
        defer { StoreDirectory.unlock(lock) }
        let source: RocksDBStore
        do throws(StoreError) {
            source = try RocksDBStore.openReadOnly(path: run.storePath)
        } catch .foreign(_, reason: "it is empty") {
            return 0
        }
        defer { source.close() }
        guard let target = try shared.open(run, creates: true) else { return 0 }
        defer { target.close() }
        let copied = try source.copyRows(to: target)
        var found = 0
        for table in StoreTable.allCases {
            try target.scan(table, from: [], below: nil, reversed: false) { _, _ in
                found += 1
                return true
            }
        }
        guard found == copied else {
            throw .corrupt(path: shared.database.path, reason: "it has \(found) of \(copied) copied rows")
        }
        return copied
    }

    private func deleteRetiredStore(of run: RunDirectory) throws(StoreError) {
        let path = Self.retiredPath(of: run)
        guard unsafe access(path, F_OK) == 0 else { return }
        do {
            try FileManager.default.removeItem(atPath: path)
        } catch {
            throw .io(path: path, reason: "cannot be removed: \(error)")
        }
    }

    private static func retiredPath(of run: RunDirectory) -> String { run.storePath + ".dropped" }
}

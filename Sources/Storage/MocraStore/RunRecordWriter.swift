import FoundationEssentials
import Glibc
import Synchronization

/// Makes a node's run records durable through the shared store's group commit, and copies each to its
/// `run.json` afterwards. It does not interpret them.
///
/// Isolation: any thread. Changes take effect in the order of the calls; file work has its own thread.
package final class RunRecordWriter: Sendable {
    package typealias Encode = @Sendable () throws(StoreError) -> [UInt8]

    private enum Change: Sendable {
        case write(id: String, Encode, publishes: Bool)
        case remove(id: String, keepsFiles: Bool)
        case none
    }

    private struct Request: Sendable {
        let change: Change
        var timing: StoreWriter.Timing = .now
        let then: StoreWriter.Then
    }

    /// A request whose file work before the commit is done.
    private struct Prepared: Sendable {
        let request: Request
        var record: [UInt8] = []
        /// The key prefix of a run that is being removed, which is reclaimed after the commit.
        var prefix: KeyPrefix?
        var needsSync = false
        var error: StoreError?
    }

    private let dataDirectory: String
    private let store: SharedStore
    private let linkTarget: String
    private let onFileError: @Sendable (StoreError) -> Void
    private let thread = NamedThread(name: "mocra-records")
    private let requests = Mutex<[Request]>([])
    /// The runs whose removal is being committed. An earlier write must not publish their files again.
    private let removing: Mutex<Set<String>> = Mutex([])
    private let lastLink = Mutex<String?>(nil)

    /// Holds the directories of removed runs until they are deleted. It is in `runs`, because a rename cannot
    /// cross file systems.
    private var trash: String { dataDirectory + "/runs/" + Self.trashName }
    package static let trashName = ".removed"

    /// - Parameter onFileError: Receives errors that leave a `run.json` out of date or unused.
    package init(
        dataDirectory: String, store: SharedStore, onFileError: @escaping @Sendable (StoreError) -> Void
    ) {
        self.dataDirectory = dataDirectory
        self.store = store
        self.onFileError = onFileError
        linkTarget = RunDirectory.linkTarget(in: dataDirectory)
    }

    deinit { thread.stop() }

    /// Returns the records that are not archived, by run id, after repairing their files. Call it before any
    /// change.
    ///
    /// - Parameters:
    ///   - visitsAllRuns: Whether to check every run's directory, and to import the runs that exist only as
    ///     a format 2 `run.json`.
    ///   - check: Throws for a file that is no record.
    package func load(
        visitsAllRuns: Bool = true, check: (_ path: String, [UInt8]) throws -> Void
    ) throws -> [String: [UInt8]] {
        let runs = try StoreDirectory(dataDirectory + "/runs")
        try runs.make()
        try? FileManager.default.removeItem(atPath: trash)
        try importFiles(of: visitsAllRuns ? runs.names() : Array(store.records().keys), check: check)
        if visitsAllRuns { try RunDirectory.repair(store.archivedRecords(), in: dataDirectory, from: store) }
        let records = try store.records()
        try RunDirectory.repair(records, in: dataDirectory, from: store)
        return records
    }

    private func importFiles(of ids: [String], check: (_ path: String, [UInt8]) throws -> Void) throws {
        var batch = StoreBatch()
        for id in ids {
            let run = RunDirectory(of: id, in: dataDirectory)
            guard try !store.hasRecord(of: id) else {
                if run.hasOwnStore { try run.refuseCopy(of: store) }
                continue
            }
            guard let record = try SmallFile.load(run.recordPath) else { continue }
            if let original = run.originalID {
                onFileError(.io(path: run.path, reason: "ignored, because it is a copy of run \(original)"))
                continue
            }
            guard !run.isShared else {
                throw StoreError.corrupt(
                    path: store.database.path, reason: "it lacks the run in \(run.path), which links to it")
            }
            try check(run.recordPath, record)
            batch.put(.meta, SharedStore.recordKey(id), record)
        }
        if !batch.isEmpty { try store.database.write(batch, durably: true) }
    }

    /// Stores a record. `then` is called once it is durable and the run's directory exists.
    ///
    /// - Parameter publishes: False leaves `run.json` as it is, for a state that may last only milliseconds.
    ///   A new directory gets its link to the store in any case.
    package func write(
        _ id: String, publishes: Bool = true, timing: StoreWriter.Timing = .now, _ encode: @escaping Encode,
        then: @escaping StoreWriter.Then
    ) {
        add(Request(change: .write(id: id, encode, publishes: publishes), timing: timing, then: then))
    }

    /// Removes a run's directory, record and rows. The run must not be open for writing.
    ///
    /// - Parameter keepsFiles: Leaves the directory with the run's output files.
    package func remove(_ id: String, keepsFiles: Bool = false, then: @escaping StoreWriter.Then) {
        add(Request(change: .remove(id: id, keepsFiles: keepsFiles), then: then))
    }

    /// Returns once all earlier changes have succeeded or failed.
    package func flush() async {
        await withCheckedContinuation { continuation in
            add(Request(change: .none) { _ in continuation.resume() })
        }
    }

    private func add(_ request: Request) {
        let isFirst = requests.withLock { requests in
            requests.append(request)
            return requests.count == 1
        }
        if isFirst { thread.post { self.submitGroup() } }
    }

    private func submitGroup() {
        var group = requests.withLock { requests in
            defer { requests = [] }
            return requests
        }.map(prepare)
        // Sync `runs` before the commit. Otherwise a power cut could lose a recorded run's directory, or
        // bring back that of a removed run.
        if group.contains(where: \.needsSync), let error = sync(dataDirectory + "/runs") {
            for index in group.indices where group[index].needsSync { group[index].error = error }
        }
        for prepared in group {
            store.submit(timing: prepared.request.timing) { [store] batch throws(StoreError) in
                if let error = prepared.error { throw error }
                switch prepared.request.change {
                case .write(let id, _, _): batch.put(.meta, SharedStore.recordKey(id), prepared.record)
                case .remove(let id, _):
                    try store.deleteRows(of: id, &batch)
                    batch.delete(.meta, SharedStore.recordKey(id))
                case .none: break
                }
            } then: { error in
                self.thread.post { self.finish(prepared, error) }
            }
        }
    }

    private func prepare(_ request: Request) -> Prepared {
        var prepared = Prepared(request: request)
        do throws(StoreError) {
            switch request.change {
            case .write(let id, let encode, _):
                prepared.record = try encode()
                prepared.needsSync = try RunDirectory(of: id, in: dataDirectory).make()
            case .remove(let id, let keepsFiles):
                removing.withLock { _ = $0.insert(id) }
                prepared.prefix = try store.prefix(of: id)
                let run = RunDirectory(of: id, in: dataDirectory)
                for path in keepsFiles ? [run.recordPath, run.storePath] : [run.path] {
                    try moveToTrash(path)
                }
                if keepsFiles, unsafe access(run.path, F_OK) == 0, let error = sync(run.path) { throw error }
                prepared.needsSync = true
            case .none: break
            }
        } catch {
            prepared.error = error
        }
        return prepared
    }

    private func finish(_ prepared: Prepared, _ error: StoreError?) {
        if case .remove(let id, _) = prepared.request.change { removing.withLock { _ = $0.remove(id) } }
        if error == nil, case .write(let id, _, let publishes) = prepared.request.change,
            publishes || prepared.needsSync, !removing.withLock({ $0.contains(id) })
        {
            let run = RunDirectory(of: id, in: dataDirectory)
            do throws(StoreError) {
                let record = publishes ? prepared.record : nil
                if try run.publish(record, linkTarget: linkTarget, like: lastLink.withLock { $0 }) {
                    lastLink.withLock { $0 = run.storePath }
                }
            } catch {
                // The run may have been removed while its record was being committed.
                if unsafe access(run.path, F_OK) == 0 { onFileError(error) }
            }
        }
        if error == nil, let prefix = prepared.prefix { store.reclaimer?.reclaim(prefix) }
        prepared.request.then(error)
    }

    /// Renames a file or a directory, and deletes it in the background. Deleting large files takes long, and
    /// would delay every other record on this thread.
    private func moveToTrash(_ path: String) throws(StoreError) {
        let target = "\(trash)/\(UUID())"
        _ = try RunDirectory(trash).make()
        guard unsafe rename(path, target) == 0 || errno == ENOENT else {
            throw StoreError(errno: errno, path: path, what: "cannot be removed")
        }
        // The next start deletes whatever is left.
        Task.detached { try? FileManager.default.removeItem(atPath: target) }
    }

    private func sync(_ path: String) -> StoreError? {
        do throws(FileDescriptor.Failure) {
            try DurableFile.syncDirectory(path)
            return nil
        } catch {
            return StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }
}

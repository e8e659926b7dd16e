import FoundationEssentials
import Glibc

/// The directory of one run. Its entry `store` is either the run's own database or, on a node, a symbolic
/// link to the `SharedStore`. The link lets `--state` find the rows, and makes older versions refuse the run.
package struct RunDirectory: Sendable {
    let path: String

    package init(_ path: String) { self.path = path }

    package init(of id: String, in dataDirectory: String) { path = "\(dataDirectory)/runs/\(id)" }

    package var storePath: String { path + "/store" }
    package var recordPath: String { path + "/run.json" }
    /// Marks the directory of a sharded run, which has only output. The marker's time is the last use.
    package var shardedMarkerPath: String { path + "/sharded" }

    /// The run's id, which is the name of its directory.
    var id: String {
        let name = path.split(separator: "/").last ?? "."
        guard name.hasPrefix(".") || isLink else { return String(name) }
        return String(FilePaths.resolved(path)?.split(separator: "/").last ?? name)
    }

    /// If the directory is a copy of a run's under another name, that run's id.
    var originalID: String? {
        struct Record: Decodable { let id: String }
        // A missing or invalid record is reported by whoever needs it.
        guard let bytes = try? SmallFile.read(recordPath),
            let record = try? JSONDecoder().decode(Record.self, from: Data(bytes))
        else { return nil }
        return record.id == id ? nil : record.id
    }

    private var isLink: Bool {
        Self.target(ofLink: path.hasSuffix("/") ? String(path.dropLast()) : path) != nil
    }

    /// Whether the directory links to a shared store.
    package var isShared: Bool {
        Self.target(ofLink: storePath)?.hasSuffix(SharedStore.path(in: "")) ?? false
    }

    /// The data directory of the node whose store the run links to; nil without such a link.
    package var nodeDirectory: String? {
        guard isShared else { return nil }
        return FilePaths.resolved(storePath + "/../..")
    }

    /// Whether this is a node's `shared` directory. It goes by the layout, since the store may be damaged.
    package var holdsSharedStore: Bool {
        guard let resolved = FilePaths.resolved(path), resolved.hasSuffix("/" + SharedStore.directoryName)
        else { return false }
        let files = FileManager.default
        return files.fileExists(atPath: storePath) && files.fileExists(atPath: resolved + "/../runs")
            && !files.fileExists(atPath: resolved + "/crawl.json")
    }

    /// Whether the run has a database to itself: a standalone crawl, or a node's run from format 2.
    package var hasOwnStore: Bool {
        var status = stat()
        return unsafe lstat(storePath, &status) == 0 && !isShared
    }

    // MARK: Opening

    /// - Parameter shared: The node's open store. Nil outside the node, where the link is followed.
    /// - Errors: `foreign` if the run has never started.
    package func openForReading(in shared: SharedStore?) throws(StoreError) -> any Store {
        if let shared, !hasOwnStore { return try view(in: shared, creates: false) }
        guard isShared else { return try RocksDBStore.openReadOnly(path: storePath) }
        let reader = try SharedStore(reading: storePath)
        defer { reader.release() }
        return try view(in: reader, creates: false)
    }

    /// Opens the run's store, creating it if the run has never started.
    ///
    /// Errors: `foreign` for a node's run outside that node.
    package func openForWriting(
        in shared: SharedStore?, options: StoreOptions = StoreOptions()
    ) throws(StoreError) -> any Store {
        if let shared, !hasOwnStore { return try view(in: shared, creates: true) }
        let refusal = StoreError.foreign(path: path, reason: "it belongs to a node")
        guard !isShared else { throw refusal }
        let store = try RocksDBStore(path: storePath, options: options)
        guard try store.value(.meta, SharedStore.markKey) == nil else { throw refusal }
        return store
    }

    private func view(in shared: SharedStore, creates: Bool) throws(StoreError) -> RunStore {
        guard let view = try shared.open(self, creates: creates) else {
            throw .foreign(path: path, reason: "it contains no crawl")
        }
        return view
    }

    /// Refuses a `store` that a tool which follows links has turned into a copy of the shared store.
    func refuseCopy(of shared: SharedStore) throws(StoreError) {
        // A store that cannot be opened is reported when its run needs it.
        guard try shared.prefix(of: id) != nil, let own = try? RocksDBStore.openReadOnly(path: storePath)
        else { return }
        defer { own.close() }
        guard try own.value(.meta, SharedStore.markKey) != nil else { return }
        throw .foreign(
            path: storePath,
            reason: "it is a copy of the node's shared store, and should be a link to it. Delete the copy:"
                + " the node restores the link")
    }

    // MARK: Files that a node derives from its store

    /// Returns whether the directory is new. Its name is not synced.
    func make() throws(StoreError) -> Bool {
        if unsafe mkdir(path, 0o755) == 0 { return true }
        guard errno == EEXIST else { throw StoreError(errno: errno, path: path, what: "cannot be created") }
        return false
    }

    /// Writes `run.json`, and the link unless the run has its own store. Neither is synced, since `repairAll`
    /// rewrites them from the store. Only a run with its own store has its `run.json` synced, because
    /// `RunRecordWriter.load` prefers that file to the stored record.
    ///
    /// - Parameters:
    ///   - record: Nil for the link alone.
    ///   - sibling: Another run's link. A hard link to it saves an inode.
    /// - Returns: Whether it has made the link.
    @discardableResult
    func publish(_ record: [UInt8]?, linkTarget: String, like sibling: String? = nil) throws(StoreError)
        -> Bool
    {
        let isShared = sibling.map { unsafe linkat(AT_FDCWD, $0, AT_FDCWD, storePath, 0) == 0 } ?? false
        let isLinked = unsafe isShared || symlink(linkTarget, storePath) == 0
        guard isLinked || errno == EEXIST else {
            throw StoreError(errno: errno, path: storePath, what: "cannot be created")
        }
        guard let record else { return isLinked }
        do throws(FileDescriptor.Failure) {
            try DurableFile.replace(recordPath, record, durably: !isLinked && hasOwnStore)
        } catch {
            throw StoreError(errno: error.code, path: recordPath, what: "cannot be written")
        }
        return isLinked
    }

    /// The target of a run's `store` link. It is relative, so that the data directory can move, unless `runs`
    /// is itself a link to somewhere else.
    static func linkTarget(in dataDirectory: String) -> String {
        let isApart = target(ofLink: dataDirectory + "/runs") != nil
        return SharedStore.path(in: isApart ? FilePaths.resolved(dataDirectory) ?? dataDirectory : "../..")
    }

    /// Rewrites each `run.json` and link that is missing or out of date.
    package static func repairAll(in dataDirectory: String, from shared: SharedStore) throws(StoreError) {
        try repair(try shared.records(), in: dataDirectory, from: shared)
        try repair(try shared.archivedRecords(), in: dataDirectory, from: shared)
    }

    /// As `repairAll`, for some records by run id.
    package static func repair(
        _ records: [String: [UInt8]], in dataDirectory: String, from shared: SharedStore
    ) throws(StoreError) {
        try StoreDirectory(dataDirectory + "/runs").make()
        let target = linkTarget(in: dataDirectory)
        for (id, record) in records {
            guard !id.contains("/"), !id.hasPrefix(".") else {
                throw .corrupt(path: shared.database.path, reason: "invalid run id \(id.debugDescription)")
            }
            let run = RunDirectory(of: id, in: dataDirectory)
            if (try? SmallFile.read(run.recordPath)) == record, run.isShared || run.hasOwnStore { continue }
            try StoreDirectory(run.path).make()
            try run.publish(record, linkTarget: target)
        }
    }

    private static func target(ofLink path: String) -> String? {
        unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(PATH_MAX)) { buffer in
            guard let start = buffer.baseAddress else { return nil }
            let count = unsafe readlink(path, start, buffer.count)
            guard count > 0 else { return nil }
            return unsafe String(decoding: UnsafeRawBufferPointer(start: start, count: count), as: UTF8.self)
        }
    }
}

import Logging
import MocraEngine

/// Moves a node's finished runs from memory to the archive, and removes them after `store.retention.runs`.
struct RunRetention {
    /// The latest finished runs stay in memory, because callers mostly ask for those.
    private static let recentMax: Int = 128
    /// Runs in one batch, which blocks dispatches for a few milliseconds.
    private static let batchMax: Int = 128
    /// If more runs than this are archived, only `mocra verify` checks their directories.
    private static let visitedMax: Int = 2_000

    /// While runs are being archived, those whose records have been written again meanwhile.
    private var rewritten: Set<String>?
    /// Finished runs whose end the cluster's control state has recorded. In a cluster, only these are
    /// archived.
    private var reported: Set<String> = []
    private var isRemoving: Bool = false

    /// Call it when a run's record changes, or when the run is removed.
    mutating func recordChanged(_ id: String) {
        rewritten?.insert(id)
        reported.remove(id)
    }

    mutating func markReported(_ id: String) { reported.insert(id) }

    /// Reads the archive and the other runs that an earlier process left.
    static func load(_ records: RunRecords, _ files: NodeFiles, _ store: SharedStore, isInCluster: Bool)
        throws(NodeError) -> (archive: RecordArchive, records: [RunRecord])
    {
        var archive = try RecordArchive(store)
        try archive.repairFiles(in: files.path)
        let left = try records.load(visitsAllRuns: archive.count <= visitedMax)
        let unadopted = try isInCluster ? archive.takeStandaloneRuns() : []
        return (archive, unadopted + left)
    }

    /// Removes one batch of expired runs and starts archiving. The remaining work continues in other tasks.
    static func apply(on manager: isolated RunManager) {
        do throws(NodeError) {
            try removeExpired(on: manager)
        } catch {
            manager.log.error("\(error)")
        }
        archiveLater(on: manager)
    }

    /// Puts archived runs back into the manager's table.
    static func recall(_ ids: [String], on manager: isolated RunManager) throws(NodeError) {
        let absent = ids.filter { manager.table.runs[$0] == nil }
        for record in try manager.archive.take(absent) { manager.table.put(record) }
    }

    private static func removeExpired(on manager: isolated RunManager) throws(NodeError) {
        let keptMs = Int64(manager.setup.configuration.store.runsKeptMs)
        let moment = WallClockInstant(milliseconds: WallClockInstant.now().milliseconds - keptMs)
        let archived =
            try manager.retention.isRemoving ? [] : manager.archive.ids(endedBefore: moment, limit: batchMax)
        try recall(archived, on: manager)
        let expired = manager.table.drop(before: moment)
        for id in expired { manager.remove(id) }
        if !expired.isEmpty { manager.dropUnusedBreakers() }
        guard archived.count == batchMax else { return }
        manager.retention.isRemoving = true
        Task {
            await manager.records.flush()
            manager.retention.isRemoving = false
            if !manager.isStopping { apply(on: manager) }
        }
    }

    static func archiveLater(on manager: isolated RunManager) {
        let count = manager.table.finishedCount
        guard manager.retention.rewritten == nil, !manager.isStopping, count >= recentMax + batchMax else {
            return
        }
        let isStandalone = manager.grants == nil
        let ready = manager.table.archivable.filter {
            isStandalone || manager.retention.reported.contains($0)
        }
        guard ready.count > recentMax else { return }
        manager.retention.rewritten = []
        Task {
            // A write that is still pending would put the record back beside its archived copy.
            await manager.records.flush()
            var left = ready.dropLast(recentMax)
            var hasFailed = false
            while !left.isEmpty, !manager.isStopping, !hasFailed {
                hasFailed = !archive(left.prefix(batchMax), on: manager)
                left = left.dropFirst(batchMax)
                await Task.yield()
            }
            manager.retention.rewritten = nil
        }
    }

    /// Returns false after an error.
    private static func archive(_ ids: ArraySlice<String>, on manager: isolated RunManager) -> Bool {
        var records: [RunRecord] = []
        for id in ids where manager.retention.rewritten?.contains(id) == false {
            guard manager.table.isArchivable(id), manager.tasks[id] == nil,
                let record = manager.table.runs[id]
            else { continue }
            let directory = manager.files.directory(of: id)
            if record.state != .cancelled || !CancelledUploads.mayHaveLeftovers(in: directory) {
                records.append(record)
            }
        }
        guard !records.isEmpty else { return true }
        let archived: Set<String>
        do throws(NodeError) {
            archived = Set(try manager.archive.add(records, isStandalone: manager.grants == nil).map(\.id))
        } catch {
            manager.log.error("\(error)")
            return false
        }
        for record in records {
            if archived.contains(record.id) {
                manager.table.forget(record.id, dropped: nil)
                manager.retention.reported.remove(record.id)
            } else {
                manager.save(record.id)
            }
        }
        return true
    }
}

extension RunManager {
    /// Removes a run that the table has forgotten, with its rows. `keepsFiles` leaves its directory.
    func remove(_ id: String, keepsFiles: Bool = false) {
        retention.recordChanged(id)
        records.remove(id, keepsFiles: keepsFiles)
    }

    func dropUnusedBreakers() {
        table.dropUnusedBreakers(except: archive.totals.keys.lazy.map(\.account))
    }
}

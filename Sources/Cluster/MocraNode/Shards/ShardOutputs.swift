import Foundation
import Glibc
import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

/// Opens the sinks of a sharded run for the first of its shards on this node, and closes them after the last.
actor ShardOutputs {
    typealias Handle = Task<SharedSinks, any Error>

    /// What closing the sinks found. Empty if they stay open.
    struct Closing: Sendable {
        var error: SinkError?
        var warnings: [CrawlWarning] = []
    }

    /// What a run's marker file holds from the opening of its sinks until they are closed without an error.
    private static let unclosed: [UInt8] = Array("unclosed".utf8)
    private static let recoveryInterval: Duration = .seconds(2)

    private let manager: RunManager
    private let client: ControlClient
    private var open: [String: (handle: Handle, users: Int)] = [:]
    private var closing: [String: Task<Closing, Never>] = [:]
    /// The runs whose sinks failed to close since `recover` last looked.
    private var failedToClose: Set<String> = []

    init(_ manager: RunManager, _ client: ControlClient) { (self.manager, self.client) = (manager, client) }

    /// The caller awaits the handle, and passes it to `release` in any case.
    func acquire(_ record: RunRecord) -> Handle {
        let handle =
            open[record.id]?.handle
            ?? Task { [earlier = closing[record.id]] in
                _ = await earlier?.value
                return try await openSinks(of: record)
            }
        open[record.id] = (handle, (open[record.id]?.users ?? 0) + 1)
        return handle
    }

    /// Gives up a handle. The sinks close when their last user has released them.
    ///
    /// - Parameter hasFailed: Closes them at once, because a failed sink stays failed.
    func release(_ handle: Handle, of id: String, hasFailed: Bool) async -> Closing {
        guard let entry = open[id], entry.handle == handle else { return Closing() }
        open[id] = entry.users > 1 && !hasFailed ? (handle, entry.users - 1) : nil
        guard open[id] == nil else { return Closing() }
        let task = Task {
            guard case .success(let sinks) = await handle.result else { return Closing() }
            let error = await sinks.close()
            // If this fails, the next process only closes the sinks once more.
            try? markUsed(id, isClosed: error == nil)
            return Closing(error: error, warnings: sinks.warnings)
        }
        closing[id] = task
        let result = await task.value
        if closing[id] == task { closing[id] = nil }
        if result.error != nil { failedToClose.insert(id) }
        return result
    }

    /// Lists the parts that all nodes have uploaded for a completed run. Returns why that failed, or nil.
    func writeManifests(of record: RunRecord) async -> String? {
        guard manager.factory.sinks(of: record).contains(where: \.sink.uploads) else { return nil }
        let nodes = await nodesMissingFromArchives(of: record).sorted()
        return await openAndClose(record) { $0.runHasCompleted(missingNodes: nodes) }
    }

    private func nodesMissingFromArchives(of record: RunRecord) async -> Set<String> {
        let all = record.figures.warnings ?? []
        guard client.replica.read({ $0.runs[record.id]?.recordsOutputPages }) != true else {
            let codes = [CrawlWarning.archiveIncompleteCode, CrawlWarning.archivePendingCode]
            return Set(all.filter { codes.contains($0.code) }.map(\.subject))
        }
        let warnings = all.filter { $0.code == CrawlWarning.outputMissingCode }
        // A node may have returned since the run ended.
        let disks = await ShardPeers(client: client).missingDisks(among: Set(warnings.map(\.example)))
        return Set(warnings.filter { disks.contains($0.example) }.map(\.subject))
    }

    /// Finishes the files and uploads the parts that an earlier process left, since this node may get no
    /// shard of their runs again. Also uploads what cancelled runs could not. Returns when the task is
    /// cancelled.
    func recover() async {
        // Before the first run, there is no directory.
        let ids = (try? FileManager.default.contentsOfDirectory(atPath: manager.files.path + "/runs")) ?? []
        var pending = Set(ids.filter { (try? SmallFile.load(markerPath(of: $0))) == Self.unclosed })
        var closed: Set<String> = []
        var problems: [String: String] = [:]
        while true {
            // Only cancelled runs need this. The engines of other runs reopen the sinks themselves.
            for id in exchange(&failedToClose, with: []) where isCancelled(id) {
                pending.insert(id)
                closed.remove(id)
            }
            // A replica that is behind may not know of a cancellation.
            var isCurrent = pending.isSubset(of: closed)
            if !isCurrent { isCurrent = (try? await client.raft.readBarrier()) != nil }
            for id in pending where isCurrent && !Task.isCancelled {
                guard let run = client.replica.read({ $0.runs[id] }), let record = RunRecord(run) else {
                    if !FileManager.default.fileExists(atPath: markerPath(of: id)) { pending.remove(id) }
                    continue
                }
                // Until the record shows the cancellation, opening the sinks would discard the waiting items.
                if run.cancellation != nil, run.phase != .ended { continue }
                // The coordinator may have listed the parts before this node had uploaded its own.
                let hasCompleted = record.state == .completed
                var problem = closed.contains(id) ? nil : await openAndClose(record) { _ in }
                if problem == nil { closed.insert(id) }
                if problem == nil, hasCompleted { problem = await writeManifests(of: record) }
                if problem == nil, run.phase == .ended { pending.remove(id) }
                if let problem, problems.updateValue(problem, forKey: id) != problem {
                    manager.log.error("run \(id): cannot finish this node's output, retrying: \(problem)")
                }
            }
            guard (try? await Task.sleep(for: Self.recoveryInterval)) != nil else { return }
        }
    }

    private func isCancelled(_ id: String) -> Bool {
        guard let run = client.replica.read({ $0.runs[id] }) else { return false }
        return run.cancellation != nil || RunRecord(run)?.state == .cancelled
    }

    /// Returns why it failed, or nil.
    private func openAndClose(_ record: RunRecord, _ body: (SharedSinks) -> Void) async -> String? {
        let handle = acquire(record)
        switch await handle.result {
        case .success(let sinks):
            body(sinks)
            return await release(handle, of: record.id, hasFailed: false).error?.description
        case .failure(let error):
            _ = await release(handle, of: record.id, hasFailed: true)
            return "\(error)"
        }
    }

    /// Removes the directories of runs that the cluster has forgotten, after the retention time.
    func removeExpired(isKnown: @Sendable (String) -> Bool) {
        let (files, fileManager) = (manager.files, FileManager.default)
        let limit = Date.now - Double(manager.setup.configuration.store.runsKeptMs) / 1_000
        // Whatever cannot be listed or removed now is tried again at the next call.
        for id in (try? fileManager.contentsOfDirectory(atPath: files.path + "/runs")) ?? []
        where !isKnown(id) {
            let marker = try? fileManager.attributesOfItem(atPath: markerPath(of: id))
            guard open[id] == nil, let usedAt = marker?[.modificationDate] as? Date, usedAt < limit else {
                continue
            }
            try? fileManager.removeItem(atPath: files.directory(of: id))
        }
    }

    private func markerPath(of id: String) -> String {
        RunDirectory(manager.files.directory(of: id)).shardedMarkerPath
    }

    private func markUsed(_ id: String, isClosed: Bool) throws(StoreError) {
        // This needs no sync, because a lost truncation only makes the next start close the sinks again.
        if isClosed, unsafe truncate(markerPath(of: id), 0) == 0 { return }
        try StoreDirectory(manager.files.directory(of: id)).make()
        try DurableFile.save(markerPath(of: id), isClosed ? [] : Self.unclosed)
    }

    private func openSinks(of record: RunRecord) async throws -> SharedSinks {
        guard let run = record.identifier else { throw NodeError.noRun(record.id) }
        do throws(StoreError) {
            try RunOwners(files: manager.files).record(record)
            try markUsed(record.id, isClosed: false)
        } catch {
            throw NodeError.store(error)
        }
        let configuration = manager.factory.configuration(of: record)
        let sinks = try manager.factory.openSinks(of: record, configuration, appending: true) {
            [client, id = record.id] in
            client.replica.read { $0.runs[id]?.cancellation != nil || $0.runs[id]?.phase == .ended }
        }
        do throws(SinkError) {
            return try await SharedSinks(
                sinks, run: run, directory: manager.files.directory(of: record.id),
                escapesFormulas: configuration.csv.escapeFormulas
            ) { [log = manager.log] in log.warning("run \(record.id): \($0)") }
        } catch {
            // The first error is the one to report.
            for (_, sink) in sinks { try? await sink.close() }
            throw error
        }
    }
}

extension ControlRun {
    /// Whether every node that may own one of its shards maintains its `OutputPages`.
    var recordsOutputPages: Bool { commandVersion ?? 0 >= CommandVersion.outputPages }
}

extension ShardContext {
    func hasLocalFiles(_ record: RunRecord) -> Bool {
        manager.factory.sinks(of: record).contains(where: \.sink.isLocal)
    }

    func partOutput(of run: ControlRun, _ record: RunRecord) -> PartOutput? {
        guard run.recordsOutputPages else { return nil }
        return PartOutput(node: manager.setup.nodeID, disk: disk, hasLocalFiles: hasLocalFiles(record)) {
            [log, id = run.id] in log.warning("run \(id): \(HumanText.printable($0, charactersMax: 4_000))")
        }
    }
}

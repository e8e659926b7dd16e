import Foundation
import Logging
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

    private let office: RunOffice
    private var open: [String: (handle: Handle, users: Int)] = [:]
    private var closing: [String: Task<Closing, Never>] = [:]

    init(_ office: RunOffice) { self.office = office }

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

    /// - Parameter hasFailed: A sink stays failed, so the next user needs new ones.
    func release(_ handle: Handle, of id: String, hasFailed: Bool) async -> Closing {
        guard let entry = open[id], entry.handle == handle else { return Closing() }
        open[id] = entry.users > 1 && !hasFailed ? (handle, entry.users - 1) : nil
        guard open[id] == nil else { return Closing() }
        let task = Task {
            guard case .success(let sinks) = await handle.result else { return Closing() }
            // The directory is then only removed earlier.
            try? markUsed(id)
            return Closing(error: await sinks.close(), warnings: sinks.warnings)
        }
        closing[id] = task
        let result = await task.value
        if closing[id] == task { closing[id] = nil }
        return result
    }

    /// Lists the parts that all nodes have uploaded for a completed run. Returns why that failed, or nil.
    func writeManifests(of record: RunRecord) async -> String? {
        guard office.setup.usedSinks.contains(where: \.sink.uploads) else { return nil }
        let handle = acquire(record)
        switch await handle.result {
        case .success(let sinks):
            sinks.runHasCompleted()
            return await release(handle, of: record.id, hasFailed: false).error?.description
        case .failure(let error):
            _ = await release(handle, of: record.id, hasFailed: true)
            return "\(error)"
        }
    }

    /// Removes the directories of runs that the cluster has forgotten, after the retention time.
    func removeExpired(isKnown: @Sendable (String) -> Bool) {
        let (files, manager) = (office.files, FileManager.default)
        let limit = Date.now - Double(office.setup.configuration.store.runsKeptMs) / 1_000
        // Whatever cannot be listed or removed now is tried again at the next call.
        for id in (try? manager.contentsOfDirectory(atPath: files.path + "/runs")) ?? [] where !isKnown(id) {
            let marker = try? manager.attributesOfItem(
                atPath: RunDirectory(files.directory(of: id)).shardedMarkerPath)
            guard open[id] == nil, let usedAt = marker?[.modificationDate] as? Date, usedAt < limit else {
                continue
            }
            try? manager.removeItem(atPath: files.directory(of: id))
        }
    }

    private func markUsed(_ id: String) throws(StoreError) {
        let directory = office.files.directory(of: id)
        try OwnedFile.makeDirectory(directory)
        try OwnedFile.replace(RunDirectory(directory).shardedMarkerPath, [])
    }

    private func openSinks(of record: RunRecord) async throws -> SharedSinks {
        guard let run = record.identifier else { throw NodeError.noRun(record.id) }
        do throws(StoreError) {
            try markUsed(record.id)
        } catch {
            throw NodeError.store(error)
        }
        let configuration = office.configuration(of: record)
        let sinks = try await office.openSinks(of: record, configuration, appending: true)
        do throws(SinkError) {
            return try await SharedSinks(
                sinks, run: run, directory: office.files.directory(of: record.id),
                escapesFormulas: configuration.csv.escapeFormulas
            ) { [log = office.log] in log.warning("run \(record.id): \($0)") }
        } catch {
            // The first error is the one to report.
            for (_, sink) in sinks { try? await sink.close() }
            throw error
        }
    }
}

import Foundation
import HTTPTypes
import Logging
import MocraCluster
import MocraEngine

/// Deletes one run that has ended, on a node or in a cluster. Its output files stay.
struct RunDeletion: Sendable {
    /// What one node has of the run.
    private struct Remains: Codable {
        var items: Int = 0
        var parts: Int = 0
        /// The directories that stay, because they have output files.
        var kept: [String] = []
    }

    private static let pattern: String = "/runs/{id}"

    let node: NodeContext

    private var manager: RunManager { node.manager }

    var route: APIRoute {
        APIRoute(
            method: .delete, pattern: Self.pattern, access: .write, scope: .run,
            text: "Delete a run that has ended, with its queue, log and dead letters. Its outputs stay.",
            parameters: [.init("force", .boolean, "Also if it has undelivered items.")],
            others: [(404, "Run not found."), (409, "The run has not ended, or has undelivered items.")],
            answers: (200, .object([.init("kept", .array(.string))])), handle: delete)
    }

    private func delete(_ call: APICall) async throws -> APIResponse {
        let id = try call.runID()
        if call.isFromPeer {
            guard let account = call.query["account"] else { return try .json(try await undelivered(of: id)) }
            return try .json(try await remove(id, of: account))
        }
        let known = try node.cluster?.control.known(id).record
        guard let record = known == nil ? try await manager.record(id) : known else {
            throw NodeError.noRun(id)
        }
        guard record.state.isOver, record.state != .suspended else { throw Self.unfinished(id) }
        guard record.isStream != true || record.state == .cancelled else {
            throw NodeError.state("run \(id) belongs to a stream: cancel it first")
        }
        guard !record.isLatestPass else {
            throw NodeError.state(
                "run \(id) is the latest pass of job \(record.name ?? ""): run --delete-history first")
        }
        var forPeers = call
        forPeers.query = [:]
        try await check(
            id, forPeers, isForced: try RunRoutes.isForced(call), isResumable: record.state != .cancelled)
        if let control = node.cluster?.control {
            guard try await control.client.send(.erase(runs: [id])) == .done else {
                throw Self.unfinished(id)
            }
        }
        forPeers.query = ["account": record.account]
        let others = try await node.cluster?.peers.ask(.delete, Self.pattern, forPeers) ?? []
        let own = try await remove(id, of: record.account)
        manager.log.info("run \(id) deleted")
        return try .json(["kept": own.kept + others.flatMap { Self.remains(in: $0)?.kept ?? [] }])
    }

    /// Every node must take part, because retention would remove the files of one that has missed it.
    private func check(_ id: String, _ call: APICall, isForced: Bool, isResumable: Bool) async throws {
        var all = [try await undelivered(of: id)]
        if let cluster = node.cluster {
            let replies = try await cluster.peers.ask(.delete, Self.pattern, call)
            let missing =
                replies.filter { Self.remains(in: $0) == nil }.map(\.node)
                + (await ClusterWideRoutes(cluster, node).unavailableShards())
            guard missing.isEmpty else { throw ClusterWideRoutes.unreachable(missing) }
            all += replies.compactMap(Self.remains)
        }
        let counts = [("item", all.reduce(0) { $0 + $1.items }), ("part", all.reduce(0) { $0 + $1.parts })]
        let lacking = counts.filter { $0.1 > 0 }.map { HumanText.count($1, $0) }
        guard !lacking.isEmpty, !isForced else { return }
        throw APIError(
            409, "undelivered", "the outputs of run \(id) lack \(lacking.joined(separator: " and "))",
            hint: isResumable
                ? "resume the run to deliver them, or give them up with --force"
                : "a cancelled run cannot resume: wait for its last uploads, or give them up with --force")
    }

    private func undelivered(of id: String) async throws -> Remains {
        let directory = manager.files.directory(of: id)
        var views = await node.cluster?.shards?.openShards.compactMap { $0.store.view(of: id) } ?? []
        do throws(StoreError) {
            views.append(try RunDirectory(directory).openForReading(in: manager.runtime.store))
        } catch {
            // The run may not have started on this node.
            guard case .foreign = error else { throw error }
        }
        defer { for view in views { view.close() } }
        return try await BlockingPool.disk.run { [views] in
            Remains(
                items: try views.reduce(0) { try $0 + StoredOutput.undeliveredItems(in: $1) },
                parts: StoredOutput.waitingParts(in: directory))
        }
    }

    /// The shards drop their rows by themselves, once the cluster has forgotten the run.
    private func remove(_ id: String, of account: String) async throws -> Remains {
        var record = RunRecord(id: id, modules: [], origin: .api, createdAt: .now())
        record.account = account
        let directory = manager.files.directory(of: id)
        let names =
            FileManager.default.fileExists(atPath: directory)
            ? try FileManager.default.contentsOfDirectory(atPath: directory) : []
        let isKept = names.contains { !Self.isState($0) }
        // An erasure of the account must still find the directory.
        if isKept { try RunOwners(files: manager.files).record(record) }
        try await Self.forget(id, keepsFiles: isKept, on: manager)
        await manager.records.flush()
        let areListsUsed = await node.runIndex.usesLists(of: id)
        await BlockingPool.disk.run { [record] in
            // Retention removes a directory that has this marker.
            JobLists.remove(RunDirectory(directory).shardedMarkerPath)
            if !areListsUsed { JobLists.remove(JobLists(manager.files).directory(of: record)) }
        }
        let place = node.cluster == nil ? "runs/\(id)" : "runs/\(id) on node \(manager.setup.nodeID)"
        return Remains(kept: isKept ? [place] : [])
    }

    /// Whether an entry of a run's directory is known to hold no output.
    private static func isState(_ name: String) -> Bool {
        ["run.json", "store", "account", "sharded", "uploaded"].contains(name)
            || name.hasPrefix(SinkContext.spoolPrefix) || name.hasSuffix(SharedSinks.positionSuffix)
    }

    private static func forget(_ id: String, keepsFiles: Bool, on manager: isolated RunManager) throws {
        try RunRetention.recall([id], on: manager)
        if let record = manager.table.runs[id] {
            guard record.state.isOver, manager.table.hold(id) else { throw unfinished(id) }
            manager.table.forget(id, dropped: nil)
        }
        manager.remove(id, keepsFiles: keepsFiles)
    }

    private static func remains(in reply: ClusterPeers.Reply) -> Remains? {
        // An error has another form.
        reply.answer.flatMap { try? JSONDecoder().decode(Remains.self, from: Data($0.bytes)) }
    }

    private static func unfinished(_ id: String) -> NodeError {
        .state("run \(id) has not ended: stop or cancel it first")
    }
}

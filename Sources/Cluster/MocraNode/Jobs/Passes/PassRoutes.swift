import HTTPTypes
import Logging
import MocraCluster
import MocraEngine

/// Finds a job's latest pass, and deletes its history.
struct PassRoutes: RouteGroup {
    private struct Latest: Encodable {
        let runId: String
        let isScheduled: Bool
        let nextPassAt: String?
    }

    static let latestPattern: String = "/jobs/{id}/latest"
    static let historyPattern: String = "/jobs/{id}/history"
    private static let notFound: (Int, String) = (404, "Run not found.")
    private static let latest: APISchema = .object([
        .init("run_id", .string), .init("is_scheduled", .boolean),
        .init("next_pass_at", .string, isRequired: false),
    ])

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: Self.latestPattern, access: .read, scope: .run,
                text: "Get the latest pass of a run's job, and the time of the next.",
                others: [Self.notFound], answers: (200, Self.latest), handle: latest),
            APIRoute(
                method: .delete, pattern: Self.historyPattern, access: .write, scope: .run,
                text: "Delete the history and the schedule of a run's job. Its runs and outputs stay.",
                others: [Self.notFound, (409, "The job has neither, or a pass has not ended.")],
                answers: (200, .done), handle: deleteHistory),
        ]
    }

    private func latest(_ call: APICall) async throws -> APIResponse {
        let own = try await record(try call.runID())
        let record = await node.runIndex.latestPass(of: own) ?? own
        return try .json(
            Latest(runId: record.id, isScheduled: record.isScheduled, nextPassAt: nextTime(after: record)))
    }

    private func nextTime(after record: RunRecord) -> String? {
        // `JobSchedules` reports an expression that this node cannot parse.
        guard record.isScheduled, let cron = try? record.job?.series?.schedule() else { return nil }
        let toleranceMs = manager.setup.configuration.scheduler.misfireToleranceMs
        return record.pass?.nextTime(by: cron, at: .now(), toleranceMs: toleranceMs)?.time.description
    }

    /// Every step can be repeated. The latest pass is released last, so that a repeated request finds it.
    private func deleteHistory(_ call: APICall) async throws -> APIResponse {
        let own = try await record(try call.runID())
        if call.isFromPeer {
            try await node.eraseHistory(of: own.account, named: own.name ?? "")
            return .done
        }
        guard let latest = await node.runIndex.latestPass(of: own) else {
            throw NodeError.state("run \(own.id) has no history and no schedule")
        }
        let running = NodeError.state("a pass of the job has not ended: stop or cancel the job first")
        guard latest.state.isOver else { throw running }
        if latest.isScheduled { try await node.stop(latest.id) }
        guard await node.runIndex.latestPass(of: own)?.id == latest.id else { throw running }
        try await node.eraseHistory(of: latest.account, named: latest.name ?? "")
        if let cluster {
            try await eraseOnPeers(latest, call, cluster)
            guard try await cluster.control.client.send(.endSeries(run: latest.id)) == .done else {
                throw running
            }
        } else {
            try await Self.release(latest.id, on: manager)
        }
        manager.log.info("deleted the history of job \((latest.name ?? "").debugDescription)")
        return .done
    }

    private func eraseOnPeers(_ latest: RunRecord, _ call: APICall, _ cluster: ClusterMember) async throws {
        let replies = try await cluster.peers.ask(.delete, Self.historyPattern, call)
        // A node that is down has no part of a sharded history, unless it still owns a shard.
        let failed = replies.filter { $0.answer.map { $0.status != 200 } ?? (latest.shards == nil) }
        let missing = failed.map(\.node) + (await ClusterWideRoutes(cluster, node).unavailableShards())
        guard missing.isEmpty else { throw ClusterWideRoutes.unreachable(missing) }
    }

    private static func release(_ id: String, on manager: isolated RunManager) async throws {
        manager.table.setSuperseded(id)
        guard let record = manager.table.runs[id] else { return }
        try await manager.records.write(record)
    }

    private func record(_ id: String) async throws -> RunRecord {
        if let cluster { return try cluster.control.known(id).record }
        guard let record = try await manager.record(id) else { throw NodeError.noRun(id) }
        return record
    }
}

extension NodeContext {
    /// Stops a run durably. Any pass stands for its job.
    func stop(_ id: String) async throws {
        if let cluster { return try await cluster.control.stop(id) }
        try await manager.stop(run: id)
        await manager.records.flush()
    }

    /// Deletes history from this node's store and its shards.
    ///
    /// - Parameter name: That of one job. Nil for all jobs and modules of the account.
    func eraseHistory(of account: String, named name: String?) async throws {
        var stores: [any RunStoreHost] = [manager.runtime.store]
        if let shards = cluster?.shards {
            guard await shards.unavailableCount == 0 else {
                throw ClusterError.unavailable("a shard is unavailable")
            }
            for shard in await shards.openShards { stores.append(shard.store) }
        }
        for store in stores { try await JobHistory.erase(account: account, name: name, in: store) }
    }
}

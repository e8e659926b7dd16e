import HTTPTypes
import MocraCluster
import MocraEngine

/// Queues the URLs of a run that failed for a transient reason, or whose output was lost with a node.
struct RetryRoutes: RouteGroup {
    private struct Result: Encodable {
        let queued: Int
        /// Set if the URLs wait for a resume.
        let isStopped: Bool?
    }

    static let pattern: String = "/runs/{id}/retry-failed"
    private static let result: APISchema = .object([
        .init("queued", .integer(nil)), .init("is_stopped", .boolean, isRequired: false),
    ])

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: Self.pattern, access: .write, scope: .run,
                text:
                    "Queue the URLs that failed for a transient reason again, and those whose output files"
                    + " were lost with a node. A run that has ended resumes, unless it was stopped.",
                others: [
                    (404, "Run not found."), (409, "The run was cancelled, or is starting or stopping."),
                ],
                answers: (200, Self.result),
                handle: { call in
                    let id = try call.runID()
                    let count = try await retry(id)
                    return try .json(Result(queued: count, isStopped: await node.isStopped(id) ? true : nil))
                })
        ]
    }

    private func retry(_ id: String) async throws -> Int {
        if let shards, shards.has(run: id) { return try await shards.retryFailed(of: id) }
        if let count = try await manager.engine(of: id)?.retryFailed() { return count }
        return try await manager.withDirectory(of: id, goesOn: true) { [manager] directory in
            let count = try await StoredRun.with(
                { () throws(StoreError) in try StoredRun(changing: directory, in: manager.runtime.store) },
                { try await $0.retryFailed() })
            return (count ?? 0, hasMore: count ?? 0 > 0)
        }
    }
}

extension ShardHost {
    /// Retries the failed URLs that are in this node's shards. Returns their number.
    fileprivate nonisolated func retryFailed(of id: String) async throws -> Int {
        var count = try await refetchLostOutput(of: id)
        for shard in await openShards where try await shard.reading(id, { try $0.hasFailedURLs() }) == true {
            count += try await shard.addWork(to: id) {
                try await $0.retryFailed()
            } ifStopped: {
                try await $0.retryFailed()
            }
        }
        return count
    }

    /// Queues the pages of this node's shards whose output is in the files of a node that is still missing.
    private nonisolated func refetchLostOutput(of id: String) async throws -> Int {
        let warnings = context.client.replica.read { $0.runs[id] }.flatMap(RunRecord.init)?.figures.warnings
        let reported = (warnings ?? []).filter { $0.remedy == CrawlWarning.refetchRemedy }.map(\.example)
        var count = 0
        for disk in await ShardPeers(client: context.client).missingDisks(among: Set(reported)) {
            for shard in await openShards {
                // The node may have handed a shard over before it was lost.
                guard let view = shard.store.view(of: id),
                    try OutputPages.hasFiles(on: disk, in: view)
                        || shard.lostWriters(of: id).contains(where: { $0.disk == disk })
                else { continue }
                count += try await shard.addWork(to: id) {
                    try await $0.refetchOutput(from: disk)
                } ifStopped: { _ in
                    throw NodeError.stopped(id)
                }
            }
        }
        return count
    }
}

import HTTPTypes
import MocraEngine

/// Queues the URLs of a run that failed for a transient reason.
struct RetryRoutes: RouteGroup {
    static let pattern: String = "/runs/{id}/retry-failed"

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: Self.pattern, access: .write, scope: .run,
                text:
                    "Queue the URLs that failed for a transient reason again. A run that has ended resumes.",
                others: [
                    (404, "Run not found."), (409, "The run was cancelled, or is starting or stopping."),
                ],
                answers: (200, .object([.init("queued", .integer(nil))])),
                handle: { try .json(["queued": try await retry($0.place["id"] ?? "")]) })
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
        var count = 0
        for shard in await openShards where try await shard.reading(id, { try $0.hasFailedURLs() }) == true {
            count += try await shard.addWork(to: id) { try await $0.retryFailed() }
        }
        return count
    }
}

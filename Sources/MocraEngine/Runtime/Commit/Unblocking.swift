import MocraFastPath

/// Queues the deferred URLs of a running lane whose hosts are no longer blocked.
struct Unblocking: Sendable {
    let durable: DurableRun
    let lane: Int
    let laneCount: Int
    let rules: HostRules

    /// Complexity: O(blocked URLs of the run).
    func run() async throws(StoreError) {
        // An empty commit, so that the scan sees the URLs that the lane has already skipped.
        try await requeue([])
        let deferred = DeferredURLs(frontier: durable.frontier, reason: .blocked)
        var last: FrontierKey?
        while case let rows = try deferred.read(after: last), !rows.isEmpty {
            last = rows.last?.key
            if case let allowed = rows.filter(isAllowed), !allowed.isEmpty { try await requeue(allowed) }
        }
    }

    /// A row without an identity waits for a resume, since two concurrent scans could both queue it.
    private func isAllowed(_ deferred: DeferredURLs.Row) -> Bool {
        let (frontier, row) = (durable.frontier, deferred.row)
        return frontier.layout.lane(ofHostKey: deferred.key.host, count: laneCount) == lane
            && row.identity != nil && frontier.modules.isRegistered(row.node)
            && !rules.order(for: row.request.url.host).isDropped
    }

    private func requeue(_ rows: [DeferredURLs.Row]) async throws(StoreError) {
        try await durable.requeue(on: lane) { frontier, batch throws(StoreError) in
            try DeferredURLs(frontier: frontier, reason: .blocked).requeue(rows, &batch)
        }
    }
}

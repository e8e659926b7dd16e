import MocraFastPath

/// Queues the deferred URLs of a running lane whose block was lifted, or whose budget was raised.
struct DeferredRequeue: Sendable {
    let reason: DeferredURLs.Reason
    let durable: DurableRun
    let lane: Int
    let laneCount: Int

    /// Complexity: O(the run's URLs that are deferred for `reason`).
    func run(_ check: DeferralCheck) async throws(StoreError) {
        // An empty commit, so that the scan sees the URLs that the lane has already skipped.
        try await requeue([])
        let deferred = DeferredURLs(frontier: durable.frontier, reason: reason)
        var (check, last): (DeferralCheck, FrontierKey?) = (check, nil)
        while case let rows = try deferred.read(after: last), !rows.isEmpty {
            last = rows.last?.key
            var allowed: [DeferredURLs.Row] = []
            for row in rows where isOwn(row) {
                if try check.allows(row.row.request.url, deferredFor: reason) { allowed.append(row) }
            }
            if !allowed.isEmpty { try await requeue(allowed) }
        }
    }

    /// A row without an identity waits for a resume, since two concurrent scans could both queue it.
    private func isOwn(_ deferred: DeferredURLs.Row) -> Bool {
        let (frontier, row) = (durable.frontier, deferred.row)
        return frontier.layout.lane(ofHostKey: deferred.key.host, count: laneCount) == lane
            && row.identity != nil && frontier.modules.isRegistered(row.node)
    }

    private func requeue(_ rows: [DeferredURLs.Row]) async throws(StoreError) {
        try await durable.requeue(on: lane) { frontier, batch throws(StoreError) in
            try DeferredURLs(frontier: frontier, reason: reason).requeue(rows, &batch)
        }
    }
}

import MocraFastPath

/// Queues the deferred URLs of a running lane whose block was lifted, or whose budget was raised.
struct DeferredRequeue: Sendable {
    let reason: DeferredURLs.Reason
    /// Nil if the change can concern any host.
    let domain: String?
    let durable: DurableRun
    let lane: Int
    let laneCount: Int

    /// Complexity: O(the hosts with URLs deferred for `reason` in the domain's shard, or else in the run).
    func run(_ check: DeferralCheck) async throws(StoreError) {
        // The scan must see the URLs that the lane has already skipped.
        try await durable.waitForChanges(of: lane)
        var next = try await allowedRows(after: nil, check)
        while let last = next.last {
            if !next.allowed.isEmpty { try await requeue(next.allowed) }
            next = try await allowedRows(after: last, check)
        }
    }

    /// Reads the next batch of deferred rows, and returns those that `check` now allows. `last` is the key to
    /// continue after, or nil at the end of the rows.
    private func allowedRows(after start: FrontierKey?, _ check: DeferralCheck) async throws(StoreError)
        -> (allowed: [DeferredURLs.Row], last: FrontierKey?)
    {
        try await BlockingPool.disk.run { () throws(StoreError) in
            let frontier = durable.frontier
            let hosts = domain.map(QueueReport(frontier: frontier).hostKeys) ?? 0...UInt64.max
            var check = check
            let (rows, last) = try DeferredURLs(frontier: frontier, reason: reason).choose(
                after: start, hosts: hosts
            ) { url throws(StoreError) in
                guard KeyLayout.lane(ofHost: url.host, count: laneCount) == lane else { return false }
                return try check.allows(url, deferredFor: reason)
            }
            return (rows.filter { frontier.modules.isRegistered($0.row.node) }, last)
        }
    }

    private func requeue(_ rows: [DeferredURLs.Row]) async throws(StoreError) {
        try await durable.commit(to: lane) { frontier, batch, transaction throws(StoreError) in
            for (key, row) in try DeferredURLs(frontier: frontier, reason: reason).requeue(rows, &batch) {
                transaction.queued(row, at: key, frontier.modules)
            }
        }
    }
}

import MocraFastPath

/// A feature's rows in a persistent run, outside a page's commit. For those within, see `Attempt.changes`.
///
/// Isolation: any thread. Errors: `StoreError`, which must end the run.
package struct FeatureStore: Sendable {
    private let durable: DurableRun

    init(_ durable: DurableRun) { self.durable = durable }

    /// The run's rows as last written, without the earlier changes of a batch that is being built. Change
    /// them only through the functions below.
    package var rows: any Store { durable.frontier.store }
    /// The numbers under which rows name steps.
    package var modules: ModuleNumbers { durable.frontier.modules }
    /// Nil unless the run is sharded.
    package var shards: ShardMap? { durable.frontier.outbox.remote?.map }
    /// The items on their way to the sinks.
    package var outbox: Outbox { durable.outbox }
    /// Set while the disk is nearly full.
    package var pause: IntakePause? { durable.intake?.pause }

    /// Commits a change in order with the pages of `host`, and waits for it. Nil: it concerns no host.
    @discardableResult
    package func commit<Value: Sendable>(
        host: Substring? = nil, timing: StoreWriter.Timing = .now, _ change: @escaping FeatureChange<Value>
    ) async throws(StoreError) -> Value {
        let partition = host.map(durable.partitions.owner(ofHost:)) ?? 0
        return try await durable.commit(to: partition, timing: timing) {
            _, batch, transaction throws(StoreError) in
            try change(&batch, &transaction.effects)
        }.value
    }

    /// As `commit`, without waiting. The run does not end before `then`, which also gets the commit's last
    /// outbox row or 0. The caller has work outstanding, or the run has not begun.
    package func submit<Value: Sendable>(
        _ change: @escaping FeatureChange<Value>,
        then: @escaping @Sendable (Value, UInt64) -> Void = { _, _ in }
    ) {
        let hold = RunHold(durable.coordinator)
        durable.submit { _, batch, transaction throws(StoreError) in
            try change(&batch, &transaction.effects)
        } then: {
            then($0.value, $0.lastSequence)
            hold.release()
        }
    }

    /// Writes rows alone. Unlike `commit`, it does not wait for the run to begin.
    package func write(_ rows: @escaping @Sendable (inout StoreBatch) throws(StoreError) -> Void)
        async throws(StoreError)
    {
        try await durable.writer.commit(rows)
    }

    /// Commits a change of a run with one lane, and queues the pages that it returns although they are done.
    /// Returns how many were not queued already.
    package func queueAgain(_ change: @escaping FeatureChange<[QueueCandidate]>) async throws(StoreError)
        -> Int
    {
        try await durable.commit { frontier, batch, transaction throws(StoreError) in
            let pages = try change(&batch, &transaction.effects)
            let unfiltered: [FoundCandidate] = pages.filter { $0.identity == nil }.map { ($0, nil) }
            transaction.admission = try frontier.admit(unfiltered, parentLog: 0, &batch)
            for page in pages where page.identity != nil {
                _ = try frontier.admitAgain(page, nil, &batch, &transaction.admission)
            }
        }.admission.newCount
    }

    /// Returns once the run has begun, and the changes that were submitted before are written.
    package func waitForStart() async throws(StoreError) { try await durable.waitForChanges(of: 0) }

    /// Returns once the commits that nothing waits for are written.
    package func flush() async { _ = await durable.counts() }

    /// Visits the queued URLs a chunk at a time, each host's in the order of their turns. The queue must not
    /// change meanwhile.
    package func forEachQueued(_ visit: ([FrontierRow]) async throws -> Void) async throws {
        let countMax = 4_096
        var start: FrontierKey?
        repeat {
            var rows: [FrontierRow] = []
            try QueueReport(frontier: durable.frontier).scan(nil, 0...UInt64.max, from: start.take()) {
                key, value throws(RowError) in
                if rows.count < countMax { rows.append(try FrontierRow(value)) } else { start = key }
                return start == nil
            }
            try await visit(rows)
        } while start != nil
        var next: UInt64? = durable.frontier.seen.layout == .indexed ? 0 : nil
        while let first = next.take() {
            var rows: [FrontierRow] = []
            try SmallHosts.forEach(first...UInt64.max, in: durable.frontier.store) { small in
                if rows.count < countMax {
                    rows += try small.links.indices.map { try small.row(at: $0) }
                } else {
                    next = small.key
                }
                return next == nil
            }
            try await visit(rows)
        }
    }
}

import MocraFastPath

/// What a feature's background work may ask of a run's lanes. It refers to the whole run, so a feature must
/// drop it in `stop`.
///
/// Isolation: any thread.
package struct RunServices: Sendable {
    private let lanes: [CrawlLane]
    private let context: RunContext

    init(_ lanes: [CrawlLane], _ context: RunContext) {
        self.lanes = lanes
        self.context = context
    }

    package func isStopping() async -> Bool { await lanes[0].run { $0.parts.control.isStopping } }

    /// The counters of the lanes and of the store.
    package func progress() async -> RunProgress {
        var progress = RunProgress()
        for lane in lanes { progress.add(await lane.run { $0.inspector.report() }) }
        if let durable = context.durable { progress.add(await durable.counts()) }
        return progress
    }

    /// Queues the pages that are within a persistent run's scope and limits. Returns how many were not queued
    /// already.
    ///
    /// - Parameter again: Whether pages are queued that this run has fetched before.
    package func enqueue(_ pages: [(page: PendingRequest, depth: Int)], again: Bool) async throws(StoreError)
        -> Int
    {
        try await add(pages, again: again).newCount
    }

    /// As `enqueue` without `again`. Returns for each page whether the scope and the limits allow it.
    package func admit(_ pages: [(page: PendingRequest, depth: Int)]) async throws(StoreError) -> [Bool] {
        try await add(pages, again: false).isAllowed
    }

    /// As `admit`, also for pages that this run has fetched before.
    ///
    /// - Parameter copiesQueued: Whether a page that is still queued gets a second request.
    package func requeue(_ pages: [(page: PendingRequest, depth: Int)], copiesQueued: Bool)
        async throws(StoreError) -> [Bool]
    {
        try await add(pages, again: true, copiesQueued: copiesQueued).isAllowed
    }

    private func add(_ pages: [(page: PendingRequest, depth: Int)], again: Bool, copiesQueued: Bool = false)
        async throws(StoreError) -> (isAllowed: [Bool], newCount: Int)
    {
        guard !pages.isEmpty, let durable = context.durable else { return (pages.map { _ in false }, 0) }
        let judged = await lanes[0].run { $0.additions.judged(pages) }
        let found = judged.filter { $0.refusal == nil }
        let count =
            found.isEmpty
            ? 0
            : try await durable.requeues.add(found, known: 0, isAgain: again, copiesQueued: copiesQueued)
                .newCount
        return (judged.map { $0.refusal == nil }, count)
    }

    /// Serves these hosts ahead of those that wait for a visit. One whose URLs are on disk needs two calls.
    package func expedite(hosts: [String]) {
        let groups = Dictionary(grouping: hosts) { KeyLayout.lane(ofHost: $0[...], count: lanes.count) }
        for (lane, own) in groups { lanes[lane].expedite(hosts: own) }
    }

    /// Refuses every queued URL, now and from now on.
    package func withdrawAll() { for lane in lanes { lane.withdrawAll() } }

    /// Fetches a finished page once more on its host's turn.
    package func refetch(_ job: RefetchClient.Job) async -> RefetchClient.Outcome {
        await lanes[0].run { await $0.refetches.fetch(job) }
    }

    /// What a module's `ExternalNode` may ask of the run.
    package func external(module: Int) -> ExternalRunServices {
        ExternalRunServices(module: module, lane: lanes[0])
    }
}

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
        guard !pages.isEmpty, let durable = context.durable else { return 0 }
        let found = await lanes[0].run { $0.additions.admissible(pages) }
        return found.isEmpty ? 0 : try await durable.requeues.add(found, known: 0, isAgain: again).newCount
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

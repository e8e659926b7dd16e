import MocraFastPath

/// What a run does differently when it stands alone and when it is one shard of a larger run.
///
/// Isolation: any thread.
protocol RunLifeCycle: Sendable {
    // MARK: Opening

    /// Nil for the store that the configuration names.
    var providedStore: (any Store)? { get }
    /// Whether the rows are in a journal with checksums, and move with the run from node to node.
    var isReplicated: Bool { get }
    /// The next four say which row formats every possible owner of the run can read.
    var separatesWork: Bool { get }
    var seenLayout: SeenLayout { get }
    var keepsRoutes: Bool { get }
    var hasCurrentRows: Bool { get }
    /// Distinguishes this shard's crash marks from those of the run's other shards.
    var markOwner: UInt64 { get }
    /// The time after which no node has sent a request for the run. If nil, this node's lease file has it.
    var idleSince: LoopInstant? { get }
    var inheritedRobots: RobotsHandover? { get }

    /// Which of a shared store's threads the first lane uses.
    func storeThread(firstLoop: Int) -> Int
    /// Where links go that belong to other engines.
    func remoteShards(_ opening: RunOpening, _ writer: StoreWriter) throws(StoreError) -> RemoteShards?
    func makeCalls(_ plan: RunPlan) -> ShardCalls?
    func preProcess(_ context: RunContext) async throws(EngineError)
    /// Called once the stored work is dispatched. The run stays open unless it releases `hold`.
    func resumed(_ context: RunContext, _ hold: RunHold)

    // MARK: Limits

    /// The number of engines that divide the memory budget.
    var sharers: Int { get }
    var startsWork: Bool { get }
    var handover: HandoverWindow? { get }

    /// The number of loops that divide the connections, and a lane's share of its loop.
    func loops(laneCount: Int, _ configuration: EngineConfiguration) -> (count: Int, share: LoopShare)
    func paced(_ module: CompiledModule, by download: DownloadConfiguration) -> CompiledModule
    /// The pages left for the run to count itself, or an allowance that it is granted from outside.
    func pageBudget(limit: Int, used: Int) -> (own: Int?, allowance: PageAllowance?)
    /// Whether commits may wait for each other, given this many queued URLs and workers.
    func gathersCommits(backlog: Int) -> Bool

    // MARK: Ending

    /// Whether a stop from outside means that the run is unfinished.
    var isInterruptedByStop: Bool { get }
    /// How many pages a selector must have missed for a warning.
    var selectorPagesMin: Int { get }
    /// How long the sinks get after a cancellation. Nil for no time at all.
    var deliveryGrace: Duration? { get }

    /// Frees the workers of a cancelled run that wait for a sink.
    func releaseWorkers(of outbox: Outbox)
    /// The sinks that end with this engine.
    func ownSinks(_ plan: RunPlan) -> [any Sink]
    func postProcess(_ summary: RunSummary, _ context: RunContext) async -> [RunNotice]
}

/// The life cycle of a run that one engine crawls from its start to its end.
struct StandaloneLifeCycle: RunLifeCycle {
    /// Shares each module's rate limit with other runs.
    let paces: ModulePaces?

    var providedStore: (any Store)? { nil }
    var isReplicated: Bool { false }
    var separatesWork: Bool { true }
    var seenLayout: SeenLayout { .indexed }
    var keepsRoutes: Bool { true }
    var hasCurrentRows: Bool { true }
    var markOwner: UInt64 { 0 }
    var idleSince: LoopInstant? { nil }
    var inheritedRobots: RobotsHandover? { nil }
    var sharers: Int { 1 }
    var startsWork: Bool { true }
    var handover: HandoverWindow? { nil }
    var isInterruptedByStop: Bool { true }
    var selectorPagesMin: Int { 1 }
    var deliveryGrace: Duration? { nil }

    func storeThread(firstLoop: Int) -> Int { firstLoop }
    func remoteShards(_ opening: RunOpening, _ writer: StoreWriter) -> RemoteShards? { nil }
    func makeCalls(_ plan: RunPlan) -> ShardCalls? { nil }

    func preProcess(_ context: RunContext) async throws(EngineError) {
        if let error = await hooks(context).preProcess() { throw error }
    }

    func resumed(_ context: RunContext, _ hold: RunHold) { hold.release() }

    func loops(laneCount: Int, _ configuration: EngineConfiguration) -> (count: Int, share: LoopShare) {
        (laneCount, .whole)
    }

    func paced(_ module: CompiledModule, by download: DownloadConfiguration) -> CompiledModule {
        module.paced(by: download, paces)
    }

    func pageBudget(limit: Int, used: Int) -> (own: Int?, allowance: PageAllowance?) {
        (max(0, limit - used), nil)
    }

    /// True if the backlog is so large that a delayed commit leaves the lane with enough URLs and workers.
    func gathersCommits(backlog: Int) -> Bool { backlog >= 256 }

    func releaseWorkers(of outbox: Outbox) { outbox.close() }
    func ownSinks(_ plan: RunPlan) -> [any Sink] { plan.sinks }

    func postProcess(_ summary: RunSummary, _ context: RunContext) async -> [RunNotice] {
        await hooks(context).postProcess(summary)
    }

    private func hooks(_ context: RunContext) -> ModuleHooks {
        context.plan.hooks(run: context.run, isResumed: context.politeness.restartedAt != nil)
    }
}

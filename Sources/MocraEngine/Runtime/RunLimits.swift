import MocraFastPath

/// The limits that each lane of a run works within.
struct RunLimits: Sendable {
    let laneCount: Int
    let frontier: FrontierLimits
    let fetch: FetchConfiguration
    /// Each worker has at most one fetch.
    let workersMax: Int
    /// How long a module may have a page or an input before it counts as hung.
    let moduleTimeoutMs: Int
    /// Roughly how many queued URLs a lane of a persistent run has in memory.
    let bufferedURLsMax: Int
    /// The size of each lane's `SeenCache`.
    let seenCacheBytes: Int

    /// - Parameter sharers: The number of engines that divide the memory budget.
    init(
        _ configuration: EngineConfiguration, laneCount: Int, workersMax: Int, frontier: FrontierLimits,
        sharers: Int = 1
    ) {
        let budgetBytes = configuration.frontier.memoryBudgetMb << 20
        let memoryBytes = max(min(budgetBytes, 4 << 20), budgetBytes / sharers)
        self.laneCount = laneCount
        self.frontier = frontier
        fetch = configuration.download.fetch
        self.workersMax = workersMax
        moduleTimeoutMs = configuration.crawler.moduleTurnMs
        bufferedURLsMax = memoryBytes / RunContext.heldBytes / laneCount
        seenCacheBytes = memoryBytes / 32 / laneCount
    }

    /// The memory for hosts without queued URLs.
    var idleHostBytes: Int { bufferedURLsMax * RunContext.heldBytes / 8 }
}

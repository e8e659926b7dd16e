package import MocraFastPath

/// The limits that each lane of a run works within.
package final class RunLimits: Sendable {
    package let laneCount: Int
    package let frontier: FrontierLimits
    package let fetch: FetchConfiguration
    /// Each worker has at most one fetch.
    let workersMax: Int
    /// The size of the bodies that may wait for a sink.
    let sinkBytesMax: Int
    /// How long a module may have a page or an input before it counts as hung.
    package let moduleTimeoutMs: Int
    /// Roughly how many queued URLs a lane of a persistent run has in memory.
    let bufferedURLsMax: Int
    /// Roughly how many queued URLs all runs of a runtime together have in memory.
    let runtimeURLsMax: Int

    init(
        _ configuration: EngineConfiguration, laneCount: Int, _ lifeCycle: any RunLifeCycle,
        obeysRobots: Bool, failsHostsEarly: Bool = false, isStanding: Bool = false
    ) {
        let (loops, share) = lifeCycle.loops(laneCount: laneCount, configuration)
        let resources = configuration.resources(loops: loops)
        let budgetBytes = resources.queueBytes
        let memoryBytes = max(min(budgetBytes, 4 << 20), budgetBytes / lifeCycle.sharers)
        let poolSize = resources.connectionsPerLoop
        sinkBytesMax = resources.archiveBytesPerLoop
        self.laneCount = laneCount
        fetch = configuration.download.fetch
        workersMax = share.of(min(poolSize, RunContext.workersLimit))
        let (limits, politeness) = (configuration.frontier, configuration.politeness)
        frontier = FrontierLimits(
            maxDepth: limits.maxDepth, maxPagesPerHost: limits.maxPagesPerHost,
            maxBytesPerHost: limits.maxBytesPerHost, maxTimeMsPerHost: limits.maxTimeMsPerHost,
            ordersByDepth: limits.strategy == .breadth,
            delayMs: politeness.delayMs, perHostConcurrency: politeness.perHostConcurrency,
            crawlDelayMaxMs: politeness.crawlDelayMaxMs, adaptsDelay: politeness.adaptive,
            obeysRobots: obeysRobots, robotsTtlMs: politeness.robotsTtlMs,
            robotsFetchesMax: max(1, workersMax / 4), robotsBorrowedMax: workersMax / 2,
            failsHostsEarly: failsHostsEarly, reopensHosts: isStanding,
            robotsTimeoutMs: min(RobotsQueueMachine.timeoutMs, configuration.download.fetch.timeoutMs),
            guardsTraps: limits.trapGuard,
            poolSize: poolSize, loopShare: share,
            hasOwnBackoff: configuration.policy.overrides.contains { $0.backoff != nil })
        moduleTimeoutMs = configuration.crawler.moduleTurnMs
        bufferedURLsMax = memoryBytes / RunContext.heldBytes / laneCount
        runtimeURLsMax = budgetBytes / RunContext.heldBytes
    }

    /// The memory for hosts without queued URLs.
    var idleHostBytes: Int { bufferedURLsMax * RunContext.heldBytes / 8 }
}

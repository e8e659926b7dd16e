import MocraFastPath

/// The parts of a run, created and connected in the order in which a page passes through them.
///
/// Isolation: any thread.
struct RunWiring: Sendable {
    /// Nil for an in-memory run.
    let state: RunState?
    let context: RunContext
    let features: [any Feature]
    let lanes: [CrawlLane]
    /// Nil unless the run has block lists or pattern files.
    let lists: ListWatch?
    /// Nil for an in-memory run, and for a shard.
    let transfers: TransferHorizon?
    /// Keeps the run open until its seeds or its stored work are dispatched, and a shard until it is stopped.
    private let startHold: RunHold

    /// Opens the run's state and prepares its modules. On an error, only the downloader is left to close.
    ///
    /// - Parameters:
    ///   - loops: The shared loops behind the downloader, if it has borrowed them.
    ///   - store: Nil for the one that the configuration names.
    init(
        _ plan: RunPlan, _ options: RunOptions, _ downloader: any Downloader, loops: PooledDownloader?,
        store: (any Store)?, events: EventBus, features list: any FeatureList,
        freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) {
        // 1. The store has the queued URLs, in one partition for each lane.
        try plan.checkRoutes()
        let laneCount: Int = downloader.lanes.count
        let firstThread: Int = options.lifeCycle.storeThread(firstLoop: loops?.firstLoop ?? 0)
        let state = try await RunStateOpener(
            plan: plan, options: options, laneCount: laneCount, firstThread: firstThread,
            recovery: list.recovery
        )
        .open(store ?? options.lifeCycle.providedStore, freeBytes: freeBytes)
        let context = RunContext(plan, options, state, loops: loops, laneCount: laneCount, events: events)
        if state == nil {
            for case let sink as any FileSink in plan.sinks { sink.files.assign(to: "\(context.run)") }
        }
        // 2. The features and the modules work on a page.
        let features: [any Feature]
        do throws(EngineError) {
            try DescriptorLimit.check()
            features = try await list.open(FeatureContext(context), options)
            try await context.lifeCycle.preProcess(context)
        } catch {
            await plan.cache.close()
            await state?.close()
            if loops == nil { context.parserPool.stop() }
            throw error
        }
        // 3. A lane leases it, takes it through its `Pipeline`, and hands it to its `CommitPath`.
        lanes = downloader.lanes.enumerated().map {
            CrawlLane($1, index: $0, context: context, features: features)
        }
        self.state = state
        self.context = context
        self.features = features
        lists = ListWatch(context)
        transfers = options.lifeCycle.isReplicated ? nil : state.map { TransferHorizon($0.partitions) }
        startHold = RunHold(context.coordinator)
    }

    /// Starts the background work. Returns the task that feeds the sinks, if the run has an outbox.
    func connect(_ options: RunOptions) -> Task<EngineError?, Never>? {
        // First, because a feature's background work may call the lanes at once.
        for lane in lanes { lane.post { $0.connect(lanes) } }
        WorkflowDriver(lanes: lanes, context: context).startRestBeforeCompletion(features, options.onIdle)
        lists?.start(lanes, context)
        for feature in features { feature.start(RunServices(lanes, context)) }
        // 4. A commit sends the page's items to the sinks, and its new URLs back to their lanes.
        let deliveries = RunDeliveries.start(context, features)
        context.durable?.connect(lanes.map { lane in { lane.post(.frontier(.delivery($0))) } })
        state?.intake?.onResume { for lane in lanes { lane.resume() } }
        return deliveries
    }

    /// Gives each module its start input, or resumes the stored work.
    func seed() {
        if let state {
            return RunResumption(state: state, lanes: lanes, context: context, hold: startHold).begin()
        }
        WorkflowDriver(lanes: lanes, context: context).startModules()
        startHold.release()
    }
}

import MocraFastPath

/// The parts of a run that all its lanes use. Whatever changes in them is thread-safe.
final class RunContext: Sendable {
    let plan: RunPlan
    let run: RunIdentifier
    /// Empty for a run without an account.
    let account: String
    let modules: [CompiledModule]
    let steps: StepNumbering
    let coordinator: RunCoordinator
    let storage: RunStorage
    let limits: RunLimits
    let politeness: RunPoliteness
    let urlRules: URLRules
    let sessions: RunSessions
    let fetchRouter: FetchRouter
    let marks: RunMarks
    /// By lane. Empty if the run has not borrowed its loops.
    let fetchSlots: [FetchSlots]
    /// Nil without a shared runtime.
    let queueMemory: MemoryBudget?
    let telemetry: RunTelemetry

    /// The retry policy, of which each lane takes a copy.
    let classifier: ResponseClassifier
    let seed: UInt64
    /// Nil for a run without a cluster lease.
    let fence: RunFence?

    /// The shared runtime's outage watch, or else the run's own.
    let outages: OutageWatch
    let waitsForOutages: Bool
    let confirmation: ConfirmationRecord = ConfirmationRecord()
    /// How long the run waits for the end of an outage. Nil for no limit.
    let outageMaxMs: Int?
    /// Nil if the run has not borrowed its loops.
    let loopSettings: LoopPool.Settings?
    /// The retry policy for robots.txt. The operator's overrides are for pages.
    let robotsPolicy: ErrorPolicy

    /// The sinks that take items.
    let sinks: [any Sink]
    let routing: SinkRouting
    /// Nil unless the sinks would replace earlier output.
    let outputHold: OutputHold?
    /// Nil for an in-memory run.
    let patience: UploadPatience?

    let parserPool: ParserPool
    let cache: ModuleCache
    let errorWatch: ErrorWatch
    let laneWatch = LaneWatch()
    let storeStalls: StoreStalls = StoreStalls()
    /// Orders the requests that have no priority of their own. A feature sets it before the lanes exist.
    let defaultPriority: CallbackSlot<@Sendable (PendingRequest) -> Int> = CallbackSlot()
    let linkUse: LinkUseRecord = LinkUseRecord()
    /// Whether the run stays open until every approval is decided.
    let waitsForDecisions: Bool
    let lifeCycle: any RunLifeCycle
    /// Set for a shard of a run that has a page budget.
    let allowance: PageAllowance?
    /// Set for a shard of a run with module code.
    let crashWatch: CrashWatch?
    /// Set for a shard.
    let shardCalls: ShardCalls?

    /// - Parameters:
    ///   - state: Nil for an in-memory run.
    ///   - loops: Nil if the run has not borrowed its loops. It then starts its own parser threads.
    init(
        _ plan: RunPlan, _ options: RunOptions, _ state: RunState?, loops: PooledDownloader?, laneCount: Int,
        events: EventBus
    ) {
        precondition(laneCount > 0, "a downloader needs a lane")
        let (configuration, modules, lifeCycle) = (plan.configuration, plan.modules, options.lifeCycle)
        let (frontier, download) = (configuration.frontier, configuration.download)
        var system = SystemRandomNumberGenerator()
        (self.plan, self.modules, self.lifeCycle) = (plan, modules, lifeCycle)
        (fetchRouter, routing, cache) = (plan.fetchRouter, plan.routing, plan.cache)
        run = state?.opening.run ?? options.run ?? RunIdentifier(using: &system)
        account = options.history.account
        steps = StepNumbering(modules, stored: state?.opening.modules)
        // A page counts only once it has ended, so those that the last process left in flight are not
        // charged.
        let budget = frontier.maxPages.map { lifeCycle.pageBudget(limit: $0, used: state?.fetched ?? 0) }
        let coordinator = RunCoordinator(
            laneCount: laneCount, moduleCount: modules.count, pagesMax: budget?.own,
            bytesMax: frontier.maxBytes.map { $0 - (state?.opening.counts.receivedBytes ?? 0) },
            seedIndexes: modules.map(\.taskRules.streamedSeeds?.index))
        for (index, module) in modules.enumerated() {
            coordinator.addStartOrigins(module.trustedOrigins, module: index)
        }
        self.coordinator = coordinator
        let robots = Self.robotsCache(plan, options, plan.recordsResponses ? nil : loops)
        let politeness = RunPoliteness(configuration, modules, options, robotsCache: robots, state: state)
        self.politeness = politeness
        let defaultOverrides = ListRetries.overrides(modules, configuration)
        limits = RunLimits(
            configuration, laneCount: laneCount, lifeCycle, filter: plan.filter,
            obeysRobots: modules.indices.contains(where: politeness.obeysRobots),
            failsHostsEarly: !defaultOverrides.isEmpty,
            demotesWaste: !plan.isStanding && modules.allSatisfy(\.followsAllLinks),
            isStanding: plan.isStanding)
        let itemSinks = plan.itemSinks
        let storage: RunStorage =
            state.map {
                .persistent($0.durableRun(itemSinks, plan.routing, options.tracer, coordinator), $0.board)
            }
            ?? .inMemory(WorkflowKeeper())
        (self.storage, sinks) = (storage, itemSinks)
        (outputHold, waitsForOutages) = (OutputHold(files: options.replacedFiles), options.waitsForOutages)
        patience = state.map { .init(isNewRun: $0.opening.isNew, reportTrouble: options.onUploadTrouble) }
        marks = RunMarks(state?.opening.marks ?? []) { storage.putMeta($0, [1], host: "") }
        let cookies =
            state.map(\.sessions) ?? SessionCookies.begun(modules, isDefault: download.enableSession)
        sessions = RunSessions(modules, cookies: cookies)
        urlRules = URLRules(plan, sessions, state, lifeCycle)
        (fetchSlots, queueMemory) = (loops?.slots ?? [], options.runtime?.queueMemory)
        parserPool = loops?.parsers ?? ParserPool(threads: configuration.resources.parsers)
        telemetry = RunTelemetry(
            events: events, fieldWatch: FieldWatch(events), selectorWatch: SelectorWatch(marks),
            isMetered: configuration.telemetry.metricsEnabled, tracer: options.tracer)
        let crawler = configuration.crawler
        robotsPolicy = ErrorPolicy(requestMaxRetries: crawler.requestMaxRetries, overrides: defaultOverrides)
        let policy = ErrorPolicy(
            requestMaxRetries: crawler.requestMaxRetries,
            overrides: defaultOverrides + configuration.policy.overrides)
        (outages, loopSettings) = (options.runtime?.outages ?? OutageWatch(), loops?.settings)
        outageMaxMs = options.runtime == nil && crawler.outageMaxMs > 0 ? crawler.outageMaxMs : nil
        classifier = ResponseClassifier(
            errors: ErrorPolicyMachine(policy, budget: Self.retryBudget), maxRedirects: download.maxRedirects)
        (seed, waitsForDecisions) = (options.seed ?? system.next(), options.waitsForDecisions)
        fence = options.lease.map { RunFence($0, coordinator) }
        errorWatch = ErrorWatch(configuration.crawler, modules, countsHosts: plan.isStanding)
        (allowance, crashWatch, shardCalls) = (
            budget?.allowance, state?.crashWatch, lifeCycle.makeCalls(plan)
        )
    }

    /// The shared runtime's robots.txt cache, for requests that are sent the way this run sends them. A run
    /// without one needs a cache only for the files that redirects lead to.
    private static func robotsCache(_ plan: RunPlan, _ options: RunOptions, _ loops: PooledDownloader?)
        -> RobotsCache.Client
    {
        guard let cache = options.runtime?.robots, let loops else {
            let settings = LoopPool.Settings(plan.configuration.fetchSettings(loops: 1), loops: 1, parsers: 1)
            return RobotsCache.Client(
                cache: RobotsCache(bytesMax: 8 << 20), scope: .init(settings, proxyPool: nil))
        }
        let isSigned = plan.configuration.identity.applies(to: options.history.account)
        let client = RobotsCache.Client(
            cache: cache,
            scope: .init(loops.settings, proxyPool: plan.fetchRouter.proxies(of: nil), isSigned: isSigned))
        options.lifeCycle.inheritedRobots?.add(to: client)
        return client
    }

    func hasStep(where isMatch: (StepRules) -> Bool) -> Bool {
        modules.contains { $0.nodes.contains { $0.rules.map(isMatch) == true } }
    }

    /// Whether a module's hosts and the operator's URL patterns include the URL.
    func isInScope(_ url: WebURL, module: Int, isSeed: Bool) -> Bool {
        let filter = limits.frontier.filter
        return
            (modules[module].scope.allows(url.host)
            || urlRules.seedScope?.allows(url, module: module) == true)
            && (isSeed || filter.isEmpty || filter.allows(url))
    }

    /// Whether lanes must start no new work for now.
    var isPaused: Bool {
        storage.isPaused || allowance?.usage.isBlocked == true || !lifeCycle.startsWork
    }

    /// The store of a persistent run, for the engine. Lanes use their `CommitPath`.
    var durable: DurableRun? {
        if case .persistent(let durable, _) = storage { durable } else { nil }
    }

    /// - Parameter step: As `NodeOutput.itemStep`.
    func itemSource(_ page: PendingRequest, step: NodeKey?) -> ItemBatch.Source {
        let module = page.moduleIndex
        var source = ItemBatch.Source(
            run: run, page: modules[module].identity(of: page), hasCrawlFields: modules[module].listsPages)
        source.route = routing.route(
            ofStep: step.flatMap { modules[module].nodeIndex($0) } ?? page.nodeIndex,
            in: modules[module])
        return source
    }

    /// A worker holds a page from its request to its commit. This many serve 6,000 pages/s at 250 ms each;
    /// more would only lengthen the queues of a saturated lane.
    static let workersLimit = 1_536
    /// The estimated memory of one queued URL, including its queue entry. Units: bytes.
    static let heldBytes = 1_024
    /// Limits a lane's retries relative to its pages. It is generous, because delays and breakers already
    /// protect hosts; it matters only when everything fails at once.
    static let retryBudget = RetryBudget.Configuration(ratio: 0.5, perSecondMin: 10)

    /// The name that robots.txt groups match: `mocra` in `mocra/0.1.0 (+https://example.org)`.
    static func productToken(of userAgent: String) -> String {
        let token = userAgent.prefix { $0 != "/" && $0 != " " && $0 != "(" }
        return token.isEmpty ? DownloadConfiguration.productToken : String(token)
    }

    /// The lane that owns a URL's host. It depends only on the host's name and the number of lanes.
    static func lane(of url: WebURL, count: Int) -> Int { KeyLayout.lane(ofHost: url.host, count: count) }
}

/// The run-wide rules for the URLs that pages lead to.
final class URLRules: Sendable {
    /// What makes two links one URL. It does not apply to redirects: `/a` may really redirect to `/a/`.
    let canonicalization: URLCanonicalization
    /// For the steps and requests that have none of their own.
    let renderMode: RenderMode
    /// Whether the URL of a rendered page may have a route after `#`.
    let keepsRoutes: Bool
    /// See `RunPart.hasCurrentRows`.
    let hasCurrentRows: Bool
    /// The query parameters that links lose. Nil for none.
    let droppedParameters: URLTrackingParameters?
    /// Whether a site crawl fetches the pages beyond its scope that it links to.
    let takesOneHop: Bool
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    /// Nil unless links to mirrors lead to their originals.
    let mirrors: Mirrors?
    let review: PageReview
    let ownership: RequestOwnership

    /// A resumed run keeps the rules that it began with.
    fileprivate init(
        _ plan: RunPlan, _ sessions: RunSessions, _ state: RunState?, _ lifeCycle: any RunLifeCycle
    ) {
        let mergesMirrors = plan.configuration.frontier.mergesMirrors && !plan.isStanding
        mirrors = mergesMirrors && plan.modules.allSatisfy(\.mergesMirrors) ? Mirrors() : nil
        keepsRoutes = lifeCycle.keepsRoutes
        hasCurrentRows = lifeCycle.hasCurrentRows
        let dropped = plan.configuration.frontier.droppedParameters
        droppedParameters = dropped.isEmpty ? nil : URLTrackingParameters(dropped)
        takesOneHop = plan.configuration.frontier.takesOneHop
        canonicalization = plan.configuration.frontier.canonicalization
        renderMode = plan.configuration.download.render
        seedScope = state == nil ? SeedScope(plan.modules) : state?.seedScope
        review = PageReview(plan.configuration, hasLegacyDefaults: state?.opening.hasLegacyDefaults ?? false)
        ownership = RequestOwnership(
            plan.modules, hasSession: sessions.hasSession, isEnabled: state?.opening.separatesWork ?? true)
    }
}

/// Where a run reports what it does.
struct RunTelemetry: Sendable {
    let events: EventBus
    let fieldWatch: FieldWatch
    let selectorWatch: SelectorWatch
    /// Whether pages are timed and counted for metrics.
    let isMetered: Bool
    let tracer: (any StageTracer)?
}

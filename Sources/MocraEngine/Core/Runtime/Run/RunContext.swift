package import MocraFastPath
import Synchronization

/// The parts of a run that all its lanes use. Whatever changes in them is thread-safe.
package final class RunContext: Sendable {
    package let plan: RunPlan
    let run: RunIdentifier
    /// Empty for a run without an account.
    let account: String
    package let modules: [CompiledModule]
    let steps: StepNumbering
    package let coordinator: RunCoordinator
    package let storage: RunStorage
    let lifeCycle: any RunLifeCycle

    // What is fetched, and when.
    package let seeds: RunSeeds
    let urlRules: URLRules
    package let blockLists: RunBlockLists
    let budgets: RunBudgets
    let limits: RunLimits
    let politeness: RunPoliteness
    let linkOrdering: Mutex<LinkOrdering> = Mutex(LinkOrdering())
    /// Nil without a shared runtime.
    let queueMemory: MemoryBudget?

    // How it is fetched.
    let sessions: RunSessions
    let headerScope: HeaderScope
    let credentials: RunCredentials
    package let network: RunNetwork
    let retries: RunRetries
    /// Nil for a run without a cluster lease.
    let fence: RunFence?
    let shard: ShardParts

    // What becomes of it.
    let parserPool: ParserPool
    let outputs: RunOutputs
    let telemetry: RunTelemetry
    let errorWatch: ErrorWatch
    let laneWatch = LaneWatch()

    /// - Parameters:
    ///   - state: Nil for an in-memory run.
    ///   - loops: Nil if the run has not borrowed its loops. It then starts its own parser threads.
    init(
        _ plan: RunPlan, _ options: RunOptions, _ state: RunState?, loops: PooledDownloader?, laneCount: Int,
        events: EventBus
    ) {
        precondition(laneCount > 0, "a downloader needs a lane")
        let (configuration, modules, lifeCycle) = (plan.configuration, plan.modules, options.lifeCycle)
        let (frontier, coordinator) = (configuration.frontier, RunCoordinator(laneCount: laneCount))
        var system = SystemRandomNumberGenerator()
        (self.plan, self.modules, self.lifeCycle, self.coordinator) = (plan, modules, lifeCycle, coordinator)
        run = state?.opening.run ?? options.run ?? RunIdentifier(using: &system)
        account = options.history.account
        steps = StepNumbering(modules, stored: state?.opening.modules)
        seeds = RunSeeds(modules)
        blockLists = RunBlockLists(plan.blockLists)
        // A page counts only once it has ended, so those that the last process left in flight are not
        // charged.
        let budget = frontier.maxPages.map { lifeCycle.pageBudget(limit: $0, used: state?.fetched ?? 0) }
        budgets = RunBudgets(
            pagesMax: budget?.own,
            bytesMax: frontier.maxBytes.map { $0 - (state?.opening.counts.receivedBytes ?? 0) })
        let robots = Self.robotsCache(plan, options, loops, run: run)
        let politeness = RunPoliteness(configuration, modules, options, robotsCache: robots, state: state)
        self.politeness = politeness
        let defaultOverrides = ListRetries.overrides(modules, configuration)
        limits = RunLimits(
            configuration, laneCount: laneCount, lifeCycle,
            obeysRobots: modules.indices.contains(where: politeness.obeysRobots),
            failsHostsEarly: !defaultOverrides.isEmpty,
            isStanding: plan.isStanding)
        let storage: RunStorage =
            state.map { .persistent($0.durableRun(plan, options, coordinator), $0.board) }
            ?? .inMemory(WorkflowKeeper())
        self.storage = storage
        if options.waitsForDecisions { storage.suspensions.onChange.callback = WorkGauge(coordinator).change }
        let cookies =
            state.map(\.sessions)
            ?? SessionCookies.begun(modules, isDefault: configuration.download.enableSession)
        sessions = RunSessions(modules, cookies: cookies)
        urlRules = URLRules(plan, sessions, state, lifeCycle)
        queueMemory = options.runtime?.queueMemory
        network = RunNetwork(plan, options, loops)
        retries = RunRetries(configuration, defaults: defaultOverrides, seed: options.seed ?? system.next())
        fence = options.lease.map { RunFence($0, coordinator) }
        shard = ShardParts(
            allowance: budget?.allowance, crashWatch: state?.crashWatch, calls: lifeCycle.makeCalls(plan))
        parserPool = loops?.parsers ?? ParserPool(threads: configuration.resources.parsers)
        outputs = RunOutputs(plan, options, state)
        let marks = RunMarks(state?.opening.marks ?? []) { storage.putMeta($0, [1], host: "") }
        headerScope = HeaderScope(plan, seeds, marks)
        credentials = RunCredentials(plan, headerScope, marks)
        telemetry = RunTelemetry(
            events: events, marks: marks, fieldWatch: FieldWatch(events), selectorWatch: SelectorWatch(marks),
            isMetered: configuration.telemetry.metricsEnabled, tracer: options.tracer)
        errorWatch = ErrorWatch(configuration.crawler, modules, countsHosts: plan.isStanding)
    }

    /// The shared runtime's robots.txt cache, for requests that are sent the way this run sends them. A run
    /// without one needs a cache only for the files that redirects lead to.
    private static func robotsCache(
        _ plan: RunPlan, _ options: RunOptions, _ loops: PooledDownloader?, run: RunIdentifier
    )
        -> RobotsCache.Client
    {
        guard let cache = options.runtime?.robots, let loops else {
            let settings = LoopPool.Settings(plan.configuration.fetchSettings(loops: 1), loops: 1, parsers: 1)
            return RobotsCache.Client(
                cache: RobotsCache(bytesMax: 8 << 20), scope: .init(settings, proxyPool: nil))
        }
        let isSigned = plan.configuration.identity.applies(to: options.history.account)
        let scope = RobotsCache.Scope(
            loops.settings, proxyPool: plan.fetchRouter.proxies(of: nil), isSigned: isSigned,
            onlyFor: plan.recordsResponses ? run : nil)
        let client = RobotsCache.Client(cache: cache, scope: scope)
        options.lifeCycle.inheritedRobots?.add(to: client)
        return client
    }

    /// Whether a module's hosts and the operator's URL patterns include the URL.
    func isInScope(_ url: WebURL, module: Int, isSeed: Bool) -> Bool {
        urlRules.links.hasInScope(url, module: module) && (isSeed || urlRules.links.filter.allows(url))
    }

    /// Whether lanes must start no new work for now.
    var isPaused: Bool {
        storage.isPaused || shard.allowance?.usage.isBlocked == true || !lifeCycle.startsWork
    }

    /// Nil for an in-memory run.
    package var durable: DurableRun? {
        if case .persistent(let durable, _) = storage { durable } else { nil }
    }

    /// - Parameter step: As `NodeOutput.itemStep`.
    func itemSource(_ page: PendingRequest, step: NodeKey?) -> ItemBatch.Source {
        let module = page.moduleIndex
        var source = ItemBatch.Source(
            run: run, page: modules[module].identity(of: page), hasCrawlFields: modules[module].listsPages)
        source.route = outputs.routing.route(
            ofStep: step.flatMap { modules[module].nodeIndex($0) } ?? page.nodeIndex,
            in: modules[module])
        return source
    }

    /// A worker holds a page from its request to its commit. This many serve 6,000 pages/s at 250 ms each;
    /// more would only lengthen the queues of a saturated lane.
    static let workersLimit = 1_536
    /// The estimated memory of one queued URL, including its queue entry. Units: bytes.
    package static let heldBytes = 1_024

    /// The lane that owns a URL's host. It depends only on the host's name and the number of lanes.
    package static func lane(of url: WebURL, count: Int) -> Int {
        KeyLayout.lane(ofHost: url.host, count: count)
    }
}

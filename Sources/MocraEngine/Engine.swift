// The one file that knows all parts of a crawl and wires them: configuration, modules, lanes, sinks.
// What the parts do is theirs; nothing is decided here but the order in which they start and end.

import MocraFastPath
import Synchronization

/// A crawl engine: register modules, add sinks, run once.
///
/// ```swift
/// let engine = try Engine(configuration: configuration)
/// try engine.register(SiteModule(starts: [url]))
/// try engine.add(JSONLinesSink(path: "items.jsonl"))
/// let summary = try await engine.run()
/// ```
/// Isolation: every function may be called from any thread.
public final class Engine: Sendable {
    /// How a running engine is reached from outside.
    private struct Running: Sendable {
        let coordinator: RunCoordinator
        let startedAt: LoopInstant
        let stopLanes: @Sendable () -> Void
        let report: @Sendable () async -> RunProgress
        let desk: RunDesk
        let intake: DiskIntake?
        let gate = ReportGate()
    }

    private struct State {
        var modules: [CompiledModule] = []
        var sinks: [any Sink] = []
        var routing = SinkRouting()
        /// With the modules that they are for; nil for all.
        var middleware: [(any Middleware, modules: Set<String>?)] = []
        var cache: (kept: ResponseCache, isShared: Bool)?
        var proxies: ProxyPool?
        var downloaders: [String: FetchRouter.Route] = [:]
        /// Nil: the run starts its own.
        var sharedParsers: ParserPool?
        /// Of the loops that the run has borrowed.
        var loopSettings: LoopPool.Settings?
        var fetchSlots: [FetchSlots] = []
        var isBegun = false
        var running: Running?
        /// Sinks that take what a run left, once its lanes have ended.
        var draining: Task<EngineError?, Never>?
        /// Set when the run was over, for whoever asks afterwards.
        var last = RunProgress()
        /// What was asked for before the lanes stood.
        var earlyStop = false
        var earlyCancel = false
    }

    public let configuration: EngineConfiguration
    private let state = Mutex(State())
    private let bus = EventBus()

    /// An engine with that configuration.
    ///
    /// Errors: `EngineError.configuration` with every error. Raft and broker settings are errors here: they
    /// need a `NodeService`.
    public init(configuration: EngineConfiguration = EngineConfiguration()) throws(EngineError) {
        let errors = configuration.validate() + Self.clusterSettings(in: configuration)
        guard errors.isEmpty else { throw .configuration(errors) }
        self.configuration = configuration
    }

    // MARK: Before the run

    /// Adds a module, which is checked.
    ///
    /// Errors: `EngineError.module`; `alreadyRun` once the run began.
    public func register<M: Module>(_ module: M) throws(EngineError) {
        try register(ModuleParts(module))
    }

    /// Adds a module that a file declares.
    ///
    /// Errors: as above.
    public func register(_ module: DeclaredModule) throws(EngineError) { try register(module.parts) }

    private func register(_ module: ModuleParts) throws(EngineError) {
        let compiled: CompiledModule
        do {
            compiled = try CompiledModule(module)
        } catch {
            throw .module(error)
        }
        try change { state throws(EngineError) in
            guard !state.modules.contains(where: { $0.name == compiled.name }) else {
                throw .module(.duplicateName(compiled.name))
            }
            state.modules.append(compiled)
        }
    }

    /// Adds a spider as a module.
    ///
    /// Errors: as for a module.
    public func register<S: Spider>(_ spider: S) throws(EngineError) {
        try register(SpiderModule(spider: spider))
    }

    /// Adds a sink. `Engine+Sinks` has the public forms.
    func add(_ sink: (any Sink)?, routing body: (inout SinkRouting) throws(EngineError) -> Void)
        throws(EngineError)
    {
        try change { state throws(EngineError) in
            try body(&state.routing)
            if let sink { state.sinks.append(sink) }
        }
    }

    var routing: SinkRouting { state.withLock { $0.routing } }

    /// Adds a middleware, which sees the modules' requests, responses and items.
    ///
    /// - Parameter modules: By their names; nil: all.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func use(_ middleware: any Middleware, for modules: Set<String>? = nil) throws(EngineError) {
        try change { state in state.middleware.append((middleware, modules)) }
    }

    /// Serves requests from a response cache, and stores responses in it. `run(_:)` closes the cache unless
    /// other engines share it.
    ///
    /// Errors: as above.
    public func use(_ cache: ResponseCache, isShared: Bool = false) throws(EngineError) {
        try change { state in state.cache = (cache, isShared) }
    }

    /// Whether a module says that answers are to be kept for it.
    package var wantsCache: Bool {
        state.withLock { $0.modules.contains { ($0.responseCache ?? .never) != .never } }
    }

    /// Lets all fetches go through the proxies of a pool.
    ///
    /// Errors: as above.
    public func use(_ pool: ProxyPool) throws(EngineError) {
        try change { state in state.proxies = pool }
    }

    /// Lets a function fetch the requests whose `Request.downloader` has that name: through a browser, from
    /// another protocol. Per-host limits apply to it, but the address policy and proxies do not: register a
    /// `DownloaderType` for those.
    ///
    /// Errors: as above.
    public func use(_ answer: @escaping FunctionDownloader.Answer, named name: String) throws(EngineError) {
        try change { state in state.downloaders[name] = .function(answer) }
    }

    /// Adds the downloaders of `layers.registry`, with their keys from `[downloaders]`.
    ///
    /// Errors: as above.
    public func useDownloaders(of layers: ConfigurationLayers) throws(EngineError) {
        try use(layers.downloaders)
    }

    package func use(_ downloaders: [String: any NamedDownloader]) throws(EngineError) {
        try change { state in state.downloaders.merge(downloaders.mapValues { .registered($0) }) { $1 } }
    }

    /// Validates a task for the registered modules, as `run` would. Starts no thread and opens no store.
    ///
    /// Errors: `moduleStep` with the reason why a module cannot take the task.
    package func check(_ task: TaskInput) throws(EngineError) {
        for module in state.withLock({ $0.modules }) { _ = try module.starting(with: task) }
    }

    private func change(_ body: (inout State) throws(EngineError) -> Void) throws(EngineError) {
        try state.withLock { state throws(EngineError) in
            guard !state.isBegun else { throw .alreadyRun }
            try body(&state)
        }
    }

    // MARK: The run

    /// Crawls until nothing is left, a limit is reached, or the run is stopped.
    ///
    /// Errors: `EngineError`; the sinks are closed once the run has begun, so a start that fails leaves them
    /// as they were. Cancelling the calling task cancels the run,
    /// which then returns with the outcome `cancelled`.
    public func run(_ options: RunOptions = RunOptions()) async throws(EngineError) -> RunSummary {
        // Before there is a downloader, whose end would close the cache of the run that goes on.
        if state.withLock({ $0.isBegun }) { throw .alreadyRun }
        await Self.openClock()
        var fetch = configuration.download.fetch
        fetch.userAgent = configuration.download.effectiveUserAgent
        let loops = loopCount
        fetch.poolSize = poolSize(loops: loops)
        guard let pool = options.runtime?.loops else {
            return try await run(options) { () throws(FetchError) in try RingDownloader(fetch, loops: loops) }
        }
        let settings = LoopPool.Settings(
            fetch, loops: loops, parsers: Self.threads(configuration.node.parserThreads))
        return try await run(options) { () throws(FetchError) in
            let downloader = try pool.downloader(
                for: settings, isExclusive: options.needsOwnLoops, part: options.part, home: options.home)
            state.withLock { state in
                (state.sharedParsers, state.loopSettings) = (downloader.parsers, settings)
                state.fetchSlots = downloader.slots
            }
            return downloader
        }
    }

    /// Runs with the downloader that `make` returns, behind the response cache if there is one.
    private func run<D: Downloader>(
        _ options: RunOptions, _ make: () throws(FetchError) -> D
    ) async throws(EngineError) -> RunSummary {
        let downloader: D
        let userAgent = configuration.download.effectiveUserAgent
        do {
            downloader = try make()
        } catch {
            // Whoever listens would wait for ever.
            bus.close()
            throw .fetcher(error)
        }
        if let (cache, isShared) = state.withLock({ $0.cache }) {
            let caching = CachingDownloader(downloader, cache, userAgent: userAgent, isShared: isShared)
            return try await run(options, downloader: caching)
        }
        return try await run(options, downloader: downloader)
    }

    /// As `run(_:)`, with a custom downloader. The run shuts it down before it returns, or once a hanging
    /// module has released its response.
    ///
    /// Errors: as for `run(_:)`.
    public func run<D: Downloader>(
        _ options: RunOptions = RunOptions(), downloader: D
    ) async throws(EngineError) -> RunSummary {
        try await run(options, downloader: downloader, store: nil)
    }

    /// As `run(_:downloader:)`, in a store that is open; it is closed at the end. Nil: as configured.
    /// `freeBytes` says how much room the disk has.
    package func run(
        _ options: RunOptions, downloader: any Downloader, store: (any Store)?,
        freeBytes: @escaping @Sendable (String) -> UInt64? = DiskGuard.freeBytes(of:)
    ) async throws(EngineError) -> RunSummary {
        let (context, state, sinks) = try await open(options, downloader, store, freeBytes)
        defer { bus.close() }
        let leaseWatch = context.fence?.watch(sinks) { self.cancel() }
        defer { leaseWatch?.cancel() }
        let lanes = downloader.lanes.enumerated().map { CrawlLane($1, index: $0, context: context) }
        let startedAt = LoopInstant.now()
        bus.tell(.runBegan(context.run))
        watchWorkflows(lanes, context)
        let draining = drain(context)
        await start(lanes, context, state, startedAt, options.hostOrders)

        var end = await withTaskCancellationHandler {
            let timer = stopTimer(options)
            defer { timer?.cancel() }
            let deadlines = watchSuspensions(lanes, context)
            defer { deadlines.cancel() }
            return await context.coordinator.waitForEnd()
        } onCancel: {
            cancel()
        }

        context.coordinator.beforeCompletion(nil)
        // Workers that wait for a sink which takes nothing would never end.
        if end.isCancelled { Self.release(context.durable?.outbox, isShard: options.part != nil) }
        // Workers end first, since they use everything else; sinks only then, so that no item comes too late.
        guard let isHeld = await context.laneWatch.unlessStuck({ await Self.close(lanes) }) else {
            throw await leave(context, sinks)
        }
        context.laneWatch.stop()
        var failure = end.failure
        context.durable?.connect([])
        context.durable?.outbox.close()
        // What a cancelled run's sinks did not take is kept for the next start.
        if end.isCancelled { Self.cancel(draining, isShard: options.part != nil) }
        self.state.withLock { $0.draining = draining }
        let (sinkError, isLate) = await Self.end(
            draining, end, within: options.maxTimeMs.map { $0 - startedAt.milliseconds(to: .now()) })
        if let sinkError, !end.isCancelled, !isLate { failure = failure ?? sinkError }
        let unwritten = await close(sinks, lanes, context, end: isLate || sinkError != nil ? nil : end)
        if !isLate { failure = failure ?? unwritten }
        // The outbox still has the items that an expired lease held back.
        if context.fence?.isTripped == true, context.durable != nil, case .sink? = failure ?? sinkError {
            (end, failure) = (.cancelled, end.failure)
        }
        var progress = await Self.report(lanes, startedAt, context)
        var isRight = progress.ledger.isBalanced
        for lane in lanes where await !lane.isLedgerRight() { isRight = false }
        // Reports visit lanes and store, whose threads end now; who asks from here on gets this one.
        self.state.withLock { $0.last = progress }
        await self.state.withLock({ $0.running?.gate })?.close()
        await state?.close()
        if case .completed = end, options.runtime != nil, !isHeld { state?.board?.deleteFile() }
        if let notice = await downloader.notice() { progress.notices.insert(notice, at: 0) }
        await release(downloader, context, isHeld: isHeld)
        progress.inFlight = 0
        progress.nextMs = nil
        finish(progress)
        var summary = summary(end, context, progress)
        if isLate { summary.leaveItems() }
        await postProcess(context, &summary)
        await context.cache.close()
        bus.tell(.runEnded(summary))
        if let failure { throw failure }
        guard isRight else { throw .ledger(progress.ledger) }
        return summary
    }

    /// What a run needs before it begins. On an error the downloader is shut down.
    private func open(
        _ options: RunOptions, _ downloader: any Downloader, _ store: (any Store)?,
        _ freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) -> (RunContext, RunState?, [any Sink]) {
        let (modules, sinks): ([CompiledModule], [any Sink])
        let state: RunState?
        let cache = moduleCache(options)
        do throws(EngineError) {
            (modules, sinks) = try begin(options, cache)
            try checkRoutes(of: modules)
            state = try await openState(
                store ?? options.part?.store, modules, sinks, options, laneCount: downloader.lanes.count,
                freeBytes)
        } catch {
            if error != .alreadyRun { bus.close() }
            await downloader.shutdown()
            throw error
        }
        let context = context(options, modules, sinks, state, cache, laneCount: downloader.lanes.count)
        for (index, module) in modules.enumerated() {
            context.coordinator.addStartOrigins(module.trustedOrigins, module: index)
        }
        do throws(EngineError) {
            try DescriptorLimit.check()
            try context.rendering.check()
            try await preProcess(context)
        } catch {
            bus.close()
            await cache.close()
            await state?.close()
            await release(downloader, context, isHeld: false)
            throw error
        }
        return (context, state, sinks)
    }

    /// The events of the run, until it ends. Call it before the run to receive all of them.
    ///
    /// - Parameter limit: Events that may wait for the listener. The crawl waits for none: those beyond are
    ///   lost, and `CrawlEvent.lost` says how many. Nil: `event_bus.capacity`.
    public func events(buffering limit: Int? = nil) -> AsyncStream<CrawlEvent> {
        bus.listen(buffering: limit ?? configuration.eventBus.capacity)
    }

    /// Finishes the fetches in flight and starts no more; `run` then returns. The remaining URLs stay queued.
    public func stop() {
        stop(.asked)
    }

    /// Aborts the fetches in flight; `run` then returns.
    public func cancel() {
        let running = state.withLock { state in
            if state.running == nil { state.earlyCancel = true }
            return state.running
        }
        running?.coordinator.end(.cancelled)
        // A server that takes no items would hold up the end.
        state.withLock { $0.draining }?.cancel()
    }

    /// The run's progress, which is all zero before it starts. Complexity: one visit of each lane, O(hosts).
    public func progress() async -> RunProgress {
        let (running, last) = state.withLock { ($0.running, $0.last) }
        guard let running else { return last }
        return await running.gate.pass(running.report) ?? state.withLock { $0.last }
    }

    /// Lets `body` at the run's parts, which stay until it returns; nil while no run goes on.
    func withDesk<Value: Sendable>(_ body: (RunDesk) async -> Value) async -> Value? {
        guard let running = state.withLock({ $0.running }) else { return nil }
        return await running.gate.pass { await body(running.desk) }
    }

    /// For calls that may outlast the run.
    var currentDesk: RunDesk? { state.withLock { $0.running }?.desk }

    /// Why the run is paused; nil while it is not. Complexity: O(1).
    public var pause: IntakePause? { state.withLock { $0.running }?.intake?.pause }

    // MARK: Wiring

    func begin(_ options: RunOptions, _ cache: ModuleCache) throws(EngineError) -> (
        [CompiledModule], [any Sink]
    ) {
        try state.withLock { state throws(EngineError) in
            guard !state.isBegun else { throw .alreadyRun }
            guard !state.modules.isEmpty else { throw .noModules }
            state.isBegun = true
            let modules = try state.modules.map { module throws(EngineError) in
                let middleware = state.middleware.filter { $0.modules?.contains(module.name) ?? true }
                return options.paced(try module.starting(with: options.task), by: configuration.download)
                    .behind(middleware.map(\.0), cache)
            }
            return (modules, state.sinks)
        }
    }

    private func context(
        _ options: RunOptions, _ modules: [CompiledModule], _ sinks: [any Sink], _ state: RunState?,
        _ cache: ModuleCache, laneCount: Int
    ) -> RunContext {
        precondition(laneCount > 0, "a downloader needs a lane")
        var system = SystemRandomNumberGenerator()
        let errorPolicy = ErrorPolicy(
            requestMaxRetries: configuration.crawler.requestMaxRetries,
            overrides: configuration.policy.overrides)
        let (frontier, download) = (configuration.frontier, configuration.download)
        // A page counts once it is dealt with: what the last process had begun is begun again.
        let pagesMax = frontier.maxPages.map { max(0, $0 - (state?.fetched ?? 0)) }
        let coordinator = RunCoordinator(
            laneCount: laneCount, moduleCount: modules.count, pagesMax: options.part == nil ? pagesMax : nil,
            bytesMax: frontier.maxBytes.map { $0 - (state?.opening.counts.receivedBytes ?? 0) },
            seedIndexes: modules.map(\.scope.seedIndex))
        let (downloaders, proxies, parsers) = self.state.withLock {
            ($0.downloaders, $0.proxies, $0.sharedParsers)
        }
        let fetchRouter = FetchRouter(
            modules, downloaders: downloaders, proxies: proxies, timeoutMs: download.fetch.timeoutMs)
        let archive = RunArchive(sinks, configuration, isDurable: state != nil)
        let politeness = RunPoliteness(
            configuration, modules, options,
            robotsCache: archive == nil ? robotsCache(options, fetchRouter) : nil,
            restartedAt: state?.hostsLeftAt)
        let poolSize = poolSize(loops: options.part == nil ? laneCount : loopCount)
        let share = options.part?.share(loops: loopCount) ?? .whole
        let workersMax = share.of(min(poolSize, RunContext.workersLimit))
        let frontierLimits = frontierLimits(
            obeysRobots: modules.indices.contains(where: politeness.obeysRobots), workersMax: workersMax,
            poolSize: poolSize, share: share)
        let cookies =
            state.map(\.sessions) ?? SessionCookies.begun(modules, isDefault: download.enableSession)
        let itemSinks = RunArchive.others(sinks)
        let storage: RunStorage =
            state.map {
                .persistent($0.durableRun(itemSinks, routing, options.tracer, coordinator), $0.board)
            }
            ?? .inMemory(WorkflowKeeper())
        let marks = RunMarks(state?.opening.marks ?? []) { storage.putMeta($0, [1], host: "") }
        let sessions = RunSessions(modules, cookies: cookies, marks: marks)
        return RunContext(
            run: state?.opening.run ?? options.run ?? RunIdentifier(using: &system), modules: modules,
            steps: StepNumbering(modules, stored: state?.opening.modules), coordinator: coordinator,
            storage: storage,
            limits: RunLimits(
                configuration, laneCount: laneCount, workersMax: workersMax, frontier: frontierLimits,
                sharers: options.part?.node.sharers ?? 1),
            politeness: politeness,
            urlRules: urlRules(modules, sessions, state), sessions: sessions,
            fetchRouter: fetchRouter, rendering: RunRendering(download, modules, fetchRouter),
            fetchSlots: self.state.withLock { $0.fetchSlots },
            telemetry: RunTelemetry(
                events: bus, fieldWatch: FieldWatch(bus), selectorWatch: SelectorWatch(marks),
                isMetered: configuration.telemetry.metricsEnabled, tracer: options.tracer),
            answers: AnswerMachine(
                errors: ErrorPolicyMachine(errorPolicy, budget: RunContext.retryBudget),
                maxRedirects: download.maxRedirects),
            seed: options.seed ?? system.next(), fence: options.lease.map { RunFence($0, coordinator) },
            sinks: itemSinks, routing: routing, archive: archive,
            parserPool: parsers ?? ParserPool(threads: Self.threads(configuration.node.parserThreads)),
            cache: cache, errorWatch: ErrorWatch(configuration.crawler, modules),
            waitsForDecisions: options.waitsForDecisions, part: options.part,
            allowance: options.part == nil || pagesMax == nil
                ? nil : PageAllowance(used: state?.fetched ?? 0),
            crashWatch: state?.crashWatch,
            shardCalls: options.part.map { ShardCalls($0, modules.count, configuration.crawler) }
        )
    }

    /// The shared runtime's robots.txt cache, for requests that are sent the way this run sends them.
    private func robotsCache(_ options: RunOptions, _ router: FetchRouter) -> RobotsCache.Client? {
        guard let cache = options.runtime?.robots, let settings = state.withLock({ $0.loopSettings })
        else { return nil }
        let client = RobotsCache.Client(
            cache: cache, scope: .init(settings, proxyPool: router.proxies(of: nil)))
        options.part?.node.robots?.add(to: client)
        return client
    }

    /// Makes the lanes known to one another, then gives each module its start.
    private func start(
        _ lanes: [CrawlLane], _ context: RunContext, _ state: RunState?, _ startedAt: LoopInstant,
        _ orders: HostOrders?
    ) async {
        for lane in lanes { await lane.connect(lanes) }
        context.durable?.connect(lanes.map { lane in { lane.post(.frontier(.delivery($0))) } })
        let running = Running(
            coordinator: context.coordinator, startedAt: startedAt,
            stopLanes: { for lane in lanes { lane.requestStop() } },
            report: {
                await context.laneWatch.unlessStuck { await Self.report(lanes, startedAt, context) }
                    ?? RunProgress()
            }, desk: desk(lanes, context), intake: state?.intake)
        context.laneWatch.start(lanes.map(\.pulse), turnMs: context.limits.moduleTimeoutMs) {
            context.coordinator.end(.failed(.stuck(afterMs: context.limits.moduleTimeoutMs)))
        }
        state?.intake?.start { for lane in lanes { lane.resume() } }
        // All starts are outstanding before the first of them can be dealt with.
        context.coordinator.addOutstanding(state == nil ? context.modules.count : 1)
        let (stops, cancels) = self.state.withLock { state in
            state.running = running
            return (state.earlyStop, state.earlyCancel)
        }
        if cancels { return cancel() }
        if stops { return stop() }
        // Whoever changes one from now on tells the lanes too.
        if let orders = orders?.all, !orders.isEmpty { for lane in lanes { lane.post(.orders(orders)) } }
        if let state { return beginRestore(state, to: lanes, context) }
        for (index, module) in context.modules.enumerated() {
            // Posted: a module before it may have taken the lane's thread for good.
            let input = StepInput(
                moduleIndex: index, nodeIndex: module.start.node, value: module.start.input, depth: 0)
            lanes[index % lanes.count].post(.input(input))
        }
    }

    /// Ends a run whose lane a module has taken: whatever else there is would wait for that lane too. What a
    /// run keeps is safe; of another one the sinks get what they can take.
    private func leave(_ context: RunContext, _ sinks: [any Sink]) async -> EngineError {
        if context.durable != nil {
            Supervisor.startAgain(
                since: EngineError.stuck(afterMs: context.limits.moduleTimeoutMs).description)
        } else {
            _ = await TimeLimit.result(withinMs: 5_000) { await Self.close(sinks) }
        }
        finish(RunProgress())
        return .stuck(afterMs: context.limits.moduleTimeoutMs)
    }

    /// Ends the threads that fetch and parse. `isHeld`: a module does not give its response back, which holds
    /// its loop, and must not hold the run.
    private func release(_ downloader: any Downloader, _ context: RunContext, isHeld: Bool) async {
        let ownsParsers = state.withLock { $0.sharedParsers == nil }
        let ending = Task {
            await downloader.shutdown()
            if ownsParsers { context.parserPool.stop() }
        }
        if !isHeld { await ending.value }
    }

    private func finish(_ progress: RunProgress) {
        state.withLock { state in
            state.running = nil
            state.last = progress
        }
    }

    func stop(_ cause: RunCoordinator.StopCause) {
        let running = state.withLock { state in
            if state.running == nil { state.earlyStop = true }
            return state.running
        }
        guard let running else { return }
        // Asked for again, it is passed on again: the first call may have come before all lanes stood.
        _ = running.coordinator.noteStop(cause)
        running.stopLanes()
    }

    private func stopTimer(_ options: RunOptions) -> Task<Void, Never>? {
        guard let maxTimeMs = options.maxTimeMs else { return nil }
        return Task {
            do {
                try await Task.sleep(for: .milliseconds(maxTimeMs))
            } catch {
                // Cancelled: the run ended before its time.
                return
            }
            self.stop(.maxTime)
        }
    }

    /// Sleeping takes a descriptor once a process, and without one a sleep never ends: it is taken before
    /// connections may use them all up.
    private static func openClock() async {
        // Cancelled, the run does not sleep either.
        try? await Task.sleep(for: .nanoseconds(1))
    }

    /// A number of threads, 0 standing for one a core.
    private static func threads(_ configured: Int) -> Int {
        configured > 0 ? configured : max(1, ProcessorCount.available)
    }
}

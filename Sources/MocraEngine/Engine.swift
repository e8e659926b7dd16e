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
    private struct State {
        var parts = RunPlan.Parts()
        var isBegun = false
        var run: Run?
        /// The progress of a run that is closing or has ended.
        var last = RunProgress()
        /// Set by a `stop` or `cancel` that came before the run was attached.
        var earlyStop = false
        var earlyCancel = false
        var isCancelPermanent = false
    }

    public let configuration: EngineConfiguration
    private let state = Mutex(State())
    private let bus = EventBus()

    /// Creates an engine.
    ///
    /// Errors: `EngineError.configuration` with every error. Raft and broker settings are errors here: they
    /// need a `NodeService`.
    public init(configuration: EngineConfiguration = EngineConfiguration()) throws(EngineError) {
        let errors = configuration.validate() + Self.clusterSettings(in: configuration)
        guard errors.isEmpty else { throw .configuration(errors) }
        self.configuration = configuration
    }

    /// For a configuration that is known to be valid, and has no cluster settings.
    package init(validated configuration: EngineConfiguration) { self.configuration = configuration }

    // MARK: Before the run

    /// Validates a module and adds it.
    ///
    /// Errors: `EngineError.module`; `alreadyRun` once the run began.
    public func register<M: Module>(_ module: M) throws(EngineError) {
        try register(ModuleParts(module))
    }

    /// As `register`, for a module whose `preProcess` and `postProcess` do nothing. Calling each within its
    /// time limit takes two tasks and a timer.
    package func register(withoutHooks module: some Module) throws(EngineError) {
        var parts = ModuleParts(module)
        parts.preProcess = nil
        parts.postProcess = nil
        try register(parts)
    }

    /// Validates a module that was declared in a file, and adds it.
    ///
    /// Errors: `EngineError.module`; `alreadyRun` once the run began.
    public func register(_ module: DeclaredModule) throws(EngineError) { try register(module.parts) }

    private func register(_ module: ModuleParts) throws(EngineError) {
        let compiled: CompiledModule
        do {
            compiled = try CompiledModule(module)
        } catch {
            throw .module(error)
        }
        try change { state throws(EngineError) in
            guard !state.parts.modules.contains(where: { $0.name == compiled.name }) else {
                throw .module(.duplicateName(compiled.name))
            }
            state.parts.modules.append(compiled)
        }
    }

    /// Adds a spider as a module.
    ///
    /// Errors: `EngineError.module`; `alreadyRun` once the run began.
    public func register<S: Spider>(_ spider: S) throws(EngineError) {
        try register(SpiderModule(spider: spider))
    }

    /// Adds a sink. `Engine+Sinks` has the public forms.
    func add(_ sink: (any Sink)?, routing body: (inout SinkRouting) throws(EngineError) -> Void)
        throws(EngineError)
    {
        try change { state throws(EngineError) in
            try body(&state.parts.routing)
            if let sink { state.parts.sinks.append(sink) }
        }
    }

    /// The pipe from which a registered list reads its inputs.
    package var pipedInputs: PipedInputs? {
        state.withLock { $0.parts.modules.first?.taskRules.streamedSeeds?.pipe }
    }

    var routing: SinkRouting { state.withLock { $0.parts.routing } }

    /// Adds a middleware, which sees the modules' requests, responses and items.
    ///
    /// - Parameter modules: The names of the modules that it applies to. Nil for all.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func use(_ middleware: any Middleware, for modules: Set<String>? = nil) throws(EngineError) {
        try change { state in state.parts.middleware.append((middleware, modules)) }
    }

    /// Serves requests from a response cache, and stores responses in it. `run(_:)` closes the cache unless
    /// other engines share it.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func use(_ cache: ResponseCache, isShared: Bool = false) throws(EngineError) {
        try change { state in state.parts.responseCache = (cache, isShared) }
    }

    /// Makes a new run begin with the rows of a stopped crawl.
    package func use(_ crawl: MovedCrawl) throws(EngineError) { try change { $0.parts.movedCrawl = crawl } }

    /// Whether any module asks for the response cache.
    package var wantsCache: Bool {
        state.withLock { $0.parts.modules.contains { ($0.responseCache ?? .never) != .never } }
    }

    /// Sends fetches through the proxies of a pool.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func use(_ pool: ProxyPool) throws(EngineError) {
        try change { state in state.parts.proxies = pool }
    }

    /// Registers a function that fetches the requests whose `Request.downloader` is `name`, for example over
    /// another protocol. Per-host limits apply to it, but the address policy and proxies do not: register a
    /// `DownloaderType` for those.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func use(_ answer: @escaping FunctionDownloader.Answer, named name: String) throws(EngineError) {
        try change { state in state.parts.downloaders[name] = .function(answer) }
    }

    /// Adds the downloaders of `layers.registry`, with their keys from `[downloaders]`.
    ///
    /// Errors: `alreadyRun` once the run began.
    public func useDownloaders(of layers: ConfigurationLayers) throws(EngineError) {
        try use(layers.downloaders)
    }

    package func use(_ downloaders: [String: any NamedDownloader]) throws(EngineError) {
        try change { state in state.parts.downloaders.merge(downloaders.mapValues { .registered($0) }) { $1 }
        }
    }

    /// Validates a task for the registered modules, as `run` would. Starts no thread and opens no store.
    ///
    /// Errors: `moduleStep` with the reason why a module cannot take the task.
    package func check(_ task: TaskInput) throws(EngineError) {
        for module in state.withLock({ $0.parts.modules }) { _ = try module.starting(with: task) }
    }

    /// Makes the registered modules start with a task, in place of `RunOptions.task`.
    ///
    /// Errors: as for `check`; `alreadyRun` once the run began.
    package func apply(_ task: TaskInput?) throws(EngineError) {
        try change { state throws(EngineError) in
            state.parts.modules = try state.parts.modules.map { module throws(EngineError) in
                try module.starting(with: task)
            }
        }
    }

    /// An engine that shares everything that is registered with this one, for one shard of a run.
    package func copy() -> Engine {
        let (copy, parts) = (Engine(validated: configuration), state.withLock { $0.parts })
        copy.state.withLock { $0.parts = parts }
        return copy
    }

    private func change(_ body: (inout State) throws(EngineError) -> Void) throws(EngineError) {
        try state.withLock { state throws(EngineError) in
            guard !state.isBegun else { throw .alreadyRun }
            try body(&state)
        }
    }

    // MARK: The run

    /// Crawls until no work is left, a limit is reached, or the run is stopped. Cancelling the calling task
    /// cancels the run, which then returns with the outcome `cancelled`.
    ///
    /// Errors: `EngineError`. A run that has begun closes its sinks; a failed start leaves them untouched.
    public func run(_ options: RunOptions = RunOptions()) async throws(EngineError) -> RunSummary {
        try await start(options)
        return try await finish()
    }

    /// The first half of `run`. Call `finish` unless it throws.
    @concurrent package func start(_ options: RunOptions) async throws(EngineError) {
        // Checked before a downloader is made: shutting that down would close the active run's cache.
        if state.withLock({ $0.isBegun }) { throw .alreadyRun }
        guard let runtime = options.runtime else {
            // With a runtime, its owner has already opened the clock.
            await Self.openClock()
            return try await start(options, cached(try startOwnLoops()), nil, DiskGuard.freeBytes(of:))
        }
        let plan = try begin(options)
        let loops = try borrowLoops(of: runtime, plan, options)
        try await start(plan, options, cached(loops), loops: loops, nil, runtime.freeBytes)
    }

    /// Waits until the run has ended, so that `finish` only has to close it. A task that waits here uses a
    /// tenth of the memory of one that waits in `finish`.
    package func waitForEnd() async { _ = await currentRun?.waitForEnd() }

    /// The second half of `run`.
    @concurrent package func finish() async throws(EngineError) -> RunSummary {
        guard let run = currentRun else { preconditionFailure("an engine is finished once, after its start") }
        defer { bus.close() }
        return try await run.finish { progress, isFinal in
            state.withLock { ($0.last, $0.run) = (progress, isFinal ? nil : run) }
        }
    }

    @inline(never) private func startOwnLoops() throws(EngineError) -> RingDownloader {
        let count = configuration.resources.loops
        let sinks: [any Sink] = state.withLock { $0.parts.sinks }
        let fetch = configuration.fetchSettings(loops: count, sinks: sinks)
        return try start { () throws(FetchError) in try RingDownloader(fetch, loops: count) }
    }

    @inline(never) private func borrowLoops(of runtime: CrawlRuntime, _ plan: RunPlan, _ options: RunOptions)
        throws(EngineError) -> PooledDownloader
    {
        let count = configuration.resources.loops
        let settings = LoopPool.Settings(
            configuration.fetchSettings(loops: count), loops: count, parsers: configuration.resources.parsers)
        return try start { () throws(FetchError) in
            try runtime.loops.downloader(
                for: settings, isExclusive: options.needsOwnLoops, part: options.part,
                home: options.home?.host ?? plan.soleHost)
        }
    }

    private func start<D: Downloader>(_ make: () throws(FetchError) -> D) throws(EngineError) -> D {
        do {
            return try make()
        } catch {
            // Without a run to close the bus, its listeners would wait forever.
            bus.close()
            throw .fetcher(error)
        }
    }

    /// Wraps the downloader in the response cache, if there is one.
    private func cached(_ downloader: some Downloader) -> any Downloader {
        guard let (cache, isShared) = state.withLock({ $0.parts.responseCache }) else { return downloader }
        let userAgent = configuration.download.effectiveUserAgent
        return CachingDownloader(downloader, cache, userAgent: userAgent, isShared: isShared)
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

    /// As `run(_:downloader:)`, with an open store that the run closes. A nil `store` opens the configured
    /// one. `freeBytes` returns the free disk space at a path.
    package func run(
        _ options: RunOptions, downloader: any Downloader, store: (any Store)?,
        freeBytes: @escaping @Sendable (String) -> UInt64? = DiskGuard.freeBytes(of:)
    ) async throws(EngineError) -> RunSummary {
        try await start(options, downloader, store, freeBytes)
        return try await finish()
    }

    @concurrent private func start(
        _ options: RunOptions, _ downloader: any Downloader, _ store: (any Store)?,
        _ freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) {
        let plan: RunPlan
        do throws(EngineError) {
            plan = try begin(options)
        } catch {
            await downloader.shutdown()
            throw error
        }
        try await start(plan, options, downloader, loops: nil, store, freeBytes)
    }

    private func begin(_ options: RunOptions) throws(EngineError) -> RunPlan {
        do throws(EngineError) {
            return try makePlan(options)
        } catch {
            if error != .alreadyRun { bus.close() }
            throw error
        }
    }

    private func start(
        _ plan: RunPlan, _ options: RunOptions, _ downloader: any Downloader, loops: PooledDownloader?,
        _ store: (any Store)?, _ freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) {
        do throws(EngineError) {
            let run = try await Run(
                plan, options, downloader: downloader, loops: loops, store: store, events: bus,
                features: EngineFeatures(), freeBytes: freeBytes)
            run.start { attach(run) }
        } catch {
            bus.close()
            throw error
        }
    }

    /// The events of the run, until it ends. Call it before the run to receive all of them.
    ///
    /// - Parameter limit: The number of events buffered for this listener; nil uses `event_bus.capacity`. The
    ///   crawl never waits for a listener: further events are dropped and counted in `CrawlEvent.lost`.
    public func events(buffering limit: Int? = nil) -> AsyncStream<CrawlEvent> {
        bus.listen(buffering: limit ?? configuration.eventBus.capacity)
    }

    /// Finishes the fetches in flight and starts no more; `run` then returns. The remaining URLs stay queued.
    public func stop() {
        state.withLock { state in
            if state.run == nil { state.earlyStop = true }
            return state.run
        }?.stop(.asked)
    }

    /// Aborts the fetches in flight; `run` then returns.
    public func cancel() {
        state.withLock { state in
            if state.run == nil { state.earlyCancel = true }
            return state.run
        }?.cancel()
    }

    /// As `cancel`, for a run that will never resume. The sinks get a little time, and the summary counts
    /// the items that they have not taken.
    package func cancelPermanently() {
        state.withLock { state in
            state.isCancelPermanent = true
            return state.run
        }?.cancelPermanently()
    }

    /// The run's progress, which is all zero before it starts. Complexity: one visit of each lane, O(hosts).
    public func progress() async -> RunProgress {
        if let run = currentRun, let progress = await run.gate.pass(run.progress) { return progress }
        return state.withLock { $0.last }
    }

    var currentRun: Run? { state.withLock { $0.run } }

    /// Why the run is paused; nil while it is not. Complexity: O(1).
    public var pause: IntakePause? { currentRun?.context.durable?.intake?.pause }

    /// Tells each module how a sharded run ended, in place of `run`. Returns the failures.
    ///
    /// - Parameter preparation: The node's. Without a shard of the run, it prepares the modules first.
    package func postProcess(
        _ summary: RunSummary, _ options: RunOptions, after preparation: RunPreparation
    ) async throws(EngineError) -> [RunNotice] {
        try await makePlan(options).postProcess(summary, after: preparation)
    }

    /// Builds the run's plan from the registered parts. Later registrations throw `alreadyRun`.
    private func makePlan(_ options: RunOptions) throws(EngineError) -> RunPlan {
        let parts = try state.withLock { state throws(EngineError) in
            guard !state.isBegun else { throw .alreadyRun }
            guard !state.parts.modules.isEmpty else { throw .noModules }
            state.isBegun = true
            return state.parts
        }
        return try RunPlan(parts, configuration, options)
    }

    /// Stores the run so that `stop`, `cancel` and `progress` can reach it, and applies an earlier stop or
    /// cancel. Returns whether the run should load its seeds and stored work.
    private func attach(_ run: Run) -> Bool {
        let (stops, cancels, isPermanent) = state.withLock { state in
            state.run = run
            return (state.earlyStop, state.earlyCancel, state.isCancelPermanent)
        }
        if isPermanent {
            // The stored items are still loaded for the sinks, but the lanes start nothing.
            run.stop(.asked)
            run.cancelPermanently()
            return true
        }
        if cancels { run.cancel() } else if stops { run.stop(.asked) }
        return !stops && !cancels
    }

    /// The first sleep of a process opens a descriptor, and never ends if none is left. This opens it before
    /// connections can use them all.
    private static func openClock() async {
        // The sleep throws only on cancellation, and a cancelled run needs no clock.
        try? await Task.sleep(for: .nanoseconds(1))
    }
}

package import MocraFastPath

/// What a run is made of: its configuration, its modules, and where their requests and items go. It never
/// changes.
package final class RunPlan: Sendable {
    /// What an engine collects before its run.
    package struct Parts: Sendable {
        package var modules: [CompiledModule] = []
        package var sinks: [any Sink] = []
        package var routing = SinkRouting()
        /// Each middleware and the modules that it applies to; nil for all modules.
        package var middleware: [(any Middleware, modules: Set<String>?)] = []
        package var responseCache: (cache: ResponseCache, isShared: Bool)?
        package var proxies: ProxyPool?
        package var downloaders: [String: FetchRouter.Route] = [:]
        package var movedCrawl: MovedCrawl?

        package init() {}
    }

    package let configuration: EngineConfiguration
    /// The modules, with the run's task, their rate limits and their middleware applied.
    let modules: [CompiledModule]
    package let sinks: [any Sink]
    /// The members of `sinks` that take items. The others take raw responses.
    package let itemSinks: [any Sink]
    /// Whether a sink takes raw responses, so that every body and robots.txt must be fetched whole.
    package let recordsResponses: Bool
    let routing: SinkRouting
    package let fetchRouter: FetchRouter
    /// The modules' `context.cache`. A local one persists if the run does.
    package let cache: ModuleCache
    let blockLists: BlockLists?
    private let blockListsVersion: Int?
    package let filter: URLFilter
    /// The stopped crawl that the run continues.
    package let movedCrawl: MovedCrawl?
    let movedOverrides: MovedOverrides?
    package let isStanding: Bool
    package let hasTimeLimit: Bool

    /// Errors: `moduleStep` if a module cannot take the task; `sink` if one names an unknown sink.
    package init(_ parts: Parts, _ configuration: EngineConfiguration, _ options: RunOptions)
        throws(EngineError)
    {
        let configuration = options.standing == nil ? configuration : configuration.withoutBudgets
        let directory = configuration.node.dataDirectory + "/" + SharedCache.directoryName
        let cache = ModuleCache(
            options.cache, configuration.cache,
            directory: configuration.channel.backend == .rocksdb ? directory : nil)
        modules = try parts.modules.map { module throws(EngineError) in
            let middleware = parts.middleware.filter { $0.modules?.contains(module.name) ?? true }
            let started =
                try options.standing == nil ? module.starting(with: options.task) : module.standing()
            return options.lifeCycle.paced(started, by: configuration.download).behind(
                middleware.map(\.0), cache)
        }
        self.configuration = configuration
        self.cache = cache
        sinks = parts.sinks
        routing = parts.routing
        movedCrawl = parts.movedCrawl
        movedOverrides = parts.movedCrawl.flatMap { MovedOverrides($0, options.part?.shards) }
        isStanding = options.standing != nil
        hasTimeLimit = options.maxTimeMs != nil
        do throws(BlockList.Failure) {
            blockLists = try BlockLists.open(configuration.frontier.blockLists)
        } catch {
            throw .listRefused("frontier.block_lists: \(error)")
        }
        blockListsVersion = blockLists?.version
        do throws(BlockList.Failure) {
            filter = try URLFilter(configuration.frontier)
        } catch {
            throw .listRefused("URL patterns: \(error)")
        }
        itemSinks = parts.sinks.filter { !($0 is any ArchiveSink) }
        recordsResponses = parts.sinks.contains { $0 is any ResponseSink }
        fetchRouter = FetchRouter(
            modules, downloaders: parts.downloaders, proxies: parts.proxies,
            timeoutMs: configuration.download.fetch.timeoutMs)
    }

    /// Whether the block lists are as the run found them.
    package var hasCurrentBlockLists: Bool {
        blockLists?.hasChangedFile != true && blockLists?.version == blockListsVersion
    }

    /// The only host that the modules' scopes name. Further lanes would have nothing to do for such a run.
    package var soleHost: Substring? {
        guard !configuration.frontier.takesOneHop else { return nil }
        var sole: Substring?
        for module in modules {
            let hosts = module.scope.listedHosts
            guard hosts.count == 1, sole ?? hosts[0] == hosts[0], module.scope.seedIndex == nil,
                !module.scope.allows("any." + hosts[0]),
                module.nodes.allSatisfy({ $0.rules?.reach ?? .scope == .scope })
            else { return nil }
            sole = hosts[0]
        }
        return sole
    }

    func checkRoutes() throws(EngineError) {
        do throws(SinkError) {
            for module in modules { try routing.check(module) }
        } catch {
            throw .sink(error)
        }
    }

    func hooks(run: RunIdentifier, isResumed: Bool) -> ModuleHooks {
        ModuleHooks(
            modules: modules, run: run, isResumed: isResumed, cache: cache,
            timeoutMs: configuration.crawler.moduleTurnMs)
    }

    /// Tells each module how a sharded run ended. Returns the failures.
    ///
    /// - Parameter preparation: Calls `preProcess` first if this node has had no shard of the run.
    package func postProcess(_ summary: RunSummary, after preparation: RunPreparation)
        async throws(EngineError)
        -> [RunNotice]
    {
        let hooks = hooks(run: summary.run, isResumed: true)
        if let error = await preparation.preProcess(hooks) { throw error }
        return await hooks.postProcess(summary)
    }
}

extension EngineConfiguration {
    /// The settings of the fetch client on each of `loops` loops.
    ///
    /// - Parameter sinks: Those of the only run on these loops. Nil if runs share them.
    package func fetchSettings(loops: Int, sinks: [any Sink]? = nil) -> FetchConfiguration {
        var fetch = download.fetch
        let plan = resources(loops: loops)
        fetch.userAgent = download.effectiveUserAgent
        fetch.poolSize = plan.connectionsPerLoop
        var bodyBytes: Int = plan.bodyBytes
        if let sinks {
            let writesLines: Bool = sinks.allSatisfy { $0 is JSONLinesSink || $0 is CSVSink }
            bodyBytes = plan.bodyBytes(hasStore: channel.backend == .rocksdb, buffersOutput: !writesLines)
        }
        var window = fetch.window ?? FetchWindow(bodyBytesMax: bodyBytes)
        window.maxBytesPerS = download.maxBandwidthBytesPerS ?? window.maxBytesPerS
        fetch.window = window
        return fetch
    }
}

import Logging
import MocraEngine
import MocraFastPath
import Synchronization

/// Builds the engine, options and sinks of a run from the node's setup.
///
/// Isolation: any thread.
final class EngineFactory: Sendable {
    /// One version of the setup, with what is derived from it.
    fileprivate final class Version: Sendable, Equatable {
        let setup: NodeSetup
        let modules: [String: NodeModule]
        /// One pool for all runs, so that they share what is known about each proxy. Nil until its first use.
        let proxies = Mutex<ProxyPool??>(nil)
        /// By module, an engine that never runs. It validates tasks, so that a module is not compiled again
        /// for each one.
        let checkers = Mutex<[String: Engine]>([:])
        /// The latest configurations that were found valid. Comparing one is much cheaper than validating it.
        private let valid: Mutex<[EngineConfiguration]> = Mutex([])

        init(_ setup: NodeSetup) { (self.setup, modules) = (setup, setup.modulesByName) }

        func validate(_ configuration: EngineConfiguration) throws(EngineError) {
            guard !valid.withLock({ $0 }).contains(configuration) else { return }
            _ = try Engine(configuration: configuration)
            valid.withLock { $0 = [configuration] + $0.prefix(7) }
        }

        static func == (left: Version, right: Version) -> Bool { left === right }
    }

    /// Changes whenever a run would get another engine.
    struct Revision: Sendable, Equatable {
        fileprivate let version: Version
        fileprivate let settings: [String]
        fileprivate let middleware: [String: NodeSettings.Entry]
    }

    /// The longest politeness delay that can carry over from an earlier process. Runs that ended longer ago
    /// do not count as a restart.
    private static let owedMsMax: Int64 = 3_600_000

    let cache: NodeCache
    /// The operators' host overrides, for all runs.
    let orders: HostOrders
    let settings: NodeSettings
    /// Whether a queued standing run lacks only a slot.
    let isSlotWanted: Atomic<Bool> = Atomic(false)
    /// The running standing runs whose tasks an operator has cancelled.
    let cancellingRuns: Mutex<Set<String>> = Mutex([])
    /// By name.
    let middleware: [String: any Middleware]
    let sharedCache: SharedCache
    /// Nil unless runs are traced.
    let tracer: RunTracer?
    private let current: Mutex<Version>
    private let files: NodeFiles
    private let runtime: CrawlRuntime
    private let pulse: NodePulse
    private let log: Logger
    private let isInCluster: Bool
    private let hosts: SharedHosts
    private let paces = ModulePaces()

    /// - Parameter records: The runs that an earlier process left.
    init(
        _ setup: NodeSetup, _ files: NodeFiles, _ runtime: CrawlRuntime, _ pulse: NodePulse, _ log: Logger,
        middleware: [String: any Middleware], tracer: RunTracer?, sharedCache: SharedCache, isInCluster: Bool,
        after records: [RunRecord]
    ) throws(NodeError) {
        current = Mutex(Version(setup))
        self.files = files
        self.runtime = runtime
        self.pulse = pulse
        self.log = log
        self.middleware = middleware
        self.tracer = tracer
        self.sharedCache = sharedCache
        self.isInCluster = isInCluster
        cache = NodeCache(files, log)
        orders = HostOrders(try files.orders())
        settings = try NodeSettings(files)
        let moment = WallClockInstant(milliseconds: WallClockInstant.now().milliseconds - Self.owedMsMax)
        let isRecent = records.contains { $0.starts > 0 && ($0.endedAt ?? "~") > moment.description }
        hosts = SharedHosts(isRestart: isRecent || isInCluster)
    }

    var setup: NodeSetup { current.withLock { $0 }.setup }
    var modulesByName: [String: NodeModule] { current.withLock { $0 }.modules }

    /// Runs that start or resume from now on use this setup. Proxy passwords are read again.
    func replace(_ setup: NodeSetup) {
        let version = Version(setup)
        current.withLock { $0 = version }
    }

    func revision(for record: RunRecord) -> Revision {
        let version = current.withLock { $0 }
        return Revision(
            version: version, settings: settings.resolve(version.setup.configuration, .init(record)).entries,
            middleware: settings.all(.middlewares))
    }

    /// Refuses a task that its modules cannot take. A module that only other nodes have is checked there.
    func checkTask(of record: RunRecord) throws(NodeError) {
        let version = current.withLock { $0 }
        let modules = record.modules.compactMap { version.modules[$0] }
        for module in modules where record.scrapeJob == nil && record.job == nil {
            guard let routes = module.ownRoutes else { continue }
            throw .state("the runs of module \(module.name) start through \(routes)")
        }
        guard let task = record.task else { return }
        do throws(EngineError) {
            for module in modules {
                var engine = version.checkers.withLock { $0[module.name] }
                if engine == nil {
                    let new = Engine(validated: version.setup.configuration.withoutClusterSettings)
                    try module.register(new)
                    version.checkers.withLock { $0[module.name] = new }
                    engine = new
                }
                try engine?.check(task)
            }
        } catch {
            throw .state("\(error)")
        }
    }

    /// Whether the run has code of the node's author, which may have hooks, and could crash the process.
    func hasCode(_ record: RunRecord) -> Bool {
        let modules = modulesByName
        return !middleware.isEmpty || record.modules.contains { modules[$0]?.isDeclared != true }
    }

    /// The options for a run's engine. They have no lease, which the caller sets in a cluster.
    func options(for record: RunRecord) -> RunOptions {
        var options = RunOptions()
        options.runtime = runtime
        let modules = modulesByName
        options.hasCode = hasCode(record)
        options.needsOwnLoops =
            !middleware.isEmpty
            || record.modules.contains { modules[$0].map { !$0.isDeclared && !$0.sharesLoops } ?? true }
        options.sharedHosts = hosts
        // A job's `delay` comes from its caller, so it must not slow other runs down.
        if record.scrapeJob != nil || record.job != nil {
            options.sharedDelayMs = nodeConfiguration(of: record).politeness.delayMs
        }
        let limitMs: Int? = job(of: record)?.settings.maxTimeMs
        if record.shards == nil, let limitMs { options.maxTimeMs = max(0, limitMs - (record.usedMs ?? 0)) }
        options.seedRevision = record.job?.seedRevision
        options.paces = paces
        options.onUploadTrouble = { [log, pulse, id = record.id] in
            pulse.sink(NodePulse.savedFiles, of: id, error: $0)
            log.warning("run \(id): \($0 ?? "uploads have resumed")")
        }
        options.cache = sharedCache.scoped(to: record.account, limits: setup.configuration.limits.accounts)
        options.task = record.task
        if record.isStream == true {
            let account = setup.configuration.limits.accounts.first { $0.matches(record.account) }
            options.standing = StandingRun(idleMs: NodeStreams.idleMs, pagesMax: account?.pagesMax)
            options.standing?.isSlotWanted = { [weak self] in
                self?.isSlotWanted.load(ordering: .relaxed) ?? false
            }
            options.standing?.isCancelling = { [weak self, id = record.id] in
                self?.cancellingRuns.withLock { $0.contains(id) } ?? false
            }
        }
        options.history = HistoryOptions(record, limitMs: limitMs)
        options.dataRoot = files.path
        options.hostOrders = orders
        options.trace = record.traceparent.flatMap { TraceContext(parent: $0) }
        options.tracer = tracer?.stages(of: record)
        options.settingsVersions = settings.resolve(setup.configuration, .init(record)).versions
        options.run = record.identifier
        return options
    }

    /// Counts the dead letters in the store of a run that has no engine.
    @concurrent func deadLetterCount(of id: String) async -> Int {
        do throws(StoreError) {
            let store = try RunDirectory(files.directory(of: id)).openForReading(in: runtime.store)
            defer { store.close() }
            return try DeadLetterStore(store).counts().values.reduce(0, +)
        } catch {
            // A run that never began has no rows.
            return 0
        }
    }

    /// The record of a run that an earlier process left. If that was killed, only the run's rows say how far
    /// it has come.
    func recounted(_ record: RunRecord) -> RunRecord {
        // A store that cannot be read is reported when the run resumes.
        guard record.state == .running,
            let run = try? StoredRun(reading: files.directory(of: record.id), in: runtime.store)
        else { return record }
        var record = record
        record.figures = RunFigures(run.progress).following(record.figures)
        return record
    }

    /// Nil unless the run has a job of `mocra crawl`.
    func job(of record: RunRecord) -> NodeJob? {
        record.job == nil ? nil : NodeJob(record, setup, nodeConfiguration(of: record), files)
    }

    /// The sinks that the run may write to. A job whose outputs are no longer allowed has none.
    func sinks(of record: RunRecord) -> [(name: String, sink: ConfiguredSink)] {
        guard let job = job(of: record) else { return setup.usedSinks }
        // Opening the sinks reports the error.
        return (try? job.outputs().sinks) ?? []
    }

    /// The settings that the run has.
    func configuration(of record: RunRecord) -> EngineConfiguration {
        job(of: record)?.settings.0 ?? nodeConfiguration(of: record)
    }

    /// The node's settings with those for the run's account, platform and modules.
    func nodeConfiguration(of record: RunRecord) -> EngineConfiguration {
        let setup = setup
        var configuration = settings.resolve(setup.configuration, .init(record)).configuration
        let account = setup.configuration.limits.accounts.first { $0.matches(record.account) }
        if let most = account?.pagesMax {
            configuration.frontier.maxPages = min(most, configuration.frontier.maxPages ?? .max)
        }
        if let most = account?.retainedBytesMax {
            configuration.frontier.maxBytes = min(most, configuration.frontier.maxBytes ?? .max)
        }
        return configuration
    }

    /// - Parameters:
    ///   - sinks: Nil opens the run's own.
    ///   - scrape: The module of a scrape or a map, which runs in memory.
    func engine(for record: RunRecord, sinks: [any Sink]? = nil, scrape: ScrapeModule? = nil) throws -> Engine
    {
        let version = current.withLock { $0 }
        let setup = version.setup
        if let reason = setup.regions?.refusal(of: record.account) { throw NodeError.configuration(reason) }
        var configuration = configuration(of: record).withoutClusterSettings
        // As in a crawl, the environment's proxy applies unless the configuration has one.
        if setup.proxy == nil { configuration.download.fetch.proxy = try FetchProxy.fromEnvironment() }
        configuration.channel.backend = .rocksdb
        let directory = files.directory(of: record.id)
        var scrape = try scrape ?? record.scrapeJob?.module(in: directory)
        scrape?.restrict(&configuration)
        // The node has validated its own configuration, but not what settings and scrapes make of it.
        let job = job(of: record)
        let isChanged =
            scrape != nil || job != nil
            || !settings.resolve(setup.configuration, .init(record)).entries.isEmpty
        if isChanged { try version.validate(configuration) }
        configuration.node.dataDirectory = directory
        let engine = Engine(validated: configuration)
        for name in record.modules {
            guard let module = version.modules[name] else {
                throw NodeError.noModule(name, nearest: nil)
            }
            if let scrape {
                try scrape.register(with: engine)
            } else if let job {
                try job.register(with: engine)
            } else {
                try module.register(engine)
            }
        }
        try use(middleware, in: engine)
        if let most = setup.configuration.limits.accounts.first(where: { $0.matches(record.account) })?
            .itemBytesMax
        {
            try engine.use(ItemSizeLimit(bytesMax: most))
        }
        try engine.use(setup.downloaders)
        let pool = try version.proxies.withLock { known in
            let pool = try known ?? setup.proxy?.pool()
            known = .some(pool)
            return pool
        }
        if let pool { try engine.use(pool) }
        if engine.wantsCache, let cache = cache.open() {
            try engine.use(cache.scoped(to: record.account), isShared: true)
        }
        try engine.allowIdleSinks(zip(setup.sinks.names, setup.sinks).filter { !$1.isEnabled }.map(\.0))
        if let sinks {
            // The given sinks carry their configured names, except that a WARC sink is named by its path. Its
            // configured name is therefore allowed to have no sink.
            try engine.allowIdleSinks(setup.usedSinks.filter { $0.sink.format == "warc" }.map(\.name))
            for sink in sinks { try engine.add(sink, named: sink.name) }
        } else {
            let isBegun =
                record.starts > 1
                && StoredRun.hasBegunOutput(configuration.node.dataDirectory, in: runtime.store)
            for (name, sink) in try openSinks(of: record, configuration, appending: isBegun) {
                try engine.add(sink, named: name)
            }
        }
        return engine
    }

    private func use(_ all: [String: any Middleware], in engine: Engine) throws(EngineError) {
        let entries = settings.all(.middlewares)
        for (name, middleware) in all.sorted(by: { $0.key < $1.key }) where entries[name]?.enabled ?? true {
            let entry = entries[name]
            try engine.use(
                entry?.weight.map { PlacedMiddleware(base: middleware, weight: $0) } ?? middleware,
                for: entry?.modules.map { Set($0) })
        }
    }

    /// Opens the sinks that the run's modules use.
    func openSinks(
        of record: RunRecord, _ configuration: EngineConfiguration, appending: Bool,
        onlyUploads: Bool = false,
        isCancelled: @escaping @Sendable () -> Bool = { false }
    ) throws -> [(name: String, sink: any Sink)] {
        let (setup, modulesByName) = current.withLock { ($0.setup, $0.modules) }
        var context = SinkContext(directory: files.directory(of: record.id), isResuming: appending)
        context.runID = record.id
        context.modules = record.modules
        context.account = record.account
        (context.isInCluster, context.isRunCancelled) = (isInCluster || record.shards != nil, isCancelled)
        let outputs = try job(of: record)?.outputs()
        let usedSinks = outputs?.sinks ?? setup.usedSinks
        context.uploadTargets = usedSinks.compactMap(\.sink.uploadTarget)
        let createdMs = UUIDv7(record.id).map { Int64(clamping: $0.milliseconds) } ?? 0
        context.time = ScheduledRun.text(of: WallClockInstant(milliseconds: createdMs))
        context.incarnation = try Incarnation(in: files.path).flatMap { restore in
            let time = WallClockInstant(milliseconds: restore.restoredAtMs)
            // A task that the broker delivers again has the id, and so the output, of its earlier run.
            return createdMs <= time.milliseconds || record.createdAt <= time.description ? restore : nil
        }
        (context.isSharded, context.isStream) = (record.shards != nil, record.isStream == true)
        context.continuesUnsharded =
            record.job?.files.contains(MovedCrawl.runFileName) == true && record.job?.hasImported != true
        pulse.sink(NodePulse.savedFiles, of: record.id, error: nil)
        context.uploadsLeftovers = context.isSharded && record.state == .cancelled
        // CSV columns follow the order in which the modules are declared.
        let modules =
            record.modules.count == 1
            ? record.modules.compactMap { modulesByName[$0] }
            : setup.modules.filter { record.modules.contains($0.name) }
        let resultSink = try record.isStream == true ? resultSink(of: modules, onlyUploads: onlyUploads) : nil
        context.capacity = configuration.channel.capacity
        context.allowsPrivate = configuration.download.fetch.addressPolicy == .any
        context.onWarning = { [log] in log.warning("\($0)") }
        if record.scrapeJob != nil { return [(ScrapeModule.name, try ConfiguredSink.standard.open(context))] }
        return try usedSinks.enumerated().compactMap { index, used in
            let takesItems =
                modules.isEmpty || outputs != nil
                || modules.contains { $0.traits.usesSink(used.name) } && !setup.takesOnlyResults(used.name)
            guard takesItems || used.name == resultSink else { return nil }
            guard used.sink.uploads || !onlyUploads else { return nil }
            context.index = index
            context.addsIDs = outputs?.hasRowIDs == true && used.sink.takesRowIDs
            let hasIDs = record.shards != nil || context.isInCluster && used.sink.uploads || context.addsIDs
            let fields =
                (takesItems ? modules.map(\.itemFields) : [])
                + (used.name == resultSink ? [StreamTask.resultFields] : [])
            context.fieldTypes = takesItems ? modules.flatMap(\.fieldTypes) : []
            context.columns = CSVColumns(
                declared: fields + (hasIDs ? [["_mocra_id"]] : []))
            if let outputs {
                let columns = outputs.columns + (hasIDs ? ["_mocra_id"] : [])
                context.columns = outputs.hasChosenColumns ? .only(columns) : CSVColumns(declared: [columns])
                context.fieldTypes = outputs.fieldTypes
            }
            pulse.sink(used.name, of: record.id, error: nil)
            context.reportTrouble = { [log, pulse, name = used.name] reason in
                pulse.sink(name, of: record.id, error: reason)
                log.warning("run \(record.id): \(reason ?? "item delivery has resumed")")
            }
            return (used.name, try used.sink.open(context))
        }
    }

    /// The name of the sink for a standing run's task results. Throws if the module no longer has `stream`,
    /// so that the run waits instead of ending its tasks without results.
    private func resultSink(of modules: [NodeModule], onlyUploads: Bool) throws(NodeError) -> String? {
        if let module = modules.first, module.traits.stream == nil, !onlyUploads {
            throw .state("module \(module.name) no longer takes a stream: restore stream, or cancel this run")
        }
        return modules.first?.traits.stream?.resultSink
    }
}

extension HistoryOptions {
    fileprivate init(_ record: RunRecord, limitMs: Int?) {
        let series: JobSeries? = record.job?.series
        self.init(account: record.account)
        name = record.name
        confirmsRemovals = series?.confirmsRemovals ?? (record.meta["confirm_removals"] == "true")
        adoptsRows = series?.adoptsRows ?? (record.meta["adopt_rows"] == "true")
        if record.shards != nil { shardedMaxTimeMs = limitMs }
    }
}

extension NodeSetup {
    /// Whether the sink is a stream's result sink that no module names for its items. Such a sink is left out
    /// of the default route for items.
    fileprivate func takesOnlyResults(_ sink: String) -> Bool {
        modules.contains { $0.traits.stream?.resultSink == sink }
            && !modules.contains { module in
                (module.traits.sinks ?? []).contains(sink)
                    || module.traits.stepSinks.values.contains { $0.contains(sink) }
            }
    }
}

// Builds the engine of a run from the node's setup.

import Foundation
import Logging
import MocraEngine
import MocraFastPath

extension RunOffice {
    /// What a run is made of.
    struct Setup: Sendable {
        var configuration: EngineConfiguration
        var sinks: [ConfiguredSink]
        var modules: [NodeModule]
        /// Where values are from that are not built in, by key.
        var sources: [String: String] = [:]
        var proxy: ProxyDeclaration?
        var downloaders: [String: any NamedDownloader] = [:]
        /// The content of `[downloaders]`, which a reload compares.
        var downloaderKeys: String?

        /// The downloaders whose readiness counts. The browser is one only if something asks for it.
        var checkedDownloaders: [String] {
            let renders = configuration.download.render != .never || modules.contains(where: \.traits.renders)
            return downloaders.filter { renders || ($0.value as? any PageRenderer)?.isConfigured != false }
                .map(\.key)
        }

        var modulesByName: [String: NodeModule] { Dictionary(modules.map { ($0.name, $0) }) { $1 } }

        /// What the node calls itself.
        var nodeID: String { configuration.crawler.nodeID ?? ProcessInfo.processInfo.hostName }
    }
}

extension RunOffice.Setup {
    /// The enabled sinks with their names.
    var usedSinks: [(name: String, sink: ConfiguredSink)] {
        let used = zip(sinks.names, sinks).filter { $1.isEnabled }
        return used.isEmpty ? [("jsonl", .standard)] : used.map { ($0, $1) }
    }
}

extension RunOffice {
    /// The node's settings with those for the run's account, platform and modules.
    nonisolated func configuration(of record: RunRecord) -> EngineConfiguration {
        var configuration = settings.resolve(setup.configuration, .init(record)).configuration
        let account = setup.configuration.limits.accounts.first { $0.matches(record.account) }
        if let most = account?.pagesMax {
            configuration.frontier.maxPages = min(most, configuration.frontier.maxPages ?? .max)
        }
        return configuration
    }

    /// - Parameters:
    ///   - sinks: Nil opens the run's own.
    ///   - scrape: The module of a scrape or a map, which runs in memory.
    func engine(for record: RunRecord, sinks: [any Sink]? = nil, scrape: ScrapeModule? = nil) throws -> Engine
    {
        table.note(record.id, settings: settings.resolve(setup.configuration, .init(record)).entries)
        var configuration = configuration(of: record).withoutClusterSettings
        // As for a crawl: what the environment names counts for a service too.
        if setup.proxy == nil { configuration.download.fetch.proxy = try FetchProxy.fromEnvironment() }
        configuration.node.dataDirectory = files.directory(of: record.id)
        configuration.channel.backend = .rocksdb
        var scrape = try scrape ?? record.scrapeJob?.module(in: configuration.node.dataDirectory)
        scrape?.restrict(&configuration)
        let engine = try Engine(configuration: configuration)
        for name in record.modules {
            guard let module = modulesByName[name] else {
                throw NodeError.noModule(name, nearest: nil)
            }
            if let scrape { try engine.register(scrape) } else { try module.register(engine) }
        }
        try use(middleware, in: engine)
        if let headers = scrape.flatMap({ CallerHeaders($0.request) }) { try engine.use(headers) }
        if let most = table.limits.limit(of: record.account)?.itemBytesMax {
            try engine.use(ItemSizeLimit(bytesMax: most))
        }
        try engine.use(setup.downloaders)
        if let pool = try proxyPool() { try engine.use(pool) }
        if engine.wantsCache, let cache = cache.open() { try engine.use(cache, isShared: true) }
        try engine.allowIdleSinks(zip(setup.sinks.names, setup.sinks).filter { !$1.isEnabled }.map(\.0))
        if let sinks {
            // A share has its sink's configured name. An archive is not shared, and has only its path.
            try engine.allowIdleSinks(setup.usedSinks.filter { $0.sink.format == "warc" }.map(\.name))
            for sink in sinks { try engine.add(sink, named: sink.name) }
        } else {
            let isBegun = KeptRun.hasBegunOutput(configuration.node.dataDirectory, in: runtime.store)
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
        isCancelled: @escaping @Sendable () -> Bool = { false }
    ) throws -> [(name: String, sink: any Sink)] {
        var context = SinkContext(directory: files.directory(of: record.id), isResuming: appending)
        (context.runID, context.modules) = (record.id, record.modules)
        (context.isInCluster, context.isRunCancelled) = (grants != nil || record.shards != nil, isCancelled)
        context.uploadTargets = setup.usedSinks.compactMap(\.sink.uploadTarget)
        let createdMs = UUIDv7(record.id).map { Int64(clamping: $0.milliseconds) } ?? 0
        context.time = ScheduledRun.text(of: WallClockInstant(milliseconds: createdMs))
        // CSV columns follow the order in which the modules are declared.
        let modules =
            record.modules.count == 1
            ? record.modules.compactMap { modulesByName[$0] }
            : setup.modules.filter { record.modules.contains($0.name) }
        context.fieldTypes = modules.flatMap(\.fieldTypes)
        context.capacity = configuration.channel.capacity
        context.allowsPrivate = configuration.download.fetch.addressPolicy == .any
        context.onWarning = { [log] in log.warning("\($0)") }
        if record.scrapeJob != nil { return [(ScrapeModule.name, try ConfiguredSink.standard.open(context))] }
        return try setup.usedSinks.enumerated().compactMap { index, used in
            guard modules.isEmpty || modules.contains(where: { $0.traits.usesSink(used.name) }) else {
                return nil
            }
            context.index = index
            let hasIDs = record.shards != nil || context.isInCluster && used.sink.uploads
            context.columns = CSVColumns(
                declared: modules.map(\.itemFields) + (hasIDs ? [["_mocra_id"]] : []))
            context.reportTrouble = { [log, pulse, name = used.name] reason in
                pulse.sink(name, of: record.id, isFailing: reason != nil)
                log.warning("run \(record.id): \(reason ?? "item delivery has resumed")")
            }
            return (used.name, try used.sink.open(context))
        }
    }
}

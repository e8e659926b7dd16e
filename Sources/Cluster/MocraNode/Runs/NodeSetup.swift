import Foundation
import MocraEngine

/// The configuration, sinks and modules from which a node makes its runs.
struct NodeSetup: Sendable {
    var configuration: EngineConfiguration
    var sinks: [ConfiguredSink]
    var modules: [NodeModule]
    /// The source of each value that is not a default, by key.
    var sources: [String: String] = [:]
    var proxy: ProxyDeclaration?
    var regions: RegionDirectory?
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

    /// The enabled sinks with their names.
    var usedSinks: [(name: String, sink: ConfiguredSink)] {
        let used = zip(sinks.names, sinks).filter { $1.isEnabled }
        return used.isEmpty ? [("jsonl", .standard)] : used.map { ($0, $1) }
    }
}

extension RunTableLimits {
    init(_ setup: NodeSetup) {
        let configuration = setup.configuration
        self.init(
            runningMax: configuration.crawler.taskConcurrency,
            waitingMax: configuration.limits.maxQueueDepth, policy: configuration.limits.overflowPolicy,
            breaker: .init(
                failuresMax: configuration.limits.breakerFailures,
                windowMs: Int64(configuration.limits.breakerWindowMs),
                openMs: Int64(configuration.limits.breakerOpenMs),
                probesMax: configuration.limits.halfOpenProbes),
            accounts: configuration.limits.accounts,
            lockedModules: Set(setup.modules.filter(\.traits.isLocked).map(\.name)),
            accountLockedModules: Set(setup.modules.filter(\.traits.locksPerAccount).map(\.name)),
            moduleQueues: ModuleQueueLimits(setup.modules))
    }
}

extension EngineConfiguration {
    /// The node handles Raft, the shared cache and brokers; an engine refuses their settings.
    var withoutClusterSettings: EngineConfiguration {
        var configuration = self
        configuration.raft = RaftConfiguration()
        configuration.cache.backend = .local
        configuration.channel.sharedBackend = nil
        configuration.channel.kafka = .init()
        configuration.channel.nats = .init()
        return configuration
    }
}

import MocraEngine

/// The result of a configuration reload.
public struct NodeReload: Sendable, Equatable {
    /// The keys that took effect. Crawl settings apply to runs that start or resume from now on.
    public internal(set) var applied: [String] = []
    /// The keys that take effect only after a restart.
    public internal(set) var needsRestart: [String] = []

    /// Keys that are read only when the node starts.
    private static let fixed: Set<String> = [
        "node.data_dir", "api.bind", "api.port", "api.require_client_cert", "api.tls_client_ca",
        "scheduler.misfire_tolerance_secs", "telemetry.metrics_bind", "telemetry.otlp_endpoint",
        "telemetry.sample_ratio", "telemetry.service_name", "scheduler.concurrency",
        "telemetry.metrics_enabled", "store.block_cache_mb", "store.wal_bytes_max", "api.scrape",
        "jobs.enabled",
    ]

    /// Compares two setups, and resets the keys of `new` that need a restart to their old values.
    init(from old: NodeSetup, to new: inout NodeSetup) {
        keepClusterSections(of: old.configuration, in: &new.configuration)
        let isSwitched = (old.configuration.api.tlsCert == nil) != (new.configuration.api.tlsCert == nil)
        for key in EngineConfiguration.keys {
            let before = old.configuration.text(of: key.name)
            guard before != new.configuration.text(of: key.name) else { continue }
            let isOfTLS = isSwitched && key.name.hasPrefix("api.tls_")
            let isOfCluster = key.name == "crawler.node_id" && old.configuration.raft.isEnabled
            guard Self.fixed.contains(key.name) || isOfTLS || isOfCluster else {
                applied.append(key.name)
                continue
            }
            needsRestart.append(key.name)
            do throws(ConfigurationError) {
                try new.configuration.set(key.name, before ?? "-")
            } catch {
                preconditionFailure("a value is not one of its own key: \(error)")
            }
        }
        new.modules = new.modules.filter { $0.ownRoutes == nil } + old.modules.filter { $0.ownRoutes != nil }
        if old.sinks != new.sinks { applied.append("sinks") }
        if old.configuration.logger.outputs != new.configuration.logger.outputs {
            applied.append("logger.outputs")
        }
        if old.downloaderKeys != new.downloaderKeys { applied.append("downloaders") }
        if old.regions != new.regions { applied.append("regions") }
        if old.proxy != new.proxy { applied.append("proxy") }
        if old.configuration.limits.accounts != new.configuration.limits.accounts {
            applied.append("limits.accounts")
        }
        func times(_ setup: NodeSetup) -> [String: String] {
            Dictionary(
                uniqueKeysWithValues: setup.modules.compactMap { module in
                    module.cron.map { (module.name, $0) }
                })
        }
        func digests(_ setup: NodeSetup) -> [String: String] {
            Dictionary(uniqueKeysWithValues: setup.modules.map { ($0.name, $0.definition ?? $0.digest) })
        }
        if digests(old) != digests(new) { applied.append("modules") }
        if times(old) != times(new), !old.configuration.raft.isEnabled {
            needsRestart.append("modules: cron")
        }
    }

    /// Restores the sections that are read only at startup, and lists those that changed in `needsRestart`:
    /// Raft, the shared cache, encryption, backups and the broker.
    private mutating func keepClusterSections(of old: EngineConfiguration, in new: inout EngineConfiguration)
    {
        if old.raft != new.raft { needsRestart.append("raft") }
        if old.cache != new.cache { needsRestart.append("cache") }
        if old.encryption != new.encryption { needsRestart.append("encryption") }
        if old.backup != new.backup { needsRestart.append("backup") }
        (new.encryption, new.backup) = (old.encryption, old.backup)
        (new.raft, new.cache) = (old.raft, old.cache)
        guard old.channel.broker != nil || new.channel.broker != nil, old.channel != new.channel else {
            return
        }
        needsRestart.append("channel_config")
        new.channel = old.channel
    }
}

extension NodeReload: CustomStringConvertible {
    /// One line with the keys that were applied, and those that need a restart.
    public var description: String {
        let parts = [("applied", applied), ("restart required", needsRestart)]
            .filter { !$1.isEmpty }.map { "\($0): \($1.joined(separator: ", "))" }
        return parts.isEmpty ? "nothing has changed" : parts.joined(separator: "; ")
    }
}

extension EngineConfiguration {
    /// The thread counts and budgets of this process, with the configured ones in place.
    package var resources: ResourcePlan { ResourcePlan(.current, resourceOverrides) }

    /// The same for a downloader that has its own number of loops.
    package func resources(loops: Int) -> ResourcePlan {
        var overrides = resourceOverrides
        overrides.loops = loops
        return ResourcePlan(.current, overrides)
    }

    /// Set if the plan cannot fit the process's memory or its limit of threads.
    var resourceWarning: String? {
        let overrides = resourceOverrides
        let settings: [(key: String, value: Int?)] = [
            ("node.io_threads", overrides.loops), ("node.parser_threads", overrides.parsers),
            ("download_config.pool_size", overrides.connectionsPerLoop),
            ("frontier.memory_budget_mb", overrides.queueBytes),
            ("store.block_cache_mb", overrides.blockCacheBytes),
        ]
        let keys = settings.filter { $0.value != nil }.map(\.key).joined(separator: ", ")
        let plan = resources
        if plan.totalBytes > plan.resources.memoryBytes {
            let remedy = keys.isEmpty ? "raise its memory limit" : "lower or remove \(keys)"
            return "the memory budgets add up to \(plan.totalBytes >> 20) MiB, but the process may use only"
                + " \(plan.resources.memoryBytes >> 20) MiB: \(remedy) (see mocra config plan)"
        }
        guard plan.threads > plan.resources.threads else { return nil }
        return "the process may need \(plan.threads) threads, but may have only \(plan.resources.threads):"
            + " raise the limit (ulimit -u, or the container's pids.max)"
    }

    private var resourceOverrides: ResourcePlan.Overrides {
        var overrides = ResourcePlan.Overrides()
        overrides.loops = node.ioThreads > 0 ? node.ioThreads : nil
        overrides.parsers = node.parserThreads > 0 ? node.parserThreads : nil
        overrides.connectionsPerLoop = download.poolSize
        overrides.queueBytes = frontier.explicitMemoryBudgetMb.map { $0 << 20 }
        overrides.blockCacheBytes = store.explicitBlockCacheMb.map { $0 << 20 }
        if raft.isEnabled, raft.shards > 0 {
            overrides.stores = 2
            overrides.shards = raft.shards
        }
        return overrides
    }
}

extension StoreOptions {
    package init(_ configuration: EngineConfiguration) {
        self.init()
        let plan = configuration.resources
        blockCacheBytes = plan.blockCacheBytes
        writeBufferBytesMax = plan.memtableBytes
        walBytesMax = configuration.store.walBytesMax
        // Backup and deployment rules often leave out files named *.log, so a clean stop must not need them.
        logBytesLeftMax = 0
    }
}

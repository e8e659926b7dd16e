/// Classifies a configuration path as a key, a section or an unknown name, with advice for unsupported keys.
package enum ConfigurationNames {
    package enum Meaning {
        case name
        case modules
        case part(ConfigurationPart)
        case value(ConfigurationKey)
        case section
        /// An unknown or unsupported key, with the error message.
        case unknown(String)
    }

    /// Unsupported keys that have no replacement.
    private static let later: Set<String> = [
        "scheduler.refresh_interval_secs", "scheduler.max_staleness_secs", "crawler.publish_concurrency",
        "crawler.error_task_concurrency", "crawler.backpressure_retry_delay_ms", "store.retention.blobs",
    ]

    /// Unsupported keys that have a replacement.
    private static let replaced = [
        "crawler.parser_concurrency": "set node.parser_threads",
        "crawler.dedup_ttl_secs": "URLs are deduplicated per run; use a module's cron to recrawl",
        "download_config.cache_ttl": "set a module's options.response_cache, in seconds",
        "download_config.wss_timeout": "pass the timeout to WebSocketDownloader",
        "download_config.downloader_expire": "set download_config.pool_idle_ms",
        "store.retention.done": "completed work is deleted with its run; set store.retention.runs",
        "store.retention.responses": "cached responses expire after 30 days",
        "download_config.enable_locker": "set a module's options.lock",
        "sync": "modules share state through [cache]; set cache.backend = \"raft_rocksdb\" in a cluster",
        "channel_config.batch_concurrency":
            "set crawler.task_concurrency, or max_inflight_per_partition in the broker's section",
        "channel_config.federation_request_namespaces":
            "a node serves one namespace; publish tasks to the topic NAME.task of the other one",
        "channel_config.blob_storage":
            "page bodies never enter a queue; channel_config.compression_threshold compresses large"
            + " messages, and a warc sink stores bodies",
    ]

    private static let values = Dictionary(
        EngineConfiguration.keys.map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first })

    /// Every section prefix, such as `store` and `store.retention`.
    private static let sections: Set<String> = {
        var sections: Set<String> = ["policy"]
        for key in values.keys {
            let parts = key.split(separator: ".")
            for count in 1..<parts.count { sections.insert(parts.prefix(count).joined(separator: ".")) }
        }
        return sections
    }()

    package static func meaning(of path: String) -> Meaning {
        switch path {
        case "name": return .name
        case "modules": return .modules
        default: break
        }
        if let part = ConfigurationPart(rawValue: path) { return .part(part) }
        if let key = values[path] { return .value(key) }
        if sections.contains(path) { return .section }
        if let hint = hint(path) { return .unknown(hint) }
        // An environment variable can name a key inside an unsupported section, which gets that advice.
        let section = replaced.first { path.hasPrefix($0.key + ".") }?.value
        if let way = later.contains(path) ? "remove it" : replaced[path] ?? section {
            return .unknown("not available in this version: \(way)")
        }
        let known =
            Array(values.keys) + sections + ConfigurationPart.allCases.map(\.rawValue) + ["name", "modules"]
        let nearest = EditDistance.nearest(to: path, among: known.sorted())
        return .unknown("no such key" + (nearest.map { "; did you mean \($0)?" } ?? ""))
    }

    /// Advice for keys that users bring from other programs.
    private static func hint(_ path: String) -> String? {
        let parts = path.split(separator: ".")
        if parts.contains("redis") || parts.contains("compensator") || path == "cookie" {
            return "Redis is not supported: use [channel_config.kafka] for queues, and"
                + " cache.backend = \"raft_rocksdb\" for shared state"
        }
        if path == "db" {
            return "there is no database to configure: declare modules in [[modules]], and send items to"
                + " Postgres with -o postgres:TABLE"
        }
        return nil
    }
}

extension Engine {
    /// As `stop`. With a limit of a sharded run, its features act as if this shard had reached it.
    package func stop(at limit: RunOutcome.Limit?) {
        let causes: [RunOutcome.Limit: RunCoordinator.StopCause] = [
            .maxPages: .maxPages, .maxBytes: .maxBytes, .maxTime: .maxTime,
        ]
        if let cause = limit.flatMap({ causes[$0] }) { currentRun?.stop(cause) }
        stop()
    }

    /// Call it after `stop`, to end the fetches in flight. The sinks still get all items.
    package func abortFetches() { currentRun?.abortFetches() }

    /// Queues the pages again whose output is in the files of a lost disk, and returns their number. Nil
    /// without an active run.
    package func refetchOutput(from disk: String) async throws(StoreError) -> Int? {
        try await withRun { run throws(StoreError) -> Int? in
            guard let output = run.features.last(where: { $0 is LocalOutput }) as? LocalOutput else {
                return 0
            }
            return try await output.refetch(from: disk)
        }
    }

    /// The settings that only a `NodeService` can honour. An engine that ignored them would crawl
    /// uncoordinated.
    static func clusterSettings(in configuration: EngineConfiguration) -> [ConfigurationError] {
        var found: [(key: String, value: String)] = []
        let (raft, channel) = (configuration.raft, configuration.channel)
        if raft.isEnabled { found.append(("raft.addr", raft.address ?? "")) }
        if configuration.cache.backend != .local {
            found.append(("cache.backend", configuration.cache.backend.rawValue))
        }
        if let backend = channel.sharedBackend { found.append(("channel_config.backend", backend.rawValue)) }
        if channel.kafka.isEnabled {
            found.append(("channel_config.kafka.brokers", channel.kafka.brokers.joined(separator: ",")))
        }
        if channel.nats.isEnabled {
            found.append(
                ("channel_config.nats.url", channel.nats.urls.map(Redaction.text).joined(separator: ",")))
        }
        return found.map { key, value in
            ConfigurationError(
                key: key, fault: .notAccepted, found: value,
                accepted: "no cluster or broker settings in a single crawl; remove them, or run a node with"
                    + " mocra run or NodeService")
        }
    }
}

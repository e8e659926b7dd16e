import MocraFastPath

/// The keys of the shared cache, the brokers and Raft.
enum ClusterKeys {
    static let coordination: [ConfigurationKey] = cacheKeys + raftKeys
    static let channel: [ConfigurationKey] = queueKeys + kafkaKeys + natsKeys

    private static let queueKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "channel_config.capacity", .node, .number(\.channel.capacity, 1...1_000_000, .count),
            "Messages that a queue holds before producers must wait."),
        ConfigurationKey(
            "channel_config.backend", .node,
            .choice(ChannelBackend.allCases.map(\.rawValue) + SharedChannelBackend.allCases.map(\.rawValue)) {
                $0.channel.sharedBackend?.rawValue ?? $0.channel.backend.rawValue
            } write: {
                $0.channel.sharedBackend = SharedChannelBackend(rawValue: $1)
                $0.channel.backend = ChannelBackend(rawValue: $1) ?? .rocksdb
            },
            "Queue storage: \"memory\" is lost in a crash, and \"rocksdb\" persists in node.data_dir."
                + " \"kafka\", \"nats\" and \"raft\" require their section, which also selects them."),
        ConfigurationKey(
            "channel_config.capacity_bytes", .node,
            .number(\.channel.capacityBytes, (1 << 20)...(1 << 40), .bytes),
            "Bytes of broker messages that a queue holds before producers must wait."),
        ConfigurationKey(
            "channel_config.queue_codec", .node,
            .choice(["msgpack", "json"]) {
                $0.channel.codec == .json ? "json" : "msgpack"
            } write: {
                $0.channel.codec = $1 == "json" ? .json : .messagePack
            },
            "Encoding of the envelopes that a node publishes to a broker. A node reads both."),
        ConfigurationKey(
            "channel_config.compression_threshold", .node,
            .number(\.channel.compressionThresholdBytes, 0...(1 << 30), .bytes),
            "Size from which envelopes are compressed with zstd."),
        ConfigurationKey(
            "channel_config.nack_max_retries", .node, .number(\.channel.nackMaxRetries, 0...1_000, .count),
            "Retries of a failing broker message before it is dead-lettered."),
        ConfigurationKey(
            "channel_config.nack_backoff_ms", .node,
            .number(\.channel.nackBackoffMs, 0...3_600_000, .milliseconds),
            "Delay before the first retry of a failing broker message."),
        ConfigurationKey(
            "channel_config.minid_time", .node,
            .optionalNumber(\.channel.minidTime, 0...1_000_000_000_000, .count),
            "Has no effect, and causes a warning. Accepted for files written for the Rust mocra."),
    ]

    private static let kafkaKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "channel_config.kafka.enabled", .node, .boolean(\.channel.kafka.enabled),
            "Read tasks from Kafka. If false, the section only supplies defaults for kafka sinks."),
        ConfigurationKey(
            "channel_config.kafka.brokers", .node, .texts(\.channel.kafka.brokers, lengthMax: 4_096),
            "Bootstrap brokers, each as HOST:PORT. Required."),
        ConfigurationKey(
            "channel_config.kafka.username", .node, .optionalText(\.channel.kafka.username, lengthMax: 512),
            "SASL user name. Requires password or password_file."),
        ConfigurationKey(
            "channel_config.kafka.password", .node, .optionalText(\.channel.kafka.password, lengthMax: 4_096),
            "SASL password. Prefer an environment variable or password_file.", isSecret: true),
        ConfigurationKey(
            "channel_config.kafka.password_file", .node,
            .optionalText(\.channel.kafka.passwordFile, lengthMax: 4_096),
            "File whose first line is the SASL password."),
        ConfigurationKey(
            "channel_config.kafka.sasl_mechanism", .node,
            .choice(KafkaConfiguration.SASLMechanism.allCases.map(\.rawValue)) {
                $0.channel.kafka.saslMechanism.rawValue
            } write: {
                $0.channel.kafka.saslMechanism = KafkaConfiguration.SASLMechanism(rawValue: $1) ?? .plain
            },
            "SASL mechanism for username."),
        ConfigurationKey(
            "channel_config.kafka.tls", .node, .boolean(\.channel.kafka.tls),
            "Connect to the brokers with TLS."),
        ConfigurationKey(
            "channel_config.kafka.ca_file", .node, .optionalText(\.channel.kafka.caFile, lengthMax: 4_096),
            "PEM file of CA certificates to trust instead of the system's. Requires tls."),
        ConfigurationKey(
            "channel_config.kafka.partitions", .node, .number(\.channel.kafka.partitions, 1...10_000, .count),
            "Partitions of the task topic, if mocra creates it."),
        ConfigurationKey(
            "channel_config.kafka.replication", .node,
            .optionalNumber(\.channel.kafka.replication, 1...32, .count),
            "Replicas of the topics that mocra creates. Defaults to 3, or to the number of brokers if less."),
        ConfigurationKey(
            "channel_config.kafka.group", .node, .optionalText(\.channel.kafka.group, lengthMax: 249),
            "Consumer group in which nodes share tasks. Defaults to name."),
        ConfigurationKey(
            "channel_config.kafka.max_inflight_per_partition", .node,
            .number(\.channel.kafka.maxInflightPerPartition, 1...100_000, .count),
            "Unacknowledged tasks at which a node pauses a partition."),
    ]

    private static let natsKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "channel_config.nats.enabled", .node, .boolean(\.channel.nats.enabled),
            "Read tasks from NATS JetStream. If false, the section only supplies defaults for nats sinks."),
        ConfigurationKey(
            "channel_config.nats.url", .node, .optionalText(\.channel.nats.url, lengthMax: 4_096),
            "Server URL, such as nats://127.0.0.1:4222, or several separated by commas. Required.",
            mayHoldCredentials: true),
        ConfigurationKey(
            "channel_config.nats.username", .node, .optionalText(\.channel.nats.username, lengthMax: 512),
            "User name. Requires password or password_file."),
        ConfigurationKey(
            "channel_config.nats.password", .node, .optionalText(\.channel.nats.password, lengthMax: 4_096),
            "Password. Prefer an environment variable or password_file.", isSecret: true),
        ConfigurationKey(
            "channel_config.nats.password_file", .node,
            .optionalText(\.channel.nats.passwordFile, lengthMax: 4_096),
            "File whose first line is the password."),
        ConfigurationKey(
            "channel_config.nats.token", .node, .optionalText(\.channel.nats.token, lengthMax: 4_096),
            "Authentication token. Prefer an environment variable or token_file.", isSecret: true),
        ConfigurationKey(
            "channel_config.nats.token_file", .node,
            .optionalText(\.channel.nats.tokenFile, lengthMax: 4_096),
            "File whose first line is the authentication token."),
        ConfigurationKey(
            "channel_config.nats.tls", .node, .boolean(\.channel.nats.tls), "Connect to the servers with TLS."
        ),
        ConfigurationKey(
            "channel_config.nats.ca_file", .node, .optionalText(\.channel.nats.caFile, lengthMax: 4_096),
            "PEM file of CA certificates to trust instead of the system's. Requires tls."),
        ConfigurationKey(
            "channel_config.nats.replication", .node,
            .optionalNumber(\.channel.nats.replication, 1...5, .count),
            "Replicas of the streams that mocra creates. Defaults to 3, or to the number of servers if less."
        ),
        ConfigurationKey(
            "channel_config.nats.max_inflight_per_partition", .node,
            .number(\.channel.nats.maxInflightPerPartition, 1...100_000, .count),
            "Unacknowledged tasks at which a node pauses a partition."),
    ]

    private static let cacheKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "cache.backend", .node,
            .choice(CacheConfiguration.Backend.allCases.map(\.rawValue)) {
                $0.cache.backend.rawValue
            } write: {
                $0.cache.backend = CacheConfiguration.Backend(rawValue: $1) ?? .local
            },
            "Where the modules' shared cache is stored: on this node, or on every member of the cluster."),
        ConfigurationKey(
            "cache.ttl", .node, .number(\.cache.ttlMs, 0...(3_650 * 86_400_000), .seconds),
            "Lifetime of a value that is written without one. 0 means no expiry."),
        ConfigurationKey(
            "cache.compression_threshold", .node,
            .number(\.cache.compressionThresholdBytes, 0...(1 << 30), .bytes),
            "Size from which values are compressed with zstd."),
        ConfigurationKey(
            "cache.enable_l1", .node, .boolean(\.cache.enableL1),
            "Serve reads that accept stale values from an in-process cache."),
        ConfigurationKey(
            "cache.l1_ttl_secs", .node, .number(\.cache.l1TtlMs, 1...86_400_000, .seconds),
            "Maximum age of a value in the L1 cache."),
        ConfigurationKey(
            "cache.l1_max_entries", .node, .number(\.cache.l1MaxEntries, 1...10_000_000, .count),
            "Maximum values in the L1 cache."),
    ]

    private static let raftKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "raft.enabled", .node, .boolean(\.raft.enabled), "If false, the node ignores this section."),
        ConfigurationKey(
            "raft.addr", .node, .optionalText(\.raft.address, lengthMax: 261),
            "HOST:PORT on which the node listens for the other members. Required."),
        ConfigurationKey(
            "raft.advertise", .node, .optionalText(\.raft.advertise, lengthMax: 261),
            "HOST:PORT at which the other members reach this node. Defaults to addr."),
        ConfigurationKey(
            "raft.peers", .node, .texts(\.raft.peers, lengthMax: 261, .addresses),
            "Members to join through. A new node without peers founds a cluster."),
        ConfigurationKey(
            "raft.heartbeat_interval_ms", .node, .number(\.raft.heartbeatMs, 1...60_000, .milliseconds),
            "Interval between the leader's heartbeats. Must be less than election_timeout_ms."),
        ConfigurationKey(
            "raft.election_timeout_ms", .node, .number(\.raft.electionTimeoutMs, 10...600_000, .milliseconds),
            "Minimum time without a heartbeat before a member starts an election."),
        ConfigurationKey(
            "raft.snapshot_interval", .node, .number(\.raft.snapshotInterval, 1...100_000_000, .count),
            "Log entries between snapshots."),
        ConfigurationKey(
            "raft.data_dir", .node, .optionalText(\.raft.dataDirectory, lengthMax: 4_096),
            "Directory for the Raft log and snapshots. Defaults to raft in node.data_dir."),
        ConfigurationKey(
            "raft.tls_cert", .node, .optionalText(\.raft.tlsCert, lengthMax: 4_096),
            "PEM file with this node's certificate for mutual TLS. Requires tls_key and tls_ca."),
        ConfigurationKey(
            "raft.tls_key", .node, .optionalText(\.raft.tlsKey, lengthMax: 4_096),
            "PEM file with the private key for tls_cert."),
        ConfigurationKey(
            "raft.tls_ca", .node, .optionalText(\.raft.tlsCA, lengthMax: 4_096),
            "PEM file with the certificate of the cluster's CA."),
        ConfigurationKey(
            "raft.allow_plaintext", .node, .boolean(\.raft.allowsPlaintext),
            "Listen beyond loopback without TLS. Anyone who can reach addr then controls the cluster."),
        ConfigurationKey(
            "raft.voters", .node, .number(\.raft.voters, 3...7, .count),
            "Number of voting members: 3, 5 or 7. Further members stay learners."),
        ConfigurationKey(
            "raft.lease_ms", .node, .number(\.raft.leaseMs, 100...3_600_000, .milliseconds),
            "A node that cannot renew its lease within this time aborts its fetches. Must be greater than"
                + " election_timeout_ms."),
        ConfigurationKey(
            "raft.grace_ms", .node, .number(\.raft.graceMs, 0...86_400_000, .milliseconds),
            "How long a node's runs wait for it after its lease expires, before they restart elsewhere."),
        ConfigurationKey(
            "raft.shards", .node, .number(\.raft.shards, 0...ShardMap.countMax, .count),
            "Number of cluster shards that spread a run over all nodes. Requires Kafka or NATS, and cannot be"
                + " changed later. With 0, each run executes on one node."),
        ConfigurationKey(
            "raft.follow_size", .node, .optionalNumber(\.raft.followBytes, 0...(1 << 50), .bytes),
            "Once a cluster shard's journal has this size, its next owner keeps a copy, so that a takeover is"
                + " quick. With -, no node does."),
        ConfigurationKey(
            "raft.max_command_version", .node, .optionalNumber(\.raft.maxCommandVersion, 8...255, .count),
            "Stops the cluster from rising above this command version, so that an upgrade can be rolled back."
        ),
    ]
}

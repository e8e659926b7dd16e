import MocraConfiguration

/// The librdkafka properties of each kind of client: mocra's defaults, then the configuration's `properties`,
/// then the few that the adapter depends on.
struct KafkaSettings: Sendable {
    typealias Properties = [(String, String)]

    private static let manualOffsets = [
        ("enable.auto.commit", "false"), ("enable.auto.offset.store", "false"),
    ]

    let configuration: KafkaConfiguration
    let timeoutMs: Int
    private let connection: Properties

    init(_ configuration: KafkaConfiguration, timeoutMs: Int) throws(BrokerError) {
        self.configuration = configuration
        self.timeoutMs = timeoutMs
        let transport = configuration.tls ? "ssl" : "plaintext"
        var connection = [
            ("bootstrap.servers", configuration.addresses.joined(separator: ",")), ("client.id", "mocra"),
            ("security.protocol", configuration.username == nil ? transport : "sasl_\(transport)"),
            ("socket.nagle.disable", "true"), ("socket.keepalive.enable", "true"),
            ("reconnect.backoff.max.ms", "2000"),
            // A topic that the broker creates by itself has the wrong partitions and retention.
            ("allow.auto.create.topics", "false"), ("topic.metadata.propagation.max.ms", "\(timeoutMs / 3)"),
        ]
        if let caFile = configuration.caFile { connection.append(("ssl.ca.location", caFile)) }
        if let username = configuration.username {
            connection += [
                ("sasl.mechanism", configuration.saslMechanism.rawValue), ("sasl.username", username),
            ]
        }
        if let password = try Brokers.secret(configuration.readPassword) {
            connection.append(("sasl.password", password))
        }
        self.connection = connection
    }

    var producer: Properties {
        properties(
            defaults: [
                ("acks", "all"), ("message.timeout.ms", "\(timeoutMs)"), ("linger.ms", "2"),
                ("queue.buffering.max.kbytes", "131072"),
                // The Java client's partitioner, so that other producers place equal keys alike.
                ("partitioner", "murmur2_random"),
                // Tasks without a key must spread over the partitions, and so over the nodes.
                ("sticky.partitioning.linger.ms", "0"),
            ], required: [("delivery.report.only.error", "false")])
    }

    /// The producer settings without retries. A journal fences by offsets, and a record that the client has
    /// retried can report a wrong one.
    var journalProducer: Properties {
        producer + [
            ("acks", "all"), ("enable.idempotence", "false"), ("retries", "0"),
            ("message.timeout.ms", "\(timeoutMs)"), ("compression.codec", "none"),
        ]
    }

    var reader: Properties {
        properties(
            defaults: [("fetch.wait.max.ms", "10"), ("queued.max.messages.kbytes", "8192")],
            required: Self.manualOffsets + [("auto.offset.reset", "error"), ("enable.partition.eof", "true")])
    }

    func member(_ options: GroupOptions) -> Properties {
        let classic: Properties = [
            // Only the partitions that move are revoked when a node joins or leaves.
            ("partition.assignment.strategy", "cooperative-sticky"),
            ("session.timeout.ms", "\(options.sessionTimeoutMs)"),
            ("heartbeat.interval.ms", "\(min(1_000, options.sessionTimeoutMs / 6))"),
        ]
        // With Kafka 4's protocol (KIP-848) the broker decides these, and librdkafka refuses them.
        let isClassic = configuration.properties["group.protocol"]?.lowercased() != "consumer"
        return properties(
            defaults: (isClassic ? classic : []) + [
                // The prefetch limits apply to each partition.
                ("queued.min.messages", "10000"), ("queued.max.messages.kbytes", "4096"),
                // The usual default, which librdkafka would lower to the size of one partition's queue.
                ("fetch.max.bytes", "52428800"),
                ("fetch.wait.max.ms", "100"), ("topic.metadata.refresh.interval.ms", "30000"),
            ],
            required: Self.manualOffsets + [
                ("group.id", options.group), ("auto.offset.reset", "earliest"),
                // The end of a partition tells a member that only transaction markers remain.
                ("enable.partition.eof", "true"),
            ])
    }

    func makeErrors(group: String? = nil) -> KafkaErrors {
        let mechanism = properties(defaults: [], required: []).last { $0.0.hasPrefix("sasl.mechanism") }
        return KafkaErrors(
            brokers: configuration.addresses.joined(separator: ","), mechanism: mechanism?.1, group: group)
    }

    private func properties(defaults: Properties, required: Properties) -> Properties {
        connection + defaults + configuration.properties.sorted { $0.key < $1.key }.map { ($0, $1) }
            + required
    }
}

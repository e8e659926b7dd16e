/// An entry of `[[sinks]]` that publishes items to a broker.
///
/// ```toml
/// [[sinks]]
/// type = "kafka"
/// brokers = ["kafka-1:9092"]
/// topic = "items"
/// ```
package struct BrokerSinkDeclaration: Sendable, Equatable {
    package var kind: BrokerKind
    package var isEnabled = true
    /// A Kafka topic or a NATS subject.
    package var topic: String
    /// The connection settings of `kind`, with the defaults from `channel_config` filled in.
    package var kafka = KafkaConfiguration()
    package var nats = NATSConfiguration()
    /// How long a batch waits for the broker. Nil means the default, as it does for the retry delays.
    package var timeoutMs: Int?
    /// The first and the longest delay between attempts.
    package var retryBaseMs: Int?
    package var retryMaxMs: Int?

    package init(_ kind: BrokerKind, topic: String) {
        self.kind = kind
        self.topic = topic
    }

    /// Whether both Kafka and NATS accept the name.
    package static func isTopic(_ name: String) -> Bool {
        (1...249).contains(name.utf8.count)
            && name.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { part in
                !part.isEmpty
                    && part.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-".contains($0)) }
            }
    }
}

extension BrokerSinkDeclaration {
    /// The keys of `channel_config.kafka` and `.nats` that a sink may set. The first names the servers.
    private static func connectionKeys(_ kind: BrokerKind) -> [String] {
        let common = ["username", "password", "password_file", "tls", "ca_file", "replication"]
        return switch kind {
        case .kafka: ["brokers"] + common + ["sasl_mechanism", "partitions"]
        case .nats: ["url"] + common + ["token", "token_file"]
        }
    }

    /// Returns nil, and records the reasons, if the entry is invalid.
    init?(_ kind: BrokerKind, _ entry: SinkEntry) {
        let value = entry.value
        let defaults = entry.channel
        let faults = entry.faults
        guard var table = TableReader(value, entry.path, faults) else { return nil }
        let before = faults.faults.count
        let hasTopic = table.value("topic") != nil
        let accepted = "up to 249 letters, digits, _ and -, in parts separated by dots"
        let topic = table.read("topic", accepted) { value in
            if case .text(let name) = value, Self.isTopic(name) { name } else { nil }
        }
        if !hasTopic { table.fault("topic", "missing, accepted: \(accepted)") }
        self.init(kind, topic: topic ?? "")
        _ = table.value("type")
        isEnabled = table.flag("enabled") ?? true
        let channel = Self.connection(kind, &table, defaults)
        switch kind {
        case .kafka:
            kafka = channel.kafka
            kafka.enabled = true
            if let properties = table.value("properties") {
                let own = KafkaProperties.read(properties, table.path(of: "properties"), faults)
                kafka.properties.merge(own) { $1 }
            }
        case .nats:
            nats = channel.nats
            nats.enabled = true
        }
        timeoutMs = table.count("timeout_ms", 100...900_000)
        (retryBaseMs, retryMaxMs) = table.backoff()
        table.acceptCommonSinkKeys()
        table.finish()
        guard faults.faults.count == before else { return nil }
        if !kafka.isEnabled, !nats.isEnabled {
            table.fault(
                Self.connectionKeys(kind)[0], "missing: set it here or in [channel_config.\(kind.rawValue)]")
        }
        for conflict in kind == .kafka ? kafka.conflicts : nats.conflicts {
            // Conflicts inherited from `channel_config` are reported for that section, not for each sink.
            guard !(defaults.kafka.conflicts + defaults.nats.conflicts).contains(conflict) else { continue }
            table.fault(conflict.key, table.value(conflict.key) ?? value, conflict.message)
        }
        if faults.faults.count > before { return nil }
    }

    /// Merges the sink's connection keys over `channel_config`. A sink that names other servers inherits
    /// nothing, so that credentials never reach the wrong broker.
    private static func connection(
        _ kind: BrokerKind, _ table: inout TableReader, _ defaults: ChannelConfiguration
    ) -> ChannelConfiguration {
        var (own, merged) = (EngineConfiguration(), EngineConfiguration())
        merged.channel = defaults
        for name in connectionKeys(kind) {
            guard let value = table.value(name),
                case .value(let key) = ConfigurationNames.meaning(
                    of: "channel_config.\(kind.rawValue).\(name)")
            else { continue }
            guard let text = key.text(of: value), (try? own.set(key.name, text)) != nil else {
                table.fault(name, value, key.refusal(of: value))
                continue
            }
            _ = key.write(text, to: &merged)
        }
        let (kafka, nats) = (own.channel.kafka, own.channel.nats)
        if kafka.password != nil || kafka.passwordFile != nil {
            merged.channel.kafka.password = kafka.password
            merged.channel.kafka.passwordFile = kafka.passwordFile
        }
        if nats.password != nil || nats.passwordFile != nil {
            merged.channel.nats.password = nats.password
            merged.channel.nats.passwordFile = nats.passwordFile
        }
        if nats.token != nil || nats.tokenFile != nil {
            merged.channel.nats.token = nats.token
            merged.channel.nats.tokenFile = nats.tokenFile
        }
        let isSame =
            Set(merged.channel.kafka.addresses) == Set(defaults.kafka.addresses)
            && Set(merged.channel.nats.urls) == Set(defaults.nats.urls)
        return isSame ? merged.channel : own.channel
    }
}

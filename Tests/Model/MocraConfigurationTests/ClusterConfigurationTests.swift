import TestSupport
import Testing

@testable import MocraConfiguration

@Suite("Configuration of Raft, brokers and the cache")
struct ClusterConfigurationTests {
    private static let raft = "[raft]\naddr = \"127.0.0.1:7000\"\n"
    private static let kafka = "[channel_config.kafka]\nbrokers = \"a:9092\"\n"
    private static let nats = "[channel_config.nats]\nurl = \"nats://a:4222\"\n"

    private struct Declared: SinkFactory {
        var declaration: BrokerSinkDeclaration
        func makeSink(for context: SinkContext) throws -> any Sink { throw CancellationError() }
    }

    private func layers(_ toml: String, _ environment: [String: String] = [:]) throws -> ConfigurationLayers {
        var layers = ConfigurationLayers()
        layers.read(try ConfigurationFile(name: "m", .toml, Array(toml.utf8)))
        layers.read(environment: environment)
        return layers
    }

    @Test func `cluster settings from files, environment variables and flags are merged`() throws {
        var layers = try layers(
            """
            [raft]
            allow_plaintext = true
            [cache]
            backend = "raft_rocksdb"
            [channel_config]
            backend = "kafka"
            [channel_config.kafka]
            brokers = "a:1, [::1]:2"
            username = "u"
            properties = { "linger.ms" = 5, ssl.key.password = "sesame", acks = "all" }
            """,
            [
                "MOCRA_RAFT__PEERS": "a:7000,b:7000", "MOCRA_RAFT__ADVERTISE": "c:7000",
                "MOCRA_CHANNEL_CONFIG__KAFKA__PASSWORD": "sesame",
                "MOCRA_CHANNEL_CONFIG__KAFKA__PROPERTIES__LINGER__MS": "7",
            ])
        try layers.set("raft.addr", "0.0.0.0:7000", flag: "--set")
        let found = try layers.finish()
        #expect(found.raft.isEnabled && found.raft.peers == ["a:7000", "b:7000"])
        #expect(found.channel.broker == .kafka && found.channel.backend == .rocksdb)
        #expect(found.text(of: "channel_config.backend") == "kafka")
        #expect(found.channel.kafka.addresses == ["a:1", "[::1]:2"])
        #expect(
            found.channel.kafka.properties == ["linger.ms": "7", "ssl.key.password": "sesame", "acks": "all"])
        #expect(layers.shownProperties.map(\.value) == ["all", "7", "********"])
        #expect(!EngineConfiguration.keys.contains { $0.shown(in: found).contains("sesame") })
    }

    @Test func `credentials come from files, and a broker URL's password is masked when shown`() throws {
        let folder = try TemporaryDirectory()
        var configuration = EngineConfiguration()
        try configuration.set("channel_config.nats.url", "nats://u:sesame@a:1,nats://u:sesame@b:1")
        #expect(!EngineConfiguration.keys.contains { $0.shown(in: configuration).contains("sesame") })
        configuration.channel.nats.tokenFile = try folder.write("token", "\u{feff}a b\r\n")
        #expect(try configuration.channel.nats.readToken() == "a b")
        configuration.channel.kafka.passwordFile = try folder.write("empty", "\n")
        #expect(throws: SecretFileError.self) { try configuration.channel.kafka.readPassword() }
    }

    @Test func `a Kafka sink inherits the shared Kafka settings unless it names other brokers`() throws {
        let layers = try layers(
            Self.kafka + """
                enabled = false
                username = "u"
                password_file = "p"
                properties = { acks = "all" }
                [[sinks]]
                type = "kafka"
                topic = "items"
                password = "own"
                properties = { "linger.ms" = 5 }
                [[sinks]]
                type = "jsonl"
                path = "{run}.jsonl"
                [[sinks]]
                type = "kafka"
                brokers = ["b:9092"]
                topic = "other"
                """)
        #expect(try layers.finish().channel.broker == nil && layers.sinks.count == 1)
        try #require(layers.configuredSinks.map(\.type) == ["kafka", "jsonl", "kafka"])
        var linked = layers
        linked.registry.replace(.broker(.kafka) { Declared(declaration: $0) })
        let sinks = linked.configuredSinks.compactMap { ($0.factory as? Declared)?.declaration }
        #expect(sinks[0].kafka.username == "u" && sinks[0].kafka.properties.count == 2)
        #expect(try sinks[0].kafka.readPassword() == "own")
        #expect(sinks[1].kafka.brokers == ["b:9092"] && sinks[1].kafka.username == nil)
    }

    private static let invalid: [(String, String)] = [
        ("\n[raft]", "m:2: raft.addr: missing"),
        ("[raft]\naddr = 7000", "m:2: raft.addr: found 7000"),
        ("[raft]\naddr = \"::1:7000\"", "m:2: raft.addr: found \"::1:7000\", accepted: HOST:PORT"),
        ("[raft]\naddr = \"10.0.0.1:7000\"", "m:2: raft.addr: found \"10.0.0.1:7000\", accepted: a loopback"),
        ("[raft]\naddr = \"[::]:1\"\nallow_plaintext = true", "m:1: raft.advertise: missing"),
        ("\(raft)peers = [\"a:70000\"]", "m:3: raft.peers: found an array, accepted: a list of HOST:PORT"),
        ("\(raft)tls_cert = \"c\"\ntls_key = \"k\"", "m:1: raft.tls_ca: missing"),
        ("\(raft)heartbeat_interval_ms = \"1s\"", "m:3: raft.heartbeat_interval_ms: found \"1000\""),
        ("\(raft)election_timeout_ms = 10000", "m:1: raft.lease_ms: found \"10000\", accepted: more than"),
        ("\(raft)voters = 4", "m:3: raft.voters: found \"4\", accepted: 3, 5 or 7"),
        ("\(raft)max_command_version = 7", "m:3: raft.max_command_version: found 7, accepted: 8 to 255"),
        ("\(raft)enabled = false\n[cache]\nbackend = \"raft_rocksdb\"", "m:5: cache.backend"),
        ("[channel_config]\nbackend = \"nats\"", "m:2: channel_config.backend: found \"nats\""),
        ("[channel_config]\nbackend = \"rocksdb\"\n\(kafka)", "m:2: channel_config.backend"),
        ("[channel_config.kafka]", "m:1: channel_config.kafka.brokers: missing"),
        ("[channel_config.kafka]\nbrokers = \"kafka://a:1\"", "m:2: channel_config.kafka.brokers: found"),
        ("\(kafka)username = \"u\"", "m:1: channel_config.kafka.password_file: missing"),
        ("\(kafka)ca_file = \"ca.pem\"", "m:3: channel_config.kafka.ca_file"),
        ("\(kafka)properties = { a = [1] }", "m:3: channel_config.kafka.properties.a: accepted"),
        ("\(kafka)\(nats)", "m:3: channel_config.nats.enabled: found \"true\", accepted: one broker"),
        (
            "[channel_config.nats]\nurl = \"http://u:pw@a\"",
            "m:2: channel_config.nats.url: found \"http://***"
        ),
        ("[[sinks]]\ntype = \"nats\"\ntopic = \"t\"", "m:1: sinks[0].url: missing"),
        ("\(nats)[[sinks]]\ntype = \"nats\"", "m:3: sinks[0].topic: missing"),
        ("\(nats)[[sinks]]\ntype = \"nats\"\ntopic = \"a.*\"", "m:5: sinks[0].topic: found"),
        ("\(kafka)[[sinks]]\ntype = \"kafka\"\ntopic = \"t\"\npath = \"p\"", "m:6: sinks[0].path: no such"),
        ("[channel_config]\nbatch_concurrency = 1", "m:2: channel_config.batch_concurrency: not available"),
    ]

    @Test(arguments: invalid) func `an invalid cluster setting is reported once, with its line`(
        toml: String, start: String
    )
        throws
    {
        let layers = try layers(toml)
        let error = try #require(throws: FileFaults.self) { try layers.finish() }
        #expect(error.faults.count == 1 && error.description.hasPrefix(start), "\(error)")
    }

    @Test func `invalid cluster settings are reported even when they are set in code`() {
        var configuration = EngineConfiguration()
        configuration.cache.backend = .raftRocksDB
        #expect(configuration.validate().map(\.key) == ["cache.backend"])
    }
}

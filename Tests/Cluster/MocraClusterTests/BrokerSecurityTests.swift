import Foundation
import MocraEngine
import TestSupport
import Testing

@testable import MocraBrokers

/// Credentials, TLS and invalid settings.
struct BrokerSecurityTests {
    /// The SASL_SSL listener of a real broker, as `HOST:PORT,CA_FILE,USER,PASSWORD`.
    private static let securedKafka = ProcessInfo.processInfo.environment["MOCRA_TEST_KAFKA_SASL"]?
        .split(separator: ",").map(String.init)

    private func health(_ broker: any Broker) async -> BrokerError? {
        let error = await BrokerError.of { try await broker.checkHealth() }
        await broker.close()
        return error
    }

    @Test("a NATS connection needs the right password and a trusted server certificate")
    func natsChecksPasswordAndCertificate() async throws {
        let certificates = try await onThread { try TestCertificates.shared() }
        let server = try await onThread {
            let own = try certificates.certificate()
            return try NATSServer(
                configuration: """
                    authorization { user: ann, password: hunter22, timeout: 30 }
                    tls { cert_file: "\(own.certificatePath)", key_file: "\(own.keyPath)", timeout: 30 }
                    """)
        }
        let directory = try TemporaryDirectory()
        var settings = NATSConfiguration("nats://localhost:\(server.port)")
        settings.tls = true
        settings.caFile = certificates.caPath
        settings.username = "ann"
        settings.passwordFile = try directory.write("password", "hunter22\n")
        #expect(await health(try Brokers.open(settings)) == nil)

        var untrusting = settings
        untrusting.caFile = nil
        let distrust = await health(try Brokers.open(untrusting))
        #expect(distrust?.kind == "refused" && distrust?.description.contains("ca_file") == true)

        var wrong = NATSConfiguration("tls://ann:hunter23@localhost:\(server.port)")
        wrong.caFile = certificates.caPath
        let refusal = try #require(await health(try Brokers.open(wrong)))
        #expect(refusal.kind == "refused" && !refusal.description.contains("hunter"), "\(refusal)")
        withExtendedLifetime((server, directory)) {}
    }

    @Test("the NATS client refuses a server certificate issued for another host")
    func natsRefusesACertificateForAnotherHost() async throws {
        let certificates = try await onThread { try TestCertificates.shared() }
        let server = try await onThread {
            let own = try certificates.certificate(for: ["other.test"])
            return try NATSServer(
                configuration: "tls { cert_file: \"\(own.certificatePath)\", key_file: \"\(own.keyPath)\" }")
        }
        var settings = NATSConfiguration("tls://localhost:\(server.port)")
        settings.caFile = certificates.caPath
        let error = try #require(await health(try Brokers.open(settings)))
        #expect(error.kind == "refused", "\(error)")
        withExtendedLifetime(server) {}
    }

    @Test("connecting to a NATS server without JetStream gives an error that names JetStream")
    func natsWithoutJetStreamSaysSo() async throws {
        let server = try await onThread {
            try NATSServer(configuration: "authorization { token: t0 }", hasJetStream: false)
        }
        var settings = NATSConfiguration(server.url)
        settings.token = "t0"
        #expect(await health(try Brokers.open(settings))?.description.contains("JetStream") == true)
        withExtendedLifetime(server) {}
    }

    @Test("a NATS user who may not create streams is told the command that creates one")
    func aNATSUserWhoMayNotCreateStreamsGetsTheCommand() async throws {
        let user = "{ user: u, password: p, permissions: { publish: { deny: \"$JS.API.STREAM.CREATE.*\" } } }"
        let server = try await onThread {
            try NATSServer(configuration: "authorization { users = [\(user)] }")
        }
        let broker = try Brokers.open(
            NATSConfiguration("nats://u:p@127.0.0.1:\(server.port)"), timeoutMs: 3_000)
        let warnings = try await broker.prepare(.init("demo.task", purpose: .tasks))
        #expect(warnings.first?.contains("nats stream add demo_task --subjects demo.task") == true)
        await broker.close()
        withExtendedLifetime(server) {}
    }

    @Test("an unknown Kafka property or a missing password file fails before connecting")
    func invalidKafkaSettingsFailAtOnce() async throws {
        let port = try RefusedPort()
        var (unknown, missing) = (
            KafkaConfiguration("127.0.0.1:\(port.port)"), KafkaConfiguration("127.0.0.1:\(port.port)")
        )
        unknown.properties = ["no.such.property": "1"]
        (missing.username, missing.passwordFile) = ("ann", "/nonexistent/password")
        for (settings, word) in [(unknown, "no.such.property"), (missing, "password_file")] {
            let error = await BrokerError.of { try Brokers.open(settings) }
            #expect(error?.kind == "configuration" && error?.description.contains(word) == true)
        }
    }

    @Test(
        "a Kafka connection needs the right password and a trusted broker certificate",
        .enabled(if: securedKafka?.count == 4, "needs a real broker in MOCRA_TEST_KAFKA_SASL"))
    func kafkaChecksPasswordAndCertificate() async throws {
        let words = try #require(Self.securedKafka)
        var settings = KafkaConfiguration(words[0])
        settings.tls = true
        settings.caFile = words[1]
        settings.username = words[2]
        settings.password = words[3]
        #expect(await health(try Brokers.open(settings)) == nil)

        var (wrong, untrusting, scram) = (settings, settings, settings)
        wrong.password = "wrong"
        untrusting.caFile = nil
        scram.saslMechanism = .scramSHA256
        for (settings, advice) in [(wrong, "password_file"), (untrusting, "ca_file")] {
            let error = try #require(await health(try Brokers.open(settings, timeoutMs: 4_000)))
            #expect(error.kind == "refused" && error.description.contains(advice), "\(error)")
        }
        // SCRAM works with a recent librdkafka, and its failure is explained with an old one.
        let error = await health(try Brokers.open(scram, timeoutMs: 4_000))
        #expect(error?.description.contains("install librdkafka 2.6.1") ?? true)
    }

    @Test(arguments: ["classic", "consumer"])
    func `only Kafka's classic group protocol gets session defaults`(name: String) throws {
        var configuration = KafkaConfiguration()
        configuration.properties = ["group.protocol": name]
        let member = try KafkaSettings(configuration, timeoutMs: 1_000).member(GroupOptions(group: "g"))
        for key in ["partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms"] {
            #expect(member.contains { $0.0 == key } == (name == "classic"))
        }
    }
}

/// A kind of message broker.
public enum BrokerKind: String, Sendable, CaseIterable {
    case kafka
    case nats
}

/// The values of `channel_config.backend` that share work between nodes.
package enum SharedChannelBackend: String, Sendable, CaseIterable {
    case kafka
    case nats
    /// The Raft cluster places each run on one node.
    case raft
}

/// Section `channel_config.kafka`.
public struct KafkaConfiguration: Sendable, Equatable {
    /// The raw value is librdkafka's `sasl.mechanism`.
    public enum SASLMechanism: String, Sendable, CaseIterable {
        case plain = "PLAIN"
        case scramSHA256 = "SCRAM-SHA-256"
        case scramSHA512 = "SCRAM-SHA-512"
    }

    /// The key `enabled`. Use `isEnabled` to find out whether the node reads tasks from Kafka.
    public var enabled = true
    /// `HOST:PORT` of the bootstrap brokers. An element may hold several, separated by commas.
    public var brokers: [String] = []
    /// SASL is used if this is set.
    public var username: String?
    public var password: String?
    public var passwordFile: String?
    public var saslMechanism = SASLMechanism.plain
    public var tls = false
    public var caFile: String?
    /// Partitions of a topic that mocra creates.
    public var partitions = 12
    /// Replicas of a topic that mocra creates; nil means 3, or the number of brokers if that is less.
    public var replication: Int?
    /// The consumer group; nil means the node's `name`.
    public var group: String?
    public var maxInflightPerPartition = 50
    /// Passed to librdkafka unchanged.
    public var properties: [String: String] = [:]

    public init() {}

    /// Whether the node reads tasks from Kafka.
    public var isEnabled: Bool { enabled && !brokers.isEmpty }

    /// One `HOST:PORT` per element.
    package var addresses: [String] { brokers.flatMap { $0.split(separator: ",") }.map(String.init) }

    /// `password`, or the first line of `password_file`.
    package func readPassword() throws(SecretFileError) -> String? {
        try SecretFileError.secret(password, orIn: passwordFile, key: "password_file")
    }
}

/// Section `channel_config.nats`.
public struct NATSConfiguration: Sendable, Equatable {
    /// The key `enabled`. Use `isEnabled` to find out whether the node reads tasks from NATS.
    public var enabled = true
    /// `nats://HOST:PORT` or `tls://HOST:PORT`, or several separated by commas. It may hold credentials.
    public var url: String?
    public var username: String?
    public var password: String?
    public var passwordFile: String?
    public var token: String?
    public var tokenFile: String?
    public var tls = false
    public var caFile: String?
    /// Replicas of a stream that mocra creates; nil means 3, or the number of servers if that is less.
    public var replication: Int?
    public var maxInflightPerPartition = 50

    public init() {}

    /// Whether the node reads tasks from NATS.
    public var isEnabled: Bool { enabled && url != nil }

    /// One URL per element. Pass a URL through `Redaction.text` before printing it.
    package var urls: [String] { (url ?? "").split { $0 == "," || $0 == " " }.map(String.init) }

    /// `password`, or the first line of `password_file`.
    package func readPassword() throws(SecretFileError) -> String? {
        try SecretFileError.secret(password, orIn: passwordFile, key: "password_file")
    }

    /// `token`, or the first line of `token_file`.
    package func readToken() throws(SecretFileError) -> String? {
        try SecretFileError.secret(token, orIn: tokenFile, key: "token_file")
    }
}

/// A file that should hold a password or token cannot be used.
package struct SecretFileError: Error, Sendable, Equatable, CustomStringConvertible {
    package let description: String

    fileprivate static func secret(
        _ value: String?, orIn path: String?, key: String
    ) throws(SecretFileError) -> String? {
        guard value == nil, let path else { return value }
        let text: String
        do throws(TextFileError) {
            text = try TextFile(path: path).text
        } catch {
            throw SecretFileError(description: "\(key) \(Redaction.path(path)): \(error.reason)")
        }
        guard let line = text.split(whereSeparator: \.isNewline).first else {
            throw SecretFileError(description: "\(key) \(Redaction.path(path)): the file is empty")
        }
        return String(line)
    }
}

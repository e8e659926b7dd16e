import CRdKafka
import MocraConfiguration
import Synchronization

/// Turns librdkafka's error codes into errors that say what to do.
///
/// A request to a broker that rejects the connection only times out. The cause arrives separately as an
/// error event, so this type remembers the last one.
final class KafkaErrors: Sendable {
    /// The ACL operation that a request needs on its topic.
    enum Operation: String {
        case read = "Read"
        case write = "Write"
        case create = "Create"
        case delete = "Delete"
        case describe = "Describe"
        case describeConfigs = "DescribeConfigs"
    }

    /// The first librdkafka whose SCRAM login Kafka 4 accepts.
    private static let scramFixedVersion: Int32 = 0x0206_0100

    let place: String
    private let usesSCRAM: Bool
    private let group: String?
    private let cause = Mutex<(code: rd_kafka_resp_err_t, text: String)?>(nil)

    init(brokers: String, mechanism: String?, group: String? = nil) {
        place = "Kafka at \(Redaction.text(brokers))"
        usesSCRAM = mechanism?.uppercased().hasPrefix("SCRAM") ?? false
        self.group = group
    }

    /// Remembers why a connection failed, or why the group has no coordinator.
    func note(_ code: rd_kafka_resp_err_t, _ text: String) {
        guard code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN else { return }
        cause.withLock { cause in
            // librdkafka reports a denied group only once.
            if cause?.code != RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED { cause = (code, text) }
        }
    }

    /// Forgets the cause after a successful request.
    func clear() { cause.withLock { $0 = nil } }

    var closed: BrokerError { .unavailable("\(place): the client is closed") }
    var timedOut: BrokerError { error(RD_KAFKA_RESP_ERR__TIMED_OUT) }

    func check(
        _ code: rd_kafka_resp_err_t, topic: String? = nil, needs operation: Operation = .describe
    ) throws(BrokerError) {
        if code != RD_KAFKA_RESP_ERR_NO_ERROR { throw error(code, topic: topic, needs: operation) }
    }

    func error(
        _ code: rd_kafka_resp_err_t, topic: String? = nil, needs operation: Operation = .describe,
        detail: String? = nil
    ) -> BrokerError {
        let subject = topic.map { "\(place), topic \($0)" } ?? place
        let text = "\(subject): \(unsafe detail ?? String(cString: rd_kafka_err2str(code)))"
        switch code {
        case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
            return .recordRejected(
                "\(text); raise message.max.bytes in properties and max.message.bytes on the topic")
        case RD_KAFKA_RESP_ERR_INVALID_RECORD: return .recordRejected(text)
        case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART, RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC,
            RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
            return .missingTopic("\(subject): the topic does not exist; create it")
        case RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE, RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET:
            return .offsetOutOfRange(text)
        case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
            return .refused("\(text); the user needs the ACL \(operation.rawValue) on the topic")
        case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
            return .refused(
                "\(place): group authorization failed; the user needs the ACL Read on the group"
                    + (group.map { " \($0)" } ?? ""))
        case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
            let needed = operation == .write ? "IdempotentWrite" : operation.rawValue
            return .refused("\(text); the user needs the ACL \(needed) on the cluster")
        case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
            return .configuration("\(text); use at most 249 letters, digits, '.', '_' and '-'")
        case RD_KAFKA_RESP_ERR__TIMED_OUT, RD_KAFKA_RESP_ERR__MSG_TIMED_OUT, RD_KAFKA_RESP_ERR__TRANSPORT,
            RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN, RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE,
            RD_KAFKA_RESP_ERR__AUTHENTICATION, RD_KAFKA_RESP_ERR__SSL, RD_KAFKA_RESP_ERR__RESOLVE,
            RD_KAFKA_RESP_ERR__WAIT_COORD:
            return connectionError(otherwise: text)
        default: return code.isTransient ? .unavailable(text) : .refused(text)
        }
    }

    private func connectionError(otherwise fallback: String) -> BrokerError {
        let last = cause.withLock { $0 }
        let text = last.map { "\(place): \($0.text)" } ?? fallback
        switch last?.code {
        case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED?:
            return error(RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED)
        case RD_KAFKA_RESP_ERR__AUTHENTICATION? where !text.contains("Broker transport failure"):
            guard usesSCRAM, rd_kafka_version() < Self.scramFixedVersion else {
                return .refused("\(text); check username, password_file and sasl.mechanism")
            }
            let version = Brokers.kafkaVersion
            return .refused(
                "\(text); with librdkafka \(version), SCRAM fails against Kafka 4 even if the password is"
                    + " right: install librdkafka 2.6.1 or later, or use PLAIN over TLS")
        case RD_KAFKA_RESP_ERR__SSL? where text.contains("certificate"):
            return .refused("\(text); check ca_file and the broker's host name")
        default:
            return .unavailable(
                "\(text); check that the broker is running, and the address, tls setting and credentials")
        }
    }
}

extension rd_kafka_resp_err_t {
    /// The protocol's codes whose Java exception is a `RetriableException` in Kafka 4.1. They are numbers,
    /// because older versions of librdkafka have no names for many.
    private static let retriable: Set<Int32> = [
        2, 3, 5, 6, 7, 9, 13, 14, 15, 16, 19, 20, 41, 51, 56, 70, 71, 72, 74, 75, 78, 80, 83, 84, 88, 89, 100,
        103, 106, 122, 123, 133,
    ]
    /// Codes that fail one request, after which the client recovers by itself.
    private static let recoverable: Set<Int32> = [
        -1, 8, 55, 60, 129,  // An internal error or a change in the cluster
        22, 25, 27, 79, 110, 111, 113,  // The member rejoins its group
        45, 46, 47, 59,  // An idempotent producer starts a new epoch
    ]
    private static let lastKnown: Int32 = 133

    /// Whether a later attempt may succeed. An unknown code is retried, which loses nothing.
    fileprivate var isTransient: Bool {
        guard rawValue >= -1 else {
            // librdkafka's own codes are about connections and queues, except these.
            return ![
                RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE, RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED,
                RD_KAFKA_RESP_ERR__INVALID_ARG, RD_KAFKA_RESP_ERR__BAD_COMPRESSION,
                RD_KAFKA_RESP_ERR__UNKNOWN_PROTOCOL,
            ].contains(self)
        }
        return Self.retriable.contains(rawValue) || Self.recoverable.contains(rawValue)
            || rawValue > Self.lastKnown
    }
}

extension Brokers {
    package static var kafkaVersion: String { unsafe String(cString: rd_kafka_version_str()) }
}

import CRdKafka
import MocraConfiguration
import Synchronization

/// Turns librdkafka's error codes into errors that say what to do.
///
/// A request to a broker that rejects the connection only times out. The cause arrives separately as an
/// error event, so this type remembers the last one.
final class KafkaErrors: Sendable {
    /// The first librdkafka whose SCRAM login Kafka 4 accepts.
    private static let scramFixedVersion: Int32 = 0x0206_0100

    let place: String
    private let usesSCRAM: Bool
    private let cause = Mutex<(code: rd_kafka_resp_err_t, text: String)?>(nil)

    init(brokers: String, mechanism: String?) {
        place = "Kafka at \(Redaction.text(brokers))"
        usesSCRAM = mechanism?.uppercased().hasPrefix("SCRAM") ?? false
    }

    /// Remembers why a connection failed.
    func note(_ code: rd_kafka_resp_err_t, _ text: String) {
        guard code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN else { return }
        cause.withLock { $0 = (code, text) }
    }

    /// Forgets the cause after a successful request.
    func clear() { cause.withLock { $0 = nil } }

    var closed: BrokerError { .unavailable("\(place): the client is closed") }
    var timedOut: BrokerError { error(RD_KAFKA_RESP_ERR__TIMED_OUT) }

    func check(_ code: rd_kafka_resp_err_t, topic: String? = nil) throws(BrokerError) {
        if code != RD_KAFKA_RESP_ERR_NO_ERROR { throw error(code, topic: topic) }
    }

    func error(_ code: rd_kafka_resp_err_t, topic: String? = nil, detail: String? = nil) -> BrokerError {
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
        case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED,
            RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
            return .refused("\(text); check the user's ACLs")
        case RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE, RD_KAFKA_RESP_ERR_POLICY_VIOLATION,
            RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR, RD_KAFKA_RESP_ERR_INVALID_PARTITIONS,
            RD_KAFKA_RESP_ERR_INVALID_CONFIG:
            return .refused(text)
        case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
            return .configuration("\(text); use at most 249 letters, digits, '.', '_' and '-'")
        case RD_KAFKA_RESP_ERR__TIMED_OUT, RD_KAFKA_RESP_ERR__MSG_TIMED_OUT, RD_KAFKA_RESP_ERR__TRANSPORT,
            RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN, RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE,
            RD_KAFKA_RESP_ERR__AUTHENTICATION, RD_KAFKA_RESP_ERR__SSL, RD_KAFKA_RESP_ERR__RESOLVE:
            return connectionError(otherwise: text)
        default: return .unavailable(text)
        }
    }

    private func connectionError(otherwise fallback: String) -> BrokerError {
        let last = cause.withLock { $0 }
        let text = last.map { "\(place): \($0.text)" } ?? fallback
        switch last?.code {
        case RD_KAFKA_RESP_ERR__AUTHENTICATION? where !text.contains("Broker transport failure"):
            guard usesSCRAM, rd_kafka_version() < Self.scramFixedVersion else {
                return .refused("\(text); check username, password_file and sasl.mechanism")
            }
            let version = unsafe String(cString: rd_kafka_version_str())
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

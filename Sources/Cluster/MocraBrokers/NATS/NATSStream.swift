/// What the server says about a stream.
struct NATSStream: Decodable {
    struct Settings: Decodable {
        struct Source: Decodable {}

        var name: String
        var subjects: [String]?
        var sources: [Source]?
        var retention: String
        var maxMsgs: Int64?
        var maxBytes: Int64?
        var maxAge: Int64?
        var maxMsgsPerSubject: Int64?
        var discard: String?
        var storage: String
        var numReplicas: Int
        var noAck: Bool?
        var persistMode: String?
    }

    struct State: Decodable {
        var messages: Int64
        var firstSeq: Int64
        var lastSeq: Int64
    }

    struct Cluster: Decodable {
        var name: String?
    }

    var config: Settings
    var state: State
    var cluster: Cluster?
    var ts: String?

    var name: String { config.name }

    var offsets: Range<Int64> {
        let end = min(state.lastSeq, .max - 1) + 1
        return (state.messages == 0 ? end : min(end, state.firstSeq))..<end
    }

    /// A replica of an older server repeats a partial purge as a full one when it restarts (nats-server issue
    /// 4196). libnats does not give the server's version, but only 2.10 and later date their responses. In
    /// a mixed cluster, the date is Go's zero time.
    var replaysPurgesCorrectly: Bool { config.numReplicas <= 1 || ts?.hasPrefix("0001") == false }

    /// Whether it also stores other messages than those of `topic`.
    func isShared(by topic: String) -> Bool { config.subjects != [topic] || config.sources?.isEmpty == false }

    /// Returns warnings for the operator, and throws if the stream must not hold a journal.
    func validate(for topic: TopicSpecification, replication: Int?) throws(BrokerError) -> [String] {
        if topic.purpose == .journal,
            isShared(by: topic.name) || isInMemory || dropsOldMessages || config.retention != "limits"
        {
            throw .refused(
                "NATS stream \(name) could lose parts of a journal: it needs the one subject \(topic.name),"
                    + " file storage, limits retention and no limit that drops messages")
        }
        var warnings: [String] = []
        if isInMemory { warnings.append("memory storage loses messages on a restart; use file storage") }
        if config.persistMode == "async" {
            warnings.append(
                "persist_mode async acknowledges messages before writing them; recreate it without that"
            )
        }
        if config.noAck == true { warnings.append("with no_ack, every publish times out; turn it off") }
        let replicas = replication ?? (cluster?.name == nil ? 1 : 3)
        if config.numReplicas < replicas {
            warnings.append(
                "its replication factor is \(config.numReplicas) instead of \(replicas); add replicas")
        }
        if topic.purpose == .journal, config.numReplicas < 3 {
            // `sync_interval` cannot be checked: only the system account and the monitoring port reveal it.
            warnings.append(
                "it has fewer than 3 replicas, so losing a server can lose crawls, and so can a power cut"
                    + " unless the server has sync_interval: always")
        }
        if topic.purpose != .items, dropsOldMessages {
            warnings.append("its limits drop old messages; remove them, or use the discard policy \"new\"")
        }
        if topic.purpose != .items, config.retention == "interest" {
            warnings.append("interest retention drops messages that no consumer awaits; use limits retention")
        }
        return warnings.map { "NATS stream \(name): \($0)" }
    }

    private var isInMemory: Bool { config.storage == "memory" }

    private var dropsOldMessages: Bool {
        func isSet(_ limit: Int64?) -> Bool { limit ?? 0 > 0 }
        return isSet(config.maxAge) || isSet(config.maxMsgsPerSubject)
            || (config.discard != "new" && (isSet(config.maxMsgs) || isSet(config.maxBytes)))
    }
}

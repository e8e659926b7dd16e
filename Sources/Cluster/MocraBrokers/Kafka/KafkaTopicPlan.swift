/// How a Kafka topic should be set up, and what is wrong with one that differs.
struct KafkaTopicPlan {
    private static let dayMs: Int64 = 86_400_000

    let topic: TopicSpecification
    let partitions: Int
    /// The size of the cluster.
    var brokers = 1
    /// How long the cluster keeps the offsets of a group without members.
    var offsetsRetentionMs: Int64 = 7 * Self.dayMs
    private let replication: Int?

    init(_ topic: TopicSpecification, partitions: Int, replication: Int?) {
        self.topic = topic
        self.partitions = topic.purpose == .deadLetters ? 1 : partitions
        self.replication = replication
    }

    var replicas: Int { replication ?? min(3, max(1, brokers)) }

    /// The settings of a new topic.
    var settings: [(String, String)] {
        // Kafka relies on replicas instead of syncing, so a journal with few of them has to sync.
        portableSettings + [("unclean.leader.election.enable", "false")]
            + (topic.purpose == .journal && replicas < 3 ? [("flush.messages", "1")] : [])
    }

    /// The settings that managed services accept too.
    var portableSettings: [(String, String)] {
        // Trimming frees only whole segments, and the default is 1 GiB.
        required + (replicas >= 3 ? [("min.insync.replicas", "2")] : [])
            + (topic.purpose == .journal ? [("segment.bytes", "\(64 << 20)")] : [])
    }

    /// The settings without which messages can be lost, in words.
    var needs: String? {
        required.isEmpty ? nil : required.map { "\($0)=\($1)" }.joined(separator: ", ")
    }

    /// The command that creates the topic.
    var command: String {
        "kafka-topics.sh --bootstrap-server BROKER --create --topic \(topic.name) --partitions \(partitions)"
            + " --replication-factor \(replicas)" + settings.map { " --config \($0)=\($1)" }.joined()
    }

    func warnings(partitions found: Int, replicas foundReplicas: Int) -> [String] {
        var warnings: [String] = []
        if topic.purpose == .tasks, found < partitions {
            warnings.append(
                "it has \(found) partitions instead of \(partitions), so at most \(found) nodes get tasks;"
                    + " add partitions, or lower channel_config.kafka.partitions")
        }
        if foundReplicas < replicas {
            warnings.append(
                "its replication factor is \(foundReplicas) instead of \(replicas); reassign its partitions")
        } else if topic.purpose == .journal, foundReplicas < 3 {
            warnings.append("it has fewer than 3 replicas, so the loss of a broker can lose crawls")
        }
        return warnings
    }

    func warnings(settings found: [String: String], replicas foundReplicas: Int) -> [String] {
        var wanted = required + [("unclean.leader.election.enable", "false")]
        if foundReplicas >= 3, found["min.insync.replicas"] == "1" {
            wanted.append(("min.insync.replicas", "2"))
        }
        if topic.purpose == .journal, foundReplicas < 3 { wanted.append(("flush.messages", "1")) }
        if topic.purpose == .tasks { wanted.append(("retention.bytes", "-1")) }
        let unsafeSettings = wanted.compactMap { key, value -> String? in
            guard let actual = found[key], actual != value else { return nil }
            return "\(key)=\(actual) can lose messages; set \(key)=\(value)"
        }
        return unsafeSettings + [retentionWarning(found)].compactMap(\.self)
    }

    /// Whether finished tasks are still stored when the group's record of them has expired.
    func outlastsOffsets(_ found: [String: String]) -> Bool {
        guard topic.purpose == .tasks, let ms = found["retention.ms"].flatMap({ Int64($0) }) else {
            return false
        }
        return ms < 0 || ms > offsetsRetentionMs
    }

    private func retentionWarning(_ found: [String: String]) -> String? {
        guard topic.purpose == .tasks, let ms = found["retention.ms"].flatMap({ Int64($0) }) else {
            return nil
        }
        if (0..<Self.dayMs).contains(ms) {
            return "retention.ms=\(ms) deletes tasks that wait that long; set at least \(Self.dayMs), a day"
        }
        guard outlastsOffsets(found) else { return nil }
        return
            "retention.ms=\(ms) keeps finished tasks longer than Kafka keeps the offsets of a group without"
            + " nodes, so they would run again after \(offsetsRetentionMs / 60_000) minutes without a node;"
            + " raise offsets.retention.minutes on the brokers"
    }

    /// Why a journal must not be stored in a topic. Nil for other purposes.
    func refusal(partitions found: Int, settings current: [String: String]) -> String? {
        guard topic.purpose == .journal else { return nil }
        guard found == partitions else {
            return "it has \(found) partitions, but raft.shards is \(partitions)"
        }
        return required.first { key, value in current[key, default: value] != value }.map { key, value in
            "\(key)=\(current[key] ?? "") would delete parts of the journal; set \(key)=\(value)"
        }
    }

    private var required: [(String, String)] {
        switch topic.purpose {
        case .tasks: [("cleanup.policy", "delete")]
        case .deadLetters, .journal:
            [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")]
        case .items: []
        }
    }
}

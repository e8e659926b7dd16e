/// How a Kafka topic should be set up, and what is wrong with one that differs.
struct KafkaTopicPlan {
    let topic: TopicSpecification
    let partitions: Int
    /// The size of the cluster.
    var brokers = 1
    private let replication: Int?

    init(_ topic: TopicSpecification, partitions: Int, replication: Int?) {
        self.topic = topic
        self.partitions = topic.purpose == .deadLetters ? 1 : partitions
        self.replication = replication
    }

    var replicas: Int { replication ?? min(3, max(1, brokers)) }

    /// The settings of a new topic.
    var settings: [(String, String)] {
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
        return wanted.compactMap { key, value in
            guard let actual = found[key], actual != value else { return nil }
            return "\(key)=\(actual) can lose messages; set \(key)=\(value)"
        }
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

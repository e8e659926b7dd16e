package import MocraConfiguration

/// A broker's storage for the journals of a cluster's shards. Its calls block.
package protocol JournalTopics: Sendable {
    /// Validates a shard's partition or stream. Returns it with warnings for the operator.
    func open(shard: Int, creates: Bool) throws(BrokerError) -> (log: any JournalLog, warnings: [String])

    func close()
}

extension Brokers {
    /// The journals on the configured broker, or nil without one. Does not wait for the network.
    package static func journals(
        _ configuration: EngineConfiguration, topic: String, timeoutMs: Int
    ) throws(BrokerError) -> (any JournalTopics)? {
        let channel = configuration.channel
        return switch channel.broker {
        case .kafka:
            try KafkaJournals(
                channel.kafka, topic: topic, shards: configuration.raft.shards, timeoutMs: timeoutMs)
        case .nats: NATSJournals(channel.nats, topic: topic, timeoutMs: timeoutMs)
        case nil: nil
        }
    }
}

extension JournalError {
    package static func translating<Value>(_ body: () throws(BrokerError) -> Value) throws(JournalError)
        -> Value
    {
        do throws(BrokerError) {
            return try body()
        } catch .missingTopic(let reason) {
            // Without the advice to create the topic, since an empty one does not help.
            let cause = reason.prefix { $0 != ";" }
            throw .damaged("the journal was deleted, or the broker cannot find it (\(cause))")
        } catch {
            throw .unavailable("\(error)")
        }
    }
}

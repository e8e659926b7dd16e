package import MocraEngine

/// A broker's storage for the journals of a cluster's shards. Its calls block.
protocol JournalTopics: Sendable {
    /// Validates a shard's partition or stream. Returns it with warnings for the operator.
    func open(shard: Int, creates: Bool) throws(BrokerError) -> (log: any JournalLog, warnings: [String])

    func close()
}

/// Opens the journals of shards. It has connections of its own, so that tasks and items never delay a commit.
package struct JournalBroker: Sendable {
    /// Shorter than for other calls, because a shard commits nothing while it waits.
    private static let timeoutMs: Int = 5_000

    private let topics: any JournalTopics

    /// Nil without a broker. Does not wait for the network.
    package init?(_ configuration: EngineConfiguration, name: String) throws(BrokerError) {
        let (channel, topic) = (configuration.channel, "\(name).journal")
        switch channel.broker {
        case .kafka:
            topics = try KafkaJournals(
                channel.kafka, topic: topic, shards: configuration.raft.shards, timeoutMs: Self.timeoutMs)
        case .nats: topics = NATSJournals(channel.nats, topic: topic, timeoutMs: Self.timeoutMs)
        case nil: return nil
        }
    }

    /// Blocks. A journal that has had records is never created again.
    ///
    /// - Parameter isFollower: The journal is only replayed, and only up to its present end.
    package func open(
        shard: Int, in table: ShardTable, isFollower: Bool, local: any Store, options: ShardJournal.Options
    ) throws(JournalError) -> (journal: ShardJournal, warnings: [String]) {
        let (log, warnings) = try JournalError.translating { () throws(BrokerError) in
            try topics.open(shard: shard, creates: table.shards[shard].sequence == 0)
        }
        let base: any JournalLog = isFollower ? try JournalPrefix(of: log) : log
        let sealed = SealedJournalLog(base, key: table.key, shard: shard)
        return (
            ShardJournal(shard: shard, cluster: sealed.cluster, log: sealed, local: local, options: options),
            warnings
        )
    }

    /// Blocks.
    package func close() { topics.close() }
}

extension JournalError {
    static func translating<Value>(_ body: () throws(BrokerError) -> Value) throws(JournalError) -> Value {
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

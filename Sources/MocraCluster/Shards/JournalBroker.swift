package import MocraBrokers
package import MocraEngine

/// Opens the journals of shards. It has connections of its own, so that tasks and items never delay a commit.
package struct JournalBroker: Sendable {
    /// Shorter than for other calls, because a shard commits nothing while it waits.
    private static let timeoutMs: Int = 5_000

    private let topics: any JournalTopics

    /// Nil without a broker. Does not wait for the network.
    package init?(_ configuration: EngineConfiguration, name: String) throws(BrokerError) {
        guard
            let topics = try Brokers.journals(
                configuration, topic: "\(name).journal", timeoutMs: Self.timeoutMs)
        else { return nil }
        self.topics = topics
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

package import MocraBrokers
package import MocraEngine
import Synchronization

/// Opens the journals of shards. It has connections of its own, so that tasks and items never delay a commit.
package final class JournalBroker: Sendable {
    /// Shorter than for other calls, because a shard commits nothing while it waits.
    private static let timeoutMs: Int = 5_000

    private let topics: any JournalTopics
    private let probed: Mutex<[Int: any JournalLog]> = Mutex([:])

    /// Nil without a broker. Does not wait for the network.
    package init?(_ configuration: EngineConfiguration, name: String) throws(BrokerError) {
        guard
            let topics = try Brokers.journals(
                configuration, topic: "\(name).journal", timeoutMs: Self.timeoutMs)
        else { return nil }
        self.topics = topics
    }

    /// Opens a shard's journal, which blocks. A missing journal is created if it never had records, or for a
    /// forced recovery.
    ///
    /// - Parameter isFollower: The journal is only replayed, and only up to its present end.
    package func open(
        shard: Int, in table: ShardTable, isFollower: Bool, local: any Store, options: ShardJournal.Options
    ) throws(JournalError) -> (journal: ShardJournal, warnings: [String]) {
        let state = table.shards[shard]
        let creates = state.sequence == 0 || state.isRecoveryForced == true && !isFollower
        let (log, warnings) = try JournalError.translating { () throws(BrokerError) in
            try topics.open(shard: shard, creates: creates)
        }
        let base: any JournalLog = isFollower ? try JournalPrefix(of: log) : log
        let sealed = SealedJournalLog(base, key: table.key, shard: shard)
        return (
            ShardJournal(shard: shard, cluster: sealed.cluster, log: sealed, local: local, options: options),
            warnings
        )
    }

    /// Whether the broker responds about a shard's journal, if only to say that it is missing. Blocks.
    ///
    /// - Parameter table: If given, the broker must also accept a record.
    package func responds(for shard: Int, writingTo table: ShardTable?, warn: ([String]) -> Void) -> Bool {
        do throws(JournalError) {
            let log = try logToProbe(shard, warn: warn)
            _ = try log.offsets()
            if let table {
                _ = try SealedJournalLog(log, key: table.key, shard: shard).append(ShardJournal.probeRecord)
            }
            return true
        } catch {
            if case .unavailable = error { return false }
            return true
        }
    }

    /// Disconnects from the broker, which blocks.
    package func close() { topics.close() }

    private func logToProbe(_ shard: Int, warn: ([String]) -> Void) throws(JournalError) -> any JournalLog {
        if let log = probed.withLock({ $0[shard] }) { return log }
        let (log, warnings) = try JournalError.translating { () throws(BrokerError) in
            try topics.open(shard: shard, creates: false)
        }
        warn(warnings)
        probed.withLock { $0[shard] = log }
        return log
    }
}

extension ShardTable {
    /// What a node's cache holds of a shard.
    package func copy(of shard: Int, in local: any Store) throws(StoreError) -> ShardCopy? {
        try ShardCopy(
            shard: shard, cluster: SealedJournalLog.cluster(withKey: key), history: shards[shard].history,
            in: local)
    }
}

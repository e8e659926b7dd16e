/// How much of a shard a node's copy holds.
///
/// ```
/// rows of the shard cache, in table meta
///   "owned/SHARD": the epoch in which this node last owned the shard
///   "session": the machine's boot id while the cache is open, and nothing after a clean close
/// ```
package struct ShardCopy: Codable, Sendable, Equatable {
    private static let sessionKey: [UInt8] = Array("session".utf8)
    private static let ownedPrefix: [UInt8] = Array("owned/".utf8)

    package let epoch: FencingToken
    package let sequence: UInt64
    /// It has every commit that was ever acknowledged: the last owner wrote it, and has lost no write.
    package let isIntact: Bool

    /// Nil if the node has no copy, or one that is partial or precedes the journal's restart.
    package init?(shard: Int, cluster: UInt64, history: JournalHistory, in local: any Store)
        throws(StoreError)
    {
        guard let position = try JournalPosition(shard: shard, cluster: cluster, history: history, in: local),
            !position.isPartial, let epoch = position.epoch
        else { return nil }
        let isOwn = try local.value(.meta, Self.ownedKey(shard)) == Array("\(epoch)".utf8)
        (self.epoch, sequence) = (epoch, position.sequence)
        // An owner reports its epoch after its marker, and before its first commit.
        isIntact = isOwn && history.epoch != nil && history.isReached(by: position)
    }

    /// Marks the cache as open. Copies are written without fsync, so if the machine has restarted without a
    /// clean close, they may lack their last commits and no longer count as intact.
    ///
    /// - Parameter bootID: Changes when the machine restarts. Nil if it is unknown.
    package static func beginSession(in local: any Store, bootID: [UInt8]?) throws(StoreError) {
        var batch = StoreBatch()
        if let last = try local.value(.meta, sessionKey), last != bootID {
            batch.deleteRange(.meta, from: ownedPrefix, below: ownedPrefix + [0xff])
        }
        batch.put(.meta, sessionKey, bootID ?? [0])
        try local.write(batch, durably: true)
    }

    /// Makes all copies durable.
    package static func endSession(in local: any Store) throws(StoreError) {
        var batch = StoreBatch()
        batch.delete(.meta, sessionKey)
        try local.write(batch, durably: true)
    }

    static func markOwned(_ shard: Int, in epoch: FencingToken, _ batch: inout StoreBatch) {
        batch.put(.meta, ownedKey(shard), Array("\(epoch)".utf8))
    }

    private static func ownedKey(_ shard: Int) -> [UInt8] { ownedPrefix + Array("\(shard)".utf8) }
}

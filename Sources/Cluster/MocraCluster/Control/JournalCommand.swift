package import MocraEngine
package import MocraRaft

/// Tracks and repairs the shards' journals. Case names and labels are part of the Raft log's format.
package enum JournalCommand: Codable, Sendable, Equatable {
    package struct Progress: Codable, Sendable, Equatable {
        package let shard: Int
        package let epoch: FencingToken
        package let sequence: UInt64

        package init(shard: Int, epoch: FencingToken, sequence: UInt64) {
            self.shard = shard
            self.epoch = epoch
            self.sequence = sequence
        }
    }

    /// Owners report how far they have written.
    case advance([Progress])
    /// Gives a shard to the node that is to rewrite its journal, unless it was acquired after `epoch`.
    case assign(shard: Int, member: MemberID, epoch: FencingToken?, isForced: Bool)
    /// The owner has appended a snapshot, from which the journal continues.
    case restart(shard: Int, JournalHistory.Restart, sequence: UInt64, mayLackCommits: Bool)
    /// A node has found that the journal was continued without some commits.
    case noteLoss(shard: Int)

    /// The shard that has lost commits, if the command applies.
    var damagedShard: Int? {
        switch self {
        case .restart(let shard, _, _, true), .noteLoss(let shard): shard
        case .advance, .assign, .restart: nil
        }
    }
}

import MocraCluster
import MocraEngine
import MocraRaft

/// An operator's recovery of a shard whose journal is damaged: it continues from the newest copy.
struct ShardRecovery: Encodable, Sendable {
    let shard: Int
    /// The node that continues it.
    let node: String
    /// The journal's records that the copy includes; 0 if no node has a copy.
    let recordsKept: UInt64
    /// The journal had at least this many.
    let recordsKnown: UInt64
    /// Whether the copy is known to have every commit.
    let intact: Bool
    /// The unfinished runs, which may lose pages.
    let runs: [String]
    /// Nodes that did not respond, and may have a better copy.
    let unavailable: [String]
    /// Whether the recovery has begun.
    let recovered: Bool

    /// Starts the recovery if `isForced`. Otherwise it only finds out what a recovery would do.
    init(shard: Int, isForced: Bool, _ client: ControlClient) async throws(ClusterError) {
        try await client.raft.readBarrier()
        let (table, nodes, open) = client.replica.read { ($0.shards, $0.nodes, $0.runs.open) }
        guard let state = table?.shards[shard], let owner = state.owner else {
            throw .refused("shard \(shard) has no node: start or resume one")
        }
        let peers = ShardPeers(client: client)
        let report = await peers.poll(ShardPoll())[shard]
        guard report.isDamaged == true else {
            let cause = report.isOpen ? "it is open" : report.problem ?? "it is being opened"
            throw .refused("shard \(shard) has no damaged journal (\(cause))")
        }
        var best: (member: MemberID, copy: ShardCopy)?
        var silent: [String] = []
        for (member, node) in nodes where node.profile.shards != nil {
            guard node.isLive, let response = await peers.copy(of: shard, on: member) else {
                silent.append(node.profile.name)
                continue
            }
            guard let copy = response else { continue }
            if best.map({ Self.rank($0.copy) < Self.rank(copy) }) ?? true { best = (member, copy) }
        }
        let member = best?.member ?? owner
        if isForced {
            let command = JournalCommand.assign(
                shard: shard, member: member, epoch: state.epoch, isForced: true)
            guard try await client.send(.journal(command)) == .done else {
                throw .refused("shard \(shard) has changed meanwhile: see mocra cluster status")
            }
        }
        (self.shard, node) = (shard, nodes[member]?.profile.name ?? "")
        (recordsKept, intact) = (best?.copy.sequence ?? 0, best?.copy.isIntact == true)
        recordsKnown = max(state.sequence, recordsKept)
        runs = open.filter { $0.isSharded == true }.map(\.id).sorted()
        (unavailable, recovered) = (silent.sorted(), isForced)
    }

    private static func rank(_ copy: ShardCopy) -> (Int, FencingToken, UInt64) {
        (copy.isIntact ? 1 : 0, copy.epoch, copy.sequence)
    }
}

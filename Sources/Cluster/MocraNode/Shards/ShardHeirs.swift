import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Decides which shards have a node that follows their journals all the time, so that a takeover replays
/// only the last seconds.
struct ShardHeirs {
    private static let lookMs: Int = 5_000
    /// How long a node follows nothing after its disk was short. Its discarded copies would fill it again.
    private static let restMs: Int = 3_600_000

    private let context: ShardContext
    private var lookAt: LoopInstant = .now()
    private var hasSpace: Bool = true

    init(_ context: ShardContext) { self.context = context }

    /// Names the node that would get each large shard of this one.
    func appoint(for open: [OpenShard]) async {
        guard let member = context.client.raft.status.memberID, let shards = context.table?.shards
        else { return }
        let bytesMin = context.manager.setup.configuration.raft.followBytes ?? .max
        // A snapshot shortens the journal for a while, which must not dismiss its heir.
        let large = Set(
            open.filter { $0.journal.replayBytes >= bytesMin / (shards[$0.index].heir == nil ? 1 : 4) }
                .map(\.index))
        let next = large.isEmpty ? nil : context.client.replica.read { $0.shardPlacement(without: [member]) }
        for index in open.map(\.index) {
            let heir = large.contains(index) ? next?.shards[index].owner : nil
            guard heir != shards[index].heir else { continue }
            // The next call tries again.
            _ = try? await context.client.send(.shards(.setHeir(shard: index, member: member, heir: heir)))
        }
    }

    /// Whether this node may hold copies of shards that it does not own. It gives them up well before its own
    /// shards would pause for lack of space.
    mutating func hasRoom() -> Bool {
        let configuration = context.manager.setup.configuration
        guard configuration.raft.followBytes != nil else { return false }
        guard lookAt <= .now() else { return hasSpace }
        let member = context.client.raft.status.memberID
        let isHeir = context.table?.shards.contains { $0.heir == member && $0.owner != member } == true
        let neededBytes = 4 * UInt64(configuration.store.diskReserveBytes)
        hasSpace = !isHeir || DiskGuard.freeBytes(of: context.manager.files.path) ?? .max >= neededBytes
        lookAt = LoopInstant.now().advanced(byMs: hasSpace ? Self.lookMs : Self.restMs)
        if !hasSpace {
            context.log.warning(
                """
                the disk has less than four times store.disk_reserve free, so this node follows no other \
                node's shards for an hour, and a takeover replays their whole journals
                """)
        }
        return hasSpace
    }
}

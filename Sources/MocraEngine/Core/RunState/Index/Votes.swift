import MocraFastPath
import Synchronization

/// A link that has raised the weight of its target's domain.
struct Vote: Sendable {
    let host: String
    /// The hash of the linking address.
    let voter: UInt64
}

/// Takes votes to the partitions and shards that store their hosts, in batches. A kill loses the last batch.
///
/// Isolation: a partition's store thread.
struct VoteRouter {
    /// The hosts that other partitions of the process have voted for, by their own partition.
    private final class Inboxes: Sendable {
        let hosts: Mutex<[Int: [String]]> = Mutex([:])
    }

    /// More gather only for a partition that fetches nothing. The weights in memory still have them.
    private static let inboxMax: Int = 16_384
    private static let intervalMs: Int = 1_000

    private let inboxes: Inboxes = Inboxes()
    private var outgoing: [Int: [Vote]] = [:]
    private var sendAt: LoopInstant = LoopInstant(nanoseconds: 0)

    /// Passes a page's votes on, and returns the hosts of this partition that have got any.
    mutating func route(
        _ votes: [Vote], _ outbox: LinkOutbox, _ counts: inout StoredCounts, _ batch: inout StoreBatch
    ) -> [String] {
        let router = outbox.router
        var local: [(partition: Int, host: String)] = []
        for vote in votes {
            let key = router.layout.hostKey(vote.host[...])
            if let remote = outbox.remote, case let shard = remote.map.shard(ofHostKey: key),
                shard != remote.map.own
            {
                if remote.takesVotes { outgoing[shard, default: []].append(vote) }
            } else {
                local.append((router.layout.lane(ofHostKey: key, count: router.count), vote.host))
            }
        }
        if !outgoing.isEmpty, case let now = LoopInstant.now(), now >= sendAt {
            sendAt = now.advanced(byMs: Self.intervalMs)
            for (shard, votes) in exchange(&outgoing, with: [:]) {
                outbox.send(votes, to: shard, &counts, &batch)
            }
        }
        return inboxes.hosts.withLock { [local] hosts in
            for (partition, host) in local where hosts[partition]?.count ?? 0 < Self.inboxMax {
                hosts[partition, default: []].append(host)
            }
            return hosts.removeValue(forKey: router.partition) ?? []
        }
    }
}

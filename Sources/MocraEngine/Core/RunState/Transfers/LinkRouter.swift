import MocraFastPath
import Synchronization

/// Decides which partition admits a URL. A partition owns the rows of one lane's hosts.
struct LinkRouter: Sendable {
    enum Route: Hashable {
        case local
        /// Through the transfer outbox. It can name this partition, which then tries again after its commit.
        case partition(Int)
        /// It stays in the transfer outbox until its shard is imported.
        case parked
    }

    /// The idempotency keys whose seen rows are in a batch that is not written yet, with that partition.
    /// Such a key is the same on every host, so no partition owns its row.
    final class Claims: Sendable {
        fileprivate let holders = Mutex<[URLFingerprint: Int]>([:])
    }

    let layout: KeyLayout
    let absent: AbsentShards
    private(set) var partition = 0
    private(set) var count = 1
    private var claims = Claims()
    private var claimed: [URLFingerprint] = []

    init(_ layout: KeyLayout, absent: AbsentShards) { (self.layout, self.absent) = (layout, absent) }

    /// Whether every URL is local.
    var ownsEverything: Bool { count == 1 && absent.isEmpty }

    func owns(_ host: UInt64) -> Bool {
        layout.lane(ofHostKey: host, count: count) == partition && !absent.contains(hostKey: host)
    }

    func assigned(to partition: Int, of count: Int) -> LinkRouter {
        var router = self
        (router.partition, router.count) = (partition, count)
        return router
    }

    /// Where a URL is admitted. It may claim an idempotency key, so call it before reading the seen row.
    mutating func route(host: UInt64, seen: SeenTable.Key?) -> Route {
        if absent.contains(hostKey: host) || seen.map({ absent.contains(hostKey: $0.host) }) == true {
            return .parked
        }
        let owner = layout.lane(ofHostKey: host, count: count)
        guard owner == partition else { return .partition(owner) }
        guard count > 1, let seen, seen.isIdempotencyKey else { return .local }
        let holder = claims.holders.withLock { [partition] holders in
            if let holder = holders[seen.identity] { return holder }
            holders[seen.identity] = partition
            return partition
        }
        guard holder == partition else { return .partition(partition) }
        claimed.append(seen.identity)
        return .local
    }

    /// Call it after the partition's batch is written.
    mutating func releaseClaims() {
        guard !claimed.isEmpty else { return }
        claims.holders.withLock { [claimed] holders in for key in claimed { holders[key] = nil } }
        claimed.removeAll()
    }
}

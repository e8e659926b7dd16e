import MocraCluster
import MocraEngine
import MocraRaft
import Synchronization

/// Carries the outboxes of this node's shards to the owners of their receivers. One request per node is in
/// flight, with the rows of all shards and runs, so a slow node holds up only its own links, on disk.
final class LinkForwarder: Sendable {
    private typealias Route = (outbox: ShardOutbox, receiver: Int)

    private struct State {
        var parts: [ObjectIdentifier: RunPart] = [:]
        var busy: Set<MemberID> = []
        var sentLinks: Int = 0
    }

    private static let requestBytes: Int = 2 << 20
    /// A batch of this size shows a backlog between two shards, which must not wait for the next round.
    private static let backlogBytes: Int = 128 << 10
    /// Above this many links per round, rounds are longer, so that each commit of a receiver carries more.
    private static let busyLinks: Int = 200

    private let client: ControlClient
    private let state: Mutex<State> = Mutex(State())

    init(_ client: ControlClient) { self.client = client }

    func add(_ part: RunPart) { state.withLock { $0.parts[ObjectIdentifier(part)] = part } }

    func remove(_ part: RunPart) { state.withLock { $0.parts[ObjectIdentifier(part)] = nil } }

    /// The runs that have work in this node's shards.
    var busyRuns: Set<String> {
        Set(state.withLock { Array($0.parts.values) }.filter { $0.activity?.isIdle != true }.map(\.run))
    }

    /// Sends until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            while true {
                let isBusy = state.withLock { exchange(&$0.sentLinks, with: 0) > Self.busyLinks }
                for (member, routes) in routesByOwner() {
                    guard state.withLock({ $0.busy.insert(member).inserted }) else { continue }
                    group.addTask {
                        var routes = routes
                        while await self.send(to: member, routes) {
                            routes = self.routesByOwner()[member] ?? []
                        }
                        self.state.withLock { _ = $0.busy.remove(member) }
                    }
                }
                // The sleep fails only when the task is cancelled.
                guard (try? await Task.sleep(for: .milliseconds(isBusy ? 1_000 : 50))) != nil else { return }
            }
        }
    }

    /// The outboxes that have rows for each node's shards.
    private func routesByOwner() -> [MemberID: [Route]] {
        let outboxes = state.withLock { Array($0.parts.values) }.compactMap(\.outbox)
        let routes = outboxes.flatMap { outbox in outbox.receivers.map { (outbox, $0) } }
        guard !routes.isEmpty, let shards = client.replica.read(\.shards)?.shards else { return [:] }
        var byOwner: [MemberID: [Route]] = [:]
        for (outbox, shard) in routes where shard < shards.count && shards[shard].epoch != nil {
            if let owner = shards[shard].owner { byOwner[owner, default: []].append((outbox, shard)) }
        }
        return byOwner
    }

    /// Sends one request with batches from `routes`. Returns whether another should follow at once.
    private func send(to member: MemberID, _ routes: [Route]) async -> Bool {
        var taken: [(outbox: ShardOutbox, batch: LinkBatch)] = []
        var bytes = 0
        // Shuffled, so that the rows which do not fit are not always the same.
        for (outbox, shard) in routes.shuffled() where bytes < Self.requestBytes {
            // A store that cannot be read is closed, or fails its engine too.
            guard var batch = try? outbox.take(for: shard) else { continue }
            batch.amendments = client.replica.read { [id = batch.run] in $0.runs[id]?.amendments } ?? 0
            taken.append((outbox, batch))
            bytes += batch.byteCount
        }
        guard !taken.isEmpty else { return false }
        state.withLock { state in state.sentLinks += taken.reduce(0) { $0 + $1.batch.linkCount } }
        let receipts = await ShardPeers(client: client).send(taken.map(\.batch), to: member)
        for ((outbox, batch), isApplied) in zip(taken, receipts) {
            outbox.finish(batch, isApplied: isApplied)
        }
        let hasBacklog =
            bytes >= Self.requestBytes || taken.contains { $0.batch.byteCount >= Self.backlogBytes }
        return hasBacklog && !receipts.contains(false)
    }
}

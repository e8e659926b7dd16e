import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Divides rate limits among the nodes that have work for them. Each node announces its busy runs in the
/// control state, and gets no share until it has done so.
actor LimitShares {
    /// How long a node keeps its share after its work has run out, since more links may arrive.
    private static let lingerMs: Int = 2_000

    nonisolated let limits: DividedLimits = DividedLimits()
    private let client: ControlClient
    private var busyAt: [String: LoopInstant] = [:]
    private var isAnnouncing: Bool = false

    init(_ client: ControlClient) { self.client = client }

    /// - Parameter busy: The runs that have work in this node's shards.
    func update(as member: MemberID, active: [ControlRun], busy: Set<String>) {
        let now = LoopInstant.now()
        for id in busy where limits.apply(to: id) { busyAt[id] = now }
        busyAt = busyAt.filter { $0.value.milliseconds(to: now) < Self.lingerMs }
        let announced = client.replica.read {
            $0.nodes.filter(\.value.isLive).mapValues { $0.busyRuns ?? [] }
        }
        // The engines of a run that has just ended still need their shares in order to stop.
        limits.divide(activeRuns: busy.union(active.map(\.id))) { run, module in
            let runs = run.map { [$0] } ?? Set(active.filter { $0.versions[module] != nil }.map(\.id))
            let members = announced.filter { !runs.isDisjoint(with: $0.value) }.keys.sorted()
            return members.firstIndex(of: member).map { NodeShare(rank: $0, count: members.count) }
        }
        let runs = busyAt.keys.sorted()
        guard !isAnnouncing, announced[member] ?? runs != runs else { return }
        isAnnouncing = true
        Task {
            // The next update tries again.
            _ = try? await client.send(.setBusyRuns(member: member, runs: runs))
            isAnnouncing = false
        }
    }
}

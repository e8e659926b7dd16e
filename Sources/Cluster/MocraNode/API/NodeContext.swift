import MocraCluster
import MocraEngine
import MocraFastPath

/// The parts of a node that its routes read and change.
struct NodeContext: Sendable {
    let name: String
    let manager: RunManager
    /// Nil on a standalone node.
    let cluster: ClusterMember?
    /// Nil in a cluster, whose leader fires the schedules.
    let schedules: NodeSchedules?
    let gate: AccountGate
    let health: NodeHealth
    let log: NodeLog
    /// Nil if the API does not use TLS.
    let certificate: APICertificate?
    /// Nil without a backup schedule.
    let backups: NodeBackups?
    /// Units: seconds since 1970.
    let startedAt: Double
    let answers = APIResponseCache()
    let reload: @Sendable () async throws -> NodeReload

    var runIndex: RunIndex { gate.runIndex }

    /// The account that a request acts as.
    ///
    /// Errors: 400 and 403 as `AccountScope.resolve`, and 307 for an account of another region.
    func account(_ requested: String?, for caller: APICaller, unbound: String = "") throws(APIError) -> String
    {
        guard let account = try caller.accounts.resolve(requested) else { return unbound }
        if let redirect = manager.setup.regions?.redirect(for: account) { throw redirect }
        return account
    }

    func pausedScopes() async -> [String] {
        Set(await manager.ownPauses.map(\.description)).union(cluster?.control.pausedScopes ?? []).sorted()
    }

    /// Reads a run's rows, also while its engine runs. Nil if the run has not started.
    @concurrent func reading<Value: Sendable>(
        _ id: String, _ body: @Sendable (StoredRun) async throws -> Value
    ) async throws -> Value? {
        let (directory, store) = (manager.files.directory(of: id), manager.runtime.store)
        return try await StoredRun.with(
            { () throws(StoreError) in try StoredRun(reading: directory, in: store) }, body)
    }

    /// The counts of the node's own runs and of sharded ones together.
    func runCounts(_ look: NodePulse.Look) async -> ShardedRunCounts.Reading {
        await runCounts(look, on: manager)
    }

    private func runCounts(_ look: NodePulse.Look, on manager: isolated RunManager)
        -> ShardedRunCounts.Reading
    {
        let table = manager.table
        var counts = cluster?.shards?.context.runCounts.read() ?? ShardedRunCounts.Reading()
        counts.failures += table.failedCount
        for record in table.runs.values {
            counts.states[record.state, default: 0] += 1
            if record.state == .running { counts.accounts.insert(record.account) }
            counts.deadLetters[record.modules.joined(separator: "+"), default: 0] +=
                look.runs[record.id]?.deadLetters ?? record.deadLetters
        }
        for (group, usage) in manager.archive.totals {
            counts.states[group.state, default: 0] += usage.runs[group.state.rawValue] ?? 0
            counts.deadLetters[group.modules.joined(separator: "+"), default: 0] += usage.deadLetters
        }
        // Every module starts at 0, because Prometheus sees no increase in a series that first appears above
        // 0.
        counts.deadLetters.merge(manager.setup.modules.map { ($0.name, 0) }, uniquingKeysWith: +)
        return counts
    }
}

/// The routes of one resource.
protocol RouteGroup: Sendable {
    var node: NodeContext { get }
    var routes: [APIRoute] { get }
}

extension RouteGroup {
    var manager: RunManager { node.manager }
    var cluster: ClusterMember? { node.cluster }
    var shards: ShardHost? { node.cluster?.shards }
    var pulse: NodePulse { node.manager.pulse }
    var health: NodeHealth { node.health }
}

import Logging
import MocraCluster
import MocraEngine
import MocraRaft

/// Keeps the node's runs and the control state in step, one round at a time.
actor RunSynchronizer {
    /// The most commands in flight, and the most runs per `adopt` command.
    private static let batchMax = 64
    private static let adoptBytesMax = 512 << 10

    private let control: ClusterControl
    private let lease: NodeLease
    /// Runs whose update was not confirmed. Nil before the first round, which covers all local runs.
    private var unconfirmed: Set<String>?

    init(_ control: ClusterControl, _ lease: NodeLease) {
        self.control = control
        self.lease = lease
    }

    func synchronize() async {
        let client = control.client
        let status = client.raft.status
        // Before the first renewal the replica may be far behind, and every run would look unknown.
        guard lease.wasAcquired, let member = status.memberID else { return }
        if unconfirmed == nil {
            // Retried in the next round.
            guard (try? await importStandaloneState()) != nil else { return }
        }
        let updates = await control.manager.align(unconfirmed, as: member, client.replica)
        var failed: Set<String> = []
        var commands = Self.commands(for: updates, from: member)[...]
        while !commands.isEmpty {
            preconditionIsolated()
            guard failed.isEmpty, status.leader != nil else {
                failed.formUnion(commands.flatMap(\.runs))
                break
            }
            await withTaskGroup(of: [String].self) { group in
                for (command, runs) in commands.prefix(Self.batchMax) {
                    group.addTask { (try? await client.send(command)) == nil ? runs : [] }
                }
                for await runs in group { failed.formUnion(runs) }
            }
            commands = commands.dropFirst(Self.batchMax)
        }
        unconfirmed = failed
    }

    private static func commands(
        for updates: [RunManager.Update], from member: MemberID
    ) -> [(command: ControlCommand, runs: [String])] {
        var commands: [(command: ControlCommand, runs: [String])] = []
        var batches: [(runs: [ControlRun], bytes: Int)] = []
        for update in updates {
            switch update {
            case .report(let id, let epoch, let report):
                commands.append((.report(member: member, run: id, epoch: epoch, report: report), [id]))
            case .claim(let id, let epoch):
                commands.append((.claim(member: member, run: id, epoch: epoch), [id]))
            case .adopt(let run):
                if batches.last.map({ $0.runs.count >= batchMax || $0.bytes > adoptBytesMax }) ?? true {
                    batches.append(([], 0))
                }
                batches[batches.count - 1].runs.append(run)
                batches[batches.count - 1].bytes += run.record.utf8.count
            }
        }
        return commands + batches.map { (.adopt(member: member, runs: $0.runs), $0.runs.map(\.id)) }
    }

    /// Moves the module pauses and `/config` entries of a formerly standalone node into the control state.
    private func importStandaloneState() async throws {
        let manager = control.manager
        for scope in await manager.ownPauses where scope != .node {
            try await control.setPaused(scope.description, true)
            try await manager.setPaused(scope, false)
        }
        let own = try manager.files.settings()
        guard own.revision > 0 else { return }
        let result = try await control.client.send(.replaceSettings(revision: 0, with: ControlSettings(own)))
        if result == .stale {
            manager.log.info("the cluster has its own /config entries: this node's settings.json is not used")
        }
    }
}

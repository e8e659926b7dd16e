import Foundation
import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

/// The operations that go through the control state in a cluster: dispatch, cancel, pause and settings.
struct ClusterControl: RunDispatcher {
    /// The settings are replicated as one document.
    private static let settingsBytesMax = 1 << 20
    /// How long a resume waits for the control state to show it.
    private static let reportMs: Int = 5_000
    private static let identifiers = UUIDv7Generator()

    let client: ControlClient
    let manager: RunManager

    init(_ client: ControlClient, _ manager: RunManager) {
        self.client = client
        self.manager = manager
    }

    var isReplicated: Bool { true }

    /// Whether the node may consume broker tasks. A sharded cluster must first have written to every shard's
    /// journal, which shows that no other cluster uses its name.
    var mayTakeTasks: Bool {
        client.replica.read { $0.shards?.shards.allSatisfy { $0.sequence > 0 } }
            ?? (manager.setup.configuration.raft.shards == 0)
    }

    /// The modules of this node and of all others.
    var moduleNames: [String] {
        Set(client.replica.read(\.moduleNames) + manager.setup.modules.map(\.name)).sorted()
    }

    var pausedScopes: Set<String> { client.replica.read(\.paused) }

    func runID(forKey key: String?) -> String? { client.replica.read { $0.runs.id(forKey: key) } }

    /// The run that an earlier request with the same id, or the same account and idempotency key, created.
    func knownRun(_ order: RunOrder) -> RunRecord? {
        for case let id? in [order.id?.description, runID(forKey: order.scopedKey)] {
            if let known = record(id) { return known }
        }
        // Before the cluster supported accounts, it stored keys as callers gave them.
        let earlier = runID(forKey: order.idempotencyKey).flatMap { record($0) }
        return earlier?.account == order.account && earlier?.idempotencyKey == order.idempotencyKey
            ? earlier : nil
    }

    func unfinishedRuns(of module: String) -> Int {
        client.replica.read { $0.runs.open.count { $0.isUnfinished && $0.versions[module] != nil } }
    }

    /// Waits until the replica has every acknowledged change. False without a quorum.
    func refresh() async -> Bool {
        guard client.raft.status.leader != nil, (try? await client.raft.readBarrier()) != nil else {
            return false
        }
        await manager.applyClusterSettings(client.replica)
        return true
    }

    // MARK: Runs

    func dispatch(_ order: RunOrder) async throws(NodeError) -> RunRecord {
        if let known = knownRun(order) { return known }
        let record = sharded(try manager.intake.makeRecord(for: order, knownModules: moduleNames))
        return try await withinModuleQueues(record, order) { () throws(NodeError) in
            try await submit(record, order)
        }
    }

    private func submit(_ record: RunRecord, _ order: RunOrder) async throws(NodeError) -> RunRecord {
        let limits = manager.setup.configuration.limits
        var run = ControlRun(record, manager)
        if let latest = client.replica.read({ [series = run.series] in $0.runs.latestPass(of: series) }) {
            guard RunRecord(latest) == order.predecessor else { throw .jobChanged(record) }
            run.follows = latest.successionMark
        } else if order.predecessor != nil {
            throw .jobChanged(record)
        }
        let deadline = LoopInstant.now().advanced(byMs: RunManager.roomMs)
        while true {
            let command = ControlCommand.submit(
                run: run, queueLimit: limits.maxQueueDepth,
                sheds: order.mayShed && limits.overflowPolicy == .shed,
                time: record.createdAt)
            switch try await send(command) {
            case .run(let id): return self.record(id) ?? record
            case .unknownModule(let name):
                throw NodeError(.unavailable("no node with module \(name) has joined the cluster yet"))
            case .stale: throw .jobChanged(record)
            case .queueFull, .done, .unknownRun, .acquired:
                try await manager.admitWaiter(order)
                let hasSpace = await waitForFreeSpace(limit: limits.maxQueueDepth, until: deadline)
                await manager.waiterLeft()
                guard hasSpace else { throw .full }
            }
        }
    }

    func waitForEnd(_ id: String) async -> RunRecord? {
        while let record = record(id) {
            if record.state.isOver { return record }
            guard (try? await Task.sleep(for: ClusterMember.tick)) != nil else { break }
        }
        return nil
    }

    /// - Parameter reportsTasks: Whether a stream's run first gives each unfinished task a result.
    func cancel(_ id: String, reportsTasks: Bool = false) async throws(NodeError) {
        // Another node may just have started the run. Without a quorum, the command fails too.
        if reportsTasks, record(id) == nil { _ = await refresh() }
        let isStream = reportsTasks && record(id)?.isStream == true
        let time = WallClockInstant.now().description
        switch try await send(isStream ? .cancelTasks(run: id) : .cancel(run: id, time: time)) {
        case .unknownRun: throw .noRun(id)
        case .stale: throw .state("run \(id) has already ended")
        case .done, .run, .queueFull, .unknownModule, .acquired: break
        }
    }

    /// Queues a run that has ended. If one node has the run, it must be this one.
    func resume(_ id: String, changing change: RunChange) async throws {
        let (run, ended) = try known(id)
        guard run.isStopping != true else { throw NodeError.state("run \(id) is still stopping") }
        guard !run.isOnOneNode else {
            try await manager.resume(id, changing: change)
            return try await waitForReport(after: run)
        }
        guard try await send(.change(run, to: try ended.resumed(change), .resumes)) == .done else {
            throw NodeError.state("run \(id) has just been resumed or cancelled")
        }
    }

    /// Gives a run another job. If one node has the run, it must be this one.
    func change(_ id: String, _ change: RunChange) async throws {
        while true {
            let (run, record) = try known(id)
            let changed = try record.changed(change)
            guard !run.isOnOneNode else {
                try await manager.change(id, change)
                return try await waitForReport(after: run)
            }
            let amends =
                run.isSharded == true && run.phase == .active
                && NodeJob.isAddition(changed.job, to: record.job)
            // The command fails if the run has started or ended meanwhile.
            if try await send(.change(run, to: changed, amends ? .amends : .keepsPhase)) == .done { return }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    func stop(_ id: String) async throws {
        while true {
            let latest = client.replica.read { $0.runs.latestPass(of: $0.runs[id]?.series) }
            let (run, record) = try known(latest?.id ?? id)
            guard record.isStopped != true else { return }
            try record.checkStoppable()
            // The command fails if the run has started or ended meanwhile.
            if try await send(.stop(run, record)) == .done { return }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    func known(_ id: String) throws(NodeError) -> (run: ControlRun, record: RunRecord) {
        guard let run = client.replica.read({ $0.runs[id] }), let record = RunRecord(run) else {
            throw .noRun(id)
        }
        return (run, record)
    }

    /// Until this node has reported a change to its run, the others would not show it.
    private func waitForReport(after run: ControlRun) async throws {
        let deadline = LoopInstant.now().advanced(byMs: Self.reportMs)
        while client.replica.read({ $0.runs[run.id] }) == run, .now() < deadline {
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// The run for a cron time, or for a manual trigger if `time` is nil.
    func scheduledRun(of module: String, at time: WallClockInstant?) -> ControlRun {
        var order = RunOrder(modules: [module], origin: .schedule)
        order.idempotencyKey = time.map { "schedule \(module) \(ScheduledRun.text(of: $0))" }
        return ControlRun(sharded(RunRecord(order, id: Self.identifiers.next())), manager)
    }

    /// Spreads a new run over the shards, if there are any.
    func sharded(_ new: RunRecord) -> RunRecord {
        var record = new
        let count = client.replica.read { $0.shards?.shards.count } ?? manager.setup.configuration.raft.shards
        // A job's results are read from the disk of one node.
        if count > 0, new.scrapeJob == nil, new.pass?.isOnOneNode != true { record.shards = count }
        return record
    }

    private func record(_ id: String) -> RunRecord? {
        client.replica.read { $0.runs[id] }.flatMap(RunRecord.init)
    }

    /// Watches the replica, so that waiting callers add nothing to the log.
    private func waitForFreeSpace(limit: Int, until deadline: LoopInstant) async -> Bool {
        while LoopInstant.now() < deadline, (try? await Task.sleep(for: ClusterMember.tick)) != nil {
            if client.replica.read(\.runs.waiting.count) < limit { return true }
        }
        return false
    }

    // MARK: Pauses and settings

    func setPaused(_ scope: String, _ isPaused: Bool) async throws(NodeError) {
        _ = try await send(.setPaused(scope: scope, isPaused: isPaused))
        await manager.applyClusterSettings(client.replica)
    }

    /// As `NodeSettings.change`, for the whole cluster.
    func changeSetting(
        _ kind: NodeSettings.Kind, _ name: String, from version: Int, to entry: NodeSettings.Entry?
    ) async throws -> Int {
        while true {
            try await client.raft.readBarrier()
            let current = client.replica.read(\.settings)
            var table = NodeSettings.Table(current) ?? NodeSettings.Table()
            let changed = try table.change(kind, name, from: version, to: entry)
            let next = ControlSettings(table)
            guard next.document.utf8.count <= max(Self.settingsBytesMax, current.document.utf8.count) else {
                throw NodeError.state("the entries under /config would exceed 1 MiB: delete unused ones")
            }
            // The command fails if another change came first. The loop then checks the version again.
            guard try await send(.replaceSettings(revision: current.revision, with: next)) == .done else {
                continue
            }
            await manager.applyClusterSettings(client.replica)
            return changed
        }
    }

    private func send(_ command: ControlCommand) async throws(NodeError) -> ControlResult {
        do {
            return try await client.send(command)
        } catch {
            throw NodeError(error)
        }
    }
}

extension ControlRun {
    /// Whether the record of one node decides about the run. Otherwise the control state does.
    var isOnOneNode: Bool { isSharded != true && owner != nil }
}

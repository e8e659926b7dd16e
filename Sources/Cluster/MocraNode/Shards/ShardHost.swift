import Foundation
import Logging
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// A node's share of sharded crawling: the shards that it owns, and the runs that it coordinates.
actor ShardHost {
    /// How long a stopping node waits for others to take its shards. The files in deploy/ kill it after 40 s.
    private static let handoverMs: Int = 30_000
    /// The same once the broker has gone silent, without which no successor can catch up.
    private static let cutOffHandoverMs: Int = 2_000
    private static let cleanupMs: Int = 600_000
    /// How often the journals' lengths go to the control state.
    private static let progressMs: Int = 2_000

    nonisolated let context: ShardContext
    private let runners: [ShardRunner]
    private var coordinators: [String: (epoch: FencingToken, task: Task<Void, Never>)] = [:]
    private var loops: [Task<Void, Never>] = []
    /// When each node's latest lease renewal was first seen here.
    private var renewals: [MemberID: (count: UInt64, seenAt: LoopInstant)] = [:]
    private var cleanupAt: LoopInstant = .now()
    private var heirs: ShardHeirs

    init(_ context: ShardContext) {
        self.context = context
        heirs = ShardHeirs(context)
        runners = (0..<context.count).map { ShardRunner($0, context) }
    }

    // MARK: Life cycle

    func start() {
        loops = [
            ClusterMember.repeating { await self.tick() }, Task.detached { await self.context.courier.run() },
            Task.detached { await self.context.addressShares.run() },
            Task { await self.reportProgress() }, Task { await self.context.outputs.recover() },
        ]
        let setup = context.manager.setup
        if setup.configuration.cache.backend == .local, setup.modules.contains(where: { !$0.isDeclared }) {
            context.log.warning(
                "each node of a sharded run has its own context.cache: set cache.backend = \"raft_rocksdb\""
            )
        }
        let local = setup.usedSinks.filter(\.sink.isLocal)
        guard !local.isEmpty else { return }
        let names = local.map(\.name).joined(separator: ", ")
        context.log.warning(
            "each node writes its own files for \(names), and they are lost with its disk: use a network sink"
        )
    }

    /// Waits until other nodes have taken this node's shards, as long as any can. The node must have stopped
    /// accepting runs.
    func handOver() async {
        var deadline = LoopInstant.now().advanced(byMs: Self.handoverMs)
        while .now() < deadline, context.lease.isValid, let member = context.client.raft.status.memberID {
            preconditionIsolated()
            if context.probe.isCutOff {
                deadline = min(deadline, LoopInstant.now().advanced(byMs: Self.cutOffHandoverMs))
            }
            let isLeaving = context.client.replica.read { $0.nodes[member]?.acceptsRuns == false }
            let isWaiting = context.table?.shards.contains {
                $0.owner == member && (!isLeaving || $0.successor != nil)
            }
            guard isWaiting == true, (try? await Task.sleep(for: ClusterMember.tick)) != nil else { return }
        }
    }

    func stop() async {
        let tasks = loops + coordinators.values.map(\.task)
        loops.first?.cancel()
        // A recovery of outputs that began during the stop would wait for a failing store once more.
        loops.last?.cancel()
        await loops.first?.value
        for (_, task) in coordinators.values { task.cancel() }
        await withDiscardingTaskGroup { group in
            for runner in runners { group.addTask { await runner.stop() } }
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    /// Call after `stop`. It can take seconds, because the cache finishes its background work.
    func close() async {
        await BlockingCall.complete { [context] in context.broker.close() }
        // Otherwise the copies count as intact only until the machine restarts.
        try? await BlockingCall.complete { [context] () throws(StoreError) in
            try ShardCopy.endSession(in: context.cache)
        }
        await context.reclaimer?.stop()
        context.cache.close()
    }

    private func tick() async {
        guard context.lease.wasAcquired, let member = context.client.raft.status.memberID, await hasTable()
        else { return }
        if let table = context.table { context.probe.tick(table, warn: context.warnOnce) }
        await applyOverrides()
        context.isPaused.store(await context.manager.ownPauses.contains(.node), ordering: .relaxed)
        let active = context.client.replica.read {
            $0.runs.open.filter { $0.isSharded == true && $0.phase == .active }
        }
        coordinate(active.filter { $0.owner == member })
        let ids = active.map(\.id)
        context.forgetPlans { id in context.client.replica.read { $0.runs[id]?.phase != .active } }
        let (inherited, hasRoom) = (shardsToInherit(as: member), heirs.hasRoom())
        for (index, runner) in runners.enumerated() {
            await runner.tick(
                as: member, activeRuns: ids, isHeir: inherited.contains(index), hasRoomToFollow: hasRoom)
        }
        await context.shares.update(as: member, active: active, busy: context.courier.busyRuns)
        guard cleanupAt <= .now() else { return }
        cleanupAt = LoopInstant.now().advanced(byMs: Self.cleanupMs)
        Task { [context] in
            await context.outputs.removeExpired { id in context.client.replica.read { $0.runs[id] != nil } }
        }
    }

    private func reportProgress() async {
        // The sleep fails only when the task is cancelled.
        while (try? await Task.sleep(for: .milliseconds(Self.progressMs))) != nil {
            guard let shards = context.table?.shards else { continue }
            let open = await openShards
            await heirs.appoint(for: open)
            let changed = open.map(\.progress).filter {
                let known = shards[$0.shard].history
                return known.sequence != $0.sequence || known.epoch != $0.epoch
            }
            // The next report makes up for a lost one.
            if !changed.isEmpty { try? await context.report(changed) }
        }
    }

    /// The shards that this node gets if the nodes that have missed a renewal are lost. It replays their
    /// journals while the leases run out.
    private func shardsToInherit(as member: MemberID) -> Set<Int> {
        let (now, live) = (LoopInstant.now(), context.client.replica.read(\.nodes).filter(\.value.isLive))
        var overdue: Set<MemberID> = []
        renewals = renewals.filter { live[$0.key]?.renewals == $0.value.count }
        for (id, node) in live {
            let seenAt = renewals[id]?.seenAt ?? now
            renewals[id] = (node.renewals, seenAt)
            // A node renews after a quarter of its term.
            if seenAt.milliseconds(to: now) > node.profile.leaseMs * 4 / 10 { overdue.insert(id) }
        }
        // If this node's own renewals fail too, the cluster has no leader.
        guard !overdue.isEmpty, !overdue.contains(member),
            let shards = context.client.replica.read({ $0.shardPlacement(without: overdue) })?.shards
        else { return [] }
        return Set(shards.indices.filter { shards[$0].owner == member })
    }

    /// Whether the cluster's shard table is ready. Creates it if there is none, and ends the node if its size
    /// differs from `raft.shards`.
    private func hasTable() async -> Bool {
        guard let count = context.client.replica.read({ $0.shards?.shards.count }) else {
            let key = (0..<32).map { _ in UInt8.random(in: 0...255) }
            let own = context.manager.orders.all
            // The next tick tries again.
            guard (try? await context.client.send(.shards(.create(count: context.count, key: key)))) == .done
            else { return false }
            for (host, order) in own {
                do {
                    try await setOverride(order, for: host)
                } catch {
                    context.log.error("the override for host \(host) is lost, so set it again: \(error)")
                }
            }
            return false
        }
        guard count != context.count else { return true }
        context.fail(
            .configuration(
                "raft.shards is \(context.count), but the cluster has \(count) shards, and their number"
                    + " cannot be changed: set raft.shards = \(count)"))
        return false
    }

    private func coordinate(_ runs: [ControlRun]) {
        let epochs = Dictionary(uniqueKeysWithValues: runs.map { ($0.id, $0.epoch) })
        for (id, coordinator) in coordinators where epochs[id] != coordinator.epoch {
            coordinator.task.cancel()
            coordinators[id] = nil
        }
        for run in runs where coordinators[run.id] == nil {
            guard let epoch = run.epoch else { continue }
            let task = Task.detached { [context] in
                guard var sharded = ShardedRun(run, context) else {
                    return context.log.error(
                        "the record of run \(run.id) cannot be decoded: upgrade this node")
                }
                await sharded.coordinate()
            }
            coordinators[run.id] = (epoch, task)
        }
    }

    // MARK: Host overrides

    /// Returns once the cluster has stored the override. Other nodes apply it at their next tick.
    func setOverride(_ order: HostOrder, for host: String) async throws {
        let command = ShardCommand.override(host: host, order: order.isEmpty(at: .now()) ? nil : order)
        switch try await context.client.send(.shards(command)) {
        case .done: await applyOverrides()
        case .queueFull:
            throw NodeError.state(
                "the cluster has \(ShardTable.overridesMax) host overrides: reset some first")
        default: throw ClusterError.unavailable("the cluster has not created its shards yet")
        }
    }

    private func applyOverrides() async {
        context.copyOverrides()
        let hosts = context.takeChangedHosts()
        guard !hosts.isEmpty else { return }
        for engine in await engines.map(\.engine) + context.manager.engines.values {
            for host in hosts { await engine.order(changed: host, in: context.manager.orders) }
        }
    }

    // MARK: Queries

    /// Nil unless this node can work in the shard now.
    nonisolated func shard(_ index: Int) async -> OpenShard? {
        runners.indices.contains(index) ? await runners[index].open : nil
    }

    nonisolated var openShards: [OpenShard] {
        get async {
            var shards: [OpenShard] = []
            for runner in runners { if let shard = await runner.open { shards.append(shard) } }
            return shards
        }
    }

    /// The shards that this node owns and cannot work in. The leader adds those without an owner.
    nonisolated var unavailableCount: Int {
        get async {
            let status = context.client.raft.status
            guard let member = status.memberID, let shards = context.table?.shards else { return 0 }
            let open = Set(await openShards.map(\.index))
            return shards.indices.count { shards[$0].owner ?? status.leader == member && !open.contains($0) }
        }
    }

    /// Whether the cluster has a sharded run that is not over.
    nonisolated var hasWork: Bool {
        context.client.replica.read { $0.runs.open.contains { $0.isSharded == true && $0.isUnfinished } }
    }

    // MARK: Calls from other nodes

    /// An empty response stands for a request that cannot be decoded or served.
    nonisolated func respond(to call: ShardPeers.Call, _ payload: [UInt8]) async -> [UInt8] {
        switch call {
        case .links: return await receive(LinkBatch.decode(payload) ?? [])
        case .addresses: return context.addressShares.respond(to: payload)
        case .engine:
            guard let call = EngineCall(payload), let shard = await shard(call.shard) else { return [] }
            return await shard.engine(of: call.run)?.respond(to: call.request) ?? []
        case .robots:
            guard let call = EngineCall(payload) else { return [] }
            return await shard(call.shard)?.engines[call.run]?.exportRobots() ?? []
        case .copy:
            guard let index = payload.first.map(Int.init), index < context.count else { return [] }
            return (try? Array(JSONEncoder().encode([JournalRepair(index: index, context: context).copy])))
                ?? []
        case .disk: return Array(context.disk.utf8)
        case .tasks:
            guard let call = try? TaskCall(payload) else { return [] }
            return TaskCall.encode(await take(call))
        case .taskResult:
            guard let call = EngineCall(payload) else { return [] }
            return await taskResult(call)
        case .referrers:
            guard let call = EngineCall(payload) else { return [] }
            do {
                let chain = try JSONDecoder().decode(ReferrerChain.self, from: Data(call.request))
                let extended = try await shard(call.shard)?.reading(call.run) { try $0.extend(chain) }
                return try extended.map { Array(try JSONEncoder().encode($0)) } ?? []
            } catch {
                context.log.warning("cannot read the crawl log of shard \(call.shard): \(error)")
                return []
            }
        case .poll:
            do {
                let poll = try JSONDecoder().decode(ShardPoll.self, from: Data(payload))
                // A shard that opens just after this has no rows for one round. Ending takes several.
                for each in poll.batch ?? [] where each.isInEveryShard == true {
                    for shard in await openShards { _ = await shard.include(each.run ?? "") }
                }
                if let polls = poll.batch {
                    var reports: [ShardBatchReport] = []
                    for runner in runners { reports.append(await runner.report(on: polls)) }
                    return try ShardBatchReport.encode(reports)
                }
                var reports: [ShardReport] = []
                for runner in runners { reports.append(await runner.report(poll)) }
                return Array(try JSONEncoder().encode(reports))
            } catch {
                context.log.error(
                    "a request from another node cannot be decoded: upgrade all nodes (\(error))")
                return []
            }
        }
    }

    /// Commits batches concurrently, so that those of one shard share a commit. Returns 1 for each batch that
    /// is committed, and 0 for the others.
    private nonisolated func receive(_ batches: [LinkBatch]) async -> [UInt8] {
        await withTaskGroup(of: Int?.self) { group in
            for (index, batch) in batches.enumerated() {
                group.addTask { await self.shard(batch.receiver)?.receive(batch) == true ? index : nil }
            }
            var receipts = [UInt8](repeating: 0, count: batches.count)
            for await case let index? in group { receipts[index] = 1 }
            return receipts
        }
    }
}

import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// The streams of a sharded cluster. Each is one sharded run, and a task's id selects the shard that keeps
/// its state and result. Only the start of that run goes through Raft.
struct ShardedStreams: Sendable {
    private static let waitMs: Int = 10_000
    private static let backoff: RetrySchedule = .exponential(baseMs: 5, maxMs: 200)
    /// The task bytes per round, well below the 16 MiB limit of a call between nodes.
    private static let requestBytesMax: Int = 4 << 20

    let context: ShardContext
    let gate: AccountGate

    private var replica: ControlReplica { context.client.replica }

    /// Stores each task in its shard. Shards that are full or stay unavailable leave their tasks out.
    func add(_ tasks: [StreamTask], to name: NodeStreams.Name, reportsRefusals: Bool) async throws
        -> NodeStreams.Receipt
    {
        let deadline = LoopInstant.now().advanced(byMs: Self.waitMs)
        var verdicts = [TaskVerdict?](repeating: nil, count: tasks.count)
        var left = tasks.indices.map {
            (index: $0, shard: TaskKey(id: tasks[$0].id).shard(of: context.count))
        }
        var (retry, fault) = (0, APIError?.none)
        while true {
            let run = try await activeRun(name, until: deadline)
            var bytes = 0
            let round = left.prefix { task in
                defer { bytes += tasks[task.index].byteCount }
                return bytes < Self.requestBytesMax
            }
            let groups = Dictionary(grouping: round, by: \.shard).mapValues { $0.map(\.index) }
            let call = TaskCall(
                run: run, reportsRefusals: reportsRefusals, groups: groups.mapValues { $0.map { tasks[$0] } })
            var (replies, problem) = (await send(call), String?.none)
            left.removeFirst(round.count)
            for (shard, indices) in groups {
                switch replies.removeValue(forKey: shard) {
                case .receipt(.verdicts(let found))? where found.count == indices.count:
                    for (index, verdict) in zip(indices, found) { verdicts[index] = verdict }
                case .receipt(.full(let reason))?: fault = NodeStreams.full("shard \(shard): \(reason)")
                case let reply:
                    problem = "shard \(shard): \(reply?.problem ?? "its node does not respond")"
                    left += indices.map { ($0, shard) }
                }
            }
            if let problem, deadline <= .now() { (fault, left) = (NodeStreams.unavailable(problem), []) }
            guard !left.isEmpty else {
                return NodeStreams.Receipt(run: run, verdicts: verdicts, fault: fault)
            }
            guard problem != nil else { continue }
            try await Task.sleep(for: .milliseconds(Self.backoff.waitMs(retry: retry, random: 0)))
            retry += 1
        }
    }

    /// As `NodeStreams.result`.
    func result(of id: String, in name: NodeStreams.Name) async throws -> [UInt8]? {
        if let run = try await standingRun(name).run, let json = try await result(of: id, inRun: run.id) {
            return json
        }
        for run in runs(of: name).own.filter(Self.isCancelled).map(\.id).sorted(by: >) {
            if let json = try await result(of: id, inRun: run) { return json }
        }
        return nil
    }

    private func result(of id: String, inRun run: String) async throws -> [UInt8]? {
        let shard = TaskKey(id: id).shard(of: context.count)
        let call = EngineCall(run: run, shard: shard, request: Array(id.utf8))
        guard
            let reply = await ShardPeers(client: context.client).send(call, as: .taskResult, timeoutMs: 5_000)
        else { throw ClusterWideRoutes.unreachable(["shard \(shard)"]) }
        return reply.count > 1 ? Array(reply.dropFirst()) : nil
    }

    /// One request to each node. A shard whose node does not respond has no reply.
    private func send(_ call: TaskCall) async -> [Int: TaskCall.Reply] {
        let owners = context.table?.shards.map(\.owner) ?? []
        let byOwner = Dictionary(grouping: call.groups) { owners.indices ~= $0.key ? owners[$0.key] : nil }
        return await withTaskGroup(of: [Int: TaskCall.Reply].self) { group in
            for case (let owner?, let groups) in byOwner {
                var part = call
                part.groups = Dictionary(uniqueKeysWithValues: groups.map { ($0.key, $0.value) })
                group.addTask { [part] in await ShardPeers(client: context.client).send(part, to: owner) }
            }
            return await group.reduce(into: [:]) { $0.merge($1) { first, _ in first } }
        }
    }

    // MARK: The standing run

    /// The stream's run, which is started or reopened if need be.
    private func activeRun(_ name: NodeStreams.Name, until deadline: LoopInstant) async throws -> String {
        if let problem = replica.read(\.versionProblem) { throw NodeStreams.unavailable(problem) }
        while true {
            let (run, freeKey) = try await standingRun(name)
            var problem = "its run is still starting or ending"
            if let run {
                if let scope = replica.read({ ControlMachine.pause(of: run, among: $0.paused) }) {
                    throw NodeStreams.unavailable("\(scope) is paused")
                }
                let subject = NodeSettings.Subject(RunRecord(name.order, id: UUIDv7(high: 0, low: 0)))
                if let entry = context.manager.settings.disables(subject) {
                    throw NodeStreams.unavailable("\(entry) is disabled")
                }
                if run.phase == .active, run.isCancelling != true { return run.id }
                if !run.isUnfinished { try await reopen(run.id) }
                if run.isCancelling == true {
                    problem = NodeStreams.cancellingReason
                } else if case .wait(let reason) = replica.read({ RunPlacementMachine($0).decide(run) }) {
                    problem = reason
                }
            } else {
                var order = name.order
                order.idempotencyKey = freeKey
                _ = try await gate.dispatch(order)
            }
            guard .now() < deadline else { throw NodeStreams.unavailable(problem) }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Reopens the run if it is still over after a read barrier. Reopening a run that another node has just
    /// reopened would restart its engines.
    private func reopen(_ id: String) async throws {
        try await context.client.raft.readBarrier()
        guard replica.read({ $0.runs[id]?.isUnfinished }) == false else { return }
        try await context.client.send(.reopen(run: id))
    }

    /// Also checks the run's record, because the control state forgets a cancellation once the record has it.
    private static func isCancelled(_ run: ControlRun) -> Bool {
        run.cancellation != nil
            || !run.isUnfinished && (run.isCancelling == true || RunRecord(run)?.state == .cancelled)
    }

    /// The run, or else the idempotency key under which all nodes start the same next one.
    private func standingRun(_ name: NodeStreams.Name) async throws -> (run: ControlRun?, freeKey: String?) {
        if let id = context.standingRuns.withLock({ $0[name] }), let run = replica.read({ $0.runs[id] }),
            !Self.isCancelled(run)
        {
            return (run, nil)
        }
        try await context.client.raft.readBarrier()
        let (own, freeKey) = runs(of: name)
        let run = own.filter { !Self.isCancelled($0) }.min { $0.id < $1.id }
        context.standingRuns.withLock { $0[name] = run?.id }
        return (run, freeKey)
    }

    /// The stream's runs, cancelled ones included, and the first idempotency key that no run has.
    private func runs(of name: NodeStreams.Name) -> (own: [ControlRun], freeKey: String?) {
        var order = name.order
        let stem = "stream \(name.module) "
        order.idempotencyKey = stem
        let prefix = order.scopedKey ?? stem
        let runs = replica.read { $0.runs.all.values.filter { $0.idempotencyKey?.hasPrefix(prefix) == true } }
        // A caller can choose such a key for an ordinary run.
        let own = runs.filter {
            RunRecord($0).map { $0.isStream == true && $0.account == name.account } == true
        }
        let taken = Set(runs.compactMap(\.idempotencyKey))
        return (own, (0...).first { !taken.contains("\(prefix)\($0)") }.map { "\(stem)\($0)" })
    }
}

extension ShardHost {
    /// Stores the tasks for this node's shards, which commit concurrently.
    nonisolated func take(_ call: TaskCall) async -> [Int: TaskCall.Reply] {
        await withTaskGroup(of: (Int, TaskCall.Reply).self) { group in
            for (index, tasks) in call.groups {
                group.addTask {
                    let reply = await self.shard(index)?.add(
                        tasks, to: call.run, reportsRefusals: call.reportsRefusals)
                    return (index, reply ?? .unavailable("it is being opened or handed over"))
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }

    /// A byte, followed by the task's result if there is one. Empty if the shard cannot be read.
    @concurrent nonisolated func taskResult(_ call: EngineCall) async -> [UInt8] {
        guard let shard = await shard(call.shard),
            let module = context.client.replica.read({ $0.runs[call.run]?.versions.keys.first })
        else { return [] }
        guard let view = shard.store.view(of: call.run) else { return [1] }
        let options = context.manager.modulesByName[module]?.traits.stream ?? TaskStreamOptions()
        do throws(StoreError) {
            let id = String(decoding: call.request, as: UTF8.self)
            return [1] + (try TaskResultRows.json(ofTask: id, in: view, options) ?? [])
        } catch {
            context.log.error("run \(call.run), shard \(call.shard): \(error)")
            return []
        }
    }
}

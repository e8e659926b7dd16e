import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

/// The queue depths and overflow policies that modules have set for themselves.
struct ModuleQueueLimits: Sendable, Equatable {
    private(set) var depths: [String: Int] = [:]
    private(set) var policies: [String: OverflowPolicy] = [:]

    init(_ modules: [NodeModule] = []) {
        for module in modules {
            depths[module.name] = module.traits.maxQueueDepth
            policies[module.name] = module.traits.overflowPolicy
        }
    }

    /// - Parameter waiting: Counts a module's waiting runs. Called only for modules that have a limit.
    func full(among modules: [String], waiting: (String) -> Int) -> [String] {
        modules.filter { module in depths[module].map { waiting(module) >= $0 } ?? false }
    }
}

/// What happened to runs that met a full queue.
struct QueueOverflow: Sendable {
    /// The number of such runs, by the policy that was applied. It omits runs that the run table shed, which
    /// the table counts.
    fileprivate(set) var enforced: [String: Int] = ["queue": 0, "reject": 0, "shed": 0]
    /// The part of these that a module's own limit caused, by module and policy.
    private(set) var byModule: [String: [OverflowPolicy: Int]] = [:]
    fileprivate var waiters = 0
    /// The limited modules for which this node is submitting a run to its cluster.
    fileprivate var submitting: Set<String> = []

    mutating func count(_ policy: OverflowPolicy, of modules: [String]) {
        for module in modules { byModule[module, default: [:]][policy, default: 0] += 1 }
    }
}

extension RunManager {
    /// Counts a caller that waits for space in a run queue, until `waiterLeft`.
    ///
    /// - Parameter fullModules: The modules whose own queues are full. Empty if only the node's is.
    ///
    /// Errors: `full`, if the policy or the number of waiting callers does not allow it.
    func admitWaiter(_ order: RunOrder, fullModules: [String] = []) throws(NodeError) {
        // Each waiter holds one of the API's request slots, and a request that frees space needs one too.
        let places = order.origin == .api ? setup.configuration.api.maxConcurrency / 2 : .max
        let waits =
            table.limits.policy(whenFull: fullModules) == .queue
            && overflow.waiters < min(setup.configuration.limits.maxInflight, places)
        count(waits ? .queue : .reject, of: fullModules)
        guard waits else { throw .full }
        overflow.waiters += 1
    }

    func waiterLeft() { overflow.waiters -= 1 }

    fileprivate func count(_ policy: OverflowPolicy, of modules: [String]) {
        overflow.enforced[policy.rawValue, default: 0] += 1
        overflow.count(policy, of: modules)
    }

    fileprivate func beginSubmission(of modules: [String]) -> Bool {
        guard overflow.submitting.isDisjoint(with: modules) else { return false }
        overflow.submitting.formUnion(modules)
        return true
    }

    fileprivate func endSubmission(of modules: [String]) { overflow.submitting.subtract(modules) }
}

extension ClusterControl {
    /// Calls `submit` once the queues of the run's modules have space.
    ///
    /// The check reads this node's replica, one submission at a time. Submissions through different nodes at
    /// the same moment can therefore exceed a module's depth by one run for each further node.
    func withinModuleQueues(
        _ record: RunRecord, _ order: RunOrder, submit: () async throws(NodeError) -> RunRecord
    ) async throws(NodeError) -> RunRecord {
        let limits = RunTableLimits(manager.setup)
        let limited = record.modules.filter { limits.moduleQueues.depths[$0] != nil }
        guard !limited.isEmpty else { return try await submit() }
        let deadline = LoopInstant.now().advanced(byMs: RunManager.roomMs)
        while true {
            while await !manager.beginSubmission(of: limited) { try await pause(.milliseconds(2), deadline) }
            var full: [String] = []
            let result: Result<RunRecord?, NodeError>
            do throws(NodeError) {
                full = try await makeSpace(for: record, limits, mayShed: order.mayShed)
                result = .success(full.isEmpty ? try await submit() : nil)
            } catch {
                result = .failure(error)
            }
            await manager.endSubmission(of: limited)
            if let accepted = try result.get() { return accepted }
            try await manager.admitWaiter(order, fullModules: full)
            while !fullModules(for: record, limits).isEmpty,
                (try? await pause(ClusterMember.tick, deadline)) != nil
            {}
            await manager.waiterLeft()
            guard LoopInstant.now() < deadline, !Task.isCancelled else { throw .full }
        }
    }

    /// The waiting runs of the cluster, by module.
    var waitingByModule: [String: Int] {
        Dictionary(client.replica.read(\.runs.waiting).flatMap(\.versions.keys).map { ($0, 1) }) { $0 + $1 }
    }

    private func fullModules(for record: RunRecord, _ limits: RunTableLimits) -> [String] {
        // A repeated request adds no run.
        guard runID(forKey: record.scopedKey) == nil else { return [] }
        let waiting = waitingByModule
        return limits.moduleQueues.full(among: record.modules) { waiting[$0] ?? 0 }
    }

    /// Sheds a run if the policy allows it. Returns the modules whose queues are still full.
    private func makeSpace(for record: RunRecord, _ limits: RunTableLimits, mayShed: Bool)
        async throws(NodeError)
        -> [String]
    {
        let full = fullModules(for: record, limits)
        guard !full.isEmpty, mayShed, limits.policy(whenFull: full) == .shed else { return full }
        let last = client.replica.read(\.runs.waiting)
            .filter { run in !run.hasStarted && full.allSatisfy { run.versions[$0] != nil } }
            .min { ($0.priority, $1.id) < ($1.priority, $0.id) }
        guard let last, last.priority < record.priority else { return full }
        do throws(NodeError) {
            try await cancel(last.id)
        } catch .state {
            // Another node has already shed this run, and uses the freed space for its own submission.
            return full
        }
        await manager.count(.shed, of: full)
        manager.log.warning("run \(last.id) was dropped: the queue of module \(full[0]) is full")
        return []
    }

    private func pause(_ duration: Duration, _ deadline: LoopInstant) async throws(NodeError) {
        guard LoopInstant.now() < deadline, (try? await Task.sleep(for: duration)) != nil else { throw .full }
    }
}

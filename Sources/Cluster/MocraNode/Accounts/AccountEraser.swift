import Foundation
import HTTPTypes
import Logging
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraFastPath

/// Erases an account's data from a node or a cluster. Every step can be repeated, so a caller that gets an
/// error sends the request again.
struct AccountEraser: Sendable {
    struct Result: Encodable {
        static let schema: APISchema = .object([
            .init("runs", .integer(nil)), .init("task_dead_letters", .integer(nil)),
        ])

        var runs: Int = 0
        var taskDeadLetters: Int = 0
    }

    /// What one node has done. An earlier release responds without these members.
    private struct NodeReport: Codable {
        /// The runs that it removed, also those that the cluster had evicted.
        var erased: [String]?
        /// The directories of evicted runs whose account is unknown.
        var remaining: [String]?
    }

    static let pattern = "/accounts/{account}"
    /// How long each step waits for runs to stop.
    private static let stopMs: Int = 20_000
    /// Run ids per Raft command.
    private static let batchMax: Int = 1_000
    /// The most directories that an error message lists.
    private static let namedMax: Int = 20
    private static let incompletePrefix = "the account's data is not fully erased: "

    let node: NodeContext
    let account: String

    private var manager: RunManager { node.manager }
    private var scope: AccountScope { AccountScope(names: [account]) }

    func erase(_ call: APICall) async throws -> APIResponse {
        if let control = node.cluster?.control {
            try await control.client.raft.readBarrier()
            try control.client.checkVersion()
        }
        guard !call.isFromPeer else {
            return try .json(try await eraseOnThisNode(try await node.runIndex.ids(in: scope)))
        }
        let ids = try await cancelRuns()
        let taskDeadLetters = try await eraseTaskDeadLetters()
        var reports = [try await eraseOnThisNode(ids)]
        if let cluster = node.cluster { reports += try await erase(ids, from: cluster, call) }
        let remaining = reports.flatMap { $0.remaining ?? [] }
        guard remaining.isEmpty else {
            throw Self.incomplete(
                "an earlier release did not record the account of \(remaining.count) run directories: "
                    + remaining.prefix(Self.namedMax).joined(separator: ", "),
                hint: "delete them or move them out of node.data_dir, and repeat the request")
        }
        let count = Set(ids + reports.flatMap { $0.erased ?? [] }).count
        manager.log.info(
            "erased the data of account \(account.debugDescription): \(HumanText.count(count, "run"))")
        return try .json(Result(runs: count, taskDeadLetters: taskDeadLetters))
    }

    /// Cancels the account's unfinished runs, waits for them to end, and returns the ids of all its runs.
    private func cancelRuns() async throws -> [String] {
        let deadline = LoopInstant.now().advanced(byMs: Self.stopMs)
        var cancelled: Set<String> = []
        while true {
            let runs = await node.runIndex.recentRuns(in: scope)
            // A schedule would otherwise start another pass during the erasure.
            let scheduled = runs.filter { $0.latestPass?.awaitsNextPass == true }.map(\.id)
            for id in scheduled { try await node.stop(id) }
            let open = runs.filter { !hasEnded($0) }.map(\.id) + scheduled
            if open.isEmpty { return try await node.runIndex.ids(in: scope) }
            let new = open.filter { cancelled.insert($0).inserted }
            for id in new { try await cancel(id) }
            if new.isEmpty || deadline < .now() { try await wait(until: deadline, for: open[0]) }
        }
    }

    private func hasEnded(_ run: RunIndex.Run) -> Bool {
        guard let control = node.cluster?.control else { return run.state.isOver && run.state != .suspended }
        return control.client.replica.read { ($0.runs[run.id]?.phase ?? .ended) == .ended }
    }

    private func cancel(_ id: String) async throws {
        do {
            if let cluster = node.cluster {
                try await cluster.control.cancel(id)
            } else {
                try await manager.cancel(id)
            }
        } catch NodeError.state, NodeError.noRun {
            // It has ended, or expired, in the meantime.
        }
    }

    private func wait(until deadline: LoopInstant, for run: String) async throws {
        guard .now() < deadline else { throw Self.incomplete("run \(run) has not stopped yet") }
        try await Task.sleep(for: .milliseconds(50))
    }

    private func eraseTaskDeadLetters() async throws -> Int {
        do throws(BrokerError) {
            return try await node.health.tasks?.letters.removeAll(of: scope) ?? 0
        } catch {
            throw Self.incomplete("the broker is unavailable: \(error)")
        }
    }

    /// Returns the other nodes' reports. The control state forgets the runs last, so that a repeated request
    /// finds them.
    private func erase(_ ids: [String], from cluster: ClusterMember, _ call: APICall) async throws
        -> [NodeReport]
    {
        var reports: [NodeReport] = []
        for reply in try await cluster.peers.ask(.delete, Self.pattern, call) {
            guard let answer = reply.answer else {
                throw Self.incomplete("node \(reply.node) is unreachable")
            }
            guard answer.status == 200 else {
                let body = try? JSONDecoder().decode(APIValue.self, from: Data(answer.bytes))
                let reason = body?["error"]?["message"]?.string?.trimmingPrefix(Self.incompletePrefix)
                throw Self.incomplete("node \(reply.node): \(reason ?? "status \(answer.status)")")
            }
            reports.append(try JSONDecoder().decode(NodeReport.self, from: Data(answer.bytes)))
        }
        for start in stride(from: 0, to: ids.count, by: Self.batchMax) {
            let batch = Array(ids[start...].prefix(Self.batchMax))
            guard try await cluster.control.client.send(.erase(runs: batch)) == .done else {
                throw Self.incomplete("a run was resumed in the meantime")
            }
        }
        return reports
    }

    private func eraseOnThisNode(_ ids: [String]) async throws -> NodeReport {
        let report = try await eraseRuns(ids)
        try await eraseCrawlHistory()
        try await eraseCaches()
        guard JobLists(manager.files).erase(account: account) else {
            throw Self.incomplete("the lists of its jobs could not be removed")
        }
        manager.pulse.forget(account: account)
        return report
    }

    /// - Parameter ids: The runs that the cluster knows. This node may also have some that it has evicted.
    private func eraseRuns(_ ids: [String]) async throws -> NodeReport {
        let (deadline, files) = (LoopInstant.now().advanced(byMs: Self.stopMs), manager.files)
        let local = try await manager.allRuns(RunQuery(accounts: scope)).map(\.id)
        while let busy = try await Self.removeRuns(of: account, from: manager) {
            try await wait(until: deadline, for: busy)
        }
        let found: (own: [String], unlabelled: [String])
        do {
            found = try RunOwners(files: files).shardedRuns(of: account)
        } catch {
            throw Self.incomplete("the directories of sharded runs cannot be read: \(error)")
        }
        var sharded = Set(found.own)
        if let shards = node.cluster?.shards {
            sharded.formUnion(ids.filter { shards.has(run: $0) })
            while let busy = await shards.engines.first(where: { sharded.contains($0.run) }) {
                try await wait(until: deadline, for: busy.run)
            }
        }
        // Each node that wrote items has a directory. The shards drop the rows of forgotten runs.
        for id in sharded { manager.records.remove(id) }
        await manager.records.flush()
        let erased = sharded.union(ids + local).sorted()
        for id in erased where FileManager.default.fileExists(atPath: files.directory(of: id)) {
            throw Self.incomplete("the directory of run \(id) could not be removed; see the node's log")
        }
        let unknown = found.unlabelled.filter { id in
            !sharded.contains(id) && node.cluster?.control.client.replica.read { $0.runs[id] } == nil
        }
        return NodeReport(
            erased: erased, remaining: unknown.sorted().map { "runs/\($0) on node \(manager.setup.nodeID)" })
    }

    private func eraseCaches() async throws {
        try await manager.cache.erase(account: account)
        guard
            manager.setup.configuration.cache.backend != .local
                || SharedCache.exists(dataDirectory: manager.files.path)
        else { return }
        do {
            try await manager.sharedCache.erase(account: account)
        } catch {
            throw Self.incomplete("\(error)")
        }
    }

    private func eraseCrawlHistory() async throws {
        do {
            try await node.eraseHistory(of: account, named: nil)
        } catch {
            throw Self.incomplete("\(error)")
        }
    }

    /// Removes the account's runs with their rows and directories. Returns one that is still in use.
    private static func removeRuns(of account: String, from manager: isolated RunManager) throws -> String? {
        let query = RunQuery(accounts: AccountScope(names: [account]))
        try RunRetention.recall(manager.archive.ids(query, limit: .max), on: manager)
        var busy: String?
        for id in manager.table.runs.values.filter({ $0.account == account }).map(\.id) {
            guard manager.table.hold(id) else {
                busy = id
                continue
            }
            manager.table.forget(id, dropped: nil)
            manager.remove(id)
        }
        manager.dropUnusedBreakers()
        return busy
    }

    private static func incomplete(_ reason: String, hint: String = "repeat the request") -> APIError {
        APIError(503, "erase_incomplete", incompletePrefix + reason, hint: hint, retryAfterS: 10)
    }
}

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

    static let pattern = "/accounts/{account}"
    /// How long each step waits for runs to stop.
    private static let stopMs: Int = 20_000
    /// Run ids per Raft command.
    private static let batchMax: Int = 1_000

    let node: NodeContext
    let account: String

    private var office: RunManager { node.office }
    private var scope: AccountScope { AccountScope(names: [account]) }

    func erase(_ call: APICall) async throws -> Result {
        if let control = node.cluster?.control {
            try control.requireAccountSupport()
            try await control.client.raft.readBarrier()
        }
        guard !call.isFromPeer else {
            try await eraseOnThisNode(await node.runIndex.runs(in: scope).map(\.id))
            return Result()
        }
        let ids = try await cancelRuns()
        let result = Result(runs: ids.count, taskDeadLetters: try await eraseTaskDeadLetters())
        try await eraseOnThisNode(ids)
        if let cluster = node.cluster { try await erase(ids, from: cluster, call) }
        office.log.info("erased the data of account \(account.debugDescription): \(ids.count) runs")
        return result
    }

    /// Returns the ids of all of the account's runs, once they have ended.
    private func cancelRuns() async throws -> [String] {
        let deadline = LoopInstant.now().advanced(byMs: Self.stopMs)
        var cancelled: Set<String> = []
        while true {
            let runs = await node.runIndex.runs(in: scope)
            let open = runs.filter { !hasEnded($0) }.map(\.id)
            if open.isEmpty { return runs.map(\.id) }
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
                try await office.cancel(id)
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

    /// The control state forgets the runs last, because only it knows the account of a sharded run.
    private func erase(_ ids: [String], from cluster: ClusterMember, _ call: APICall) async throws {
        for reply in try await cluster.peers.ask(.delete, Self.pattern, call) {
            guard let answer = reply.answer else {
                throw Self.incomplete("node \(reply.node) is unreachable")
            }
            guard answer.status == 200 else {
                throw Self.incomplete("node \(reply.node) responded with \(answer.errorCode ?? "an error")")
            }
        }
        for start in stride(from: 0, to: ids.count, by: Self.batchMax) {
            let batch = Array(ids[start...].prefix(Self.batchMax))
            guard try await cluster.control.client.send(.erase(runs: batch)) == .done else {
                throw Self.incomplete("a run was resumed in the meantime")
            }
        }
    }

    private func eraseOnThisNode(_ ids: [String]) async throws {
        let deadline = LoopInstant.now().advanced(byMs: Self.stopMs)
        while let busy = await Self.removeRuns(of: account, from: office) {
            try await wait(until: deadline, for: busy)
        }
        if let shards = node.cluster?.shards {
            let sharded = Set(ids.filter { shards.has(run: $0) })
            while let busy = await shards.engines.first(where: { sharded.contains($0.run) }) {
                try await wait(until: deadline, for: busy.run)
            }
            // Each node that wrote items has a directory. The shards drop the rows of forgotten runs.
            for id in sharded { office.records.remove(id) }
        }
        await office.records.flush()
        try await eraseCrawlHistory()
        let files = office.files
        if let left = ids.first(where: { FileManager.default.fileExists(atPath: files.directory(of: $0)) }) {
            throw Self.incomplete("the directory of run \(left) could not be removed; see the node's log")
        }
        try await office.cache.erase(account: account)
        guard
            office.setup.configuration.cache.backend != .local
                || SharedCache.exists(dataDirectory: files.path)
        else { return }
        do {
            try await office.sharedCache.erase(account: account)
        } catch {
            throw Self.incomplete("\(error)")
        }
    }

    private func eraseCrawlHistory() async throws {
        var stores: [any RunStoreHost] = [office.runtime.store]
        if let shards = node.cluster?.shards {
            guard await shards.unavailableCount == 0 else { throw Self.incomplete("a shard is unavailable") }
            for shard in await shards.openShards { stores.append(shard.store) }
        }
        do throws(StoreError) {
            for store in stores { try await CrawlHistory.erase(account: account, in: store) }
        } catch {
            throw Self.incomplete("\(error)")
        }
    }

    /// Removes the account's runs with their rows and directories. Returns one that is still in use.
    private static func removeRuns(of account: String, from office: isolated RunManager) -> String? {
        var busy: String?
        for id in office.table.runs.values.filter({ $0.account == account }).map(\.id) {
            guard office.table.hold(id) else {
                busy = id
                continue
            }
            office.table.forget(id, dropped: nil)
            office.records.remove(id)
        }
        return busy
    }

    private static func incomplete(_ reason: String) -> APIFault {
        APIFault(
            503, "erase_incomplete", "the account's data is not fully erased: \(reason)",
            hint: "repeat the request", retryAfterS: 10)
    }
}

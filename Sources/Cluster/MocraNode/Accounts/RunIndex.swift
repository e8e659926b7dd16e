import MocraCluster
import MocraEngine
import Synchronization

/// Finds the runs of accounts, on a standalone node or in the whole cluster.
final class RunIndex: Sendable {
    /// The part of a run's record that accounts need.
    struct Run: Sendable {
        let id: String
        let name: String?
        let account: String
        let modules: [String]
        let state: RunRecord.State
        let usage: Usage
        /// The whole record, if it is a job's latest pass.
        let latestPass: RunRecord?

        init(_ record: RunRecord) {
            id = record.id
            name = record.name
            account = record.account
            modules = record.modules
            state = record.state
            usage = Usage(record)
            latestPass = record.isLatestPass ? record : nil
        }
    }

    /// The runs that a key may see.
    struct Filter: Sendable {
        /// Nil for all runs.
        fileprivate let ids: Set<String>?

        func includes(_ id: String) -> Bool { ids?.contains(id) ?? true }
    }

    private let manager: RunManager
    private let client: ControlClient?
    /// By run id, so that a cluster's record is decoded only when it has changed.
    private let decoded = Mutex<[String: (source: ControlRun, run: Run)]>([:])

    init(_ manager: RunManager, _ client: ControlClient?) { (self.manager, self.client) = (manager, client) }

    /// Nil if the run is unknown.
    func account(of id: String) async -> String? {
        guard let client else { return try? await manager.record(id)?.account }
        return client.replica.read { $0.runs[id] }.flatMap { decode($0) }?.account
    }

    /// The totals of these accounts' retained runs, by account.
    func usage(in accounts: AccountScope) async -> [String: Usage] {
        guard client != nil else { return await Self.usage(in: accounts, on: manager) }
        return Self.usage(of: await recentRuns(in: accounts))
    }

    /// The ids of all retained runs of these accounts.
    func ids(in accounts: AccountScope) async throws(NodeError) -> [String] {
        guard client != nil else { return try await manager.allRuns(RunQuery(accounts: accounts)).map(\.id) }
        return await recentRuns(in: accounts).map(\.id)
    }

    /// The latest pass of each job with a history or a schedule.
    func latestPasses() async -> [RunRecord] {
        guard let client else { return await manager.read { $0.latestPasses } }
        return client.replica.read { $0.runs.latestPasses }.compactMap { decode($0)?.latestPass }
    }

    /// The latest pass of the job that `record` is a pass of.
    func latestPass(of record: RunRecord) async -> RunRecord? {
        guard let key = record.seriesKey else { return nil }
        return await latestPasses().first { $0.seriesKey == key }
    }

    /// Whether a later pass needs the lists that came with this run.
    func usesLists(of id: String) async -> Bool { await latestPasses().contains { $0.pass?.lists == id } }

    /// The ids of these accounts' runs that have this name, or begin with the text. A job's name stands for
    /// its latest pass.
    func ids(selectedBy text: String, in accounts: AccountScope) async throws(NodeError) -> [String] {
        let passes = await latestPasses().filter { $0.name == text && accounts.includes($0.account) }
        guard passes.isEmpty else { return passes.map(\.id) }
        let prefix = text.lowercased()
        guard client == nil else {
            return await recentRuns(in: accounts).filter { $0.name == text || $0.id.hasPrefix(prefix) }
                .map(\.id)
        }
        // A node may retain millions of runs, so the archive's indexes narrow both searches.
        let named: [String] = try await manager.allRuns(
            RunQuery(module: NodeJob.moduleName, accounts: accounts)
        ).filter { $0.name == text }.map(\.id)
        guard prefix.allSatisfy({ $0.isHexDigit || $0 == "-" }), prefix.utf8.count < 36 else { return named }
        // "g" sorts after every character of an id.
        let query = RunQuery(before: prefix + "g", accounts: accounts)
        let earlier = try await manager.runs(query, limit: 2).map(\.id)
        return named + earlier.filter { $0.hasPrefix(prefix) && !named.contains($0) }
    }

    /// The runs of these accounts that are not archived, in no particular order. A cluster archives none.
    func recentRuns(in accounts: AccountScope) async -> [Run] {
        guard let client else { return await Self.runs(in: manager) { accounts.includes($0.account) } }
        let all = client.replica.read { $0.runs.all }
        decoded.withLock { decoded in decoded = decoded.filter { all[$0.key] != nil } }
        return all.values.compactMap { decode($0) }.filter { accounts.includes($0.account) }
    }

    /// The runs that are queued or running.
    func unfinishedRuns(in accounts: AccountScope) async -> [Run] {
        guard let client else {
            return await Self.runs(in: manager) { !$0.state.isOver && accounts.includes($0.account) }
        }
        return client.replica.read { $0.runs.open }.filter(\.isUnfinished).compactMap { decode($0) }
            .filter { accounts.includes($0.account) }
    }

    /// A filter for the runs of these accounts. For a bound key, an archived run passes only if its id is in
    /// `others`.
    func filter(for accounts: AccountScope, including others: [String] = []) async -> Filter {
        guard accounts.isBound else { return Filter(ids: nil) }
        var ids = Set(await recentRuns(in: accounts).map(\.id))
        for id in Set(others).subtracting(ids) {
            if let account = await account(of: id), accounts.includes(account) { ids.insert(id) }
        }
        return Filter(ids: ids)
    }

    private func decode(_ source: ControlRun) -> Run? {
        if let known = decoded.withLock({ $0[source.id] }), known.source == source { return known.run }
        guard let record = RunRecord(source) else { return nil }
        let run = Run(record)
        let retained = client?.replica.read { $0.runs.all.count } ?? 0
        decoded.withLock { decoded in
            // Only `recentRuns` drops the entries of expired runs, and a node may never call it.
            if decoded.count > 2 * retained { decoded = [:] }
            decoded[source.id] = (source, run)
        }
        return run
    }

    private static func usage(of runs: [Run]) -> [String: Usage] {
        runs.reduce(into: [:]) { $0[$1.account, default: Usage()].add($1.usage) }
    }

    private static func usage(in accounts: AccountScope, on manager: isolated RunManager) -> [String: Usage] {
        var all = usage(of: runs(in: manager) { accounts.includes($0.account) })
        for (group, usage) in manager.archive.totals where accounts.includes(group.account) {
            all[group.account, default: Usage()].add(usage)
        }
        return all
    }

    /// The matching runs in the node's table. An active run gets its figures from the latest progress sample.
    private static func runs(in manager: isolated RunManager, where isWanted: @Sendable (RunRecord) -> Bool)
        -> [Run]
    {
        let active = manager.pulse.last.runs
        return manager.table.runs.values.filter(isWanted).map { stored in
            var record = stored
            if let sample = active[record.id], sample.progress.elapsedMs > 0 {
                (record.figures, record.deadLetters) = (RunFigures(sample.progress), sample.deadLetters)
            }
            return Run(record)
        }
    }
}

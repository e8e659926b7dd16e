import MocraCluster
import MocraEngine
import Synchronization

/// Finds the runs of accounts, on a standalone node or in the whole cluster.
final class RunIndex: Sendable {
    /// The part of a run's record that accounts need.
    struct Run: Sendable {
        let id: String
        let account: String
        let modules: [String]
        let state: RunRecord.State
        let usage: Usage

        init(_ record: RunRecord) {
            (id, account, modules, state) = (record.id, record.account, record.modules, record.state)
            usage = Usage(record)
        }
    }

    /// The runs that a key may see.
    struct Filter: Sendable {
        /// Nil for all runs.
        fileprivate let ids: Set<String>?

        func includes(_ id: String) -> Bool { ids?.contains(id) ?? true }
    }

    private let office: RunManager
    private let client: ControlClient?
    /// By run id, so that a cluster's record is decoded only when it has changed.
    private let decoded = Mutex<[String: (source: ControlRun, run: Run)]>([:])

    init(_ office: RunManager, _ client: ControlClient?) { (self.office, self.client) = (office, client) }

    /// Nil if the run is unknown.
    func account(of id: String) async -> String? {
        guard let client else { return await Self.account(of: id, in: office) }
        return client.replica.read { $0.runs[id] }.flatMap { decode($0) }?.account
    }

    /// All retained runs of these accounts, in no particular order.
    func runs(in accounts: AccountScope) async -> [Run] {
        guard let client else { return await Self.runs(in: office) { accounts.includes($0.account) } }
        let all = client.replica.read { $0.runs.all }
        decoded.withLock { decoded in decoded = decoded.filter { all[$0.key] != nil } }
        return all.values.compactMap { decode($0) }.filter { accounts.includes($0.account) }
    }

    /// The runs that are queued or running.
    func unfinishedRuns(in accounts: AccountScope) async -> [Run] {
        guard let client else {
            return await Self.runs(in: office) { !$0.state.isOver && accounts.includes($0.account) }
        }
        return client.replica.read { $0.runs.open }.filter(\.isUnfinished).compactMap { decode($0) }
            .filter { accounts.includes($0.account) }
    }

    func filter(for accounts: AccountScope) async -> Filter {
        guard accounts.isBound else { return Filter(ids: nil) }
        return Filter(ids: Set(await runs(in: accounts).map(\.id)))
    }

    private func decode(_ source: ControlRun) -> Run? {
        if let known = decoded.withLock({ $0[source.id] }), known.source == source { return known.run }
        guard let record = RunRecord(source) else { return nil }
        let run = Run(record)
        let retained = client?.replica.read { $0.runs.all.count } ?? 0
        decoded.withLock { decoded in
            // Only `runs` drops the entries of expired runs, and a node may never call it.
            if decoded.count > 2 * retained { decoded = [:] }
            decoded[source.id] = (source, run)
        }
        return run
    }

    private static func account(of id: String, in office: isolated RunManager) -> String? {
        office.table.runs[id]?.account
    }

    /// An active run has the figures of the latest sample.
    private static func runs(in office: isolated RunManager, where isWanted: @Sendable (RunRecord) -> Bool)
        -> [Run]
    {
        let active = office.pulse.last.runs
        return office.table.runs.values.filter(isWanted).map { stored in
            var record = stored
            if let sample = active[record.id], sample.progress.elapsedMs > 0 {
                (record.figures, record.deadLetters) = (RunFigures(sample.progress), sample.deadLetters)
            }
            return Run(record)
        }
    }
}

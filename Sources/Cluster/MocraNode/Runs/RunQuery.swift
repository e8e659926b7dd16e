import MocraEngine

/// Selects some of a node's runs. Every condition that is set must hold.
struct RunQuery: Sendable {
    var id: String?
    /// Only runs with a lower id, which are older.
    var before: String?
    var state: RunRecord.State?
    var module: String?
    var accounts: AccountScope = .all
    var hasStarted: Bool = false
    /// Selects runs with dead letters, and started, unfinished runs, which may undercount them after a crash.
    var mayHaveDeadLetters: Bool = false

    func includes(_ record: RunRecord) -> Bool {
        (id ?? record.id) == record.id && (before.map { record.id < $0 } ?? true)
            && includes(RunGroup(record))
    }

    func includes(_ group: RunGroup) -> Bool {
        (state ?? group.state) == group.state && (module.map(group.modules.contains) ?? true)
            && accounts.includes(group.account) && (group.hasStarted || !hasStarted)
            && (!mayHaveDeadLetters || group.hasDeadLetters || (group.hasStarted && !group.state.isOver))
    }
}

/// The runs that no filter of a `RunQuery` tells apart, other than by their ids.
struct RunGroup: Codable, Hashable, Sendable {
    let account: String
    let modules: [String]
    let state: RunRecord.State
    let hasStarted: Bool
    let hasDeadLetters: Bool

    init(_ record: RunRecord) {
        account = record.account
        modules = record.modules
        state = record.state
        (hasStarted, hasDeadLetters) = (record.starts > 0, record.deadLetters > 0)
    }
}

extension RunManager {
    /// A run's record, from memory or from the archive.
    func record(_ id: String) throws(NodeError) -> RunRecord? {
        if let record = table.runs[id] { return record }
        return try archive.record(id)
    }

    /// The newest runs that match, newest first.
    func runs(_ query: RunQuery, limit: Int) throws(NodeError) -> [RunRecord] {
        if let id = query.id { return try record(id).flatMap { query.includes($0) ? [$0] : nil } ?? [] }
        let recent = table.runs.values.compactMap { query.includes($0) ? $0.id : nil }.sorted(by: >)
        var found: [RunRecord] = []
        for id in try archive.ids(query, limit: limit, with: Array(recent.prefix(limit))) {
            if let record = try record(id) { found.append(record) }
        }
        return found
    }

    /// All runs that match, newest first. It reads a page at a time, so that dispatches do not wait for it.
    nonisolated func allRuns(_ query: RunQuery) async throws(NodeError) -> [RunRecord] {
        let pageSize = 200
        var (query, all) = (query, [RunRecord]())
        while true {
            let page = try await runs(query, limit: pageSize)
            all += page
            guard page.count == pageSize else { return all }
            query.before = page.last?.id
        }
    }
}

import MocraEngine
import MocraFastPath
import Synchronization

/// Dispatches the runs of API callers and broker tasks within `limits.max_accounts`, `max_queued` and
/// `retained_bytes_max`.
///
/// The limits are exact on one node. In a cluster, each node counts the runs in its replica and its own
/// dispatches in flight, so simultaneous dispatches through different nodes can exceed them.
final class AccountGate: Sendable {
    private struct State {
        /// The account of each dispatch in flight, by run id.
        var reserved: [String: String] = [:]
        /// Counts the reservations that have ended.
        var releases: Int = 0
    }

    private static let identifiers = UUIDv7Generator()
    private static let retryAfterS: Int = 10

    let runIndex: RunIndex
    private let manager: RunManager
    private let control: ClusterControl?
    private let state = Mutex(State())

    init(_ manager: RunManager, _ control: ClusterControl?) {
        (self.manager, self.control) = (manager, control)
        runIndex = RunIndex(manager, control?.client)
    }

    var dispatcher: any RunDispatcher { control ?? manager }

    /// The run that an earlier request with the same id, or the same account and idempotency key, created.
    func knownRun(_ order: RunOrder) async -> RunRecord? {
        if let control { return control.knownRun(order) }
        guard order.scopedKey != nil || order.id != nil else { return nil }
        return await manager.acceptedRun(order.scopedKey, id: order.id?.description)
    }

    /// Errors: `APIError` 429 or 403 at a limit, and those of `RunDispatcher.dispatch`.
    func dispatch(_ requested: RunOrder) async throws -> RunRecord {
        let limits = manager.setup.configuration.limits
        let limit = limits.accounts.first { $0.matches(requested.account) }
        if let most = limit?.retainedBytesMax, !requested.isStream, await knownRun(requested) == nil {
            try await checkRetainedBytes(of: requested.account, most: most)
        }
        let queuedMax = limit?.queuedMax
        let accountsMax = requested.account.isEmpty ? nil : limits.maxAccounts
        guard queuedMax != nil || accountsMax != nil else { return try await dispatcher.dispatch(requested) }
        if let known = await knownRun(requested) { return known }
        var order = requested
        let id = order.id ?? Self.identifiers.next()
        order.id = id
        try await reserve(id.description, for: order.account, queuedMax: queuedMax, accountsMax: accountsMax)
        defer { release(id.description) }
        return try await dispatcher.dispatch(order)
    }

    /// Queues a run that has ended, and stores `change` to its record in the same step. In a cluster, an
    /// unsharded run resumes only through its own node.
    func resume(_ id: String, changing change: RunChange = { _ in }) async throws {
        try await resuming(id) {
            guard let control else { return try await manager.resume(id, changing: change) }
            try await control.resume(id, changing: change)
        }
    }

    /// Lets `body` queue a run again, within its account's limits on queued runs and retained data.
    func resuming<Value>(_ id: String, _ body: () async throws -> Value) async throws -> Value {
        guard let account = await runIndex.account(of: id),
            let limit = manager.setup.configuration.limits.accounts.first(where: { $0.matches(account) })
        else { return try await body() }
        if let most = limit.retainedBytesMax { try await checkRetainedBytes(of: account, most: most) }
        guard let queuedMax = limit.queuedMax else { return try await body() }
        try await reserve(id, for: account, queuedMax: queuedMax, accountsMax: nil)
        defer { release(id) }
        return try await body()
    }

    private func release(_ id: String) {
        state.withLock { state in
            state.reserved[id] = nil
            state.releases += 1
        }
    }

    /// Throws 403 if the account's retained runs have `most` bytes or more. A 429 would be retried, and a
    /// broker task could then hold up the queue for the weeks that runs take to expire.
    private func checkRetainedBytes(of account: String, most: Int) async throws(APIError) {
        let bytes = Usage(await runIndex.usage(in: AccountScope(names: [account])).values).bytes
        guard bytes >= most else { return }
        throw APIError(
            403, "account_storage",
            "the account's runs have \(bytes) bytes, and its limit is \(most)"
                + " (limits.accounts, retained_bytes_max)",
            hint: "wait until runs expire (store.retention.runs), or raise the limit")
    }

    private func reserve(_ id: String, for account: String, queuedMax: Int?, accountsMax: Int?) async throws {
        while true {
            let releases = state.withLock { $0.releases }
            let runs = await runIndex.unfinishedRuns(in: .all)
            let isReserved = try state.withLock { state throws(APIError) -> Bool in
                // A dispatch that ended meanwhile may be neither in `runs` nor reserved.
                guard state.releases == releases else { return false }
                var pending = state.reserved
                for run in runs { pending[run.id] = run.state == .queued ? run.account : nil }
                if let queuedMax, pending.values.count(where: { $0 == account }) >= queuedMax {
                    throw APIError(
                        429, "account_queue",
                        "the account has \(queuedMax) queued runs already (limits.accounts, max_queued)",
                        retryAfterS: Self.retryAfterS)
                }
                let active = Set(runs.map(\.account)).union(pending.values).subtracting([""])
                if let accountsMax, !active.contains(account), active.count >= accountsMax {
                    throw APIError(
                        429, "accounts",
                        "\(accountsMax) accounts have unfinished runs already (limits.max_accounts)",
                        retryAfterS: Self.retryAfterS)
                }
                state.reserved[id] = account
                return true
            }
            if isReserved { return }
        }
    }
}

import Logging
import MocraEngine
import MocraFastPath

/// Finds, starts and feeds a node's standing runs. Each stream module has one for each account.
struct NodeStreams: Sendable {
    /// A module and an account, which together scope a task's id.
    struct Name: Sendable, Hashable {
        let module: String
        let account: String

        /// Starts the stream's run.
        var order: RunOrder {
            var order = RunOrder(modules: [module])
            order.account = account
            order.isStream = true
            order.mayShed = false
            return order
        }
    }

    /// The result of adding a batch to a stream.
    struct Receipt: Sendable {
        let run: String
        /// Nil for a task that its shard has not taken.
        let verdicts: [TaskVerdict?]
        /// Why a shard has not taken its tasks. They can succeed later.
        var fault: APIError?
    }

    private enum Target: Sendable {
        case running(id: String, Engine)
        case absent
        case ended(id: String)
        case blocked(reason: String)
        /// It is about to start, or to end.
        case changing
        /// It will take tasks soon.
        case waiting(reason: String)
    }

    /// A standing run without tasks completes after this time, and so frees its slot and closes its output.
    static let idleMs: Int = 60_000
    /// How long a batch waits for a run that is starting or ending.
    private static let waitMs: Int = 5_000
    private static let backoff: RetrySchedule = .exponential(baseMs: 1, maxMs: 50)
    /// How many of a stream's cancelled runs are searched for a result.
    private static let cancelledRunsMax: Int = 20
    private static let slotReason: String =
        "its run waits for one of the streams' slots (crawler.task_concurrency)"
    static let cancellingReason: String = "its run is writing the results of its cancelled tasks"

    let manager: RunManager
    let gate: AccountGate
    /// Nil on a standalone node.
    let shards: ShardHost?

    private var sharded: ShardedStreams? { shards.map { ShardedStreams(context: $0.context, gate: gate) } }

    /// Errors: `noModule`, and `state` for a module that takes no stream.
    func options(of module: String) throws(NodeError) -> TaskStreamOptions {
        let modules = manager.modulesByName
        guard let known = modules[module] else {
            throw .noModule(module, nearest: EditDistance.nearest(to: module, among: modules.keys.sorted()))
        }
        guard let options = known.traits.stream else {
            throw .state("module \(module) takes no stream: set stream = true, or use POST /tasks/dispatch")
        }
        return options
    }

    /// Stores a batch in its standing run, which is started or resumed for that.
    ///
    /// Errors: those of `options` and of a dispatch; `APIError` 429 and 503 if the batch can succeed later.
    func add(_ tasks: [StreamTask], to name: Name, reportsRefusals: Bool) async throws -> Receipt {
        _ = try options(of: name.module)
        do {
            let receipt =
                if let sharded {
                    try await sharded.add(tasks, to: name, reportsRefusals: reportsRefusals)
                } else {
                    try await addHere(tasks, to: name, reportsRefusals: reportsRefusals)
                }
            manager.intakeRefusals.note(receipt.fault?.message, for: name, manager.log)
            return receipt
        } catch {
            if !(error is CancellationError) {
                manager.intakeRefusals.note(
                    (error as? APIError)?.message ?? "\(error)", for: name, manager.log)
            }
            throw error
        }
    }

    private func addHere(_ tasks: [StreamTask], to name: Name, reportsRefusals: Bool) async throws -> Receipt
    {
        let deadline = LoopInstant.now().advanced(byMs: Self.waitMs)
        var (retry, reason) = (0, "its run is still starting or ending")
        while .now() < deadline {
            switch await Self.target(name, on: manager) {
            case .running(let id, let engine):
                switch try await engine.add(tasks, reportsRefusals: reportsRefusals) {
                case .verdicts(let verdicts)?: return Receipt(run: id, verdicts: verdicts)
                case .full(let reason)?: throw Self.full(reason)
                case nil: break
                }
            case .absent: _ = try await GlobalPool.run { try await gate.dispatch(name.order) }
            case .ended(let id):
                do {
                    try await GlobalPool.run {
                        try await manager.withDirectory(of: id, goesOn: true) { _ in ((), hasMore: true) }
                    }
                } catch NodeError.state, NodeError.noRun {
                    // Another batch is resuming it, or it has just been cancelled or removed.
                }
            case .blocked(let reason): throw Self.unavailable(reason)
            case .changing: break
            case .waiting(let cause): reason = cause
            }
            try await Task.sleep(for: .milliseconds(Self.backoff.waitMs(retry: retry, random: 0)))
            retry += 1
        }
        throw Self.unavailable(reason)
    }

    /// A task's result or pending state as JSON. Nil if the stream has no such task.
    func result(of id: String, in name: Name) async throws -> [UInt8]? {
        let options = try options(of: name.module)
        if let sharded { return try await sharded.result(of: id, in: name) }
        if let run = await manager.read({ $0.standingRun(name)?.id }),
            let json = try await result(of: id, inRun: run, options)
        {
            return json
        }
        let query = RunQuery(
            state: .cancelled, module: name.module, accounts: AccountScope(names: [name.account]))
        for record in try await manager.runs(query, limit: Self.cancelledRunsMax)
        where record.isStream == true {
            if let json = try await result(of: id, inRun: record.id, options) { return json }
        }
        return nil
    }

    private func result(of id: String, inRun run: String, _ options: TaskStreamOptions) async throws
        -> [UInt8]?
    {
        let (directory, shared) = (RunDirectory(manager.files.directory(of: run)), manager.runtime.store)
        return try await BlockingPool.disk.run {
            do throws(StoreError) {
                let store = try directory.openForReading(in: shared)
                defer { store.close() }
                return try TaskResultRows.json(ofTask: id, in: store, options)
            } catch {
                // A run that has not begun has no tasks.
                guard case .foreign = error else { throw error }
                return nil
            }
        }
    }

    /// Lets the standing runs finish their fetches and resume, so that they use the node's current setup.
    static func restart(on manager: isolated RunManager, _ shards: ShardHost?) async {
        for id in manager.table.restartStandingRuns() { manager.engines[id]?.stop() }
        manager.beginNext()
        // The shards share their sinks, which are opened again only after the last engine has ended.
        let open = await shards?.openShards ?? []
        var engines: [Task<Void, Never>] = []
        for shard in open { engines += await shard.suspendStreams() }
        Task { [engines] in
            for engine in engines { await engine.value }
            for shard in open { await shard.resumeStreams() }
        }
    }

    private static func target(_ name: Name, on manager: isolated RunManager) -> Target {
        guard let record = manager.table.standingRun(name) else { return .absent }
        if record.isCancelling == true { return .waiting(reason: cancellingReason) }
        if let entry = manager.settings.disables(NodeSettings.Subject(record)) {
            return .blocked(reason: "\(entry) is disabled")
        }
        if let engine = manager.engines[record.id] { return .running(id: record.id, engine) }
        if record.state.isOver { return .ended(id: record.id) }
        guard record.state == .queued else { return .changing }
        if let scope = manager.table.pause(of: record) { return .blocked(reason: "\(scope) is paused") }
        if let reason = manager.holdUp(of: record, manager.table) { return .blocked(reason: reason) }
        if manager.table.lacksStreamSlot { return .waiting(reason: slotReason) }
        guard manager.table.isBackingOff(at: .now()) else { return .changing }
        return .blocked(reason: "the node starts no runs for a moment, after a failure: see its log")
    }

    static func full(_ reason: String) -> APIError { APIError(429, "backlog", reason, retryAfterS: 1) }

    static func unavailable(_ reason: String) -> APIError {
        APIError(503, "stream_unavailable", "the stream takes no tasks now: \(reason)", retryAfterS: 2)
    }
}

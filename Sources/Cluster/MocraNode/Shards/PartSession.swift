import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// One engine for one shard of a run, from its start to its end.
final class PartSession: Sendable {
    /// Why the node ends the engine. A later case overrides an earlier one.
    enum Stop: Comparable {
        case pause
        case close
        /// The node lets go of the shard, or of a run that has ended.
        case cancel
        /// An operator has cancelled the run.
        case cancelRun
    }

    struct Result: Sendable {
        var end: RunTableMachine.End
        var totals: PartTotals?
    }

    /// How long the sinks get before a planned move, in which a part of the default size must be uploaded.
    private static let uploadTime: Duration = .seconds(15)
    /// The same without uploads. A server that needs longer is probably down.
    private static let deliveryTime: Duration = .seconds(3)

    let part: RunPart
    /// Nil if the run's journals cannot record its pages' output.
    let output: PartOutput?
    /// `ControlRun.resumes` at its start.
    let resumes: Int?
    /// Nil unless the run has a job.
    let follower: JobFollower?
    private let plan: SharedRunPlan
    private let context: ShardContext
    /// As `HistoryOptions.lostUntilMs`.
    private let lostUntilMs: Int64?
    /// Names this engine in the node's metrics.
    private let key: String
    private let state: Mutex<(engine: Engine?, stop: Stop?)> = Mutex((nil, nil))
    /// Since when the engine has waited for this node's copy of an addition's lists.
    private let lacksListsSince: Mutex<LoopInstant?> = Mutex(nil)
    private let uploading: Mutex<[any UploadingSink]> = Mutex([])

    init(
        _ plan: SharedRunPlan, _ part: RunPart, _ output: PartOutput?, _ context: ShardContext,
        resumes: Int?, lostUntilMs: Int64?
    ) {
        self.resumes = resumes
        self.plan = plan
        self.output = output
        self.part = part
        self.context = context
        self.lostUntilMs = lostUntilMs
        follower = plan.additions.map {
            JobFollower($0, startingAt: plan.amendments, queuesSeeds: part.shards.isHome)
        }
        key = NodePulse.key(ofPart: "\(part.shards.own)-\(UInt64.random(in: 0...UInt64.max))", in: part.run)
    }

    var isStream: Bool { plan.record.isStream == true }
    var stop: Stop? { state.withLock { $0.stop } }

    /// Nil while the engine starts or stops.
    var engine: Engine? { part.activity == nil ? nil : state.withLock { $0.stop == nil ? $0.engine : nil } }

    /// The part's totals at the node's last metrics sample. Nil before the first.
    var totals: PartTotals? {
        guard let run = context.manager.pulse.sample(key), run.progress.elapsedMs > 0 else { return nil }
        return totals(RunFigures(run), deadLetters: run.deadLetters)
    }

    /// Set if a copy takes unusually long.
    var missingLists: String? {
        guard let since = lacksListsSince.withLock({ $0 }), since.milliseconds(to: .now()) > 5_000 else {
            return nil
        }
        return "this node has no copy of the job's new lists yet"
    }

    /// Passes the engine what its job has gained. If that fails, the next engine starts with the whole job.
    func follow(_ run: ControlRun) {
        guard let follower, let number = run.amendments, number > follower.latestAddition, let engine,
            let record = RunRecord(run), let job = record.job
        else { return }
        let hasLists = JobLists(context.manager.files).missingFiles(of: record).isEmpty
        lacksListsSince.withLock { $0 = hasLists ? nil : $0 ?? .now() }
        guard hasLists else { return }
        let taken = follower.follow(job, number: number, in: engine)
        Task { if await !taken.value { stop(.pause) } }
    }

    /// - Parameter limit: Lets the engine end its pass as one that has reached this limit.
    func stop(_ reason: Stop, at limit: RunOutcome.Limit? = nil) {
        let engine = state.withLock { state -> Engine? in
            guard state.stop.map({ $0 < reason }) ?? true else { return nil }
            state.stop = reason
            return state.engine
        }
        switch reason {
        case .pause, .close: engine?.stop(at: limit)
        case .cancel: engine?.cancel()
        case .cancelRun: engine?.cancelPermanently()
        }
    }

    /// Ends the engine of a shard that is about to move or close. Its fetches in flight get `grace`, and its
    /// sinks some more time unless their store is down, because the next owner repeats whatever they have not
    /// confirmed. Cancel the task once the engine has ended.
    func windDown(grace: Duration) async {
        let startedAt = LoopInstant.now()
        guard (try? await Task.sleep(for: grace)) != nil else { return }
        if grace > .zero {
            state.withLock { $0.engine }?.abortFetches()
            let sinks = uploading.withLock { $0 }
            let deadline = ContinuousClock.now + (sinks.isEmpty ? Self.deliveryTime : Self.uploadTime)
            while .now < deadline, sinks.isEmpty || !sinks.allSatisfy({ $0.isStalled(since: startedAt) }) {
                guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
            }
        }
        stop(.cancel)
    }

    @concurrent func run(in store: ShardStore, lease: LeaseDeadline, hosts: SharedHosts, isNew: Bool) async
        -> Result
    {
        let (manager, record) = (context.manager, plan.record)
        let outputs = await context.outputs.acquire(record)
        var (end, progress): (RunTableMachine.End, RunProgress?)
        var hasSinkFailed = true
        var receipts: [UploadReceipts] = []
        do {
            let shared = try await outputs.value
            let sinks = shared.makeShares()
            hasSinkFailed = false
            receipts = sinks.compactMap { ($0 as? SinkShare)?.receipts }
            uploading.withLock { $0 = shared.uploading }
            context.copyOverrides()
            let engine = try await record.building { [plan] in try plan.attach(sinks: sinks, manager.factory)
            }
            var options = manager.factory.options(for: record)
            options.part = part
            options.partOutput = output
            options.lease = lease
            options.sharedHosts = hosts
            options.task = nil
            options.history.lostUntilMs = lostUntilMs
            options.history.commandVersion = Int(context.client.replica.read(\.commandVersion))
            options.standing?.isCancelling = { [replica = context.client.replica, id = record.id] in
                replica.read { $0.runs[id]?.isCancelling == true }
            }
            let reason = state.withLock { state in
                state.engine = engine
                return state.stop
            }
            if reason == .cancelRun { engine.cancelPermanently() } else if reason != nil { engine.cancel() }
            manager.pulse.began(
                record, engine, key: key, isNew: isNew,
                deadLetters: isNew ? 0 : store.deadLetterCount(of: record.id) ?? 0)
            context.courier.add(part)
            let summary = try await engine.run(options)
            (end, progress) = (.outcome(summary.outcome), summary.progress)
        } catch {
            end = RunTableMachine.End(error)
            // A cancelled engine stops waiting for its shared sinks, which it sees as closed.
            if case .sink(.closed)? = error as? EngineError, stop ?? .pause >= .cancel {
                end = .outcome(.cancelled)
            }
            // An engine that has not resumed its work knows no totals.
            progress = part.activity == nil ? nil : await state.withLock { $0.engine }?.progress()
            if case .sink? = error as? EngineError { hasSinkFailed = true }
            if case .stuck? = error as? EngineError { context.fail(.stuck("run \(record.id): \(error)")) }
        }
        context.courier.remove(part)
        manager.pulse.ended(key, progress)
        // The journal delivers these items again, unless the run is cancelled.
        for each in receipts where stop != .cancelRun && each.discardPendingParts() { hasSinkFailed = true }
        let closing = await context.outputs.release(outputs, of: record.id, hasFailed: hasSinkFailed)
        if let error = closing.error, case .outcome(let outcome) = end, outcome != .cancelled {
            end = .waits("\(error)")
        }
        let letters = isNew && progress?.hasFailures == false ? 0 : store.deadLetterCount(of: record.id) ?? 0
        var result = Result(end: end, totals: progress.map { totals(RunFigures($0), deadLetters: letters) })
        result.totals?.add(closing.warnings)
        if let error = closing.error, stop ?? .pause >= .cancel {
            let notice = "some output may not be delivered yet: \(error)"
            result.totals?.figures.notices.append(notice)
            context.log.warning("run \(record.id): \(notice)")
        }
        return result
    }

    private func totals(_ all: RunFigures, deadLetters: Int) -> PartTotals {
        var figures = all
        figures.ledger.inTransit = part.outbox?.inTransit
        // Only a job's summary needs these, and they would add JSON to every report.
        if plan.record.job == nil {
            (figures.wireBytes, figures.duplicates) = (nil, nil)
            figures.bottleneck = nil
            if figures.activity?.fault == nil { figures.activity = nil }
        }
        return PartTotals(figures: figures, deadLetters: deadLetters)
    }
}

extension ShardStore {
    /// Nil if the store cannot be read, which the dead-letter routes report.
    func deadLetterCount(of id: String) -> Int? {
        guard let view = view(of: id) else { return 0 }
        return try? DeadLetterStore(view).counts().values.reduce(0, +)
    }
}

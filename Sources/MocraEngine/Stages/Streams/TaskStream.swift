import MocraFastPath
import Synchronization

/// Makes a run the standing run of a task stream. It keeps the run open, and ties each page to its task.
///
/// Isolation: any thread.
final class TaskStream: Feature, VerdictStage, ShardNoteReceiver {
    private struct State {
        var hold: RunHold?
        var isClosed: Bool = false
        var busyAt: LoopInstant = .now()
        var upkeep: Task<Void, Never>?
        /// The last outbox row whose part every uploading sink has uploaded.
        var uploadedSequence: UInt64 = 0
    }

    let ledger: TaskLedger
    let options: TaskStreamOptions
    let pagesMax: Int
    /// In a sharded run, it has this shard's part of `TaskStreamOptions.maxBacklog`.
    let backlog: Mutex<BacklogShareMachine>
    let withdrawals: TaskWithdrawals = TaskWithdrawals()
    let ownership: RequestOwnership
    /// Nil unless the run is sharded.
    private let shards: ShardMap?
    private let context: RunContext
    private let durable: DurableRun
    private let standing: StandingRun
    /// The hosts that a task may visit beside its own. Nil if the module's scope applies instead.
    private let sharedHosts: Set<Substring>?
    private let rows: TaskRows
    private let refusals: TaskRefusals
    private let hasCancelled: Atomic<Bool> = Atomic(false)
    private let uploadingSinks: [any ItemUploadingSink]
    private let state: Mutex<State> = Mutex(State())

    /// Nil unless the run is a standing run.
    static func open(_ context: RunContext, _ run: RunOptions) async throws(EngineError) -> TaskStream? {
        guard let standing = run.standing else { return nil }
        let module = context.modules[0]
        guard let durable = context.durable, context.modules.count == 1, module.changes == nil else {
            throw .moduleStep(
                module: module.name, step: "stream",
                reason: "it needs a persistent run of this module alone, which does not track changes")
        }
        do throws(SinkError) {
            try context.routing.checkResults(of: module)
        } catch {
            throw .sink(error)
        }
        let options = module.stream ?? TaskStreamOptions()
        do throws(StoreError) {
            var results = try TaskResultRows(durable.frontier.store, retention: options.retention)
            if let advanced = try await advance(results, durable) { results = advanced }
            return try TaskStream(context, durable, options, standing, results)
        } catch {
            throw .store(error)
        }
    }

    private init(
        _ context: RunContext, _ durable: DurableRun, _ options: TaskStreamOptions, _ standing: StandingRun,
        _ results: TaskResultRows
    ) throws(StoreError) {
        self.context = context
        self.durable = durable
        self.options = options
        self.standing = standing
        (pagesMax, ownership) = (min(options.maxPages, standing.pagesMax ?? .max), context.urlRules.ownership)
        shards = durable.frontier.outbox.remote?.map
        let backlogMax = (max(1, options.maxBacklog) - 1) / (shards?.count ?? 1) + 1
        var share = BacklogShareMachine(backlogMax: backlogMax)
        try TaskRows(store: durable.frontier.store).forEachHost { share.opened($0, host: $1) }
        backlog = Mutex(share)
        sharedHosts = context.modules[0].taskRules.keptInScope.map { Set($0.map(\.host)) }
        rows = TaskRows(store: durable.frontier.store)
        refusals = try TaskRefusals(rows)
        // A shard's tasks are acknowledged once its journal has them.
        uploadingSinks =
            shards == nil ? context.plan.itemSinks.compactMap { $0 as? any ItemUploadingSink } : []
        var source: ItemBatch.Source?
        // A disabled sink has a name, but takes nothing.
        if let name = options.resultSink, context.routing.names.contains(name) {
            source = ItemBatch.Source(
                run: context.run, page: context.modules[0].stepIdentities[0], hasCrawlFields: false)
            source?.route = [name]
        }
        ledger = try TaskLedger(rows, results, resultSource: source, lastSequence: durable.outbox.openedAt)
        // The shards of a cluster share their sinks, and a task's items and result may be on different ones.
        guard shards == nil else { return }
        let resultIndex = options.resultSink.flatMap(context.routing.names.firstIndex)
        for case (let index, let sink as any ServerSink) in context.plan.itemSinks.enumerated()
        where index != resultIndex {
            sink.sender.refused.observe { [refusals] in refusals.add(item: $0) }
        }
        durable.outbox.positionRows.callback = refusals.store
        if let resultIndex {
            durable.outbox.follower.callback = (resultIndex, refusals.amend)
        }
    }

    var intake: TaskIntake { TaskIntake(stream: self, context: context, durable: durable) }

    var isCancelled: Bool { hasCancelled.load(ordering: .acquiring) }

    /// The last outbox row that all sinks have. A part that waits on this disk for its upload does not count.
    var deliveredSequence: UInt64 {
        uploadingSinks.isEmpty ? durable.outbox.deliveredSequence : state.withLock { $0.uploadedSequence }
    }

    // MARK: Pages

    func addStages(to pipeline: Pipeline) {
        // A shard never gives tasks back.
        if shards == nil { pipeline.beforeFetch.append(withdrawals) }
        pipeline.verdict.append(self)
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        // A URL that an operator has added to the run belongs to no task.
        guard let tag = TaskTag(attempt.entry.payload.request) else { return verdict }
        var verdict = verdict
        switch verdict {
        case .commit where !attempt.output.dispatches.isEmpty:
            verdict = .deadLetter(
                .generate, "a task cannot pass an input to a step: follow a request instead")
        case .commit where !attempt.output.items.isEmpty:
            attempt.output.replaceItems(with: tag.added(to: attempt.output.items))
        // A first page can end before its fetch stage, such as when its host is dropped.
        case .filter where leaves(tag), .deadLetter where leaves(tag):
            (attempt.participant, attempt.hasStepSeenFailure) = (WithdrawalCommit(tag.key, self), true)
            return .filter(.withdrawn)
        // A list's step would otherwise report the cancellation as the site's failure.
        case .filter(.withdrawn) where isCancelled: attempt.hasStepSeenFailure = true
        case .commit, .filter, .deadLetter: break
        case .retry, .putBack, .failRun: return verdict
        }
        attempt.participant = TaskPageCommit(verdict, attempt, tag, self)
        return verdict
    }

    private func leaves(_ tag: TaskTag) -> Bool {
        shards == nil && tag.page == nil && withdrawals.startOrLeave(tag.key)
    }

    /// Whether a task stays on its own site. Its URL may redirect anywhere.
    func isInScope(_ link: FrontierStore.Candidate, home: String) -> Bool {
        guard let sharedHosts, !link.isUnscoped, !link.payload.isStart else { return true }
        let host = link.url.host
        return host == home || host == "www." + home || "www." + host == home || sharedHosts.contains(host)
    }

    /// The shard that keeps a task's state. Nil if that is this run's own store.
    func otherShard(of key: TaskKey) -> Int? {
        guard let shards, case let shard = key.shard(of: shards.count), shard != shards.own else {
            return nil
        }
        return shard
    }

    /// Applies a page's report in this batch, or sends it to its task's shard and returns nil.
    func settle(_ report: TaskPageReport, _ frontier: FrontierStore, _ batch: inout StoreBatch)
        throws(StoreError) -> TaskPageReport.Effects?
    {
        guard shards != nil, let shard = otherShard(of: report.tag.key) else {
            return try report.apply(to: ledger, pagesMax: pagesMax, frontier, &batch)
        }
        frontier.outbox.send(note: report.encoded(frontier.modules), to: shard, &frontier.counts, &batch)
        return nil
    }

    func apply(_ notes: [[UInt8]], _ frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError)
        -> ShardNoteEffects
    {
        var (all, changes) = (ShardNoteEffects(), [TaskLedger.Change]())
        for note in notes {
            let report: TaskPageReport
            do throws(RowError) {
                report = try TaskPageReport(note, for: frontier)
            } catch {
                throw .corrupt(
                    path: frontier.store.path, reason: "a task's page from another shard: \(error)")
            }
            let effects = try report.apply(to: ledger, pagesMax: pagesMax, frontier, &batch)
            all.found += effects.found
            all.known += effects.known
            changes.append(effects.change)
        }
        let results = changes.compactMap(\.result)
        if let first = results.first {
            all.records = ItemBatch(lines: results.flatMap(\.lines), count: results.count)
            all.records?.source = first.source
        }
        all.written = { [self, changes] in for change in changes { written(change, sequence: 0) } }
        return all
    }

    /// Called once a task's commit is on disk. Updates the backlog, and writes the task's result if that is
    /// due.
    func written(_ change: TaskLedger.Change, sequence: UInt64) {
        if change.isLast { backlog.withLock { $0.ended(change.key) } }
        if ledger.written(change, sequence: sequence) { endTask(change.key) }
        if change.isLast { withdrawals.ended(change.key) }
    }

    private func endTask(_ key: TaskKey) {
        commit { [ledger] _, batch throws(StoreError) in try ledger.endTask(key, &batch) }
    }

    private func commit(
        _ body: @escaping @Sendable (FrontierStore, inout StoreBatch) throws(StoreError) -> TaskLedger.Change?
    ) {
        let change = Box<TaskLedger.Change>()
        durable.submitRecords { frontier, batch throws(StoreError) in
            change.value = try body(frontier, &batch)
            return change.value?.result
        } then: { [self] sequence in
            if let change = change.value { written(change, sequence: sequence) }
        }
    }

    // MARK: The run

    func start(_ lanes: [CrawlLane], _ context: RunContext) {
        // A sharded run stays open while any of its shards has work or has had a batch.
        if shards == nil { hold() }
        cancelIfAsked(lanes)
        do throws(StoreError) {
            for key in try rows.tasksWithoutOpenPages() { endTask(key) }
            for lost in try rows.lostPages() {
                commit { [self] frontier, batch throws(StoreError) in
                    batch.delete(.meta, lost.row)
                    return try settle(TaskPageReport(tag: lost.tag, outcome: lost.page), frontier, &batch)?
                        .change
                }
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        let upkeep = Task {
            async let following: Void = self.followUploads()
            await self.keepUp(lanes)
            await following
        }
        state.withLock { $0.upkeep = upkeep }
    }

    func stop() async {
        let upkeep = state.withLock { $0.upkeep.take() }
        upkeep?.cancel()
        await upkeep?.value
    }

    func itemsDelivered(wasInterrupted: Bool) async { await storeRefusals() }

    func report(to progress: inout RunProgress) { progress.backlog = ledger.backlog }

    /// Keeps the run open. The caller has work outstanding, or the run has not begun.
    func hold() {
        state.withLock { state in
            state.busyAt = .now()
            if state.hold == nil, !state.isClosed { state.hold = RunHold(context.coordinator) }
        }
    }

    /// No more tasks will come, so the run completes with its last one.
    func close() {
        state.withLock { $0.isClosed = true }
        release()
    }

    private func release() { state.withLock { $0.hold.take() }?.release() }

    private func cancelIfAsked(_ lanes: [CrawlLane]) {
        guard standing.isCancelling(), !hasCancelled.exchange(true, ordering: .releasing) else { return }
        for lane in lanes { lane.post { $0.dropAllHosts() } }
    }

    /// Deletes expired results, and lets an idle or cancelled run complete.
    private func keepUp(_ lanes: [CrawlLane]) async {
        while (try? await Ticks.next(every: .seconds(1))) != nil {
            cancelIfAsked(lanes)
            if isCancelled { close() }
            do throws(StoreError) {
                if let results = try await Self.advance(ledger.results, durable) { ledger.results = results }
            } catch {
                return context.coordinator.end(.failed(.store(error)))
            }
            await storeRefusals()
            if ledger.openCount > 0 { state.withLock { $0.busyAt = .now() } }
            let idleMs = state.withLock { $0.busyAt }.milliseconds(to: .now())
            if idleMs >= standing.idleMs ?? .max || idleMs >= 500 && standing.isSlotWanted() { release() }
        }
    }

    private func storeRefusals() async {
        guard !refusals.isEmpty else { return }
        do throws(StoreError) {
            try await durable.writer.commit { [self] batch throws(StoreError) in
                try refusals.settle(ledger, deliveredSequence: durable.outbox.deliveredSequence, &batch)
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
    }

    private func followUploads() async {
        while !uploadingSinks.isEmpty, (try? await Ticks.next(every: .milliseconds(250))) != nil {
            let sequence = durable.outbox.deliveredSequence
            for sink in uploadingSinks {
                // The outbox reports a sink's failure.
                guard (try? await sink.waitForUpload(of: sink.lastPart())) != nil else { return }
            }
            state.withLock { $0.uploadedSequence = sequence }
        }
    }

    private static func advance(_ results: TaskResultRows, _ durable: DurableRun) async throws(StoreError)
        -> TaskResultRows?
    {
        var changes = StoreBatch()
        guard let next = results.advanced(to: .now(), &changes) else { return nil }
        try await durable.writer.commit { [changes] in $0.append(contentsOf: changes) }
        return next
    }
}

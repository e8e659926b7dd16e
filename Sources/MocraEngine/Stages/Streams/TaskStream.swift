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
    private let context: FeatureContext
    let store: FeatureStore
    private let standing: StandingRun
    /// The hosts that a task may visit beside its own. Nil if the module's scope applies instead.
    private let sharedHosts: Set<Substring>?
    private let rows: TaskRows
    private let refusals: TaskRefusals
    private let hasCancelled: Atomic<Bool> = Atomic(false)
    private let uploadingSinks: [any ItemUploadingSink]
    private let state: Mutex<State> = Mutex(State())

    /// Nil unless the run is a standing run.
    static func open(_ context: FeatureContext, _ run: RunOptions) async throws(EngineError) -> TaskStream? {
        guard let standing = run.standing else { return nil }
        let module = context.modules[0]
        guard let store = context.store, context.modules.count == 1, module.changes == nil else {
            throw .moduleStep(
                module: module.name, step: "stream",
                reason: "it needs a persistent run of this module alone, which does not track changes")
        }
        do throws(SinkError) {
            try context.outputs.routing.checkResults(of: module)
        } catch {
            throw .sink(error)
        }
        let options = module.stream ?? TaskStreamOptions()
        do throws(StoreError) {
            var results = try TaskResultRows(store.rows, retention: options.retention)
            if let advanced = try await advance(results, store) { results = advanced }
            return try TaskStream(context, store, options, standing, results)
        } catch {
            throw .store(error)
        }
    }

    private init(
        _ context: FeatureContext, _ store: FeatureStore, _ options: TaskStreamOptions,
        _ standing: StandingRun,
        _ results: TaskResultRows
    ) throws(StoreError) {
        self.context = context
        self.store = store
        self.options = options
        self.standing = standing
        (pagesMax, ownership) = (min(options.maxPages, standing.pagesMax ?? .max), context.urlRules.ownership)
        shards = store.shards
        let backlogMax = (max(1, options.maxBacklog) - 1) / (shards?.count ?? 1) + 1
        var share = BacklogShareMachine(backlogMax: backlogMax)
        try TaskRows(store: store.rows).forEachHost { share.opened($0, host: $1) }
        backlog = Mutex(share)
        sharedHosts = context.modules[0].taskRules.keptInScope.map { Set($0.map(\.host)) }
        rows = TaskRows(store: store.rows)
        refusals = try TaskRefusals(rows)
        // A shard's tasks are acknowledged once its journal has them.
        uploadingSinks =
            shards == nil ? context.plan.itemSinks.compactMap { $0 as? any ItemUploadingSink } : []
        var source: ItemBatch.Source?
        // A disabled sink has a name, but takes nothing.
        if let name = options.resultSink, context.outputs.routing.names.contains(name) {
            source = ItemBatch.Source(
                run: context.run, page: context.modules[0].stepIdentities[0], hasCrawlFields: false)
            source?.route = [name]
        }
        ledger = try TaskLedger(rows, results, resultSource: source, lastSequence: store.outbox.openedAt)
        // The shards of a cluster share their sinks, and a task's items and result may be on different ones.
        guard shards == nil else { return }
        let resultIndex = options.resultSink.flatMap(context.outputs.routing.names.firstIndex)
        for case (let index, let sink as any ServerSink) in context.plan.itemSinks.enumerated()
        where index != resultIndex {
            sink.sender.refused.observe { [refusals] in refusals.add(item: $0) }
        }
        store.outbox.positionRows.callback = refusals.store
        if let resultIndex {
            store.outbox.follower.callback = (resultIndex, refusals.amend)
        }
    }

    var intake: TaskIntake { TaskIntake(stream: self, context: context) }

    var isCancelled: Bool { hasCancelled.load(ordering: .acquiring) }

    /// The last outbox row that all sinks have. A part that waits on this disk for its upload does not count.
    var deliveredSequence: UInt64 {
        uploadingSinks.isEmpty ? store.outbox.deliveredSequence : state.withLock { $0.uploadedSequence }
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
    func isInScope(_ link: QueueCandidate, home: String) -> Bool {
        guard let sharedHosts, link.role.keepsToScope, !link.payload.isStart else { return true }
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
    func settle(_ report: TaskPageReport, _ batch: inout StoreBatch, _ effects: inout CommitEffects)
        throws(StoreError) -> TaskLedger.Change?
    {
        guard shards != nil, let shard = otherShard(of: report.tag.key) else {
            let change = try report.apply(to: ledger, pagesMax: pagesMax, &batch, &effects)
            effects.records = change.result
            return change
        }
        effects.notes.append((report.encoded(store.modules), shard))
        return nil
    }

    func apply(_ notes: [[UInt8]], _ batch: inout StoreBatch, _ effects: inout CommitEffects)
        throws(StoreError)
        -> @Sendable () -> Void
    {
        var changes: [TaskLedger.Change] = []
        for note in notes {
            let report: TaskPageReport
            do throws(RowError) {
                report = try TaskPageReport(note, store.modules)
            } catch {
                throw .corrupt(path: store.rows.path, reason: "a task's page from another shard: \(error)")
            }
            changes.append(try report.apply(to: ledger, pagesMax: pagesMax, &batch, &effects))
        }
        let results = changes.compactMap(\.result)
        if let first = results.first {
            effects.records = ItemBatch(lines: results.flatMap(\.lines), count: results.count)
            effects.records?.source = first.source
        }
        return { [self, changes] in for change in changes { written(change, sequence: 0) } }
    }

    /// Called once a task's commit is on disk. Updates the backlog, and writes the task's result if that is
    /// due.
    func written(_ change: TaskLedger.Change, sequence: UInt64) {
        if change.isLast { backlog.withLock { $0.ended(change.key) } }
        if ledger.written(change, sequence: sequence) { endTask(change.key) }
        if change.isLast { withdrawals.ended(change.key) }
    }

    private func endTask(_ key: TaskKey) {
        commit { [ledger] batch, effects throws(StoreError) in
            let change = try ledger.endTask(key, &batch)
            effects.records = change?.result
            return change
        }
    }

    private func commit(_ body: @escaping FeatureChange<TaskLedger.Change?>) {
        store.submit(body) { [self] change, sequence in
            if let change { written(change, sequence: sequence) }
        }
    }

    // MARK: The run

    func start(_ services: RunServices) {
        // A sharded run stays open while any of its shards has work or has had a batch.
        if shards == nil { hold() }
        cancelIfAsked(services)
        do throws(StoreError) {
            for key in try rows.tasksWithoutOpenPages() { endTask(key) }
            for lost in try rows.lostPages() {
                commit { [self] batch, effects throws(StoreError) in
                    batch.delete(.meta, lost.row)
                    return try settle(TaskPageReport(tag: lost.tag, outcome: lost.page), &batch, &effects)
                }
            }
        } catch {
            context.fail(.store(error))
        }
        let upkeep = Task {
            async let following: Void = self.followUploads()
            await self.keepUp(services)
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
            if state.hold == nil, !state.isClosed { state.hold = context.hold() }
        }
    }

    /// No more tasks will come, so the run completes with its last one.
    func close() {
        state.withLock { $0.isClosed = true }
        release()
    }

    private func release() { state.withLock { $0.hold.take() }?.release() }

    private func cancelIfAsked(_ services: RunServices) {
        guard standing.isCancelling(), !hasCancelled.exchange(true, ordering: .releasing) else { return }
        services.withdrawAll()
    }

    /// Deletes expired results, and lets an idle or cancelled run complete.
    private func keepUp(_ services: RunServices) async {
        while (try? await Ticks.next(every: .seconds(1))) != nil {
            cancelIfAsked(services)
            if isCancelled { close() }
            do throws(StoreError) {
                if let results = try await Self.advance(ledger.results, store) { ledger.results = results }
            } catch {
                return context.fail(.store(error))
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
            try await store.write { [self] batch throws(StoreError) in
                try refusals.settle(ledger, deliveredSequence: store.outbox.deliveredSequence, &batch)
            }
        } catch {
            context.fail(.store(error))
        }
    }

    private func followUploads() async {
        while !uploadingSinks.isEmpty, (try? await Ticks.next(every: .milliseconds(250))) != nil {
            let sequence = store.outbox.deliveredSequence
            for sink in uploadingSinks {
                // The outbox reports a sink's failure.
                guard (try? await sink.waitForUpload(of: sink.lastPart())) != nil else { return }
            }
            state.withLock { $0.uploadedSequence = sequence }
        }
    }

    private static func advance(_ results: TaskResultRows, _ store: FeatureStore) async throws(StoreError)
        -> TaskResultRows?
    {
        var changes = StoreBatch()
        guard let next = results.advanced(to: .now(), &changes) else { return nil }
        try await store.write { [changes] in $0.append(contentsOf: changes) }
        return next
    }
}

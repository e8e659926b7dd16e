import MocraFastPath
import Synchronization

/// Makes a run the standing run of a task stream. It keeps the run open, and ties each page to its task.
///
/// Isolation: any thread.
final class TaskStream: Feature, VerdictStage {
    private struct State {
        /// Whether the stream counts as outstanding work, so that its run does not complete.
        var holdsRun: Bool = false
        var isClosed: Bool = false
        var busyAt: LoopInstant = .now()
        var upkeep: Task<Void, Never>?
        /// The last outbox row whose part every uploading sink has uploaded.
        var uploadedSequence: UInt64 = 0
    }

    let ledger: TaskLedger
    let options: TaskStreamOptions
    let pagesMax: Int
    let ownership: RequestOwnership
    private let context: RunContext
    private let durable: DurableRun
    private let idleMs: Int?
    /// The hosts that a task may visit beside its own. Nil if the module's scope applies instead.
    private let sharedHosts: Set<Substring>?
    private let rows: TaskRows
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
        (self.context, self.durable, self.options, idleMs) = (context, durable, options, standing.idleMs)
        (pagesMax, ownership) = (min(options.maxPages, standing.pagesMax ?? .max), context.urlRules.ownership)
        sharedHosts = context.modules[0].taskRules.keptInScope.map { Set($0.map(\.host)) }
        rows = TaskRows(store: durable.frontier.store)
        uploadingSinks = context.plan.itemSinks.compactMap { $0 as? any ItemUploadingSink }
        var source: ItemBatch.Source?
        // A disabled sink has a name, but takes nothing.
        if let name = options.resultSink, context.routing.names.contains(name) {
            source = ItemBatch.Source(
                run: context.run, page: context.modules[0].stepIdentities[0], hasCrawlFields: false)
            source?.route = [name]
        }
        ledger = try TaskLedger(rows, results, resultSource: source, lastSequence: durable.outbox.openedAt)
    }

    var intake: TaskIntake { TaskIntake(stream: self, context: context, durable: durable) }

    /// The last outbox row that all sinks have. A part that waits on this disk for its upload does not count.
    var deliveredSequence: UInt64 {
        uploadingSinks.isEmpty ? durable.outbox.deliveredSequence : state.withLock { $0.uploadedSequence }
    }

    // MARK: Pages

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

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
        case .commit, .filter, .deadLetter: break
        case .retry, .putBack, .failRun: return verdict
        }
        attempt.participant = TaskPageCommit(verdict, attempt, tag, self)
        return verdict
    }

    /// Whether a task stays on its own site. Its URL may redirect anywhere.
    func isInScope(_ link: FrontierStore.Candidate, home: String) -> Bool {
        guard let sharedHosts, !link.isUnscoped, !link.payload.isStart else { return true }
        let host = link.url.host
        return host == home || host == "www." + home || "www." + host == home || sharedHosts.contains(host)
    }

    /// A commit of a task has reached the disk.
    func written(_ change: TaskLedger.Change, sequence: UInt64) {
        if ledger.written(change, sequence: sequence) { endTask(change.key) }
    }

    private func endTask(_ key: TaskKey) {
        commit { [ledger] batch throws(StoreError) in try ledger.endTask(key, &batch) }
    }

    private func commit(
        _ body: @escaping @Sendable (inout StoreBatch) throws(StoreError) -> TaskLedger.Change?
    ) {
        let change = Box<TaskLedger.Change>()
        durable.submitRecords { _, batch throws(StoreError) in
            change.value = try body(&batch)
            return change.value?.result
        } then: { [self] sequence in
            if let change = change.value { written(change, sequence: sequence) }
        }
    }

    // MARK: The run

    func start(_ lanes: [CrawlLane], _ context: RunContext) {
        hold()
        do throws(StoreError) {
            for key in try rows.tasksWithoutOpenPages() { endTask(key) }
            for lost in try rows.lostPages() {
                commit { [ledger] batch throws(StoreError) in
                    batch.delete(.meta, lost.row)
                    guard let number = lost.tag.page else {
                        return ledger.endOnlyPage(lost.page, of: lost.tag, &batch)
                    }
                    return try ledger.endPage(number, of: lost.tag, &batch) { _, _ in lost.page }
                }
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        let upkeep = Task {
            async let following: Void = self.followUploads()
            await self.keepUp()
            await following
        }
        state.withLock { $0.upkeep = upkeep }
    }

    func stop() async {
        let upkeep = state.withLock { $0.upkeep.take() }
        upkeep?.cancel()
        await upkeep?.value
    }

    func report(to progress: inout RunProgress) { progress.backlog = ledger.backlog }

    /// Keeps the run open. The caller has work outstanding, or the run has not begun.
    func hold() {
        state.withLock { state in
            state.busyAt = .now()
            guard !state.holdsRun, !state.isClosed else { return }
            state.holdsRun = true
            context.coordinator.addOutstanding(1)
        }
    }

    /// No more tasks will come, so the run completes with its last one.
    func close() {
        state.withLock { $0.isClosed = true }
        release()
    }

    private func release() {
        if state.withLock({ exchange(&$0.holdsRun, with: false) }) {
            context.coordinator.removeOutstanding(1)
        }
    }

    /// Deletes expired results, and lets an idle run complete.
    private func keepUp() async {
        while (try? await Ticks.next(every: .seconds(1))) != nil {
            do throws(StoreError) {
                if let results = try await Self.advance(ledger.results, durable) { ledger.results = results }
            } catch {
                return context.coordinator.end(.failed(.store(error)))
            }
            if ledger.openCount > 0 { state.withLock { $0.busyAt = .now() } }
            if let idleMs, state.withLock({ $0.busyAt }).milliseconds(to: .now()) >= idleMs { release() }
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

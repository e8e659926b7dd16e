import MocraFastPath
import Synchronization

/// One execution of a plan, or of one of its shards. It starts the parts of `RunWiring`, waits for the end,
/// and closes them in order.
///
/// Isolation: any thread.
package final class Run: Sendable {
    /// How long sinks get once the run's time is over, or once it has failed.
    private static let overtimeMs = 10_000
    /// How long they get after a permanent cancellation.
    private static let lastDelivery: Duration = .milliseconds(500)

    private let wiring: RunWiring
    /// Reports and operators' calls visit the lanes and the store, which must not close meanwhile.
    package let gate = ReportGate()
    private let options: RunOptions
    private let downloader: any Downloader
    private let ownsParsers: Bool
    private let startedAt: LoopInstant
    /// Whether the run was stopped from outside, and not by a limit or its module.
    private let wasInterrupted: Atomic<Bool> = Atomic(false)
    private let isCancelPermanent: Atomic<Bool> = Atomic(false)
    private let isCancelled: Atomic<Bool> = Atomic(false)
    private let hasAbortedFetches: Atomic<Bool> = Atomic(false)
    private let ticker: RunTicker
    /// The task that feeds the sinks, and the run's entry in `ticker`.
    private let started: Mutex<(deliveries: Task<EngineError?, Never>?, ticks: Int)?> = Mutex(nil)
    /// The deliveries, once the lanes have ended.
    private let lastDeliveries = Mutex<Task<EngineError?, Never>?>(nil)
    private let closedAt: Mutex<LoopInstant?> = Mutex(nil)

    package var lanes: [CrawlLane] { wiring.lanes }
    package var context: RunContext { wiring.context }
    package var features: [any Feature] { wiring.features }
    private var state: RunState? { wiring.state }
    package var handle: RunHandle { RunHandle(lanes: lanes, context: context) }
    package var workflows: WorkflowDriver { WorkflowDriver(lanes: lanes, context: context) }
    package var shard: ShardEndpoint? { ShardEndpoint(lanes, context, features) }
    private var reporter: RunReporter {
        RunReporter(
            lanes: lanes, context: context, features: features, lists: wiring.lists, startedAt: startedAt,
            closedAt: closedAt.withLock { $0 })
    }

    /// The parameters are those of `RunWiring`. On an error the downloader is shut down.
    package init(
        _ plan: RunPlan, _ options: RunOptions, downloader: any Downloader, loops: PooledDownloader?,
        store: (any Store)?, events: EventBus, features: any FeatureList,
        freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) {
        do throws(EngineError) {
            wiring = try await RunWiring(
                plan, options, downloader, loops: loops, store: store, events: events, features: features,
                freeBytes: freeBytes)
        } catch {
            await downloader.shutdown()
            throw error
        }
        self.options = options
        self.downloader = downloader
        ownsParsers = loops == nil
        ticker = options.runtime?.ticker ?? RunTicker()
        startedAt = .now()
    }

    // MARK: Control

    /// Finishes the fetches in flight and starts no more.
    package func stop(_ cause: RunCoordinator.StopCause) {
        if context.coordinator.noteStop(cause), cause == .asked, context.lifeCycle.isInterruptedByStop {
            wasInterrupted.store(true, ordering: .relaxed)
        }
        if cause == .asked { context.outputs.patience?.interrupt() }
        for lane in lanes { lane.requestStop() }
    }

    /// Aborts the fetches in flight. The sinks still get all items, unless `cancel` follows.
    package func abortFetches() {
        hasAbortedFetches.store(true, ordering: .releasing)
        context.coordinator.end(.cancelled)
    }

    package func cancel() {
        isCancelled.store(true, ordering: .releasing)
        context.outputs.patience?.interrupt()
        context.coordinator.end(.cancelled)
        // A server that takes no items would hold up the end.
        lastDeliveries.withLock { $0 }?.cancel()
    }

    package func cancelPermanently() {
        isCancelPermanent.store(true, ordering: .releasing)
        cancel()
    }

    /// The run's progress, or an empty one if a lane is stuck. Call it inside `gate`.
    package func progress() async -> RunProgress {
        await context.laneWatch.unlessStuck { [reporter] in await reporter.progress() } ?? RunProgress()
    }

    // MARK: Starting

    /// Starts to crawl.
    ///
    /// - Parameter began: Called once the run can be stopped, before it starts any work. Returns whether it
    ///   may.
    package func start(began: () -> Bool) {
        context.fence?.guardDeliveries(of: context.plan.sinks)
        if let patience = context.outputs.patience {
            if let timeLimit { patience.interrupt(at: timeLimit) }
            for case let sink as any UploadingSink in context.lifeCycle.ownSinks(context.plan) {
                sink.setPatience(patience)
            }
        }
        context.telemetry.events.tell(.runBegan(context.run))
        let deliveries = wiring.connect(options)
        if began() {
            // Later changes to the overrides reach the lanes through `Engine.order`.
            if let orders = options.hostOrders?.all, !orders.isEmpty { handle.apply(orders) }
            wiring.seed()
        }
        let ticks = ticker.add(deadline: [timeLimit, context.fence?.deadline].compactMap(\.self).min(), tick)
        started.withLock { $0 = (deliveries, ticks) }
    }

    /// Waits until the run has ended. Cancelling the calling task cancels the run.
    package func waitForEnd() async -> RunCoordinator.End {
        await withTaskCancellationHandler {
            await context.coordinator.waitForEnd()
        } onCancel: {
            cancel()
        }
    }

    // MARK: Timers

    private var timeLimit: LoopInstant? { options.maxTimeMs.map { startedAt.advanced(byMs: max(0, $0)) } }

    /// As `RunTicker.Tick`.
    @Sendable private func tick(at now: LoopInstant, isPeriodic: Bool) -> LoopInstant? {
        // Read first: a renewal after a failed check must not postpone the next one.
        var deadline = context.fence?.deadline
        if context.fence?.takeExpiry() == true {
            cancel()
            for case let sink as any ServerSink in context.plan.sinks { sink.sender.abort() }
        }
        if context.fence?.isTripped == true { deadline = nil }
        let turnMs = context.limits.moduleTimeoutMs
        if isPeriodic, context.laneWatch.check(lanes.lazy.map(\.pulse), turnMs: turnMs, at: now) {
            context.coordinator.end(.failed(.stuck(afterMs: turnMs)))
            context.laneWatch.releaseWaiters()
        }
        guard !context.coordinator.hasEnded else { return deadline }
        if isPeriodic {
            state?.tick(at: now)
            context.durable?.sieve.tick()
            wiring.transfers?.tick(at: now)
            context.telemetry.storeStalls.sample(isStalled: state?.store.isStalled == true)
            workflows.releaseExpired()
        }
        guard let timeLimit, context.coordinator.stopCause == nil else { return deadline }
        guard timeLimit <= now else { return min(timeLimit, deadline ?? timeLimit) }
        stop(.maxTime)
        return deadline
    }

    // MARK: Ending

    /// Waits for the end of a run that has started, and closes it.
    ///
    /// - Parameter ended: Called with the run's progress before `gate` closes, and again when that is final.
    package func finish(ended: (RunProgress, _ isFinal: Bool) -> Void) async throws(EngineError) -> RunSummary
    {
        guard let (deliveries, ticks) = started.withLock({ $0.take() }) else {
            preconditionFailure("a run is finished once, after its start")
        }
        defer { ticker.remove(ticks) }
        // Workers end before the sinks, so that no item comes too late.
        guard let (firstEnd, closing, isPermanent, lanesProgress) = await closeLanesAtEnd() else {
            await abandon()
            ended(RunProgress(), true)
            throw .stuck(afterMs: context.limits.moduleTimeoutMs)
        }
        var (end, failure) = (firstEnd, unlessAbandoned(firstEnd.failure))
        if let error = await closeFeatures() { failure = failure ?? .sink(error) }
        let (sinkError, isLate) = await finish(deliveries, after: end, isPermanent: isPermanent)
        if failure == nil, wasCancelledInDelivery(sinkError) { end = .cancelled }
        if let sinkError, !end.isCancelled, !isLate { failure = failure ?? unlessAbandoned(sinkError) }
        if failure != nil { context.outputs.patience?.interrupt() }
        let unwritten = await closeSinks(after: isLate || sinkError != nil ? nil : end)
        if !isLate { failure = failure ?? (end.isCancelled ? unwritten : unlessAbandoned(unwritten)) }
        let leavesUploads =
            failure == nil && !end.isCancelled && context.outputs.patience?.abandoned.isEmpty == false
        if leavesUploads { end = interruptedEnd() }
        if failure == nil, !isLate, !leavesUploads, !end.isCancelled {
            let wasInterrupted = wasInterrupted.load(ordering: .relaxed)
            for feature in features { await feature.itemsDelivered(wasInterrupted: wasInterrupted) }
        }
        // After the lease has expired, a sink error counts as a cancellation: the outbox still has the items.
        if context.fence?.isTripped == true, context.durable != nil, case .sink? = failure ?? sinkError {
            (end, failure) = (.cancelled, end.failure)
        }
        var progress = await reporter.progress(ofLanes: lanesProgress)
        if isCancelPermanent.load(ordering: .acquiring) { progress.warnAboutUndeliveredItems() }
        ended(progress, false)
        if failure == nil, !end.isCancelled { await wiring.transfers?.finish() }
        await gate.close()
        await state?.close()
        if state != nil { options.runtime?.leases.runStopped(at: .now()) }
        if let notice = await downloader.notice() { progress.notices.insert(notice, at: 0) }
        await releaseThreads(isHeld: closing.isHeld)
        (progress.inFlight, progress.nextMs) = (0, nil)
        ended(progress, true)
        var summary = reporter.summary(end, progress)
        if isLate || leavesUploads { summary.leaveItems() }
        summary.progress.notices += await context.lifeCycle.postProcess(summary, context)
        await context.plan.cache.close()
        context.telemetry.events.tell(.runEnded(summary))
        if let failure { throw failure }
        guard closing.isLedgerRight, progress.ledger.isBalanced else { throw .ledger(progress.ledger) }
        return summary
    }

    /// Whether a cancellation has come after the lanes had ended, as a second Ctrl-C often does.
    private func wasCancelledInDelivery(_ sinkError: EngineError?) -> Bool {
        guard isCancelled.load(ordering: .acquiring) else { return false }
        if case .sink(.closed)? = sinkError { return true }
        return sinkError == nil && wasInterrupted.load(ordering: .relaxed)
    }

    /// An upload that an interruption has ended is no failure, since a resume repeats it.
    private func unlessAbandoned(_ error: EngineError?) -> EngineError? {
        if case .sink(let cause)? = error, context.outputs.patience?.abandoned.contains(cause) == true {
            return nil
        }
        return error
    }

    /// The end of a run that was interrupted while it waited for its uploads.
    private func interruptedEnd() -> RunCoordinator.End {
        if isCancelled.load(ordering: .acquiring) || Task.isCancelled { return .cancelled }
        // Without an earlier cause, the time limit has passed after the last page.
        _ = context.coordinator.noteStop(.maxTime)
        return .drained
    }

    /// Ends everything that can add to the outbox, once the lanes have closed.
    private func closeFeatures() async -> SinkError? {
        context.durable?.connect([])
        await wiring.lists?.stop()
        for feature in features { await feature.stop() }
        var error: SinkError?
        if let hold = context.outputs.hold {
            error = await hold.end(await reporter.progress(), context.modules)
        }
        context.durable?.outbox.close()
        closedAt.withLock { $0 = .now() }
        return error
    }

    /// Waits for the end, and closes the lanes. Nil if one is stuck. A single lane does both on its own
    /// thread, which ends a short run with one wake-up.
    ///
    /// - Returns: Also the lanes' progress, unless a store may still change it.
    private func closeLanesAtEnd() async -> (
        RunCoordinator.End, CrawlLane.Closing, isPermanent: Bool, RunProgress?
    )? {
        await withTaskCancellationHandler {
            await context.laneWatch.unlessStuck(on: lanes.count == 1 ? lanes[0].lane.taskExecutor : nil) {
                [self] in
                let end = await context.coordinator.waitForEnd()
                context.coordinator.beforeCompletion(nil)
                let isPermanent = end.isCancelled && isCancelPermanent.load(ordering: .acquiring)
                if end.isCancelled, let outbox = context.durable?.outbox {
                    if isPermanent { outbox.letPass() } else { context.lifeCycle.releaseWorkers(of: outbox) }
                }
                let closing = await closeLanes()
                return (end, closing, isPermanent, state == nil ? await reporter.lanesProgress() : nil)
            }
        } onCancel: {
            cancel()
        }
    }

    /// Closes all lanes at once, since each may have to wait for a module.
    private func closeLanes() async -> CrawlLane.Closing {
        if lanes.count == 1 { return await lanes[0].close() }
        for lane in lanes { lane.requestStop() }
        return await withTaskGroup(of: CrawlLane.Closing.self) { group in
            for lane in lanes { group.addTask { await lane.close() } }
            return await group.reduce(CrawlLane.Closing()) {
                CrawlLane.Closing(
                    isHeld: $0.isHeld || $1.isHeld, isLedgerRight: $0.isLedgerRight && $1.isLedgerRight)
            }
        }
    }

    /// Waits until the sinks have all items. A run that is cancelled, has failed or has a time limit does not
    /// wait indefinitely: the rest stays in the outbox for a resume.
    private func finish(
        _ deliveries: Task<EngineError?, Never>?, after end: RunCoordinator.End, isPermanent: Bool
    ) async -> (EngineError?, isLate: Bool) {
        guard let deliveries else { return (nil, false) }
        var wait = options.maxTimeMs.map { max(0, $0 - startedAt.milliseconds(to: .now())) }
            .map { Duration.milliseconds($0 + Self.overtimeMs) }
        if case .failed = end { wait = .milliseconds(Self.overtimeMs) }
        // Before `isCancelled` is read, so that no cancellation is missed.
        lastDeliveries.withLock { $0 = deliveries }
        let isAborted = hasAbortedFetches.load(ordering: .acquiring)
        if isPermanent {
            wait = Self.lastDelivery
        } else if isCancelled.load(ordering: .acquiring) || end.isCancelled && !isAborted {
            if let grace = context.lifeCycle.deliveryGrace { wait = grace } else { deliveries.cancel() }
        }
        guard let wait else { return (await deliveries.value, false) }
        let limit = Task {
            // The sleep fails if the sinks finish in time.
            guard (try? await Task.sleep(for: wait)) != nil else { return false }
            deliveries.cancel()
            return true
        }
        let error = await deliveries.value
        limit.cancel()
        return (error, await limit.value && !end.isCancelled)
    }

    /// Closes the sinks, unless they belong to a shard's node. Their manifests say whether the run
    /// has completed.
    ///
    /// - Parameter end: Nil if a sink has not taken all items.
    private func closeSinks(after end: RunCoordinator.End?) async -> EngineError? {
        let sinks = context.lifeCycle.ownSinks(context.plan)
        // Closing a file replaces it, even without items.
        guard !sinks.isEmpty, context.outputs.hold?.keepsFiles != true else { return nil }
        let uploading = sinks.compactMap { $0 as? any UploadingSink }
        let rotated = sinks.compactMap { ($0 as? any FileSink)?.files }.filter { $0.numbered != nil }
        let archives = sinks.compactMap { $0 as? WARCSink }
        if !uploading.isEmpty || !rotated.isEmpty || !archives.isEmpty, let end {
            let outcome = reporter.summary(end, await reporter.progress()).outcome
            if outcome == .completed {
                for sink in uploading { sink.runHasCompleted() }
                for files in rotated { files.setComplete(true) }
            }
            // A node never resumes a cancelled run.
            if outcome == .stopped || outcome == .cancelled && options.dataRoot == nil {
                for archive in archives { archive.runIsInterrupted() }
            }
        }
        let errors = await withTaskCancellationHandler {
            await RunDeliveries.close(sinks)
        } onCancel: {
            context.outputs.patience?.interrupt()
        }
        return errors.compactMap(unlessAbandoned).first ?? errors.first
    }

    /// Gives up a run whose lane a module has blocked, since an orderly end would wait for that lane. A
    /// persistent run has lost nothing, and the sinks of another get what they can take.
    private func abandon() async {
        guard context.durable == nil else {
            return Supervisor.startAgain(
                since: EngineError.stuck(afterMs: context.limits.moduleTimeoutMs).description)
        }
        _ = await TimeLimit.result(withinMs: 5_000) { [sinks = context.plan.sinks] in
            await RunDeliveries.close(sinks)
        }
    }

    /// Ends the threads that fetch and parse.
    ///
    /// - Parameter isHeld: A hung module has a response, which keeps its loop from ending. The run does not
    ///   wait for that.
    private func releaseThreads(isHeld: Bool) async {
        guard !isHeld else {
            Task { await releaseThreads(isHeld: false) }
            return
        }
        await downloader.shutdown()
        if ownsParsers { context.parserPool.stop() }
    }
}

extension RunProgress {
    fileprivate mutating func warnAboutUndeliveredItems() {
        guard let count = sinks.map(\.undeliveredItems).max(), count > 0 else { return }
        counters.warnings.add(
            CrawlWarning(CrawlWarning.undeliveredCode, count: count))
    }
}

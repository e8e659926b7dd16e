import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// Accepts, starts and ends a node's runs as `RunTableMachine` decides, and stores a record for each change.
///
/// Isolation: an actor on a thread of its own, since it writes to the disk.
actor RunManager: RunDispatcher {
    /// A run's record as it was when the run started. The reference keeps it out of its task's frames.
    private final class ActiveRun: Sendable {
        let record: RunRecord

        init(_ record: RunRecord) { self.record = record }
    }

    /// How long a dispatch waits for space in the queue.
    static let roomMs = 10_000
    /// How long runs may finish their fetches when the node stops.
    static let drainMs = 25_000

    /// A run that ends sooner never has a `run.json` that says it is running.
    private static let publishAfterMs = 250

    let factory: EngineFactory
    let intake: RunIntake
    let files: NodeFiles
    let runtime: CrawlRuntime
    let records: RunRecords
    let pulse: NodePulse
    let gates: NodeGates
    let scrapes = ScrapeSlots()
    let intakeRefusals: IntakeRefusals = IntakeRefusals()
    let log: Logger
    private let onStuck: @Sendable (String) -> Void
    private let thread = NamedThread(name: "mocra-runs")
    var table: RunTableMachine
    var archive: RecordArchive
    var retention = RunRetention()
    /// What the cluster lets this node run; nil on a standalone node.
    var grants: RunGrants?
    /// Pauses that were set on this node. The table also has the cluster's.
    private(set) var ownPauses: Set<PauseScope>
    private(set) var engines: [String: Engine] = [:]
    /// For the engines of jobs, until a change makes them start again.
    var followers: [String: JobFollower] = [:]
    private(set) var tasks: [String: Task<Void, Never>] = [:]
    /// The tasks that follow traced runs.
    private var tracings: [String: Task<Void, Never>] = [:]
    private var roomWaiters: [Int: CheckedContinuation<Void, Never>] = [:]
    private var endWaiters: [String: [CheckedContinuation<Void, Never>]] = [:]
    /// New runs whose first record is being written, with the tasks that wait for that.
    private var unconfirmed: [String: [CheckedContinuation<Void, Never>]] = [:]
    private var waitersMade = 0
    /// False while the node warms up: runs are accepted, but none starts.
    private var isOpen = false
    private(set) var isStopping = false
    /// When a blocked run may be able to start, and the task that sleeps until then.
    private var waking: (at: WallClockInstant, task: Task<Void, Never>)?
    /// When the latest run ended.
    private(set) var endedAt = LoopInstant.now()
    /// Running runs whose `run.json` does not say so yet, with their starting times.
    private var unpublished: [String: LoopInstant] = [:]
    private var isPublishing = false
    var overflow = QueueOverflow()
    /// Runs whose stores could not be read, once that has been logged.
    private var unreadable: Set<String> = []

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    /// Reads the runs that an earlier process left.
    ///
    /// - Parameter onStuck: Called when the process has to end, because module code has blocked a loop.
    init(
        _ setup: NodeSetup, _ files: NodeFiles, _ runtime: CrawlRuntime, _ pulse: NodePulse, _ log: Logger,
        middleware: [String: any Middleware] = [:], tracer: RunTracer? = nil, sharedCache: SharedCache,
        grants: RunGrants?, onStuck: @escaping @Sendable (String) -> Void
    ) throws(NodeError) {
        self.files = files
        self.runtime = runtime
        self.records = RunRecords(files, runtime.store) { log.error("\($0)") }
        self.grants = grants
        self.pulse = pulse
        self.log = log
        self.onStuck = onStuck
        gates = try NodeGates(files)
        let (archive, records) = try RunRetention.load(
            self.records, files, runtime.store, isInCluster: grants != nil)
        self.archive = archive
        try files.prepare(for: records, isInCluster: grants != nil) { log.warning("\($0)") }
        factory = try EngineFactory(
            setup, files, runtime, pulse, log, middleware: middleware, tracer: tracer,
            sharedCache: sharedCache,
            isInCluster: grants != nil, after: records)
        let paused = try files.paused()
        ownPauses = paused
        intake = RunIntake(factory, paused: paused)
        table = RunTableMachine(RunTableLimits(setup), records.map(factory.recounted), paused: paused)
    }

    deinit { thread.stop() }

    nonisolated var isReplicated: Bool { false }
    nonisolated var mayTakeTasks: Bool { true }

    /// Cheaper than reading `table`: while a caller holds that, the next change copies every record.
    var counts: (running: Int, waiting: Int) { (table.runningCount, table.waitingCount) }

    /// Passes the table to `body`. Unlike reading `table`, this never causes the records to be copied.
    func read<Value: Sendable>(_ body: @Sendable (RunTableMachine) -> Value) -> Value { body(table) }

    /// The setup of the runs that start now.
    nonisolated var setup: NodeSetup { factory.setup }
    nonisolated var modulesByName: [String: NodeModule] { factory.modulesByName }
    nonisolated var settings: NodeSettings { factory.settings }
    nonisolated var orders: HostOrders { factory.orders }
    nonisolated var middleware: [String: any Middleware] { factory.middleware }
    nonisolated var cache: NodeCache { factory.cache }
    nonisolated var sharedCache: SharedCache { factory.sharedCache }

    /// Runs that start or resume from now on use this setup.
    func take(_ setup: NodeSetup) async {
        await runtime.reload()
        factory.replace(setup)
        table.limits = RunTableLimits(setup)
        if isOpen { RunRetention.apply(on: self) }
        resumeForRoom()
        beginNext()
    }

    // MARK: Dispatching

    /// Resumes the unfinished runs, and starts new ones from now on.
    func open() {
        isOpen = true
        let left = table.waitingCount
        if left > 0 { log.info("resuming unfinished runs: \(left)") }
        for scope in table.paused { log.info("\(scope) is still paused: use mocra resume") }
        RunRetention.apply(on: self)
        beginNext()
    }

    /// Accepts a run, which is durable when this returns. A repeated request returns the earlier run.
    func dispatch(_ order: RunOrder) async throws(NodeError) -> RunRecord {
        // A repeated request succeeds even if a new one would be refused.
        if let known = await acceptedRun(order.scopedKey, id: order.id?.description) { return known }
        let record = try intake.makeRecord(for: order, knownModules: modulesByName.keys)
        let until = LoopInstant.now().advanced(byMs: Self.roomMs)
        while true {
            preconditionIsolated()
            guard !isStopping else { throw .stopping }
            if let known = try archive.known(record.scopedKey, id: order.id?.description) { return known }
            try table.checkSuccession(of: record, after: order.predecessor)
            let fullModules = table.fullModules(for: record)
            switch table.admit(record, mayShed: order.mayShed) {
            case .known(let id):
                if let known = await acceptedRun(nil, id: id) { return known }
            case .full:
                try admitWaiter(order, fullModules: fullModules)
                defer { waiterLeft() }
                guard await waitForRoom(until: until) else { throw .full }
            case .accepted(let dropped):
                try await persistNew(record, dropped: dropped)
                if let dropped {
                    overflow.count(.shed, of: fullModules)
                    save(dropped)
                    resumeWaiters(of: dropped)
                    log.warning("run \(dropped) was dropped: the run queue is full")
                }
                log.about(record).info(
                    "run \(record.id) queued: \(order.modules.joined(separator: ", "))")
                beginNext()
                return table.runs[record.id] ?? record
            }
        }
    }

    /// Stores a run's first record. If the run can start at once, that record also serves for its start.
    private func persistNew(_ record: RunRecord, dropped: String?) async throws(NodeError) {
        unconfirmed[record.id] = []
        table.setSuperseded(record.pass?.previous)
        defer { for waiter in unconfirmed.removeValue(forKey: record.id) ?? [] { waiter.resume() } }
        beginNext()
        let isQueued = table.hold(record.id)
        do throws(NodeError) {
            try await records.write(table.runs[record.id] ?? record, timing: .acceptance)
        } catch {
            tasks.removeValue(forKey: record.id)?.cancel()
            // This frees the run's turn at its circuit breaker.
            if !isQueued { table.ended(record.id, .outcome(.stopped), nil, isStopping: true, at: .now()) }
            table.forget(record.id, dropped: dropped)
            table.setSuperseded(record.pass?.previous, false)
            resumeWaiters(of: record.id)
            resumeForRoom()
            beginNext()
            throw error
        }
        if isQueued { table.release(record.id, hasMore: false) }
        if let previous = record.pass?.previous { save(previous) }
    }

    /// The run with this idempotency key or id, once it is durable.
    func acceptedRun(_ key: String?, id: String? = nil) async -> RunRecord? {
        while let known = table.known(key, id: id) {
            guard unconfirmed[known.id] != nil else { return known }
            await withCheckedContinuation { unconfirmed[known.id]?.append($0) }
        }
        // `dispatch` reports an archive that cannot be read.
        return try? archive.known(key, id: id)
    }

    /// Returns true when the queue may have space, and false at the deadline.
    private func waitForRoom(until: LoopInstant) async -> Bool {
        let leftMs = LoopInstant.now().milliseconds(to: until)
        guard leftMs > 0 else { return false }
        waitersMade += 1
        let number = waitersMade
        let limit = Task {
            // The sleep is cancelled if the wait ends before the deadline.
            guard (try? await Task.sleep(for: .milliseconds(leftMs))) != nil else { return false }
            roomWaiters.removeValue(forKey: number)?.resume()
            return true
        }
        await withCheckedContinuation { roomWaiters[number] = $0 }
        limit.cancel()
        return await !limit.value
    }

    func waitForEnd(_ id: String) async -> RunRecord? {
        while !isStopping, let record = table.runs[id], !record.state.isOver {
            preconditionIsolated()
            await withCheckedContinuation { endWaiters[id, default: []].append($0) }
        }
        return (try? record(id)).flatMap { $0.state.isOver ? $0 : nil }
    }

    // MARK: Engines

    func beginNext() {
        guard isOpen, !isStopping else { return }
        let now = WallClockInstant.now()
        // Caches `holdUp`, because many queued runs have the same subject.
        var heldBack: [NodeSettings.Subject: Bool] = [:]
        let isHeldBack: (RunRecord) -> Bool = { [self] record in
            if grants?.allows(record.id) == false { return true }
            let subject = NodeSettings.Subject(record)
            if let known = heldBack[subject] { return known }
            let isHeldBack = holdUp(of: subject, at: now) != nil
            heldBack[subject] = isHeldBack
            return isHeldBack
        }
        while let record = table.next(at: now, unless: isHeldBack) {
            grants?.recordChanged(record.id)
            resumeForRoom()
            tasks[record.id] = Task { [run = ActiveRun(record)] in await self.execute(run) }
        }
        let waitingStreams = table.lacksStreamSlot ? table.readyStreams(at: now, isHeldBack).count : 0
        factory.isSlotWanted.store(waitingStreams > 0, ordering: .relaxed)
        if waitingStreams > 0 {
            for id in table.endStreamTurns(for: waitingStreams, at: now) { engines[id]?.stop() }
        }
        scheduleWakeUp()
    }

    /// The gate or disabled setting that blocks such runs, if any.
    private nonisolated func holdUp(of subject: NodeSettings.Subject, at now: WallClockInstant) -> String? {
        gates.refusal(of: subject.modules, at: now)
            ?? settings.disables(subject).map { "\($0) is disabled" }
    }

    /// What blocks a queued run, other than a pause or its place in the queue.
    nonisolated func holdUp(of record: RunRecord, _ table: RunTableMachine) -> String? {
        let now = WallClockInstant.now()
        return holdUp(of: NodeSettings.Subject(record), at: now) ?? table.holdUp(of: record, at: now)
    }

    /// Tries to start runs after a change of settings or gates. Also closes the circuit breakers of `module`.
    func reconsider(wellAgain module: String? = nil) {
        if let module { table.closeBreakers(of: module) }
        beginNext()
    }

    /// Tries to start runs again when a circuit breaker, a gate or this machine's backoff ends.
    private func scheduleWakeUp() {
        guard !isStopping, table.waitingCount > 0 else { return }
        let now = WallClockInstant.now()
        let moments = [table.wakesAt(after: now), gates.nextEnd(after: now)].compactMap(\.self)
        guard let at = moments.min(), at < waking?.at ?? WallClockInstant(milliseconds: .max) else { return }
        waking?.task.cancel()
        let task = Task {
            let waitMs = at.milliseconds - now.milliseconds + 100
            guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return }
            waking = nil
            beginNext()
        }
        waking = (at, task)
    }

    /// Starts the run in a separate task, because a task keeps the memory of its deepest call until it ends.
    private func execute(_ run: ActiveRun) async {
        let isNew = unconfirmed[run.record.id] != nil
        if isNew, !Task.isCancelled {
            await withCheckedContinuation { unconfirmed[run.record.id]?.append($0) }
        }
        // Only `persistNew` cancels this task, if the run's first record could not be written.
        guard !Task.isCancelled else { return }
        let starting = Task { await start(run, isStored: isNew) }
        guard let engine = await starting.value else { return }
        let clock = run.record.job == nil ? nil : Task { await JobClock.run(for: run.record, on: self) }
        await engine.waitForEnd()
        clock?.cancel()
        await clock?.value
        await finish(run, engine)
    }

    /// Creates and starts the run's engine. If that fails, it records the run's end and returns nil.
    ///
    /// - Parameter isStored: Whether its stored record already says that it is running.
    @inline(never) private func start(_ run: ActiveRun, isStored: Bool) async -> Engine? {
        let record = run.record
        publishLater(record.id)
        do {
            if !isStored { try await records.write(table.runs[record.id] ?? record, publishes: false) }
            noteSettings(of: record)
            let engine = try await record.building { [factory] in try factory.engine(for: record) }
            begin(engine, of: record)
            tracings[record.id] = factory.tracer?.follow(
                record, engine.events(buffering: RunTracer.eventsMax))
            try await engine.start(options(for: record))
            return engine
        } catch {
            await conclude(record, .failure(error))
            return nil
        }
    }

    @inline(never) private func finish(_ run: ActiveRun, _ engine: Engine) async {
        do {
            await conclude(run.record, .success(try await engine.finish()))
        } catch {
            await conclude(run.record, .failure(error))
        }
    }

    @inline(never) private func begin(_ engine: Engine, of record: RunRecord) {
        engines[record.id] = engine
        if record.isCancelling == true { factory.cancellingRuns.withLock { _ = $0.insert(record.id) } }
        let rests = isStopping || table.isToRest(record.id)
        if rests { engine.stop() }
        followers[record.id] = rests ? nil : factory.job(of: record).map { JobFollower(JobAdditionCache($0)) }
        if table.runs[record.id]?.isCancelled == true { engine.cancelPermanently() }
        pulse.began(
            record, engine, key: record.id, isNew: record.starts <= 1, deadLetters: record.deadLetters)
        log.about(record).info("run \(record.id) \(record.starts > 1 ? "resumed" : "started")")
    }

    @inline(never) private func conclude(_ record: RunRecord, _ result: Result<RunSummary, any Error>) async {
        let end: RunTableMachine.End
        var progress: RunProgress?
        switch result {
        case .success(let summary):
            (end, progress) = (.outcome(summary.outcome), summary.progress)
        case .failure(let error):
            end = RunTableMachine.End(error)
            // The progress before the error still counts.
            if let last = await engines[record.id]?.progress(), last.elapsedMs > 0 { progress = last }
            if case .stuck? = error as? EngineError {
                // The next process resumes the run, and counts the crash.
                isStopping = true
                onStuck("run \(record.id): \(error)")
            }
        }
        endedAt = .now()
        pulse.ended(record.id, progress)
        engines[record.id] = nil
        followers[record.id] = nil
        await tracings.removeValue(forKey: record.id)?.value
        // Counted first, so that a client that sees the run end also sees its dead letters.
        let hasNone = record.starts == 1 && record.deadLetters == 0 && progress?.hasFailures == false
        let letters = hasNone ? 0 : await factory.deadLetterCount(of: record.id)
        unpublished[record.id] = nil
        await persistEnd(of: record.id, end, progress.map { RunFigures($0) }, letters: letters)
        retention.recordChanged(record.id)
        grants?.engineEnded(record.id, isOver: table.runs[record.id]?.state.isOver ?? true)
        grants?.recordChanged(record.id)
        log.report(end, of: table.runs[record.id] ?? record)
        resumeWaiters(of: record.id)
        tasks[record.id] = nil
        if record.isStream == true { factory.cancellingRuns.withLock { _ = $0.remove(record.id) } }
        RunRetention.apply(on: self)
        beginNext()
    }

    /// Writes a run's last record before the table shows it, so that a run that is seen to be over stays so.
    private func persistEnd(of id: String, _ end: RunTableMachine.End, _ figures: RunFigures?, letters: Int)
        async
    {
        // In a cluster, an engine also cancels itself when the lease lapses. Its run must resume later.
        let resumesLater = isStopping || (grants != nil && end == .outcome(.cancelled))
        let now = WallClockInstant.now()
        table.note(id, deadLetters: letters)
        var written: (before: RunRecord?, after: RunRecord?)
        // A cancellation during the write stores a record of its own, and a pause changes the outcome.
        while let next = table.record(of: id, after: end, figures, isStopping: resumesLater, at: now),
            written != (table.runs[id], next)
        {
            written = (table.runs[id], next)
            do throws(NodeError) {
                try await records.write(next)
            } catch {
                // The run's rows say how far it is, so the next process resumes it and ends it again.
                log.error("\(error)")
            }
        }
        table.ended(id, end, figures, isStopping: resumesLater, at: now)
    }

    /// As `EngineFactory.engine`. The run's record notes which settings apply.
    func engine(for record: RunRecord, sinks: [any Sink]? = nil) throws -> Engine {
        noteSettings(of: record)
        return try factory.engine(for: record, sinks: sinks)
    }

    private func noteSettings(of record: RunRecord) {
        table.note(record.id, settings: settings.resolve(setup.configuration, .init(record)).entries)
    }

    func options(for record: RunRecord) -> RunOptions {
        var options = factory.options(for: record)
        options.lease = grants?.lease(for: record.id)
        return options
    }

    private func resumeWaiters(of id: String) {
        for waiter in endWaiters.removeValue(forKey: id) ?? [] { waiter.resume() }
    }

    private func resumeForRoom() {
        for waiter in roomWaiters.values { waiter.resume() }
        roomWaiters = [:]
    }

    // MARK: Operator actions

    /// Replaces a host's override. The change persists across restarts.
    func order(_ order: HostOrder, for host: String) async throws(NodeError) {
        let next = order.isEmpty(at: .now()) ? nil : order
        var all = orders.all
        all[host] = next
        try files.write(all)
        orders.set(host, next)
        log.info("override changed for host \(host)")
        // Each engine reads the current override, so concurrent changes end alike in all of them.
        for engine in engines.values { await engine.order(changed: host, in: orders) }
    }

    /// Pauses or resumes a scope on this node. The change persists across restarts.
    func setPaused(_ scope: PauseScope, _ isPaused: Bool) throws(NodeError) {
        let next = isPaused ? ownPauses.union([scope]) : ownPauses.subtracting([scope])
        try files.write(next)
        ownPauses = next
        log.info("\(isPaused ? "paused" : "resumed"): \(scope)")
        applyPauses()
    }

    func applyPauses() {
        let wanted = ownPauses.union(grants?.pauses ?? [])
        for scope in wanted.subtracting(table.paused) {
            for id in table.pause(scope) { engines[id]?.stop() }
        }
        for scope in table.paused.subtracting(wanted) { table.resume(scope) }
        intake.paused.withLock { $0 = wanted }
        beginNext()
    }

    /// Cancels a run, which is durable after the next `records.flush()`. With `reportsTasks`, a stream's run
    /// first gives each unfinished task a result.
    func cancel(_ id: String, reportsTasks: Bool = false) throws(NodeError) {
        guard let before = try record(id) else { throw .noRun(id) }
        if reportsTasks, table.cancelTasks(of: id) {
            if before.isCancelling != true { save(id) }
            if before.state == .running { factory.cancellingRuns.withLock { _ = $0.insert(id) } }
            log.info("cancelling the tasks of run \(id)")
            return beginNext()
        }
        if before.isStream == true, !before.state.isOver, before.starts > 0 {
            log.warning("run \(id) gives up its unfinished tasks without results")
        }
        switch table.cancel(id, at: .now()) {
        case .none: throw .state("run \(id) has already ended")
        case .breakOff:
            // Saved only once, because a second write could overwrite the run's final record.
            if before.isCancelled != true { save(id) }
            engines[id]?.cancelPermanently()
        case .done:
            save(id)
            resumeWaiters(of: id)
            resumeForRoom()
            RunRetention.archiveLater(on: self)
        }
        log.info("run \(id) cancelled")
    }

    /// Stops a run, or the job that it is a pass of, which is durable after the next `records.flush()`.
    func stop(run given: String) throws(NodeError) {
        guard let own = try record(given) else { throw .noRun(given) }
        let record = grants == nil ? table.latestPass(of: own) ?? own : own
        let id = record.id
        guard record.isStopped != true else { return }
        try record.checkStoppable()
        table.stop(id, at: .now())
        save(id)
        engines[id]?.stop()
        if record.state == .queued {
            resumeWaiters(of: id)
            resumeForRoom()
        }
        log.about(record).info("run \(id) is stopping")
    }

    /// Logs, once per run, that a response about all runs omits it because its store cannot be read.
    func leftOut(_ id: String, _ error: StoreError) {
        if unreadable.insert(id).inserted { log.error("run \(id) cannot be read: \(error)") }
    }

    /// The engine of a running run.
    func engine(of id: String) -> Engine? { engines[id] }

    // MARK: Shutdown

    /// Starts no more runs, and gives fetches in flight `drainMs` to finish. The next process resumes.
    func stop() async {
        isStopping = true
        waking?.task.cancel()
        resumeForRoom()
        for waiter in endWaiters.values.joined() { waiter.resume() }
        endWaiters = [:]
        for engine in engines.values { engine.stop() }
        let limit = Task {
            // The sleep fails if all runs end in time.
            guard (try? await Task.sleep(for: .milliseconds(Self.drainMs))) != nil else { return }
            breakOff()
        }
        for task in tasks.values { await task.value }
        await scrapes.drain()
        limit.cancel()
        await records.flush()
        await cache.close()
        await sharedCache.close()
    }

    /// Aborts the running runs, which the next process resumes.
    func breakOff() {
        isStopping = true
        for engine in engines.values { engine.cancel() }
        scrapes.abort()
    }

    // MARK: Records

    /// Stores a run's record, without waiting.
    func save(_ id: String) {
        guard let record = table.runs[id] else { return }
        retention.recordChanged(id)
        records.submit(record)
        grants?.recordChanged(id)
    }

    /// Updates the `run.json` of a run that has started, unless it ends within `publishAfterMs`.
    private func publishLater(_ id: String) {
        unpublished[id] = .now()
        guard !exchange(&isPublishing, with: true) else { return }
        Task {
            while let first = unpublished.values.min() {
                // Nobody cancels this task. Runs that start close together share one wake-up.
                let waitMs = max(50, Self.publishAfterMs - first.milliseconds(to: .now()))
                try? await Task.sleep(for: .milliseconds(waitMs))
                let now = LoopInstant.now()
                for (id, startedAt) in unpublished
                where startedAt.milliseconds(to: now) >= Self.publishAfterMs {
                    unpublished[id] = nil
                    save(id)
                }
            }
            isPublishing = false
        }
    }
}

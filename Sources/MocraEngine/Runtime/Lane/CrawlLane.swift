import MocraFastPath

/// Schedules the work for the hosts that one I/O loop owns, on that loop's thread.
///
/// Workers take the next job from the frontier or the input queue, and hand its result to the commit path.
/// There is no task per request and no lock: other lanes send messages.
@safe actor CrawlLane {
    /// What a worker does next.
    private enum Job {
        indirect case generate(StepInput)
        /// A page, and the earliest start time under its module's rate limit, if it has one.
        case page(RequestID, LoopInstant?)
        indirect case fail(RequestID, FetchFailure, wasTried: Bool)
        /// Tells a page's step of a failure that has no retry.
        indirect case report(RequestID, FetchFailure)
        /// A request for robots.txt, which the frontier has read already.
        indirect case answer(RequestID, sitemaps: [String])
        indirect case robots(RobotsTicket)
        indirect case lookup(WebURL, host: Int)
    }

    /// How a lane has ended.
    struct Closing {
        /// A module still has not returned, and may hold a response.
        var isHeld = false
        var isLedgerRight = true
    }

    /// After skipping this many URLs in a row, a worker leaves the loop to its connections.
    private static let skipsMax: Int = 512

    nonisolated let lane: any DownloadLane
    nonisolated let pulse = LanePulse()
    let index: Int
    let context: RunContext
    let commitPath: any CommitPath
    /// Nil for an in-memory run.
    let store: LaneStore?
    /// Follows the frontier's URLs. Nil if a store has the ledger.
    private let queuedURLs: WorkGauge?
    let policy: CommitPolicy
    let requestBuilder: FetchRequestBuilder
    let pipeline: Pipeline
    private(set) var peers: [CrawlLane] = []

    // The parts that perform a worker's jobs. Each has the lane as its isolation.
    let generator: RequestGenerator
    let fetcher: LaneFetcher
    let subrequests: SubrequestClient
    let reachability: Reachability
    let bottlenecks: BottleneckWatch
    /// Nil for a downloader that has no network of ours.
    private let loop: RingLoop?
    var robots: RobotsFetcher { RobotsFetcher(context: context) }
    var pages: PageProcessor { PageProcessor(context: context) }
    var failures: FailureHandler { FailureHandler(context: context) }
    var supervisor: ModuleSupervisor { ModuleSupervisor(context: context) }
    private var steering: LaneSteering { LaneSteering(context: context, lane: index, queue: store?.queue) }
    nonisolated var shards: ShardClient { ShardClient(context: context) }

    var frontier: LaneFrontier
    var random: RandomSource
    var classifier: ResponseClassifier
    var statistics: LaneStatistics
    var blockedHosts = BlockedHostWatch()
    /// Leased pages that have failed, and whose step must still hear of that.
    var unreported: [(id: RequestID, failure: FetchFailure)] = []
    var admission: AdmissionMachine
    var workers: WorkerPool
    private var memory: MemoryBudget.Share?
    /// When the rate limit of its module lets the request that was chosen last begin.
    private var pacedTurn: LoopInstant?
    private var jobsDone: UInt8 = 0
    /// The run is to stop, because the last page of its budget was chosen.
    private var isBudgetUsed = false
    private(set) var isStopping = false
    private(set) var isClosing = false

    var deadlines: ModuleDeadlines
    /// Wakes the lane when a host becomes ready, or when a limit on workers or queues may have eased.
    private var hostAlarm: LaneAlarm

    /// Stored, because every actor hop reads it.
    nonisolated let unownedExecutor: UnownedSerialExecutor

    init(_ lane: any DownloadLane, index: Int, context: RunContext, features: [any Feature]) {
        let (commitPath, store) = context.storage.open(lane: index, context)
        let (limits, politeness) = (context.limits, context.politeness)
        self.lane = lane
        unsafe unownedExecutor = lane.executor
        self.index = index
        self.context = context
        self.commitPath = commitPath
        self.store = store
        queuedURLs = store == nil ? WorkGauge(context.coordinator) : nil
        policy = commitPath.policy
        let pipeline = Pipeline(features)
        self.pipeline = pipeline
        requestBuilder = FetchRequestBuilder(context, stages: pipeline.headers)
        frontier = FrontierMachine(
            limits.frontier, seenElsewhere: policy.buffersFrontier, restartedAt: politeness.restartedAt,
            places: politeness.addressPlaces, domains: politeness.domains, weights: politeness.weights,
            lane: index,
            idleBytesMax: limits.idleHostBytes)
        frontier.hosts.rules.lists = context.plan.blockLists?.current ?? []
        frontier.hasOneModule = context.modules.count == 1
        frontier.sites.rateGroups = politeness.rateGroups
        frontier.sites.failureBudget = politeness.failureBudget
        frontier.hosts.hasStoredHosts = politeness.restartedAt != nil
        random = RandomSource(seed: context.retries.seed &+ UInt64(index))
        classifier = context.retries.classifier
        statistics = LaneStatistics(context)
        generator = RequestGenerator(context)
        fetcher = LaneFetcher(context)
        subrequests = SubrequestClient(context)
        reachability = Reachability(context, lane)
        bottlenecks = BottleneckWatch(lane)
        loop = (lane as? any NetworkLane)?.ringLoop
        workers = WorkerPool(limit: limits.workersMax)
        let load = LoadLimitMachine(
            limitMax: limits.workersMax,
            context.lifeCycle.handover == nil ? .run(lanes: limits.laneCount) : .shard)
        admission = AdmissionMachine(process: ProcessMachine(load, sinkBytesMax: context.limits.sinkBytesMax))
        deadlines = ModuleDeadlines(lane, timeoutMs: limits.moduleTimeoutMs, pulse: pulse)
        hostAlarm = LaneAlarm(lane)
        memory = context.queueMemory.map(MemoryBudget.Share.init)
    }

    // MARK: Life cycle

    /// Sets the run's lanes and installs the alarms' actions. Call it before anything else.
    func connect(_ peers: [CrawlLane]) {
        self.peers = peers
        deadlines.onExpiry { [weak self] in self?.assumeIsolated { $0.supervisor.abandonHungCalls(on: $0) } }
        hostAlarm.action = { [weak self] in
            self?.assumeIsolated { lane in
                lane.hostAlarm.fired()
                lane.pump()
            }
        }
        bottlenecks.alarm.action = { [weak self] in self?.assumeIsolated { $0.tick() } }
    }

    /// Tells the lane to start no more jobs. From any thread.
    nonisolated func requestStop() { post { $0.stop() } }

    /// Looks for work again after a pause of the whole run. From any thread.
    nonisolated func resume() { post { $0.pump() } }

    /// Stops this lane at once, and the others soon.
    func stopRun(_ cause: RunCoordinator.StopCause = .asked) {
        _ = context.coordinator.noteStop(cause)
        stop()
        for peer in peers where peer !== self { peer.requestStop() }
    }

    private func stop() {
        guard !isStopping else { return }
        context.coordinator.endCapacityWaits()
        store?.stop()
        isStopping = true
        fetcher.dismissWaitingPages(on: self)
        while let page = unreported.popLast() { settle(attempt(page.id), .putBack()) }
        context.coordinator.laneStopped()
    }

    /// Whether leased pages that have not been fetched yet go back to the queue. True while the lane stops,
    /// unless the page budget stopped it: the budget's last pages are still fetched.
    var dismissesWaitingPages: Bool { isStopping && context.coordinator.stopCause != .maxPages }

    /// Cancels the workers, and returns when none is left. After a run that completed or drained, they have
    /// no work that matters.
    func close() async -> Closing {
        stop()
        isClosing = true
        workers.cancelAll()
        hostAlarm.cancel()
        bottlenecks.alarm.cancel()
        deadlines.beginClosing()
        if !workers.isEmpty {
            unsafe await withUnsafeContinuation { unsafe workers.notifyWhenEmpty(.init(continuation: $0)) }
        }
        deadlines.cancelAlarm()
        peers = []
        memory?.report(0)
        return Closing(isHeld: workers.hasAbandoned, isLedgerRight: isLedgerRight())
    }

    // MARK: Workers

    /// Wakes a worker if there is something to do. Call it after every event that may have brought work.
    @inline(never)
    func pump() {
        pageHosts()
        subrequests.admitWaiters(on: self)
        tellServed()
        if let hold = admission.hold(facts, at: .now()) {
            // The window wakes the lanes in turn, so only one with work may join its queue.
            if hold.reason != .window || hasWork() { wait(for: hold) }
            return
        }
        guard hasWork() else { return }
        workers.wake { number in
            Task { await LaneWorker.$number.withValue(number) { await self.work(number) } }
        }
    }

    /// Moves hosts and their URLs in and out of memory.
    private func pageHosts() {
        guard !isStopping, let queue = store?.queue else { return }
        for host in queue.evict(&frontier) {
            blockedHosts.evict(host.index)
            statistics.hostTimings.evict(host.index, named: host.name)
        }
        // The other runs of a node have their URLs in memory too.
        let own = context.limits.bufferedURLsMax
        let shared = memory?.limit(holding: frontier.requestsHeld, of: context.limits.runtimeURLsMax)
        queue.refill(&frontier, urlsMax: min(own, shared ?? own))
    }

    /// Makes the run's outstanding work agree with the frontier. That may complete an in-memory run.
    func reportQueue() { queuedURLs?.set(frontier.table.count) }

    /// Tells other lanes which of their hosts may now fetch from an address.
    private func tellServed() {
        // Nobody waits for an address when the run ends, and the other lanes may be gone.
        guard !isClosing else { return }
        for served in frontier.takeServedElsewhere() { send(.served(served.host), to: peers[served.lane]) }
    }

    var facts: AdmissionMachine.Facts {
        AdmissionMachine.Facts(
            isSuspended: isStopping || context.isPaused, busyWorkers: workers.busyCount,
            handoverEnd: context.lifeCycle.handover?.end, isPathDown: reachability.holdsBack,
            hasWindowQueue: loop?.hasWindowQueue == true)
    }

    var mayWaitForWindow: Bool {
        loop?.hasWindowQueue == true
            || loop?.windowState.map { $0.limit != nil || 2 * statistics.inFlight > $0.share } ?? false
    }

    /// Arranges a `pump` for the end of a hold, unless its cause does that.
    private func wait(for hold: LaneHold) {
        if let end = hold.until { hostAlarm.set(at: end) }
        guard hold.reason == .window, admission.path.waitForWindow() else { return }
        loop?.whenWindowQueueEmpties { [weak self] in
            self?.assumeIsolated { lane in
                lane.admission.path.windowOpened()
                lane.pump()
            }
        }
    }

    /// Runs once a second while the lane has URLs.
    private func tick() {
        let now = LoopInstant.now()
        let (reason, hasWorkingHost) = frontier.waits.take(at: now)
        bottlenecks.sample(hosts: reason, on: self)
        let isBusy = hasWorkingHost || admission.hold(facts, at: now) != nil || reachability.outage != nil
        let abandoned = frontier.abandonExpiredHosts(isBusy: isBusy, at: now)
        if let budget = frontier.sites.failureBudget { context.shard.calls?.progress.note(budget) }
        for host in abandoned { failures.abandoned(host, at: now, on: self) }
        if !abandoned.isEmpty { pump() }
    }

    private func hasWork() -> Bool {
        if generator.hasNext || !unreported.isEmpty { return true }
        frontier.holdsNewHosts = reachability.holdsNewHosts
        guard let readyAt = frontier.readyAt else { return false }
        if readyAt <= LoopInstant.now() { return true }
        hostAlarm.set(at: readyAt)
        bottlenecks.start()
        return false
    }

    private func work(_ number: Int) async {
        while true {
            preconditionIsolated()
            if let job = nextJob() {
                // Several jobs may have become ready at once, so wake another worker.
                pump()
                await perform(job)
                if let module = workers.takeAbandoned(number) {
                    if let module { context.errorWatch.gaveThreadBack(module: module) }
                    return
                }
                if reachability.needsWatcher { await reachability.waitForRecovery(on: self) }
                jobsDone &+= 1
                if jobsDone == 0, !isLedgerRight() {
                    context.coordinator.end(.failed(.ledger(frontier.ledger)))
                }
                context.coordinator.ended()
                continue
            }
            if isClosing { return workers.remove(number) }
            if workers.retires(number) { return }
            // Without a preference the worker would resume by way of the global pool.
            await withTaskExecutorPreference(lane.taskExecutor) {
                unsafe await withUnsafeContinuation { unsafe workers.park(.init(continuation: $0)) }
                workers.resumed()
            }
        }
    }

    @inline(never)
    private func perform(_ job: Job) async {
        let page: Attempt
        let verdict: Verdict
        switch job {
        case .generate(let input): return await generator.generate(input, on: self)
        case .robots(let ticket): return await robots.fetch(ticket, on: self)
        case .lookup(let url, let host):
            await reachability.lookUp(url, host: host, on: self)
            return pump()
        case .page(let id, let turn):
            page = attempt(id)
            verdict = await pages.crawl(page, at: turn, on: self)
        case .fail(let id, let failure, let wasTried):
            page = attempt(id)
            verdict = await failures.hostFailed(page, failure, wasTried: wasTried, on: self)
        case .answer(let id, let sitemaps):
            page = attempt(id)
            verdict = await KnownSitemaps.answer(page, with: sitemaps, on: self)
        case .report(let id, let failure):
            page = attempt(id)
            verdict = await failures.giveUp(page, failure, wasTried: true, on: self)
        }
        await pages.finish(page, verdict, on: self)
        pump()
    }

    // MARK: Scheduling

    /// The next job, which counts as active. Nil if there is none now.
    @inline(never)
    private func nextJob() -> Job? {
        var facts = facts
        facts.busyWorkers -= 1
        if let hold = admission.hold(facts, at: .now()) {
            wait(for: hold)
            return nil
        }
        let job = chooseJob()
        if job == nil { pageHosts() }
        tellServed()
        if job != nil {
            context.coordinator.began()
            reachability.jobStarted()
            admission.path.jobStarted()
            if let share = loop?.windowState?.share { frontier.robotsQueue.priorityMax = max(1, share / 8) }
            bottlenecks.start()
        }
        // This must follow `began`, or the run would seem drained before its last page.
        if isBudgetUsed { stopRun(.maxPages) }
        return job
    }

    private func chooseJob() -> Job? {
        if let input = generator.next() { return .generate(input) }
        frontier.holdsNewHosts = reachability.holdsNewHosts
        for _ in 0..<Self.skipsMax {
            if let (id, failure) = unreported.popLast() { return .report(id, failure) }
            let now = LoopInstant.now()
            pacedTurn = nil
            let action =
                context.politeness.hasModuleRates || context.errorWatch.holdsAny
                ? frontier.next(at: now) { self.gate($0.moduleIndex, isFetch: $1, at: now) }
                : frontier.next(at: now)
            if context.politeness.hasModuleRates { store?.queue.pager.requestsPostponed(&frontier) }
            switch action {
            case .fetch(let id) where frontier.entry(id).subject.payload.request.has(.unfetched):
                frontier.undoFirstStart(id)
                return .report(id, .notSent)
            case .fetch(let id):
                if frontier.entry(id).subject.payload.nodeIndex != 0,
                    let sitemaps = KnownSitemaps.named(for: id, on: self)
                {
                    frontier.undoFirstStart(id)
                    return .answer(id, sitemaps: sitemaps)
                }
                if frontier.entry(id).starts != 1 || takePageBudget(id, at: now) {
                    if let pacedTurn, pacedTurn > now { frontier.awaitsTurn(id, until: pacedTurn) }
                    return .page(id, pacedTurn)
                }
                if policy.pageBudget == .keepsRest { return nil }
            case .setAside(let id):
                let entry = frontier.entry(id)
                frontier.setAside(id)
                if entry.awaitsDemotion {
                    store?.queue.demote(entry, &frontier)
                } else {
                    setAside(entry.payload)
                }
            case .fetchRobots(let ticket): return .robots(ticket)
            case .skip(let id, let reason):
                if store?.queue.hold(id, reason, &frontier, &statistics) != true {
                    end(attempt(id), .filter(reason))
                }
            case .fail(let id, let failure, let wasTried): return .fail(id, failure, wasTried: wasTried)
            case .lookup(let url, let host): return .lookup(url, host: host)
            case .wait(let instant):
                hostAlarm.set(at: instant)
                return nil
            case .idle: return nil
            }
        }
        hostAlarm.set(at: LoopInstant.now().advanced(byMs: 1))
        return nil
    }

    /// Whether a module's request may go now. Sets `pacedTurn`.
    private func gate(_ module: Int, isFetch: Bool, at now: LoopInstant) -> ModuleGate {
        if context.errorWatch.isHeld(module) { return .shut }
        // A request that ends without a fetch does not count towards the rate.
        guard isFetch else { return .open }
        switch context.modules[module].pace?.turn(at: now) {
        case nil: return .open
        case .begin(let instant):
            pacedTurn = instant
            return .open
        case .askAgain(let instant): return .closed(until: instant)
        }
    }

    /// Charges a page's first fetch to the run's budget. If none is left, ends the lease and returns false.
    private func takePageBudget(_ id: RequestID, at now: LoopInstant) -> Bool {
        if context.shard.allowance?.take() == false {
            frontier.undoFirstStart(id)
            settle(attempt(id), .putBack())
            return false
        }
        classifier.errors.began(at: now)
        switch (context.budgets.takePage(), policy.pageBudget) {
        case (.granted, _): break
        case (.grantedLast, .keepsRest): isBudgetUsed = true
        case (.grantedLast, .filtersRest):
            filterUnstarted()
            for peer in peers where peer !== self { peer.post(.pageBudgetUsed) }
        case (.refused, .keepsRest):
            settle(attempt(id), .putBack())
            isBudgetUsed = true
            return false
        case (.refused, .filtersRest):
            settle(attempt(id), .filter(.budget))
            filterUnstarted()
            return false
        }
        return true
    }

    private func filterUnstarted() {
        frontier.refuseUnstarted(.budget)
        reportQueue()
    }

    // MARK: Step inputs

    func start(_ input: StepInput) {
        generator.add(input)
        pump()
    }

    /// Decodes and queues an input that a join or a gate released. The caller has work outstanding.
    func start(_ task: StoredStepInput, at place: StoredStepInput.Position?) throws(UnreadableInput) {
        do {
            start(try StepInput(task, at: place, context))
        } catch {
            let (module, step) = context.steps.names(task.node)
            let message = "step \"\(step)\" cannot read its input: \(error)"
            statistics.note(url: task.parent?.href ?? "", kind: ErrorKind.generate.rawValue, message)
            throw UnreadableInput(module: module, message: message)
        }
    }

    // MARK: Module calls

    /// Marks a page as inside module code, until `endCall` or `CrashMarks.clear`.
    func mark(_ id: RequestID) async -> Int? {
        guard let place = frontier.entry(id).subject.payload.place,
            context.modules[frontier.entry(id).subject.payload.moduleIndex].external == nil
        else { return nil }
        return await store?.marks.set(.request(place.key), deaths: place.deaths)
    }

    /// Ends the calling worker's module call. Returns false if the call had expired, so that its work has
    /// already been retried or failed.
    @inline(never)
    func endCall() -> Bool {
        guard let call = deadlines.end() else { return false }
        if let slot = call.mark { store?.marks.clear(slot) }
        return true
    }

    /// Whether to discard what a cancelled module returns. It may be partial, and a resume repeats the call.
    var isAborted: Bool { isClosing && policy.isResumable }

    /// Called after a suspended module's page has left the frontier. The page stops counting as outstanding,
    /// but the ledger still counts it as queued.
    func setAside(_ pending: PendingRequest) {
        store?.queue.pager.setAside(pending, &frontier)
        reportQueue()
    }

    // MARK: Messages

    private func receive(_ message: LaneMessage) {
        switch message {
        case .frontier(let update): commitPath.receive(update, on: self)
        case .input(let input): return start(input)
        case .ticket(let ticket, let notBefore):
            frontier.enqueue(ticket, notBefore: notBefore)
        case .robotsKnown(let outcome, let home, let freshMs, let ageMs):
            robots.apply(outcome, of: home, freshMs: freshMs, ageMs: ageMs, on: self)
        case .served(let host): frontier.served(host)
        case .orders(let orders): steering.apply(orders, &frontier)
        case .blockLists(let lists): steering.apply(lists, &frontier)
        case .patternsChanged: steering.applyPatterns(&frontier)
        case .pageBudgetUsed: return filterUnstarted()
        case .moduleSuspended: return supervisor.setAsideSuspended(on: self)
        }
        pump()
    }

    /// Sends a message to a lane, or handles it at once if that is this one.
    ///
    /// It never waits, so two lanes cannot deadlock. The mailbox is bounded because each worker sends the
    /// links of one page and then fetches again.
    func send(_ message: LaneMessage, to peer: CrawlLane) {
        if peer === self { receive(message) } else { peer.post(message) }
    }

    /// Queues a message, which counts as active until it is handled. From any thread.
    nonisolated func post(_ message: LaneMessage) {
        context.coordinator.began()
        lane.post {
            self.assumeIsolated { $0.receive(message) }
            self.context.coordinator.ended()
        }
    }

    /// Runs `body` on the lane's thread, soon. The run does not wait for it. From any thread.
    nonisolated func post(_ body: @escaping @Sendable (isolated CrawlLane) -> Void) {
        lane.post { self.assumeIsolated(body) }
    }

    /// The lane that owns the URL's host.
    func owner(of url: WebURL) -> CrawlLane {
        peers[RunContext.lane(of: url, count: peers.count)]
    }
}

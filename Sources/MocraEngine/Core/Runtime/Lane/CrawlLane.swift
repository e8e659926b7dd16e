import MocraFastPath

/// Schedules the work for the hosts that one I/O loop owns, on that loop's thread.
///
/// Workers take the next job from the frontier or the input queue, and hand its result to the commit path.
/// There is no lock: other lanes send messages.
@safe package actor CrawlLane {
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
    let context: RunContext
    let policy: CommitPolicy
    let index: Int

    private let helpers: LaneHelpers
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let calls: ModuleCalls
    private let settler: LeaseSettler
    private let reachability: Reachability
    private let bottlenecks: BottleneckWatch
    private var steering: LaneSteering { LaneSteering(context: context, lane: index, queue: queue.stored) }

    /// When the rate limit of its module lets the request that was chosen last begin.
    private var pacedTurn: LoopInstant?
    private var jobsDone: UInt8 = 0
    /// The run is to stop, because the last page of its budget was chosen.
    private var isBudgetUsed = false
    /// Wakes the lane when a host becomes ready, or when a limit on workers or queues may have eased.
    private var hostAlarm: LaneAlarm

    /// Stored, because every actor hop reads it.
    package nonisolated let unownedExecutor: UnownedSerialExecutor

    init(_ lane: any DownloadLane, index: Int, context: RunContext, features: [any Feature]) {
        let parts = LaneParts(lane, index: index, context, features, pulse)
        let helpers = LaneHelpers(parts)
        self.lane = lane
        unsafe unownedExecutor = lane.executor
        self.context = context
        policy = parts.policy
        self.index = index
        self.helpers = helpers
        queue = parts.queue
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        calls = parts.calls
        settler = helpers.settler
        reachability = helpers.reachability
        bottlenecks = helpers.bottlenecks
        hostAlarm = LaneAlarm(lane)
    }

    // MARK: Life cycle

    /// Sets the run's lanes and installs the alarms' actions. Call it before anything else.
    func connect(_ peers: [CrawlLane]) {
        control.connect(self, peers: peers)
        calls.deadlines.onExpiry { [weak self] in
            self?.assumeIsolated { $0.helpers.supervisor.abandonHungCalls() }
        }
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

    func stop() {
        guard !control.isStopping else { return }
        context.coordinator.endCapacityWaits()
        helpers.parts.store?.stop()
        control.beginStopping()
        helpers.fetcher.dismissWaitingPages()
        while let page = settler.unreported.popLast() { settler.settle(attempt(page.id), .putBack()) }
        context.coordinator.laneStopped()
    }

    /// Refuses every queued URL, now and from now on. From any thread.
    nonisolated func withdrawAll() {
        post { lane in
            lane.queue.frontier.dropAll()
            if !lane.control.isClosing { lane.pump() }
        }
    }

    /// As `RunServices.expedite`, for hosts of this lane. From any thread.
    nonisolated func expedite(hosts: [String]) {
        post { lane in
            guard !lane.control.isClosing else { return }
            for host in hosts {
                lane.queue.stored?.pager.expedite(host: host, &lane.queue.frontier)
                lane.queue.frontier.expedite(host: host)
            }
            lane.pump()
        }
    }

    /// Makes every URL new again, for a run that has no work left. Returns the lane's progress.
    package func forgetPages() -> RunProgress {
        queue.frontier.forgetSeen()
        return helpers.inspector.report()
    }

    /// Cancels the workers, and returns when none is left. After a run that completed or drained, they have
    /// no work that matters.
    func close() async -> Closing {
        stop()
        control.beginClosing()
        load.workers.cancelAll()
        hostAlarm.cancel()
        bottlenecks.alarm.cancel()
        calls.deadlines.beginClosing()
        // The last workers may end during this call, because the caller prefers the loop's task executor.
        if !load.workers.isEmpty { await Awaiter<Void>.wait { load.workers.notifyWhenEmpty($0) } }
        calls.deadlines.cancelAlarm()
        control.disconnectPeers()
        queue.close()
        return Closing(isHeld: load.workers.hasAbandoned, isLedgerRight: queue.isLedgerRight())
    }

    // MARK: Workers

    /// Wakes a worker if there is something to do. Call it after every event that may have brought work.
    @inline(never)
    func pump() {
        prepareToSchedule()
        if let hold = load.admission.hold(facts, at: .now()) {
            // The window wakes the lanes in turn, so only one with work may join its queue.
            if hold.reason != .window || hasWork() { wait(for: hold) }
            return
        }
        guard hasWork() else { return }
        load.workers.wake { number in
            Task { await LaneWorker.$number.withValue(number) { await self.work(number) } }
        }
    }

    /// Acts on the slots and hosts that earlier events have freed.
    private func prepareToSchedule() {
        pageHosts()
        helpers.slots.admitWaiters()
        tellServed()
    }

    private func pageHosts() { if !control.isStopping { queue.pageHosts(statistics) } }

    /// Tells other lanes which of their hosts may now fetch from an address.
    private func tellServed() {
        // Nobody waits for an address when the run ends, and the other lanes may be gone.
        guard !control.isClosing else { return }
        for served in queue.frontier.takeServedElsewhere() {
            control.send(.served(served.host), to: served.lane)
        }
    }

    private var facts: AdmissionMachine.Facts {
        AdmissionMachine.Facts(
            isSuspended: control.isStopping || context.isPaused, busyWorkers: load.workers.busyCount,
            handoverEnd: context.lifeCycle.handover?.end, isPathDown: reachability.holdsBack,
            hasWindowQueue: load.loop?.hasWindowQueue == true)
    }

    /// Arranges a `pump` for the end of a hold, unless its cause does that.
    private func wait(for hold: LaneHold) {
        if let end = hold.until { hostAlarm.set(at: end) }
        guard hold.reason == .window, load.admission.path.waitForWindow() else { return }
        load.loop?.whenWindowQueueEmpties { [weak self] in
            self?.assumeIsolated { lane in
                lane.load.admission.path.windowOpened()
                lane.pump()
            }
        }
    }

    /// Runs once a second while the lane has URLs.
    private func tick() {
        let now = LoopInstant.now()
        let (reason, hasWorkingHost) = queue.frontier.takeWaits(
            at: now, shared: helpers.fetcher.fullAddresses)
        bottlenecks.sample(hosts: reason, facts)
        queue.frontier.confirmRedirectTargets(at: now)
        let isBusy =
            hasWorkingHost || load.admission.hold(facts, at: now) != nil || reachability.outage != nil
        let abandoned = queue.frontier.abandonExpiredHosts(
            isBusy: isBusy, queued: context.durable?.partitions.queuedURLs.count, at: now)
        if let budget = queue.frontier.sites.failureBudget, let calls = context.shard.calls {
            calls.progress.note(budget, calls)
        }
        for host in abandoned { helpers.robots.abandoned(host, at: now) }
        if !abandoned.isEmpty { pump() }
    }

    private func hasWork() -> Bool {
        if helpers.inputs.hasNext || !settler.unreported.isEmpty { return true }
        queue.frontier.holdsNewHosts = reachability.holdsNewHosts
        guard let readyAt = queue.frontier.readyAt else { return false }
        if readyAt <= LoopInstant.now() { return true }
        hostAlarm.set(at: readyAt)
        bottlenecks.start()
        return false
    }

    private func work(_ number: Int) async {
        load.workers.woke()
        while true {
            preconditionIsolated()
            guard let job = nextJob() else { return load.workers.remove(number) }
            // Several jobs may have become ready at once, so wake another worker.
            pump()
            await perform(job)
            if let module = load.workers.takeAbandoned(number) {
                if let module { context.errorWatch.gaveThreadBack(module: module) }
                return pump()
            }
            if reachability.needsWatcher {
                pump()
                await reachability.waitForRecovery()
            }
            jobsDone &+= 1
            if jobsDone == 0, !queue.isLedgerRight() {
                context.coordinator.end(.failed(.ledger(queue.frontier.ledger)))
            }
            context.coordinator.ended()
        }
    }

    @inline(never)
    private func perform(_ job: Job) async {
        let page: Attempt
        let verdict: Verdict
        switch job {
        case .generate(let input): return await helpers.generator.generate(input)
        case .robots(let ticket): return await helpers.robots.fetch(ticket)
        case .lookup(let url, let host): return await reachability.lookUp(url, host: host)
        case .page(let id, let turn):
            queue.stored?.takeShorterPath(to: id, &queue.frontier)
            page = attempt(id)
            verdict = await helpers.pages.crawl(page, at: turn)
        case .fail(let id, let failure, let wasTried):
            page = attempt(id)
            verdict = await helpers.failures.hostFailed(page, failure, wasTried: wasTried)
        case .answer(let id, let sitemaps):
            page = attempt(id)
            verdict = await helpers.sitemaps.answer(page, with: sitemaps)
        case .report(let id, let failure):
            page = attempt(id)
            verdict = await helpers.failures.giveUp(page, failure, wasTried: true)
        }
        await helpers.pages.finish(page, verdict)
    }

    @inline(never)
    private func attempt(_ id: RequestID) -> Attempt {
        Attempt(id, queue.frontier.entry(id), helpers.parts.leases.stepRules(id), StageServices(self))
    }

    // MARK: Scheduling

    /// The next job, which counts as active. Nil if there is none now.
    @inline(never)
    private func nextJob() -> Job? {
        prepareToSchedule()
        var facts = facts
        facts.busyWorkers -= 1
        if let hold = load.admission.hold(facts, at: .now()) {
            wait(for: hold)
            return nil
        }
        let job = chooseJob()
        if job == nil { pageHosts() }
        tellServed()
        if job != nil {
            context.coordinator.began()
            reachability.jobStarted()
            load.admission.path.jobStarted()
            if let share = load.loop?.windowState?.share {
                queue.frontier.robotsQueue.priorityMax = max(1, share / 8)
            }
            bottlenecks.start()
        }
        // This must follow `began`, or the run would seem drained before its last page.
        if isBudgetUsed { control.stopRun(.maxPages) }
        return job
    }

    private func chooseJob() -> Job? {
        if let input = helpers.inputs.next() { return .generate(input) }
        queue.frontier.holdsNewHosts = reachability.holdsNewHosts
        let review = helpers.parts.pipeline.turn
        for _ in 0..<Self.skipsMax {
            if let (id, failure) = settler.unreported.popLast() { return .report(id, failure) }
            let now = LoopInstant.now()
            pacedTurn = nil
            let action =
                context.politeness.hasModuleRates || context.errorWatch.holdsAny
                ? queue.frontier.next(at: now, reviewing: review) {
                    self.gate($0.moduleIndex, isFetch: $1, at: now)
                }
                : queue.frontier.next(at: now, reviewing: review)
            if context.politeness.hasModuleRates { queue.stored?.pager.requestsPostponed(&queue.frontier) }
            switch action {
            case .fetch(let id) where queue.frontier.entry(id).subject.payload.request.has(.unfetched):
                queue.frontier.undoFirstStart(id)
                return .report(id, .notSent)
            case .fetch(let id):
                if queue.frontier.entry(id).subject.payload.nodeIndex != 0,
                    let sitemaps = helpers.sitemaps.named(for: id)
                {
                    queue.frontier.undoFirstStart(id)
                    return .answer(id, sitemaps: sitemaps)
                }
                if queue.frontier.entry(id).starts != 1 || takePageBudget(id, at: now) {
                    if let pacedTurn, pacedTurn > now { queue.frontier.awaitsTurn(id, until: pacedTurn) }
                    return .page(id, pacedTurn)
                }
                if policy.pageBudget == .keepsRest { return nil }
            case .setAside(let id):
                let entry = queue.frontier.entry(id)
                queue.frontier.setAside(id)
                if entry.awaitsDemotion {
                    queue.stored?.demote(entry, &queue.frontier)
                } else {
                    queue.setAside(entry.payload)
                }
            case .fetchRobots(let ticket): return .robots(ticket)
            case .skip(let id, let reason):
                if queue.stored?.hold(id, reason, &queue.frontier, statistics) != true {
                    settler.end(attempt(id), .filter(reason))
                }
            case .fail(let id, let failure, let wasTried): return .fail(id, failure, wasTried: wasTried)
            case .lookup(let url, let host): return .lookup(url, host: host)
            case .wait(let instant):
                hostAlarm.set(at: instant)
                bottlenecks.start()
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
            queue.frontier.undoFirstStart(id)
            settler.settle(attempt(id), .putBack())
            return false
        }
        helpers.parts.retries.classifier.errors.began(at: now)
        switch (context.budgets.takePage(), policy.pageBudget) {
        case (.granted, _): break
        case (.grantedLast, .keepsRest): isBudgetUsed = true
        case (.grantedLast, .filtersRest):
            filterUnstarted()
            control.postToOthers(.pageBudgetUsed)
        case (.refused, .keepsRest):
            settler.settle(attempt(id), .putBack())
            isBudgetUsed = true
            return false
        case (.refused, .filtersRest):
            settler.settle(attempt(id), .filter(.budget))
            filterUnstarted()
            return false
        }
        return true
    }

    private func filterUnstarted() {
        queue.frontier.refuseUnstarted(.budget)
        queue.countOutstanding()
    }

    // MARK: Messages

    func receive(_ message: LaneMessage) {
        switch message {
        case .frontier(let update): helpers.commitPath.receive(update)
        case .input(let input): return helpers.inputs.start(input)
        case .ticket(let ticket, let notBefore):
            queue.frontier.enqueue(ticket, notBefore: notBefore)
        case .robotsKnown(let outcome, let home, let freshMs, let ageMs):
            helpers.robots.apply(outcome, of: home, freshMs: freshMs, ageMs: ageMs)
        case .served(let host): queue.frontier.served(host)
        case .orders(let orders): steering.apply(orders, &queue.frontier)
        case .blockLists(let lists): steering.apply(lists, &queue.frontier)
        case .patternsChanged: steering.applyPatterns(&queue.frontier)
        case .pageBudgetUsed: return filterUnstarted()
        case .moduleSuspended: return helpers.errorLimits.setAsideSuspended()
        }
        pump()
    }

    /// Queues a message, which counts as active until it is handled. From any thread.
    package nonisolated func post(_ message: LaneMessage) {
        context.coordinator.began()
        lane.post {
            self.assumeIsolated { $0.receive(message) }
            self.context.coordinator.ended()
        }
    }

    /// Runs `body` on the lane's thread, soon. The run does not wait for it. From any thread.
    package nonisolated func post(_ body: @escaping @Sendable (isolated CrawlLane) -> Void) {
        lane.post { self.assumeIsolated(body) }
    }

    // MARK: Calls from outside

    /// Calls the lane's helpers, on the lane.
    func run<Value: Sendable, Failure>(_ body: @Sendable (LaneHelpers) async throws(Failure) -> Value)
        async throws(Failure) -> Value
    {
        try await body(helpers)
    }

    /// As `run`, for a caller that is on the lane's thread already.
    nonisolated func use<Value: Sendable>(_ body: @Sendable (LaneParts) -> Value) -> Value {
        assumeIsolated { body($0.helpers.parts) }
    }

    /// As `SessionClient.fetch`. `run` cannot return a `Response`, which is not copyable.
    func fetchInSession(_ page: PendingRequest) async throws(FetchError) -> Response {
        try await helpers.sessions.fetch(page)
    }

    /// Sends a subrequest for one of this lane's hosts.
    func serve(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        // The task may have inherited the number of a worker, whose module deadline is not its own.
        let result: Result<OwnedAnswer, FetchError> = await LaneWorker.$number.withValue(-1) {
            do throws(FetchError) {
                return .success(try await self.helpers.subrequests.serve(subrequest))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    /// Sends a request for another shard. Nil if this lane stops first.
    ///
    /// It gets a worker beyond the limit, because all the others may be waiting for that shard.
    func fetchForOtherShard(_ request: ShardCalls.Fetch) async -> ShardCalls.Reply? {
        guard !control.isStopping else { return nil }
        context.coordinator.began()
        return await withCheckedContinuation { continuation in
            load.workers.add { number in
                Task {
                    let reply = await LaneWorker.$number.withValue(number) {
                        await request.send(self.helpers.sessions, self.helpers.robots)
                    }
                    continuation.resume(returning: reply)
                    self.load.workers.remove(number)
                    self.context.coordinator.ended()
                    self.pump()
                }
            }
        }
    }
}

// One lane of a run: its frontier, the workers that do what the frontier says, and their life cycle.
// What a worker does with a page is in CrawlLane+Pages, with robots.txt in +Robots, with requests in
// +Requests.

import MocraFastPath

/// The frontier of a lane's hosts and the workers that serve it, all on the lane's thread.
///
/// A worker is a task that lives as long as the run: it takes what is next, does it, and parks when there is
/// nothing. There is no task a request and no lock; other lanes send messages.
actor CrawlLane<Lane: DownloadLane> {
    private struct StreamingPlace: Hashable {
        var module: Int
        var node: Int

        init(_ generation: Generation) {
            (module, node) = (generation.moduleIndex, generation.nodeIndex)
        }
    }

    @safe struct ParkedWorker {
        let continuation: UnsafeContinuation<Void, Never>

        func resume() { unsafe continuation.resume() }
    }

    nonisolated let lane: Lane
    nonisolated let pulse = LanePulse()
    let index: Int
    let context: RunContext
    var peers: [CrawlLane] = []

    var frontier: FrontierMachine<PendingRequest>
    var random: RandomSource
    var answers: AnswerMachine
    var counters = RunCounters()
    var inFlight = 0
    var meter: LaneMeter
    let startedAt = LoopInstant.now()
    var notices: [RunNotice] = []
    var noticesLeftOut = 0
    /// Empty in a persistent run, whose store counts them.
    var outOfScope = OutOfScopeHosts()
    /// Hosts that recently returned 403, by the frontier's host index.
    var forbidden: [Int: HostBlockMachine<ForbiddenPage>] = [:]
    /// As `RunProgress.trouble`.
    var trouble: String?
    var hostTimings = HostTimings()
    /// What the last walk over all hosts found, and until when that is believed.
    var survey = (longestMs: 0, blocked: 0, until: LoopInstant(nanoseconds: 0))
    /// The stored rows of the hosts in memory, in a persistent run.
    var hostNotes: [String: StoredHost] = [:]
    /// Which queued URLs are in memory, in a durable run.
    var windows: FrontierWindowMachine
    /// What to ask the store next, once no query is in flight.
    var query = FrontierStore.Query()
    var isQuerying = false
    /// Queued URLs of modules that were put aside, by the sequences of their keys, in a durable run.
    var setAsideRows: Set<UInt64> = []
    /// URLs that were handed to the store, in a durable run.
    var links: SeenCache
    /// What a module has right now, in a durable run.
    var leases: ModuleLeases?
    /// Pages whose answers were for nobody, and how often.
    var refusals: [RequestID: Int] = [:]
    /// Pages on their way to an archive, in a run that has one.
    var filings: [RequestID: [ArchiveReceipt]] = [:]

    private var generations: [Generation] = []
    /// Inputs of nodes that send their requests one by one, by node. One of each at a time, since each may
    /// bring any number.
    private var streams: [StreamingPlace: [Generation]] = [:]
    private var streaming: Set<StreamingPlace> = []
    private var alarm: (at: LoopInstant, handle: Lane.Alarm)?
    var turns = ModuleTurns<ModuleWork>()
    private var turnAlarm: Lane.Alarm?
    private var workers: [Int: Task<Void, Never>] = [:]
    private var workersMade = 0
    /// Workers whose module did not return in its time. One that does after all has nothing left to do.
    /// With the module that has their thread, if it is a parser's.
    private var lostWorkers: [Int: Int?] = [:]
    /// `close`, while workers end.
    private var closing: ParkedWorker?
    /// Of the request that was chosen last: when its module's rate lets it begin.
    private var pacedTurn: LoopInstant?
    private var working = 0
    /// Workers whose module has more requests than there is room for.
    var streamsWaiting = 0
    private var parked: [ParkedWorker] = []
    private(set) var isStopping = false
    private var jobsDone: UInt8 = 0
    /// In a run that is kept: the last page of its budget was chosen.
    private var isBudgetUsed = false
    private(set) var isClosing = false

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe lane.executor }

    init(_ lane: Lane, index: Int, context: RunContext) {
        self.lane = lane
        self.index = index
        self.context = context
        frontier = FrontierMachine(
            context.frontierLimits, seenElsewhere: context.durable != nil, restartedAt: context.restartedAt,
            places: context.addressPlaces, domains: context.domains, lane: index,
            idleBytesMax: context.heldMax * RunContext.heldBytes / 8)
        frontier.hasStoredHosts = context.restartedAt != nil
        random = RandomSource(seed: context.seed &+ UInt64(index))
        answers = context.answers
        meter = LaneMeter(context)
        windows = FrontierWindowMachine(budget: context.heldMax)
        links = SeenCache(bytesMax: context.seenCacheBytes)
        leases = context.board.map(ModuleLeases.init)
    }

    // MARK: Life cycle

    /// Tells the lane of the others. Before anything else.
    func connect(_ peers: [CrawlLane]) {
        self.peers = peers
    }

    /// Starts the first node of a module. The generation counts as outstanding already.
    func start(_ generation: Generation) {
        take(generation)
        pump()
    }

    private func take(_ generation: Generation) {
        let node = context.modules[generation.moduleIndex].nodes[generation.nodeIndex]
        guard node.stream != nil else { return generations.append(generation) }
        context.coordinator.addStreams(1)
        streams[StreamingPlace(generation), default: []].append(generation)
    }

    /// Whether the calling worker's module took too long.
    var isWorkerLost: Bool { lostWorkers[LaneWorker.number] != nil }

    /// A node has sent all requests of an input, or has stopped.
    func streamEnded(_ generation: Generation) {
        streaming.remove(StreamingPlace(generation))
        context.coordinator.addStreams(-1)
        pump()
    }

    /// Begins nothing more. From any thread.
    nonisolated func requestStop() {
        lane.post {
            self.assumeIsolated { $0.stop() }
        }
    }

    /// A module wants the run to end: this lane begins nothing more from now on, the others soon.
    func stopRun(_ cause: RunCoordinator.StopCause = .asked) {
        _ = context.coordinator.noteStop(cause)
        stop()
        for peer in peers where peer !== self { peer.requestStop() }
    }

    /// Looks for work again after a pause of the whole run. From any thread.
    nonisolated func resume() {
        lane.post {
            self.assumeIsolated { $0.pump() }
        }
    }

    private func stop() {
        guard !isStopping else { return }
        context.coordinator.closeRoom()
        context.durable?.outbox.letPass()
        isStopping = true
        context.coordinator.laneStopped()
    }

    /// Ends the workers, breaking off what they still do, and returns when none is left.
    ///
    /// After a run that completed or drained they do nothing that matters: no URL is outstanding, or none
    /// active.
    /// - Returns: whether a module still has not returned, and may hold a response.
    func close() async -> Bool {
        stop()
        isClosing = true
        for worker in workers.values { worker.cancel() }
        if let alarm { lane.cancelAlarm(alarm.handle) }
        alarm = nil
        let waiting = parked
        parked = []
        for worker in waiting { worker.resume() }
        // A module that does not heed its cancellation holds up the end for so long, and no longer.
        turns.hurry(until: LoopInstant.now().advanced(byMs: Self.closingTurnMs))
        if let turnAlarm { lane.cancelAlarm(turnAlarm) }
        turnAlarm = nil
        pulse.expect(at: nil)
        watchTurns()
        if !workers.isEmpty {
            unsafe await withUnsafeContinuation {
                unsafe closing = ParkedWorker(continuation: unsafe $0)
            }
        }
        if let turnAlarm { lane.cancelAlarm(turnAlarm) }
        turnAlarm = nil
        pulse.expect(at: nil)
        peers = []
        return !lostWorkers.isEmpty
    }

    // MARK: Workers

    /// Wakes a worker if there is something to do. After every event that may have brought work.
    func pump() {
        pageHosts()
        tellServed()
        guard !isStopping, !context.isPaused, hasWork() else { return }
        if let worker = parked.popLast() {
            worker.resume()
        } else if working == workers.count, workers.count - streamsWaiting < context.workersMax {
            // Counted as working from now on, so that one event makes one worker.
            working += 1
            let number = workersMade
            workersMade += 1
            workers[number] = Task { await LaneWorker.$number.withValue(number) { await self.work(number) } }
        }
    }

    /// Tells other lanes of their hosts that have got a place at an address.
    private func tellServed() {
        // Where a run ends nobody waits for a place any more, and the others may be gone.
        guard !isClosing else { return }
        for served in frontier.takeServedElsewhere() { send(.served(served.host), to: peers[served.lane]) }
    }

    private func hasWork() -> Bool {
        if !generations.isEmpty || nextStream != nil { return true }
        guard let readyAt = frontier.readyAt else { return false }
        if readyAt <= LoopInstant.now() { return true }
        setAlarm(at: readyAt)
        return false
    }

    private func work(_ number: Int) async {
        while true {
            if let job = nextJob() {
                // More than one thing may have become ready at once.
                pump()
                await perform(job)
                if let module = lostWorkers.removeValue(forKey: number) {
                    if let module { context.errorWatch.gaveThreadBack(module: module) }
                    return
                }
                jobsDone &+= 1
                if jobsDone == 0, !isLedgerRight() {
                    context.coordinator.end(.failed(.ledger(frontier.ledger)))
                }
                context.coordinator.ended()
                continue
            }
            if isClosing { break }
            working -= 1
            // Without a preference the worker would resume by way of the global pool.
            await withTaskExecutorPreference(lane.taskExecutor) {
                unsafe await withUnsafeContinuation { unsafe parked.append(.init(continuation: unsafe $0)) }
            }
            working += 1
        }
        working -= 1
        workerEnded(number)
    }

    private func workerEnded(_ number: Int) {
        workers[number] = nil
        guard workers.isEmpty else { return }
        closing?.resume()
        closing = nil
    }

    // MARK: Modules

    /// As `RunContext.moduleTurnMs`, once the run ends: in that time a module has to heed its cancellation.
    private static var closingTurnMs: Int { 5_000 }

    /// The calling worker gives this to a module.
    func beginTurn(_ work: ModuleWork) {
        turns.began(work, worker: LaneWorker.number, lostAt: LoopInstant.now().advanced(byMs: turnMs))
        watchTurns()
    }

    private var turnMs: Int {
        isClosing ? min(Self.closingTurnMs, context.moduleTurnMs) : context.moduleTurnMs
    }

    /// The module is done. False: it took too long, and what it had went on without it.
    func endTurn() -> Bool {
        guard let work = turns.ended(worker: LaneWorker.number) else { return false }
        clear(work.mark)
        return true
    }

    /// One alarm at a time: whatever began later is lost later.
    private func watchTurns() {
        guard turnAlarm == nil, let instant = turns.firstLostAt else { return }
        pulse.expect(at: instant)
        turnAlarm = lane.setAlarm(at: instant) { [weak self] in
            guard let self else { return }
            self.assumeIsolated { $0.writeOffTurns() }
        }
    }

    /// What a module returns now may be half of it, since it was cancelled; the next start asks it again.
    var isBrokenOff: Bool { isClosing && context.durable != nil }

    private func writeOffTurns() {
        turnAlarm = nil
        pulse.expect(at: nil)
        let now = LoopInstant.now()
        for lost in turns.writeOff(at: now) {
            // The time in which a page waited for a thread is not the module's.
            if case .page(_, _, _, .some(let turn)) = lost.work, !isClosing {
                let lostAt = (turn.begunAt ?? now).advanced(byMs: turnMs)
                if lostAt > now {
                    turns.began(lost.work, worker: lost.worker, lostAt: lostAt)
                    continue
                }
            }
            var module: Int?
            if case .page(let id, _, _, .some(let turn)) = lost.work, !isClosing {
                turn.leaveThread()
                module = frontier.entry(id).payload.moduleIndex
            }
            workers[lost.worker]?.cancel()
            lostWorkers.updateValue(module, forKey: lost.worker)
            if let module { weighThread(module: module) }
            working -= 1
            clear(lost.work.mark)
            if case .input(let generation, _) = lost.work,
                context.modules[generation.moduleIndex].nodes[generation.nodeIndex].stream != nil
            {
                streamEnded(generation)
            }
            takeBack(lost.work)
            context.coordinator.ended()
            workerEnded(lost.worker)
        }
        watchTurns()
        pump()
    }

    /// The next thing to do, counted as active; nil when there is nothing now.
    private func nextJob() -> Job? {
        guard !isStopping, !context.isPaused else { return nil }
        let job = chooseJob()
        if job == nil { pageHosts() }
        tellServed()
        if job != nil { context.coordinator.began() }
        // Not before the last page counts as active, or the run would seem drained.
        if isBudgetUsed { stopRun(.maxPages) }
        return job
    }

    private func chooseGeneration() -> Generation? {
        while let generation = generations.popLast() {
            guard context.errorWatch.isHeld(generation.moduleIndex) else { return generation }
            // A run that is kept has its row.
            context.coordinator.removeOutstanding(1)
        }
        while let place = nextStream, let generation = streams[place]?.popLast() {
            if streams[place]?.isEmpty == true { streams[place] = nil }
            guard context.errorWatch.isHeld(generation.moduleIndex) else {
                streaming.insert(place)
                return generation
            }
            context.coordinator.addStreams(-1)
            context.coordinator.removeOutstanding(1)
        }
        return nil
    }

    /// A node with inputs of which none is being sent. Complexity: O(such nodes).
    private var nextStream: StreamingPlace? {
        streams.isEmpty ? nil : streams.keys.first { !streaming.contains($0) }
    }

    private func chooseJob() -> Job? {
        if let generation = chooseGeneration() { return .generate(generation) }
        while true {
            let now = LoopInstant.now()
            pacedTurn = nil
            let action =
                context.hasPaces || context.errorWatch.holdsAny
                ? frontier.next(at: now) { self.gate($0.moduleIndex, isFetch: $1, at: now) }
                : frontier.next(at: now)
            if context.hasPaces { noteSentAway() }
            switch action {
            case .fetch(let id):
                if frontier.entry(id).starts == 1 {
                    answers.errors.began(at: now)
                    switch context.coordinator.takePage() {
                    case .granted: break
                    case .grantedLast where context.durable != nil:
                        // What is left stays queued, for a start with a larger budget.
                        isBudgetUsed = true
                    case .grantedLast: announceUsedBudget()
                    case .refused where context.durable != nil:
                        frontier.fetchEnded(id, sentAt: nil)
                        frontier.putBack(id)
                        isBudgetUsed = true
                        return nil
                    case .refused:
                        frontier.fetchEnded(id, sentAt: nil)
                        frontier.refuse(id, .budget)
                        context.coordinator.removeOutstanding(1)
                        refuseUnstarted()
                        continue
                    }
                }
                return .page(id, pacedTurn)
            case .setAside(let id): setAside(id)
            case .fetchRobots(let ticket):
                return .robots(ticket)
            case .skip(let id, let reason):
                skip(id, reason)
            case .fail(let id, let failure, let wasTried):
                return .fail(id, failure, wasTried: wasTried)
            case .lookup(let url, let host):
                return .lookup(url, host: host)
            case .wait(let instant):
                setAlarm(at: instant)
                return nil
            case .idle:
                return nil
            }
        }
    }

    /// Whether a module's request may go now; `pacedTurn` is when its rate lets it begin.
    private func gate(_ module: Int, isFetch: Bool, at now: LoopInstant) -> ModuleGate {
        if context.errorWatch.isHeld(module) { return .shut }
        // What ends without a fetch takes no turn of its module.
        guard isFetch else { return .open }
        switch context.modules[module].pace?.turn(at: now) {
        case nil: return .open
        case .begin(let instant):
            pacedTurn = instant
            return .open
        case .askAgain(let instant): return .closed(until: instant)
        }
    }

    private func perform(_ job: Job) async {
        switch job {
        case .generate(let generation): await generate(generation)
        case .page(let id, let turn): await crawl(id, at: turn)
        case .fail(let id, let failure, let wasTried): await giveUp(id, failure, wasTried: wasTried)
        case .robots(let ticket): await fetchRobots(ticket)
        case .lookup(let url, let host):
            // A proxy looks it up, or its fetch does.
            let module = frontier.firstPayload(ofHost: host)?.moduleIndex
            let isDirect = context.proxies(of: module) == nil
            frontier.found(host, at: isDirect ? await lane.address(of: url) : nil)
            pump()
        }
    }

    // MARK: Alarms

    /// One alarm a lane, for the first host that becomes ready.
    private func setAlarm(at instant: LoopInstant) {
        if let alarm {
            guard instant < alarm.at else { return }
            lane.cancelAlarm(alarm.handle)
        }
        let handle = lane.setAlarm(at: instant) { [weak self] in
            guard let self else { return }
            self.assumeIsolated { $0.alarmRang() }
        }
        alarm = (instant, handle)
    }

    private func alarmRang() {
        alarm = nil
        pump()
    }

    /// Starts a generation again after a pause.
    func retry(_ generation: Generation, afterMs: Int) {
        _ = lane.setAlarm(at: LoopInstant.now().advanced(byMs: afterMs)) { [weak self] in
            guard let self else { return }
            self.assumeIsolated { $0.start(generation) }
        }
    }

    // MARK: The page budget

    private func announceUsedBudget() {
        refuseUnstarted()
        for peer in peers where peer !== self {
            context.coordinator.began()
            peer.lane.post {
                peer.assumeIsolated { $0.refuseUnstarted() }
                peer.context.coordinator.ended()
            }
        }
    }

    private func refuseUnstarted() {
        context.coordinator.removeOutstanding(frontier.refuseUnstarted(.budget))
    }

    // MARK: Messages

    /// Takes what another lane sent. The sender counted it as active.
    private func receive(_ message: Message) {
        switch message {
        case .candidates(let candidates):
            context.coordinator.removeOutstanding(candidates.count - admit(candidates))
        case .ticket(let ticket, let notBefore):
            frontier.enqueue(ticket, notBefore: notBefore)
        case .robotsKnown(let outcome, let home, let freshMs, let ageMs):
            learn(outcome, of: home, freshMs: freshMs, ageMs: ageMs)
        case .delivery(let delivery): take(delivery)
        case .resumed: windows.resume()
        case .generation(let generation): take(generation)
        case .served(let host): frontier.served(host)
        case .orders(let orders): heed(orders)
        }
        pump()
    }

    /// Sends to a lane, or takes it at once when that is this one.
    ///
    /// Never waits: a frontier takes whatever is found, so two lanes cannot wait for each other. What bounds
    /// the mailbox is that each worker sends the links of one page and then fetches again.
    func send(_ message: Message, to peer: CrawlLane) {
        guard peer !== self else { return receive(message) }
        context.coordinator.began()
        peer.lane.post {
            peer.assumeIsolated { $0.receive(message) }
            peer.context.coordinator.ended()
        }
    }

    /// Takes what a store had for the lane. From any thread; what it brings counts as outstanding already.
    nonisolated func post(_ message: Message) {
        context.coordinator.began()
        lane.post {
            self.assumeIsolated { $0.receive(message) }
            self.context.coordinator.ended()
        }
    }

    /// The lane that has the URL's host.
    func owner(of url: WebURL) -> CrawlLane {
        peers[RunContext.lane(of: url, count: peers.count)]
    }
}

import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// A shard in one epoch of this node. It runs an engine for each active run that has rows here.
actor OpenShard {
    private struct Part {
        var session: (value: PartSession, task: Task<Void, Never>)?
        var starts: Int = 0
        /// The run's coordinator wants the engine to deliver its items and stop. Nil before its first poll.
        var shouldClose: Bool?
        /// The limit that it closes at, if the engine must know it.
        var limit: RunOutcome.Limit?
        var isClosed: Bool = false
        /// Operators' changes in progress, which keep the engine open.
        var holds: Int = 0
        /// The activity and the totals of the latest engine.
        var activity: RunPart.Activity?
        var totals: PartTotals?
        /// Counts its dead letters if no engine has. Nil once they have changed.
        var deadLetterCount: Task<Int?, Never>?
        /// The latest request that set its page ceiling.
        var budget: ShardPoll.Budget?
        var end: PartEnd?
        /// `ControlRun.resumes`. An `end` or an engine from before the latest resume no longer applies.
        var resumes: Int?
        /// `ControlRun.amendments` as of the latest tick, and how many the last engine had when it ended.
        var amendments: (wanted: Int, taken: Int) = (0, 0)
        var problem: String?
        var changedModules: [String: Int]?
        /// The shards whose links are being committed.
        var senders: Set<Int> = []
        /// Why links are refused, by their sender.
        var refusals: [Int: String] = [:]
        var retryAt: LoopInstant = LoopInstant(nanoseconds: 0)

        var engine: Engine? { session?.value.engine }
        var takenAmendments: Int { session?.value.follower?.taken ?? amendments.taken }
        var closes: Bool { shouldClose == true && holds == 0 }
    }

    private static let retryMs: Int = 2_000
    /// How long an operator's change waits for the engine.
    private static let startMs: Int = 10_000
    /// A coordinator that has not polled for this long may have ended the run. A slow node makes a round
    /// take 3 s.
    private static let pollMs: Int = 3_500

    nonisolated let index: Int
    nonisolated let epoch: FencingToken
    nonisolated let journal: ShardJournal
    nonisolated let store: ShardStore
    nonisolated let lease: LeaseDeadline = LeaseDeadline()
    nonisolated let hosts: SharedHosts
    private let context: ShardContext
    private let writers: OutputWriters
    /// Since this time, the runs that have no engine here have sent no request.
    private var idleSince: LoopInstant
    /// Each run's handed-over robots.txt state, held until its engine starts.
    private var robots: [String: RobotsHandover]
    private var parts: [String: Part] = [:]
    /// The stopped runs whose rows are being changed without an engine.
    private var editedRuns: Set<String> = []
    private var isClosing: Bool = false

    /// - Parameter idleSince: The time after which no earlier owner has sent a request.
    init(
        _ index: Int, epoch: FencingToken, idleSince: LoopInstant, robots: [String: RobotsHandover],
        writers: OutputWriters, _ journal: ShardJournal, _ context: ShardContext
    ) throws(StoreError) {
        self.index = index
        self.epoch = epoch
        self.journal = journal
        self.context = context
        store = try ShardStore(journal)
        hosts = try store.makeSharedHosts(idleSince: idleSince)
        self.idleSince = idleSince
        self.robots = robots
        self.writers = writers
    }

    nonisolated var progress: JournalCommand.Progress {
        JournalCommand.Progress(shard: index, epoch: epoch, sequence: journal.sequence)
    }

    /// The engines that are running, by run.
    var engines: [String: Engine] { parts.compactMapValues(\.engine) }

    var inTransit: Int { parts.values.reduce(0) { $0 + ($1.session?.value.part.outbox?.inTransit ?? 0) } }

    var hasEngines: Bool { parts.values.contains { $0.session != nil } }

    /// Lets fetches in flight finish for `grace`, aborts the rest, and closes the store. Without any grace,
    /// it does not wait for the sinks either.
    func close(grace: Duration) async {
        isClosing = true
        let sessions = parts.values.compactMap(\.session)
        for session in sessions { session.value.stop(.pause) }
        let limits = sessions.map { session in Task { await session.value.windDown(grace: grace) } }
        for (session, limit) in zip(sessions, limits) {
            await session.task.value
            limit.cancel()
        }
        await store.close()
    }

    // MARK: Following the control state

    func align(activeRuns: [String]) {
        for id in Set(activeRuns.filter(store.contains)).union(parts.keys) { align(id) }
    }

    /// Deletes the rows of runs that the cluster has forgotten.
    func removeForgottenRuns() async {
        let replica = context.client.replica
        let forgotten = store.runs.filter { id in replica.read { $0.runs[id] == nil } }
        // Without a quorum the replica may be behind the journal. The next call tries again.
        guard !forgotten.isEmpty, (try? await context.client.raft.readBarrier()) != nil else { return }
        for id in forgotten where parts[id] == nil && replica.read({ $0.runs[id] == nil }) {
            // A failed commit closes the shard, whose next owner tries again.
            if let prefix = try? await store.remove(run: id) { context.reclaimer?.reclaim(prefix) }
        }
        store.shrinkJournal()
    }

    private func align(_ id: String) {
        let (run, paused) = context.client.replica.read { ($0.runs[id], $0.paused) }
        var part = parts[id] ?? Part()
        let isActive = run?.phase == .active && run?.cancellation == nil
        guard let run, isActive else {
            let cancel: PartSession.Stop = run?.cancellation == nil ? .cancel : .cancelRun
            part.session?.value.stop(run?.phase == .queued ? .pause : cancel)
            parts[id] = part.session != nil || part.holds > 0 || run?.phase == .active ? part : nil
            return
        }
        if exchange(&part.resumes, with: run.resumes) != run.resumes {
            part.end = nil
            part.session?.value.stop(.pause)
        }
        let hasPause =
            ControlMachine.pause(of: run, among: paused) != nil || context.isPaused.load(ordering: .relaxed)
        // A run that is stopping fetches nothing, and delivers its items even during a pause.
        let isPaused = run.isStopping == true ? !part.closes : hasPause
        part.amendments.wanted = run.amendments ?? 0
        if let session = part.session?.value {
            if isPaused { session.stop(.pause) }
            session.follow(run)
            // An engine that has not resumed its work yet would leave its items undelivered.
            if part.closes || session.part.onlyDelivers, session.engine != nil,
                session.output?.isRefetching != true
            {
                session.stop(.close, at: part.limit)
            }
        } else if !isPaused, !isClosing, lease.isValid, part.end == nil, !(part.closes && part.isClosed),
            part.retryAt <= .now(), !editedRuns.contains(id)
        {
            start(run, &part)
        }
        parts[id] = part
    }

    private func start(_ run: ControlRun, _ part: inout Part) {
        if let problem = context.client.replica.read({ context.manager.setup.missingModule(for: run, in: $0) }
        ) {
            return postpone(run.id, problem, &part)
        }
        // Only `include` sets the totals of a part that has never started.
        let isNew = part.starts == 0 && part.totals != nil
        guard let plan = context.plan(of: run.id, amendments: run.amendments, { RunRecord(run) }),
            let view = store.view(of: run.id, isNew: isNew)
        else {
            return postpone(run.id, "its record cannot be decoded: upgrade this node", &part)
        }
        let owners = Set(context.table?.shards.compactMap { $0.successor ?? $0.owner } ?? [])
        let node = RunPart.Node(
            sharers: max(1, context.count / max(1, owners.count)), limits: context.shares.limits,
            idleSince: idleSince, preparation: plan.preparation,
            robots: robots.removeValue(forKey: run.id), handover: context.handover
        ) { [peers = ShardPeers(client: context.client), id = run.id] shard, request, timeoutMs in
            await peers.send(EngineCall(run: id, shard: shard, request: request), timeoutMs: timeoutMs)
        }
        let share = RunPart(
            run: run.id, ShardMap(count: context.count, own: index, run: run.id), store: view, node: node,
            onlyDelivers: part.closes, separatesWork: run.commandVersion != nil,
            seenLayout: CommandVersion.seenLayout(at: run.commandVersion ?? 0),
            keepsRoutes: run.commandVersion ?? 0 >= CommandVersion.routes,
            hasCurrentRows: run.commandVersion ?? 0 >= CommandVersion.urlControls,
            sendsVotes: run.commandVersion ?? 0 >= CommandVersion.votes, linkBase: store.linkBase)
        let lost = writers.interruptions(of: run.id).last(where: \.writer.hasItemFiles)
        let session = PartSession(
            plan, share, context.partOutput(of: run, plan.record), context, resumes: run.resumes,
            lostUntilMs: lost?.atMs)
        let task = Task {
            ended(session, of: run.id, await session.run(in: store, lease: lease, hosts: hosts, isNew: isNew))
        }
        part.session = (session, task)
        part.isClosed = false
        part.activity = nil
        part.starts += 1
        if case let changed = context.manager.setup.changedModules(of: run), !changed.isEmpty {
            part.changedModules = changed
        }
    }

    private func ended(_ session: PartSession, of id: String, _ result: PartSession.Result) {
        idleSince = .now()
        guard var part = parts[id] else { return }
        defer { parts[id] = part }
        part.amendments.taken = part.takenAmendments
        part.session = nil
        part.activity = session.part.activity
        part.deadLetterCount = nil
        part.totals = result.totals ?? part.totals
        if session.isStream, let reason = result.end.failure(wasStopped: session.stop != nil) {
            let openMs = context.manager.setup.configuration.limits.breakerOpenMs
            postpone(id, "\(reason): its circuit breaker is open (limits.breaker_open_ms)", &part)
            part.retryAt = LoopInstant.now().advanced(byMs: openMs)
            return
        }
        switch result.end {
        // A limit of the earlier job says nothing about the changed one.
        case .outcome where session.resumes != part.resumes: part.isClosed = false
        // The coordinator knows of this limit.
        case .outcome where session.stop == .close && part.limit != nil: part.isClosed = true
        case .outcome(.limited(let limit)):
            (part.end, part.isClosed) = (PartEnd(state: .limited, reason: limit.rawValue), true)
        case .outcome(.stopped) where session.stop == nil:
            (part.end, part.isClosed) = (PartEnd(state: .stopped), true)
        case .outcome(let outcome): part.isClosed = outcome == .stopped && session.stop == .close
        case .failed(let reason):
            (part.end, part.isClosed) = (PartEnd(state: .failed, reason: "shard \(index): \(reason)"), true)
        // The shard reports the failure of its journal itself.
        case .waits(let reason): if journal.failure == nil { postpone(id, reason, &part) }
        }
    }

    private func postpone(_ id: String, _ problem: String, _ part: inout Part) {
        if part.problem != problem { context.log.error("run \(id), shard \(index): \(problem)") }
        (part.problem, part.retryAt) = (problem, LoopInstant.now().advanced(byMs: Self.retryMs))
    }

    /// Makes a run a part of this shard, if it is active. Returns whether it is one.
    func include(_ id: String) -> Bool {
        if store.contains(run: id) { return true }
        let run = context.client.replica.read { $0.runs[id] }
        guard !isClosing, run?.isSharded == true, run?.phase == .active else { return false }
        do throws(StoreError) {
            try store.add(run: id)
        } catch {
            context.fail(.store(error))
            return false
        }
        parts[id, default: Part()].totals = PartTotals()
        align(id)
        return true
    }

    // MARK: Requests from other shards and from coordinators

    /// Nil until the run's engine has started here.
    func engine(of id: String) -> Engine? { include(id) ? parts[id]?.engine : nil }

    /// Returns whether the links are committed.
    func receive(_ batch: LinkBatch) async -> Bool {
        // A sender repeats its batch after a timeout, and a slow shard must not collect the copies.
        // Links from new seeds wait until the engine has their hosts in its scope.
        guard let engine = engine(of: batch.run),
            parts[batch.run]?.session?.value.follower?.scoped ?? 0 >= batch.amendments,
            parts[batch.run]?.senders.insert(batch.sender).inserted == true
        else { return false }
        defer { parts[batch.run]?.senders.remove(batch.sender) }
        do throws(StoreError) {
            let isApplied = try await engine.receive(batch)
            parts[batch.run]?.refusals[batch.sender] = nil
            return isApplied
        } catch {
            if parts[batch.run]?.refusals.updateValue("\(error)", forKey: batch.sender) == nil {
                context.log.error("run \(batch.run): \(error)")
            }
            return false
        }
    }

    /// Stores tasks whose ids select this shard.
    func add(_ tasks: [StreamTask], to id: String, reportsRefusals: Bool) async -> TaskCall.Reply {
        let changing = "its run is still starting or ending"
        guard include(id) else { return .unavailable(changing) }
        parts[id, default: Part()].holds += 1
        defer { parts[id]?.holds -= 1 }
        let deadline = LoopInstant.now().advanced(byMs: Self.pollMs)
        repeat {
            preconditionIsolated()
            // Until its coordinator has seen the hold, the run may be ending without these tasks.
            if let part = parts[id], part.shouldClose == false, let engine = part.engine {
                do throws(StoreError) {
                    let receipt = try await engine.add(tasks, reportsRefusals: reportsRefusals)
                    if let receipt { return .receipt(receipt) }
                } catch {
                    return .unavailable("\(error)")
                }
            }
            align(id)
            if let part = parts[id], part.session == nil, let problem = part.problem {
                return .unavailable(problem)
            }
            guard context.client.replica.read({ $0.runs[id]?.phase }) == .active else { break }
        } while (try? await Task.sleep(for: .milliseconds(10))) != nil && !isClosing && .now() < deadline
        return .unavailable(changing)
    }

    /// Stops the engines of streams after their fetches in flight, and returns the Swift tasks that run them.
    /// None starts again until `resumeStreams`.
    func suspendStreams() -> [Task<Void, Never>] {
        var tasks: [Task<Void, Never>] = []
        for (id, part) in parts {
            guard let (session, task) = part.session, session.isStream else { continue }
            session.stop(.pause)
            parts[id]?.retryAt = LoopInstant(nanoseconds: .max)
            tasks.append(task)
        }
        return tasks
    }

    /// Lets engines start again at once, including those whose circuit breaker is open.
    func resumeStreams() {
        for id in parts.keys { parts[id]?.retryAt = .now() }
    }

    /// Returns each run's report, keyed by the position of its poll. Runs that have no rows here are left
    /// out, except in their home shard or during a sweep.
    func report(on polls: [ShardPoll]) async -> [Int: ShardReport.Part] {
        var found: [Int: ShardReport.Part] = [:]
        for (position, poll) in polls.enumerated() {
            guard let id = poll.run,
                poll.sweep != nil || store.contains(run: id)
                    || ShardMap.home(ofRun: id, count: context.count) == index
            else { continue }
            found[position] = await report(on: id, poll)
        }
        return found
    }

    func report(on id: String, _ poll: ShardPoll) async -> ShardReport.Part {
        let step = poll.step
        let isHome = ShardMap.home(ofRun: id, count: context.count) == index
        // A shard may have history although no link has led to it.
        guard isHome || poll.sweep != nil ? include(id) : store.contains(run: id) else {
            return .absent(in: epoch, isHome: isHome)
        }
        parts[id, default: Part()].shouldClose = step == .close
        parts[id]?.limit = poll.limit.flatMap(RunOutcome.Limit.init)
        align(id)
        if isHome, case .startRemainingSteps(let version) = step, let part = parts[id],
            observe(part).version == version
        {
            await part.engine?.startRemainingSteps()
        }
        let storedLetters = await deadLetterCount(of: id)?.value
        if storedLetters == nil { parts[id]?.deadLetterCount = nil }
        if parts[id]?.engine != nil { parts[id]?.problem = nil }
        if let budget = poll.budget { setCeiling(budget, of: id) }
        let part = parts[id] ?? Part()
        let isPaused = context.isPaused.load(ordering: .relaxed)
        let pause = isPaused ? "node \(context.manager.setup.nodeID) is paused" : nil
        let refusal = part.session?.value.part.outbox?.refusal
        let interrupted = lostWriters(of: id)
        return ShardReport.Part(
            observation: observe(part), isRunning: part.session != nil,
            totals: poll.wantsTotals == false ? nil : part.session?.value.totals ?? part.totals,
            storedLetters: storedLetters,
            // An engine from before a change may still have a ceiling of the earlier limit.
            spending: part.session?.value.resumes == part.resumes ? part.session?.value.part.spending : nil,
            end: part.end ?? refusal.map { PartEnd(state: .failed, reason: "shard \(index): \($0)") },
            problem: part.problem ?? part.refusals.values.min() ?? pause ?? part.session?.value.missingLists,
            amendments: part.takenAmendments > 0 ? part.takenAmendments : nil,
            changedModules: part.changedModules,
            blockDigest: part.session?.value.part.blockDigest,
            sweepResult: poll.sweep.flatMap { part.engine?.sweep($0) },
            interruptedWriters: interrupted.isEmpty ? nil : interrupted)
    }

    /// The earlier owners whose disks have output of the run that no other node has written again.
    nonisolated func lostWriters(of id: String) -> [OutputWriter] {
        let all = writers.interruptions(of: id).map(\.writer).filter { $0.disk != context.disk }
        guard !all.isEmpty, let view = store.view(of: id),
            let run = context.client.replica.read({ $0.runs[id] }), run.recordsOutputPages,
            let record = context.plan(of: id, amendments: run.amendments, { RunRecord(run) })?.record
        else { return all }
        let hasLocalFiles = context.hasLocalFiles(record)
        return all.flatMap { writer in
            // A job names its sinks, so it has not written to the lost node's others.
            let hadFiles = hasLocalFiles || writer.hasItemFiles && record.job == nil
            // If the store cannot be read, the output counts as missing.
            return (try? writer.losses(in: view, hasLocalFiles: hadFiles)) ?? [writer]
        }
    }

    /// Nil if an engine has counted the dead letters, or is about to.
    private func deadLetterCount(of id: String) -> Task<Int?, Never>? {
        guard let part = parts[id], part.session == nil, part.totals == nil else { return nil }
        parts[id]?.deadLetterCount =
            part.deadLetterCount ?? Task.detached { [store] in store.deadLetterCount(of: id) }
        return parts[id]?.deadLetterCount
    }

    private func setCeiling(_ budget: ShardPoll.Budget, of id: String) {
        let last = parts[id]?.budget ?? budget
        guard (last.epoch, last.round) <= (budget.epoch, budget.round),
            budget.ceilings.indices.contains(index)
        else { return }
        parts[id]?.budget = budget
        guard budget.ceilings[index] != PageBudgetMachine.unchanged else { return }
        parts[id]?.engine?.setPageCeiling(budget.ceilings[index])
    }

    /// The part's state for termination detection. It can be idle only if its engine is running, or was
    /// closed at the coordinator's request.
    private func observe(_ part: Part) -> PartObservation {
        let session = part.session?.value
        // Before the activity, because seeds count as work before they count as taken.
        let isCurrent = part.takenAmendments >= part.amendments.wanted
        let activity = session == nil ? part.activity : session?.part.activity
        let isReliable =
            session.map { $0.stop == nil || $0.stop == .close } ?? (part.isClosed && part.shouldClose == true)
        return PartObservation(
            version: .init(epoch: epoch, starts: part.starts, arrivals: activity?.arrivals ?? 0),
            isIdle: isReliable && part.holds == 0 && isCurrent && activity?.isIdle == true,
            isClosed: part.isClosed)
    }

    // MARK: Operators' changes

    /// Corrects the totals of a paused run, which has no engine to count its dead letters.
    func subtractDeadLetters(_ count: Int, of id: String) {
        parts[id]?.deadLetterCount = nil
        guard let before = parts[id]?.totals?.deadLetters else { return }
        parts[id]?.totals?.deadLetters = max(0, before - count)
    }

    /// Lets `change` add work through the run's engine. A run that has ended, or is ending, is reopened.
    ///
    /// - Parameters:
    ///   - change: Returns nil if the engine has stopped meanwhile.
    ///   - ifStopped: Stores the work instead, if an operator has stopped the run.
    func addWork<Value: Sendable>(
        to id: String, _ change: @Sendable (Engine) async throws -> Value?,
        ifStopped: @Sendable (StoredRun) async throws -> Value
    ) async throws -> Value {
        try await context.checkNotPaused(id)
        guard let run = context.client.replica.read({ $0.runs[id] }), store.contains(run: id) else {
            throw NodeError.noRun(id)
        }
        guard run.cancellation == nil, RunRecord(run)?.state != .cancelled else {
            throw NodeError.state("run \(id) was cancelled and cannot be resumed")
        }
        // The run may have just been stopped through another node.
        try await context.client.raft.readBarrier()
        if !isStopped(id), let value = try await addWork(toLive: run, change) { return value }
        return try await edit(stopped: id, ifStopped)
    }

    private func isStopped(_ id: String) -> Bool {
        context.client.replica.read { $0.runs[id]?.isStoppedByOperator } == true
    }

    /// Changes the rows of a stopped run, once its engine has ended. No engine starts meanwhile.
    private func edit<Value: Sendable>(
        stopped id: String, _ body: @Sendable (StoredRun) async throws -> Value
    )
        async throws -> Value
    {
        let deadline = LoopInstant.now().advanced(byMs: Self.startMs)
        while context.client.replica.read({ $0.runs[id]?.isKept }) != true || parts[id]?.session != nil
            || !editedRuns.insert(id).inserted
        {
            preconditionIsolated()
            guard .now() < deadline, isStopped(id) else {
                throw NodeError.state("run \(id) is stopping or resuming: try again")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        defer { editedRuns.remove(id) }
        guard let value = try await reading(id, body) else { throw NodeError.noRun(id) }
        return value
    }

    /// Nil if the run has been stopped meanwhile.
    private func addWork<Value: Sendable>(
        toLive run: ControlRun, _ change: @Sendable (Engine) async throws -> Value?
    ) async throws -> Value? {
        let id = run.id
        parts[id, default: Part()].holds += 1
        defer { parts[id]?.holds -= 1 }
        if try await mayBeEnding(run), !isStopped(id) {
            try await context.client.send(.reopen(run: id))
            parts[id]?.end = nil
        }
        let deadline = LoopInstant.now().advanced(byMs: Self.startMs)
        while .now() < deadline, !isClosing {
            preconditionIsolated()
            if isStopped(id) { return nil }
            align(id)
            if let engine = parts[id]?.engine, let value = try await change(engine) { return value }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw NodeError.state("run \(id) is waiting in shard \(index): try again once it runs")
    }

    /// Whether the run has ended or may be ending, and so must be reopened. The caller holds the part, so a
    /// coordinator that polls it from now on finds it busy.
    private func mayBeEnding(_ run: ControlRun) async throws -> Bool {
        guard run.phase == .active else { return !run.isUnfinished || parts[run.id]?.shouldClose == true }
        let deadline = LoopInstant.now().advanced(byMs: Self.pollMs)
        while parts[run.id]?.shouldClose == nil, .now() < deadline {
            preconditionIsolated()
            try await Task.sleep(for: .milliseconds(20))
        }
        return parts[run.id]?.shouldClose != false
    }
}

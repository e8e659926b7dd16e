import MocraFastPath

/// The commit path of a run with a store. Work counts only once it is committed, and new URLs reach their
/// lane from the store.
final class PersistentCommitPath: CommitPath {
    /// With fewer queued URLs, a host may soon need the links of its last pages.
    private static let hostBacklogMin: Int = 64
    /// Each waiting commit occupies a worker.
    private static let workersMin: Int = 256

    private let context: RunContext
    private let index: Int
    private let lane: any DownloadLane
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let inputs: LaneInputs
    private let errorLimits: ErrorLimits
    private let settler: LeaseSettler
    private let store: LaneStore
    private let durable: DurableRun
    private let builder: CandidateBuilder
    private let router: StepRouter
    private var backlog: CommitBacklog<Awaiter<Void>> = CommitBacklog()
    /// The modules whose first seed origins `announce` has sent.
    private var announced: Set<Int> = []

    init(
        _ store: LaneStore, _ parts: LaneParts, _ inputs: LaneInputs, _ errorLimits: ErrorLimits,
        _ settler: LeaseSettler
    ) {
        context = parts.context
        index = parts.index
        lane = parts.lane
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        self.inputs = inputs
        self.errorLimits = errorLimits
        self.settler = settler
        self.store = store
        durable = store.durable
        builder = CandidateBuilder(context, filtersOnlyLane: nil)
        router = StepRouter(context, encodesInputs: true)
    }

    // MARK: Pages

    func commit(_ page: Attempt) async -> Verdict? {
        if page.output.moreEntries != nil, page.participant == nil, let failure = await admitEntries(of: page)
        {
            return failure
        }
        if durable.sieve.holdsPages { await waitForBatch() }
        if backlog.isFull { await waitForBacklog() }
        let (id, commit) = (page.id, prepare(page))
        let urlCount = commit.effects.found.count + commit.outside.reduce(0) { $0 + $1.count }
        backlog.add(urlCount)?.resume(())
        let endSpan = context.telemetry.tracer?.begin(.commit(leases.eventPage(id)))
        do throws(StoreError) {
            load.admission.process.commitWaits += 1
            queue.frontier.workingSet.noteCommits(
                waiting: load.admission.process.commitWaits, fetching: statistics.inFlight,
                lanes: context.limits.laneCount, at: .now())
            defer { load.admission.process.commitWaits -= 1 }
            try await durable.complete(commit, timing: timing(of: commit, page)).wait(on: lane.taskExecutor)
            backlog.add(-urlCount)?.resume(())
            endSpan?(false)
        } catch {
            backlog.add(-urlCount)?.resume(())
            endSpan?(true)
            return .failRun(.store(error))
        }
        load.admission.process.load.pageEnded(
            committedAt: commit.admission.endedAt ?? .now(), running: load.workers.busyCount,
            isDuringHandover: context.lifeCycle.handover?.isOpen == true, at: .now())
        if page.entry.holdsSession { await awaitDeliveries() }
        finish(page, consume commit)
        return nil
    }

    /// Admits the later entries of a large sitemap, before its page is done. A crash repeats that.
    @inline(never)
    private func admitEntries(of page: Attempt) async -> Verdict? {
        guard let more = page.output.moreEntries else { return nil }
        for index in more.sliceIndices {
            var listed = ListedURLs()
            let slice = builder.candidates(
                more.requests(inSlice: index), from: RequestSource(page.entry), nil, seen: &listed)
            statistics.count(slice)
            do throws(StoreError) {
                _ = try await durable.requeues.add(
                    queue.frontier.admission.withRefusals(slice.found), known: slice.known, isAgain: false)
            } catch {
                return .failRun(.store(error))
            }
        }
        return nil
    }

    @inline(never)
    private func waitForBatch() async {
        load.admission.process.backlogWaits += 1
        await withCheckedContinuation { durable.sieve.hold($0) }
        load.admission.process.backlogWaits -= 1
    }

    @inline(never)
    private func waitForBacklog() async {
        load.admission.process.backlogWaits += 1
        await Awaiter<Void>.wait { backlog.wait($0) }
        load.admission.process.backlogWaits -= 1
    }

    /// Starts what a committed page has led to.
    @inline(never)
    private func finish(_ page: Attempt, _ commit: PageCommit) {
        let id = page.id
        page.hold = commit.hold
        if !commit.effects.items.isEmpty {
            context.telemetry.events.tell(.items(leases.eventPage(id), count: commit.effects.items.count))
        }
        for (var input, place) in zip(commit.routed.inputs, commit.taskPlaces) {
            input.task = place
            inputs.start(input)
        }
        followUp(commit.admission)
        page.onDiscovery?(commit.admission.discovered)
        if page.record.status == 403, page.next == nil, leases.keepsDeadLetter(id) {
            settler.deadLetter(queue.blockedHosts.committed(page.entry, page.record))
        }
    }

    /// Returns once the lane has the URLs of its finished commits, so that a page's continuation is queued
    /// before the page releases the session. A commit that ends before its worker suspends overtakes them.
    @inline(never)
    private func awaitDeliveries() async {
        await Awaiter<Void>.wait { awaiter in
            // Only a post from another thread queues behind those of the store thread.
            Task.detached { [lane] in lane.post { awaiter.resume(()) } }
        }
    }

    /// Builds a page's transaction. Its step inputs start once their rows are committed.
    @inline(never)
    private func prepare(_ page: Attempt) -> PageCommit {
        let entry = page.entry
        // Before the links are queued, so that this lane starts none of them.
        if page.output.stopsRun { control.stopRun() }
        let source = context.itemSource(entry.payload, step: page.output.itemStep)
        var candidates = FoundRequests()
        var routed = RoutedInputs()
        var votes: [Vote] = []
        if !page.output.isFinished {
            candidates = links(of: page, RequestLineages(parent: source.page))
            routed = router.route(page, from: entry)
            statistics.count(candidates)
            statistics.count(routed)
            votes = queue.countVotes(of: page, for: candidates.outbound)
        }
        statistics.count(page.output)
        statistics.count(page.ruleCounts)
        if let redirect = page.next {
            candidates.found.insert(builder.candidate(redirect, depth: entry.depth), at: 0)
        }
        candidates.found += page.requeued.map { builder.candidate($0.page, depth: $0.depth) }
        if !routed.tasks.isEmpty, entry.payload.isRepeatable {
            let origin = FrontierStore.originRow(of: entry, durable.frontier.modules)
            for index in routed.tasks.indices { routed.tasks[index].origin = origin }
        }
        let commit = store.pages.makeCommit(entry, .done, page.record, &queue.frontier, statistics)
        commit.isRetryable = page.record.isTransient && page.next == nil && page.canRetryLater
        commit.votes = votes
        commit.effects.items = page.output.items
        commit.effects.items.source = source
        (commit.changes, commit.routed, commit.effects.known) = (page.changes, routed, candidates.known)
        commit.participant = page.participant
        commit.effects.found = queue.frontier.admission.withRefusals(candidates.found)
        if let plain = candidates.plain {
            commit.plain = (plain, queue.frontier.admission.refusal(of: plain.template))
        }
        commit.excluded = candidates.excluded.map { ($0, .filter) }
        commit.outside = candidates.outside?.drafts ?? []
        if page.next == nil { commit.alias = context.urlRules.ownership.plainIdentity(of: entry.payload) }
        if context.lifeCycle.gathersCommits(
            backlog: min(queue.frontier.ledger.queued, context.limits.workersMax))
        {
            durable.allowGathering(lane: index)
        }
        // The output's memory is freed before the wait, and the next page reuses it while it is still cached.
        page.output = NodeOutput()
        return commit
    }

    /// A commit may wait for others if the lane stays busy meanwhile, and nothing but its own worker waits
    /// for it. Its links then only join the end of a long queue. A shard's commits wait anyway.
    private func timing(of commit: PageCommit, _ page: Attempt) -> StoreWriter.Timing {
        let isBusy =
            queue.frontier.hosts[page.entry.host].waitingCount >= Self.hostBacklogMin
            && context.limits.workersMax >= Self.workersMin && load.admission.process.load.cause == nil
            && !backlog.isHalfFull && !control.isStopping
        guard isBusy, context.lifeCycle.handover == nil, context.limits.frontier.ordersByDepth,
            context.politeness.weights == nil
        else { return .now }
        let isAwaited =
            page.participant != nil || page.entry.holdsSession || page.onDiscovery != nil
            || !commit.routed.isEmpty || commit.plain?.links.completion != nil
            || commit.effects.found.contains { $0.refusal == nil }
        return isAwaited ? .now : .soon
    }

    private func links(of page: Attempt, _ lineages: RequestLineages) -> FoundRequests {
        guard page.participant != nil else {
            return builder.candidates(
                of: page.output, from: page.entry, lineages,
                outside: OutsideLinks(page, durable, context, &queue.frontier),
                seen: &store.queue.submitted)
        }
        var listed = ListedURLs()
        return builder.candidates(
            page.output.requests, from: RequestSource(page.entry), lineages, seen: &listed)
    }

    // MARK: Requests

    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool
    ) async -> Bool {
        var listed = ListedURLs()
        let candidates = builder.candidates(requests, from: RequestSource(input), lineages, seen: &listed)
        statistics.count(candidates)
        do throws(StoreError) {
            guard try await announce(origins, module: input.moduleIndex) else { return false }
            let refused = try await durable.steps.complete(
                row(of: input), isLast: isLast,
                found: queue.frontier.admission.withRefusals(candidates.found),
                known: candidates.known, origins: origins.sorted(), module: input.moduleIndex,
                delta: statistics.takeCounters(), on: lane.taskExecutor)
            for (candidate, reason) in refused { statistics.note(seed: candidate, filtered: reason) }
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return false
        }
        return true
    }

    /// Waits until the shards of a module's first seed origins know them. Otherwise a link from a third shard
    /// could arrive first, and be fetched without credentials. Returns false if the lane stops meanwhile.
    private func announce(_ origins: Set<String>, module: Int) async throws(StoreError) -> Bool {
        guard origins.count > 1, let outbox = durable.frontier.outbox.remote?.outbox,
            context.modules[module].hasPrivateValues, announced.insert(module).inserted
        else { return true }
        let rows = try await durable.steps.share(origins: origins.sorted(), module: module)
        while !outbox.areAcknowledged(rows) {
            control.preconditionIsolated()
            if control.isStopping { return false }
            // Only a closing lane cancels the sleep, and it is stopping then.
            try? await Task.sleep(for: .milliseconds(10))
        }
        return true
    }

    func receive(_ update: FrontierUpdate) {
        switch update {
        case .candidates: preconditionFailure("a persistent run received URLs that bypassed its store")
        case .resumed(let hasHeldHosts, let hold):
            store.queue.resume(hasHeldHosts: hasHeldHosts, &queue.frontier)
            hold.release()
        case .delivery(.transferred(let admission, let hold)):
            followUp(admission)
            hold.release()
        case .delivery(let delivery): store.queue.receive(delivery, &queue.frontier, statistics)
        }
    }

    // MARK: Step inputs

    func fail(_ input: StepInput, _ kind: ErrorKind, _ message: String) {
        let module = input.moduleIndex
        let letter = Tally.deadLetter(module: context.modules[module].name, kind)
        let path = control.bind(self)
        durable.steps.bury(row(of: input), kind, message, delta: statistics.takeCounters()) {
            path.post {
                $0.statistics.meter.count(letter)
                $0.errorLimits.check(kind, module: module)
            }
        }
    }

    /// Reports the seeds that an admission refused, and starts the step inputs that it released.
    private func followUp(_ admission: FrontierStore.Admission) {
        for (candidate, reason) in admission.refusedStarts {
            statistics.note(seed: candidate, filtered: reason)
        }
        for (task, place) in admission.started {
            do throws(UnreadableInput) {
                try inputs.start(task, at: place)
            } catch {
                let letter = Tally.deadLetter(module: error.module, .generate)
                let path = control.bind(self)
                durable.steps.bury(place, .generate, error.message, delta: statistics.takeCounters()) {
                    path.post { $0.statistics.meter.count(letter) }
                }
            }
        }
    }

    private func row(of input: StepInput) -> StoredStepInput.Position {
        guard let place = input.task else { preconditionFailure("a step input without a row") }
        return place
    }
}

import MocraFastPath

/// The commit path of a run with a store. Work counts only once it is committed, and new URLs reach their
/// lane from the store.
final class PersistentCommitPath: CommitPath {
    let policy = CommitPolicy(
        pageBudget: .keepsRest, keepsDeadLetters: true, isResumable: true, buffersFrontier: true)

    private let context: RunContext
    private let durable: DurableRun
    private let builder: CandidateBuilder
    private let router: StepRouter
    private var pager: FrontierPager
    private var hosts: HostRecords
    private var submitted: SubmittedURLs
    private var leases: ModuleLeases?
    private var backlog: CommitBacklog<Awaiter<Void>> = CommitBacklog()
    /// The `CrashWatch` entries of the current marks, by their slot.
    private var watched: [Int: CrashWatch.Entry] = [:]
    /// The modules whose first seed origins `announce` has sent.
    private var announced: Set<Int> = []
    private let holdsHosts: Bool
    private var supply: SieveMachine.Supply = .short {
        didSet { if supply != oldValue { durable.sieve.supplyChanged(from: oldValue, to: supply) } }
    }
    /// The latest check of deferred URLs or held hosts.
    private var lastCheck: Task<Void, Never>?

    init(_ durable: DurableRun, _ board: LeaseBoard?, lane: Int, _ context: RunContext) {
        self.context = context
        self.durable = durable
        builder = CandidateBuilder(context, filtersOnlyLane: nil)
        router = StepRouter(context, encodesInputs: true)
        pager = FrontierPager(durable, lane: lane, context)
        hosts = HostRecords(durable, context.politeness, mirrors: context.urlRules.mirrors)
        holdsHosts = context.plan.holdsHosts
        submitted = SubmittedURLs(context.limits)
        leases = board.map(ModuleLeases.init)
    }

    // MARK: Pages

    func commit(_ page: Attempt, on lane: isolated CrawlLane) async -> Verdict? {
        if durable.sieve.holdsPages { await waitForBatch(on: lane) }
        if backlog.isFull { await waitForBacklog(on: lane) }
        let (id, commit) = (page.id, prepare(page, on: lane))
        let urlCount = commit.found.count + commit.outside.reduce(0) { $0 + $1.count }
        backlog.add(urlCount)?.resume(())
        let endSpan = context.telemetry.tracer?.begin(.commit(lane.eventPage(id)))
        do throws(StoreError) {
            lane.admission.process.commitWaits += 1
            lane.frontier.workingSet.noteCommits(
                waiting: lane.admission.process.commitWaits, fetching: lane.statistics.inFlight,
                lanes: context.limits.laneCount, at: .now())
            defer { lane.admission.process.commitWaits -= 1 }
            try await durable.complete(commit).wait(on: lane.lane.taskExecutor)
            backlog.add(-urlCount)?.resume(())
            endSpan?(false)
        } catch {
            backlog.add(-urlCount)?.resume(())
            endSpan?(true)
            return .failRun(.store(error))
        }
        lane.admission.process.load.pageEnded(
            committedAt: commit.admission.endedAt ?? .now(), running: lane.workers.busyCount,
            isDuringHandover: context.lifeCycle.handover?.isOpen == true, at: .now())
        if page.entry.holdsSession { await awaitDeliveries(on: lane) }
        finish(page, consume commit, on: lane)
        return nil
    }

    @inline(never)
    private func waitForBatch(on lane: isolated CrawlLane) async {
        lane.admission.process.backlogWaits += 1
        await withCheckedContinuation { durable.sieve.hold($0) }
        lane.admission.process.backlogWaits -= 1
    }

    @inline(never)
    private func waitForBacklog(on lane: isolated CrawlLane) async {
        lane.admission.process.backlogWaits += 1
        await Awaiter<Void>.wait { backlog.wait($0) }
        lane.admission.process.backlogWaits -= 1
    }

    /// Starts what a committed page has led to.
    @inline(never)
    private func finish(_ page: Attempt, _ commit: PageCommit, on lane: isolated CrawlLane) {
        let id = page.id
        if !commit.items.isEmpty {
            context.telemetry.events.tell(.items(lane.eventPage(id), count: commit.items.count))
        }
        for (var input, place) in zip(commit.routed.inputs, commit.taskPlaces) {
            input.task = place
            context.coordinator.addOutstanding(1)
            lane.start(input)
        }
        followUp(commit.admission, on: lane)
        page.onDiscovery?(commit.admission.discovered)
        if page.record.status == 403, page.next == nil, lane.keepsDeadLetter(id) {
            lane.deadLetter(lane.blockedHosts.committed(page.entry, page.record))
        }
    }

    func filter(_ page: Attempt, _ reason: SkipReason, on lane: isolated CrawlLane) {
        var record: FetchRecord?
        if page.rules?.logsRefusals == true || page.record.status > 0 {
            record = page.record
            record?.error = ErrorKind(rawValue: reason.rawValue) ?? .scope
            record?.message = reason.explanation
        }
        let commit = makeCommit(page.entry, .filtered(reason), record, on: lane)
        (commit.changes, commit.participant) = (page.changes, page.participant)
        commit.isRetryable = reason == .robots && lane.lacksRobots(page.id) && canRetryLater(page)
        // Keep the URL for a later requeue, unless it belongs to an input or a task. That already has its row
        // or result, and must not get a second one.
        if let kept = DeferredURLs.Reason(reason), page.rules?.reach.carriesWork != true,
            page.participant == nil,
            let key = page.page.place?.key
        {
            let candidate = commit.candidate
            let change: PageCommit.Change = { frontier, batch, _ throws(StoreError) in
                try frontier.countDeferred(1, like: candidate.url)
                DeferredURLs(frontier: frontier, reason: kept).add(candidate, at: key, &batch)
            }
            commit.changes.append(change)
        }
        durable.settle(commit)
    }

    func fail(_ page: Attempt, _ kind: ErrorKind, on lane: isolated CrawlLane) {
        let commit = makeCommit(page.entry, .dead(kind), page.record, on: lane)
        (commit.changes, commit.participant) = (page.changes, page.participant)
        durable.settle(commit)
        lane.statistics.meter.count(.deadLetter(module: context.modules[page.module].name, kind))
    }

    func released(_ page: PendingRequest, _ frontier: inout LaneFrontier) { pager.settled(page, &frontier) }

    func recordRetry(
        _ id: RequestID, _ record: FetchRecord, afterMs: Int, cause: RetryCause,
        on lane: isolated CrawlLane
    ) {
        let commit = makeCommit(lane.frontier.entry(id), .done, record, on: lane)
        switch cause {
        case .target: commit.tries.retries += 1
        case .machine: commit.tries.localRetries += 1
        case .module: commit.tries.moduleRetries += 1
        }
        let dueMs = WallClockInstant.now().milliseconds + Int64(afterMs)
        durable.retry(commit, notBefore: WallClockInstant(milliseconds: dueMs))
    }

    /// The store counts the response when it settles the page.
    func countResponse(_ record: FetchRecord, in counters: inout RunCounters) {}

    func deadLetter(_ pages: [ForbiddenPage]) {
        guard let host = pages.first?.candidate.url.host else { return }
        durable.submit(host: host) { frontier, batch throws(StoreError) in
            for page in pages {
                try DeadLetterWriter(frontier).deadLetter(
                    done: page.candidate, .http4xx, page.record, tries: page.tries, &batch)
            }
            frontier.count(RunCounters(), &batch)
        }
    }

    /// Returns once the lane has the URLs of its finished commits, so that a page's continuation is queued
    /// before the page releases the session. A commit that ends before its worker suspends overtakes them.
    @inline(never)
    private func awaitDeliveries(on lane: isolated CrawlLane) async {
        await Awaiter<Void>.wait { awaiter in
            // Only a post from another thread queues behind those of the store thread.
            Task.detached { lane.post { _ in awaiter.resume(()) } }
        }
    }

    /// Builds a page's transaction. Its step inputs start once their rows are committed.
    @inline(never)
    private func prepare(_ page: Attempt, on lane: isolated CrawlLane) -> PageCommit {
        let entry = page.entry
        // Before the links are queued, so that this lane starts none of them.
        if page.output.stopsRun { lane.stopRun() }
        let source = context.itemSource(entry.payload, step: page.output.itemStep)
        var candidates = FoundRequests()
        var routed = RoutedInputs()
        var votes: [Vote] = []
        if !page.output.isFinished {
            candidates = links(of: page, RequestLineages(parent: source.page), on: lane)
            routed = router.route(page, from: entry)
            lane.statistics.count(candidates.errors)
            lane.statistics.count(routed)
            votes = lane.countVotes(of: page, for: candidates.outbound)
        }
        lane.statistics.count(page.output)
        if let redirect = page.next {
            candidates.found.insert(builder.candidate(redirect, depth: entry.depth), at: 0)
        }
        if !routed.tasks.isEmpty, entry.payload.isRepeatable {
            let origin = FrontierStore.originRow(of: entry, durable.frontier.modules)
            for index in routed.tasks.indices { routed.tasks[index].origin = origin }
        }
        if context.waitsForDecisions { context.coordinator.addOutstanding(routed.held.count) }
        let commit = makeCommit(entry, .done, page.record, on: lane)
        commit.isRetryable = page.record.isTransient && page.next == nil && canRetryLater(page)
        commit.votes = votes
        commit.items = page.output.items
        commit.items.source = source
        (commit.changes, commit.routed, commit.known) = (page.changes, routed, candidates.known)
        commit.participant = page.participant
        commit.found = lane.frontier.admission.withRefusals(candidates.found)
        if let plain = candidates.plain {
            commit.plain = (plain, lane.frontier.admission.refusal(of: plain.template))
        }
        commit.excluded = candidates.excluded.map {
            ($0, lane.frontier.admission.refusal(of: $0.template) ?? .filter)
        }
        commit.outside = candidates.outside?.drafts ?? []
        if page.next == nil { commit.alias = context.urlRules.ownership.plainIdentity(of: entry.payload) }
        if context.lifeCycle.gathersCommits(
            backlog: min(lane.frontier.ledger.queued, context.limits.workersMax))
        {
            durable.allowGathering(lane: lane.index)
        }
        // The output's memory is freed before the wait, and the next page reuses it while it is still cached.
        page.output = NodeOutput()
        return commit
    }

    private func links(of page: Attempt, _ lineages: RequestLineages, on lane: isolated CrawlLane)
        -> FoundRequests
    {
        guard page.participant != nil else {
            return builder.candidates(
                of: page.output, from: page.entry, lineages, outside: OutsideLinks(page, durable, on: lane),
                seen: &submitted)
        }
        var listed = ListedURLs()
        return builder.candidates(
            page.output.requests, from: RequestSource(page.entry), lineages, seen: &listed)
    }

    private func canRetryLater(_ page: Attempt) -> Bool {
        page.mayRetryLater && page.entry.payload.isRepeatable
    }

    /// Creates a page's commit with its budget charges and the lane's counters since its last commit.
    private func makeCommit(
        _ entry: RequestEntry<PendingRequest>, _ settlement: FrontierStore.Settlement, _ record: FetchRecord?,
        on lane: isolated CrawlLane
    ) -> PageCommit {
        let commit = PageCommit(entry, settlement, record)
        let budget = lane.frontier.hosts[entry.host].budget
        commit.host = hosts.charge(entry, budget)
        if entry.tries.isFirstFetch { commit.domain = budget.domain }
        commit.delta = lane.statistics.takeCounters()
        return commit
    }

    // MARK: Requests

    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool, on lane: isolated CrawlLane
    ) async -> Bool {
        var listed = ListedURLs()
        let candidates = builder.candidates(requests, from: RequestSource(input), lineages, seen: &listed)
        lane.statistics.count(candidates.errors)
        do throws(StoreError) {
            guard try await announce(origins, module: input.moduleIndex, on: lane) else { return false }
            let refused = try await durable.complete(
                row(of: input), isLast: isLast, found: lane.frontier.admission.withRefusals(candidates.found),
                known: candidates.known, origins: origins.sorted(), module: input.moduleIndex,
                delta: lane.statistics.takeCounters(), on: lane.lane.taskExecutor)
            for (candidate, reason) in refused { lane.statistics.note(seed: candidate, filtered: reason) }
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return false
        }
        return true
    }

    /// Waits until the shards of a module's first seed origins know them. Otherwise a link from a third shard
    /// could arrive first, and be fetched without credentials. Returns false if the lane stops meanwhile.
    private func announce(_ origins: Set<String>, module: Int, on lane: isolated CrawlLane)
        async throws(StoreError) -> Bool
    {
        guard origins.count > 1, let outbox = durable.frontier.outbox.remote?.outbox,
            context.modules[module].hasCredentials, announced.insert(module).inserted
        else { return true }
        let rows = try await durable.share(origins: origins.sorted(), module: module)
        while !outbox.areAcknowledged(rows) {
            lane.preconditionIsolated()
            if lane.isStopping { return false }
            // Only a closing lane cancels the sleep, and it is stopping then.
            try? await Task.sleep(for: .milliseconds(10))
        }
        return true
    }

    func add(
        _ urls: [WebURL], from source: RequestSource, refetches: Bool, on lane: isolated CrawlLane
    ) async throws(StoreError) -> AddedURLs? {
        // A refetch bypasses the duplicate filter as an unfiltered request, and then gets its identity back.
        let requests = urls.map { url in
            var request = Request(url)
            request.dontFilter = refetches
            return request
        }
        var listed = ListedURLs()
        let candidates = builder.candidates(requests, from: source, nil, seen: &listed)
        let found = candidates.found.map { candidate in
            var pending = candidate.payload
            pending.request.dontFilter = false
            return refetches ? builder.candidate(pending, depth: 0) : candidate
        }
        let admission = try await durable.add(
            lane.frontier.admission.withRefusals(found), known: candidates.known, isAgain: refetches)
        var added = AddedURLs()
        added.queued = admission.newCount
        added.refused = admission.refusedStarts.map { ($0.candidate.url.href, $0.reason) }
        added.known = urls.count - added.queued - added.refused.count
        return added
    }

    func receive(_ update: FrontierUpdate, on lane: isolated CrawlLane) {
        switch update {
        case .candidates: preconditionFailure("a persistent run received URLs that bypassed its store")
        case .resumed(let hasHeldHosts):
            pager.resume(with: context.lifeCycle.inheritedRobots?.recentHosts ?? [])
            if hasHeldHosts { recheck(holdRules(of: lane), of: nil, on: lane) }
            context.coordinator.removeOutstanding(1)
        case .delivery(.stored(let urls)): pager.stored(urls, &lane.frontier)
        case .delivery(.held(let hosts)): pager.held(hosts)
        case .delivery(.released(let hosts)): pager.released(hosts)
        case .delivery(.queued(let queued)):
            for index in queued.indices {
                guard let hold = queued[index].hold else { continue }
                lane.statistics.note(seed: queued[index].candidate.url, skipped: hold.skip)
            }
            pager.committed(queued, &lane.frontier)
        case .delivery(.transferred(let admission)):
            followUp(admission, on: lane)
            context.coordinator.removeOutstanding(1)
        case .delivery(.result(let result)):
            for (name, row, domain, site) in result.hosts {
                hosts.loaded(site, of: name, &lane.frontier)
                hosts.loaded(name, row, domain, &lane.frontier)
            }
            pager.loaded(result, &lane.frontier)
        }
    }

    func makeSeedFeed(_ seeds: StreamedSeeds, of module: CompiledModule) -> SeedFeed {
        SeedFeed(seeds, of: module, progress: context.coordinator.seedProgress, durable: durable)
    }

    // MARK: Step inputs

    func fail(
        _ input: StepInput, _ kind: ErrorKind, _ message: String, on lane: isolated CrawlLane
    ) {
        let module = input.moduleIndex
        let letter = Tally.deadLetter(module: context.modules[module].name, kind)
        durable.bury(row(of: input), kind, message, delta: lane.statistics.takeCounters()) {
            lane.post { lane in
                lane.statistics.meter.count(letter)
                lane.supervisor.checkErrorLimits(kind, module: module, on: lane)
            }
        }
    }

    /// Reports the seeds that an admission refused, and starts the step inputs that it released.
    private func followUp(_ admission: FrontierStore.Admission, on lane: isolated CrawlLane) {
        for (candidate, reason) in admission.refusedStarts {
            lane.statistics.note(seed: candidate, filtered: reason)
        }
        for (task, place) in admission.started {
            context.coordinator.addOutstanding(1)
            do throws(UnreadableInput) {
                try lane.start(task, at: place)
            } catch {
                let letter = Tally.deadLetter(module: error.module, .generate)
                durable.bury(place, .generate, error.message, delta: lane.statistics.takeCounters()) {
                    lane.post { $0.statistics.meter.count(letter) }
                }
            }
        }
    }

    private func row(of input: StepInput) -> StoredStepInput.Position {
        guard let place = input.task else { preconditionFailure("a step input without a row") }
        return place
    }

    // MARK: Hosts

    /// Complexity: O(1) if no host enters or leaves memory.
    func pageHosts(on lane: isolated CrawlLane) {
        for host in lane.frontier.workingSet.finished {
            pager.unload(host, &lane.frontier)
        }
        while lane.frontier.hasExcessHosts, let host = lane.frontier.evictHost(at: .now()) {
            hosts.evicted(host, &lane.frontier)
            lane.blockedHosts.evict(host.index)
            lane.statistics.hostTimings.evict(host.index, named: host.name)
        }
        let urlsMax = lane.bufferedURLsMax()
        pager.setBudget(urlsMax)
        submitted.setBudget(urlsMax)
        pager.refill(&lane.frontier)
        let isOverfull = lane.frontier.workingSet.hasHostsOnDisk
        let isAmple = isOverfull || lane.frontier.requestsHeld >= SieveMachine.ampleURLs
        supply = !isAmple || context.isPaused ? .short : isOverfull ? .overfull : .ample
    }

    func setAside(_ pending: PendingRequest, _ frontier: inout LaneFrontier) {
        pager.setAside(pending, &frontier)
    }

    func demote(_ entry: RequestEntry<PendingRequest>, _ frontier: inout LaneFrontier) {
        durable.move(FrontierCandidate(entry))
        pager.settled(entry.payload, &frontier)
    }

    func hold(_ id: RequestID, _ reason: SkipReason, on lane: isolated CrawlLane) -> Bool {
        guard holdsHosts, let hold = HoldReason(reason) else { return false }
        let page = lane.frontier.entry(id).payload
        // The refusal of a next page, a form or a refetch is reported on its own.
        guard page.fallsBackFor == 0, !page.request.has(.nextPage), !page.request.has(.urgent) else {
            return false
        }
        if pager.holds == nil { pager.setHolds(holdRules(of: lane), &lane.frontier) }
        if page.isStart { lane.statistics.note(seed: page.request.url, skipped: reason) }
        let host = lane.frontier.entry(id).host
        let isLasting = reason != .budget || lane.frontier.hosts[host].budget.isUsed(at: .now())
        lane.frontier.setAside(id)
        pager.refuse(page, HostRefusal(reason: hold, isLasting: isLasting), &lane.frontier)
        return true
    }

    func recheckHolds(of domain: String?, on lane: isolated CrawlLane) {
        guard let old = pager.holds, case let new = holdRules(of: lane), new.digests != old.digests else {
            return
        }
        recheck(new, of: domain, on: lane)
    }

    func requeueDeferred(_ reason: DeferredURLs.Reason, of domain: String?, on lane: isolated CrawlLane) {
        // A link that the earlier patterns refused must reach the store again.
        if reason == .excluded { submitted = SubmittedURLs(context.limits) }
        let requeue = DeferredRequeue(
            reason: reason, domain: domain, durable: durable, lane: lane.index, laneCount: lane.peers.count)
        let check = holdRules(of: lane).check
        startCheck(on: lane) { () throws(StoreError) in try await requeue.run(check) }
    }

    private func holdRules(of lane: isolated CrawlLane) -> HoldRules {
        HoldRules(
            DeferralCheck(context.plan, lane.frontier.hosts.rules, durable.frontier), isEnabled: holdsHosts)
    }

    private func recheck(_ rules: HoldRules, of domain: String?, on lane: isolated CrawlLane) {
        pager.setHolds(rules, &lane.frontier)
        let changes = HostChanges(durable: durable, lane: lane.index)
        startCheck(on: lane) { [coordinator = context.coordinator] () throws(StoreError) in
            try await changes.recheck(rules, of: domain) {
                coordinator.stopCause == nil && !coordinator.hasEnded
            }
        }
    }

    /// Runs `body` beside the crawl, after the earlier checks.
    private func startCheck(
        on lane: isolated CrawlLane, _ body: @escaping @Sendable () async throws(StoreError) -> Void
    ) {
        let coordinator = context.coordinator
        guard !lane.isStopping, coordinator.addOutstandingFromOutside() else { return }
        coordinator.began()
        lastCheck = Task.detached { [lastCheck] in
            await lastCheck?.value
            do throws(StoreError) {
                try await body()
            } catch {
                coordinator.end(.failed(.store(error)))
            }
            coordinator.removeOutstanding(1)
            coordinator.ended()
        }
    }

    func requestsPostponed(_ frontier: inout LaneFrontier) { pager.requestsPostponed(&frontier) }

    func updateHost(_ name: String, _ frontier: inout LaneFrontier, _ change: (inout StoredHost) -> Void) {
        hosts.update(name, &frontier, change)
    }

    func save(_ rules: RobotsRules, of home: WebURL) { hosts.save(rules, of: home) }

    func hasStoredURLs(host: String) -> Bool { pager.hasStoredURLs(host: host) }

    func expedite(host: String, _ frontier: inout LaneFrontier) { pager.expedite(host: host, &frontier) }

    // MARK: Other state

    func save(_ cookies: CookieChanges) { durable.note(cookies) }

    func mark(_ mark: LeaseMark, deaths: Int, on lane: isolated CrawlLane) async -> Int? {
        guard let watch = context.crashWatch else { return leases?.take(mark) }
        var entry: CrashWatch.Entry?
        do throws(StoreError) {
            entry = try await watch.add(mark, deaths: deaths, timeoutMs: context.limits.moduleTimeoutMs)
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        let slot = leases?.take(mark)
        if let entry { if let slot { watched[slot] = entry } else { watch.remove(entry) } }
        return slot
    }

    func clearMark(_ slot: Int) {
        leases?.give(back: slot)
        if !watched.isEmpty, let entry = watched.removeValue(forKey: slot) {
            context.crashWatch?.remove(entry)
        }
    }

    func stop() {
        supply = .short
        durable.outbox.letPass()
    }

    /// Adds nothing: the engine adds the store's counters once, for all lanes.
    func report(to progress: inout RunProgress) {}
}

/// The URLs that a lane's pages have recently submitted to the store, which need not be submitted again.
private struct SubmittedURLs: SeenFilter {
    private var cache: SeenCache
    private let hasDepthLimit: Bool

    init(_ limits: RunLimits) {
        cache = SeenCache(bytesMax: 0)
        hasDepthLimit = limits.frontier.maxDepth != nil
    }

    /// The cache may grow to a thirty-second of the memory for the lane's queued URLs.
    mutating func setBudget(_ urls: Int) { cache.bytesMax = urls * RunContext.heldBytes / 32 }

    /// Records the URL at once: the store commits a lane's pages in order, so later ones may drop it.
    mutating func isKnown(_ identity: URLFingerprint, depth: Int) -> Bool {
        guard let knownDepth = cache.record(identity, depth: depth) else { return false }
        return !hasDepthLimit || knownDepth <= depth
    }
}

/// Drops the duplicates within one list of requests. Such a list may commit on another partition, so it must
/// not use `SubmittedURLs`: a page could drop a URL and commit before the list does.
private struct ListedURLs: SeenFilter {
    private var depths: [URLFingerprint: Int] = [:]

    mutating func isKnown(_ identity: URLFingerprint, depth: Int) -> Bool {
        if let known = depths[identity], known <= depth { return true }
        depths[identity] = depth
        return false
    }
}

// What a lane does otherwise in a run that is kept: every step is committed before it counts.

import MocraFastPath

extension CrawlLane {
    // MARK: Pages

    /// Commits a page with its items, links and inputs, then takes in what is new.
    func commit(
        _ output: NodeOutput, _ id: RequestID, _ record: FetchRecord, redirect: PendingRequest?,
        in durable: DurableRun
    ) async {
        let entry = frontier.entry(id)
        let pending = entry.payload
        // Before the links, so that none of them is begun here.
        if output.stopsRun { stopRun() }
        var completion = completion(entry, .done, record)
        let source = itemSource(pending)
        completion.items = output.items
        completion.items.source = source
        var onward = Onward()
        if let redirect {
            completion.found = frontier.withRefusals([candidate(redirect, depth: entry.depth)])
        }
        if !output.isFinished {
            let candidates = candidates(of: output, from: entry, RequestLineages(parent: source.page))
            completion.found += frontier.withRefusals(candidates.found)
            completion.known = candidates.known
            onward = self.onward(from: entry, with: output, record, isRedirected: redirect != nil)
            completion.tasks = onward.tasks
            completion.parts = onward.parts
            completion.followers = onward.followers
            completion.held = onward.held
            if context.waitsForDecisions { context.coordinator.addOutstanding(onward.held.count) }
        }
        counters.skips.merge(output.skips) { $0 + $1 }
        counters.warnings.add(contentsOf: output.warnings)
        completion.delta = takeCounters()
        // With this much else to fetch, nothing waits for the page's links or its worker.
        if frontier.ledger.queued >= 256, context.workersMax >= 256 { durable.allowGathering(lane: index) }
        let commit: DurableRun.Commit
        do throws(StoreError) {
            commit = try await durable.complete(completion, on: lane.taskExecutor)
        } catch {
            frontier.putBack(id)
            return context.coordinator.end(.failed(.store(error)))
        }
        if !output.items.isEmpty { context.events.tell(.items(eventPage(id), count: output.items.count)) }
        for refused in commit.refusedStarts { note(refused.candidate, filtered: refused.reason) }
        for (generation, place) in zip(onward.generations, commit.tasks) {
            var generation = generation
            generation.task = place
            context.coordinator.addOutstanding(1)
            start(generation)
        }
        for (task, place) in commit.started { begin(task, at: place) }
        if entry.repetition != nil {
            showTrapGuard(id, discovered: commit.queued.filter { !$0.isMoved }.map(\.url))
        }
        if record.status == 403 { committedForbidden(entry, record) }
        frontier.finish(id)
        forget(pending)
        context.coordinator.removeOutstanding(1)
        // The page is safe; only its lane waits while the sinks are slow.
        if !durable.outbox.hasRoom { await durable.outbox.waitForRoom() }
    }

    /// Ends a leased page that leads to nothing.
    func settle(
        _ id: RequestID, _ settlement: FrontierStore.Settlement, _ record: FetchRecord?,
        in durable: DurableRun
    ) {
        let entry = frontier.entry(id)
        var completion = completion(entry, settlement, record)
        completion.delta = takeCounters()
        durable.settle(completion)
        switch settlement {
        case .done: frontier.finish(id)
        case .filtered(let reason): frontier.refuse(id, reason)
        case .dead(let kind):
            frontier.bury(id)
            meter.count(.deadLetter(module: context.modules[entry.payload.moduleIndex].name, kind))
        }
        forget(entry.payload)
    }

    /// Notes that a leased page will be tried again.
    func noteRetry(
        _ id: RequestID, _ record: FetchRecord, notBeforeMs: Int, after cause: RetryCause,
        in durable: DurableRun
    ) {
        var completion = completion(frontier.entry(id), .done, record)
        switch cause {
        case .target: completion.tries.retries += 1
        case .machine: completion.tries.localRetries += 1
        case .module: completion.tries.moduleRetries += 1
        }
        completion.delta = takeCounters()
        let now = WallClockInstant.now()
        durable.retry(
            completion,
            notBefore: WallClockInstant(milliseconds: now.milliseconds + Int64(notBeforeMs)))
    }

    private func completion(
        _ entry: RequestEntry<PendingRequest>, _ settlement: FrontierStore.Settlement, _ record: FetchRecord?
    ) -> DurableRun.Completion {
        var completion = DurableRun.Completion(
            candidate: FrontierCandidate(entry, scope: .any), tries: entry.tries, settlement: settlement,
            record: record)
        let budget = frontier.hosts[entry.host].budget
        if budget.isLimited, entry.starts > 0 {
            let name = String(entry.url.host)
            // Once a page: with its first fetch.
            let tries = entry.tries
            if tries.starts == 1, tries.retries + tries.localRetries + tries.moduleRetries == 0 {
                hostNotes[name, default: StoredHost()].pages += 1
            }
            hostNotes[name, default: StoredHost()].bytes = budget.bytes
            hostNotes[name, default: StoredHost()].timeMs = budget.timeMs(at: .now())
            completion.host = hostNotes[name].map { (name, $0) }
        }
        return completion
    }

    /// Remembers how a host bears being asked, where that has changed since it got `penaltyMs`.
    func notePenalty(_ host: Int, before penaltyMs: Int) {
        let now = frontier.hosts[host].politeness.penaltyMs
        guard context.durable != nil, now > penaltyMs || now == 0 && penaltyMs > 0 else { return }
        noteHost(frontier.hosts[host].name) { $0.penaltyMs = now }
    }

    /// What was counted since the last commit goes with this one.
    func takeCounters() -> RunCounters {
        defer { counters = RunCounters() }
        return counters
    }

    // MARK: Modules

    /// Notes that a module gets this, until `clear`: should it take the process down, the next one knows.
    func mark(_ mark: LeaseMark?) -> Int? { mark.flatMap { leases?.take($0) } }

    func clear(_ slot: Int?) {
        if let slot { leases?.give(back: slot) }
    }

    // MARK: Requests

    /// Commits what a node's input led to; `isLast`: the input is dealt with. False: the store failed, which
    /// ends the run.
    func commit(
        _ requests: [Request], of generation: Generation, _ lineages: RequestLineages, isLast: Bool,
        in durable: DurableRun
    ) async -> Bool {
        guard let task = generation.task else { preconditionFailure("an input without a row") }
        let origins = startOrigins(of: requests, generation).sorted()
        let candidates = candidates(requests, from: RequestSource(generation), lineages)
        do throws(StoreError) {
            let refusedStarts = try await durable.complete(
                task, isLast: isLast, found: frontier.withRefusals(candidates.found), known: candidates.known,
                origins: origins,
                module: generation.moduleIndex, delta: takeCounters(), on: lane.taskExecutor)
            for refused in refusedStarts { note(refused.candidate, filtered: refused.reason) }
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return false
        }
        return true
    }
}

extension CrawlLane.ModuleWork {
    var mark: Int? {
        switch self {
        case .page(_, _, let mark, _), .failure(_, _, let mark), .input(_, let mark): mark
        case .login: nil
        }
    }
}

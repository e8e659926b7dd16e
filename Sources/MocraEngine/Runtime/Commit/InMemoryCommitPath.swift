import MocraFastPath

/// The commit path of a run without a store. Items go straight to the sinks, and links to the lane that
/// owns their host, whose frontier holds the whole queue and seen set.
final class InMemoryCommitPath: CommitPath {
    let policy = CommitPolicy(
        pageBudget: .filtersRest, keepsDeadLetters: false, isResumable: false, buffersFrontier: false)

    private let context: RunContext
    private let workflow: WorkflowKeeper
    private let builder: CandidateBuilder
    private let router: StepRouter

    init(_ workflow: WorkflowKeeper, lane: Int, _ context: RunContext) {
        self.context = context
        self.workflow = workflow
        builder = CandidateBuilder(context, filtersOnlyLane: lane)
        router = StepRouter(context, encodesInputs: false)
    }

    // MARK: Pages

    func commit(_ page: Attempt, on lane: isolated CrawlLane) async -> Verdict? {
        let items = items(of: page)
        lane.admission.process.beginSinkWait()
        defer { lane.admission.process.endSinkWait(&lane.frontier.workingSet, at: .now()) }
        do throws(SinkError) {
            for index in context.outputs.sinks.indices where !items.isEmpty {
                if context.outputs.routing.sink(at: index, takes: items),
                    context.outputs.hold?.postpone(items, for: context.outputs.sinks[index]) != true
                {
                    try await context.outputs.sinks[index].write(items)
                }
            }
        } catch {
            return .failRun(.sink(error))
        }
        finish(page, items, on: lane)
        return nil
    }

    @inline(never)
    private func items(of page: Attempt) -> ItemBatch {
        var items = page.output.items
        items.source = context.itemSource(page.entry.payload, step: page.output.itemStep)
        return items
    }

    /// Queues what a page leads to, once the sinks have its items.
    @inline(never)
    private func finish(_ page: Attempt, _ items: ItemBatch, on lane: isolated CrawlLane) {
        if !items.isEmpty {
            lane.statistics.counters.items += items.count
            context.telemetry.events.tell(.items(lane.eventPage(page.id), count: items.count))
        }
        lane.statistics.count(page.output)
        let entry = page.entry
        // Before the links are queued, so that this lane starts none of them.
        if page.output.stopsRun { lane.stopRun() }
        if let redirect = page.next {
            route([builder.candidate(redirect, depth: entry.depth)], on: lane)
        } else if let alias = context.urlRules.ownership.plainIdentity(of: entry.payload) {
            lane.frontier.markSeen(alias)
        }
        if !page.output.isFinished, let source = items.source {
            let candidates = builder.candidates(
                of: page.output, from: entry, RequestLineages(parent: source.page), seen: &lane.frontier)
            lane.statistics.count(candidates.errors)
            lane.countVotes(of: page, for: candidates.outbound)
            route(candidates.found, on: lane)
            page.onDiscovery?(
                candidates.found.filter { lane.frontier.admission.refusal(of: $0) == nil }.map(\.url))
            start(router.route(page, from: entry), on: lane)
        }
    }

    // MARK: Requests

    /// It never suspends, but Swift 6.3.1 crashes on its protocol witness unless it is `async`.
    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool, on lane: isolated CrawlLane
    ) async -> Bool {
        let candidates = builder.candidates(
            requests, from: RequestSource(input), lineages, seen: &lane.frontier)
        lane.statistics.count(candidates.errors)
        route(candidates.found, on: lane)
        return true
    }

    func receive(_ update: FrontierUpdate, on lane: isolated CrawlLane) {
        guard case .candidates(let candidates, let hold) = update else {
            preconditionFailure("an in-memory run received rows from a store")
        }
        for candidate in candidates {
            let notBefore = candidate.payload.request.notBefore?.futureLoopInstant
            switch lane.frontier.discover(candidate, notBefore: notBefore) {
            case .queued, .duplicate: break
            case .filtered(let reason): count(candidate, filtered: reason, in: &lane.statistics)
            }
        }
        let suspended = context.errorWatch.heldModules
        if candidates.contains(where: { suspended.contains($0.payload.moduleIndex) }) {
            lane.supervisor.setAsideSuspended(on: lane)
        }
        lane.reportQueue()
        hold.release()
    }

    /// Sends candidates to the lanes that own their hosts, as one message per lane.
    private func route(
        _ candidates: [FrontierCandidate<PendingRequest>], on lane: isolated CrawlLane
    ) {
        guard !candidates.isEmpty else { return }
        let laneCount = lane.peers.count
        guard laneCount > 1 else { return lane.send(message(candidates), to: lane) }
        let batches = Dictionary(grouping: candidates) { RunContext.lane(of: $0.url, count: laneCount) }
        for (owner, batch) in batches { lane.send(message(batch), to: lane.peers[owner]) }
    }

    private func message(_ candidates: [QueueCandidate]) -> LaneMessage {
        .frontier(.candidates(candidates, RunHold(context.coordinator, count: candidates.count)))
    }

    private func count(
        _ candidate: FrontierCandidate<PendingRequest>, filtered reason: SkipReason,
        in statistics: inout LaneStatistics
    ) {
        if reason == .scope { statistics.outOfScope.count(candidate.url.host) }
        if reason == .urlTooLong {
            let limit = context.limits.frontier.maxURLLength
            statistics.warn(.urlTooLong(candidate.url, parent: candidate.payload.parent, limit: limit))
        }
        if candidate.payload.isStart { statistics.note(seed: candidate, filtered: reason) }
    }

    // MARK: Step inputs

    func fail(
        _ input: StepInput, _ kind: ErrorKind, _ message: String, on lane: isolated CrawlLane
    ) {
        if !refetchOrigin(of: input, on: lane) {
            lane.statistics.count(kind)
            lane.supervisor.checkErrorLimits(kind, module: input.moduleIndex, on: lane)
        }
    }

    private func start(_ routed: RoutedInputs, on lane: isolated CrawlLane) {
        lane.statistics.count(routed)
        for input in routed.inputs { lane.start(input) }
        if !routed.held.isEmpty { workflow.hold(routed.held) }
        guard !routed.parts.isEmpty || !routed.followers.isEmpty else { return }
        let started = workflow.take(routed.parts, routed.followers)
        if started.late > 0 { lane.statistics.counters.skips[.late, default: 0] += started.late }
        for task in started.tasks {
            do throws(UnreadableInput) {
                try lane.start(task, at: nil)
            } catch {
                lane.statistics.count(.generate)
            }
        }
    }

    /// Fetches the page that a failed input came from once more, since the input may have become stale.
    /// Returns false if that was already tried, or if no page led to the input.
    private func refetchOrigin(of input: StepInput, on lane: isolated CrawlLane) -> Bool {
        guard let origin = input.origin else { return false }
        let page = origin.page.request.identity(namespace: context.modules[input.moduleIndex].namespace)
        let step = context.steps.number(module: input.moduleIndex, node: input.nodeIndex)
        let outcome = workflow.fallBack(step, page, from: origin.at)
        if outcome == .asksAgain {
            let request = origin.page.askedAgain(for: input.nodeIndex)
            route([builder.candidate(request, depth: origin.depth)], on: lane)
        }
        return outcome != .isOver
    }
}

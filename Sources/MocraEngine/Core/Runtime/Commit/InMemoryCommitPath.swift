import MocraFastPath

/// The commit path of a run without a store. Items go straight to the sinks, and links to the lane that
/// owns their host, whose frontier holds the whole queue and seen set.
final class InMemoryCommitPath: CommitPath {
    private let context: RunContext
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let inputs: LaneInputs
    private let errorLimits: ErrorLimits
    private let workflow: WorkflowKeeper
    private let builder: CandidateBuilder
    private let router: StepRouter

    init(_ workflow: WorkflowKeeper, _ parts: LaneParts, _ inputs: LaneInputs, _ errorLimits: ErrorLimits) {
        context = parts.context
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        self.inputs = inputs
        self.errorLimits = errorLimits
        self.workflow = workflow
        builder = CandidateBuilder(context, filtersOnlyLane: parts.index)
        router = StepRouter(context, encodesInputs: false)
    }

    // MARK: Pages

    func commit(_ page: Attempt) async -> Verdict? {
        let items = items(of: page)
        load.admission.process.beginSinkWait()
        defer { load.admission.process.endSinkWait(&queue.frontier.workingSet, at: .now()) }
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
        finish(page, items)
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
    private func finish(_ page: Attempt, _ items: ItemBatch) {
        if !items.isEmpty {
            statistics.counters.items += items.count
            context.telemetry.events.tell(.items(leases.eventPage(page.id), count: items.count))
        }
        statistics.count(page.output)
        statistics.count(page.ruleCounts)
        let entry = page.entry
        // Before the links are queued, so that this lane starts none of them.
        if page.output.stopsRun { control.stopRun() }
        if let redirect = page.next {
            route([builder.candidate(redirect, depth: entry.depth)])
        } else if let alias = context.urlRules.ownership.plainIdentity(of: entry.payload) {
            queue.frontier.markSeen(alias)
        }
        route(page.requeued.map { builder.candidate($0.page, depth: $0.depth) })
        if !page.output.isFinished, let source = items.source {
            let candidates = builder.candidates(
                of: page.output, from: entry, RequestLineages(parent: source.page), seen: &queue.frontier)
            statistics.count(candidates)
            queue.countVotes(of: page, for: candidates.outbound)
            route(candidates.found)
            page.onDiscovery?(
                candidates.found.filter { queue.frontier.admission.refusal(of: $0) == nil }.map(\.url))
            start(router.route(page, from: entry))
            guard let more = page.output.moreEntries else { return }
            for index in more.sliceIndices {
                let slice = builder.candidates(
                    more.requests(inSlice: index), from: RequestSource(entry), nil, seen: &queue.frontier)
                statistics.count(slice)
                route(slice.found)
            }
        }
    }

    // MARK: Requests

    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool
    ) -> Bool {
        let candidates = builder.candidates(
            requests, from: RequestSource(input), lineages, seen: &queue.frontier)
        statistics.count(candidates)
        route(candidates.found)
        return true
    }

    func receive(_ update: FrontierUpdate) {
        guard case .candidates(let candidates, let hold) = update else {
            preconditionFailure("an in-memory run received rows from a store")
        }
        for candidate in candidates {
            let notBefore = candidate.payload.request.notBefore?.futureLoopInstant
            let outOfScope = queue.frontier.skips[.scope]
            switch queue.frontier.discover(candidate, notBefore: notBefore) {
            case .queued where queue.frontier.skips[.scope] != outOfScope:
                statistics.outOfScope.remove(candidate.url.host)
            case .queued, .duplicate: break
            case .filtered(let reason): count(candidate, filtered: reason)
            }
        }
        let suspended = context.errorWatch.heldModules
        if candidates.contains(where: { suspended.contains($0.payload.moduleIndex) }) {
            errorLimits.setAsideSuspended()
        }
        queue.countOutstanding()
        hold.release()
    }

    /// Sends candidates to the lanes that own their hosts, as one message per lane.
    private func route(_ candidates: [FrontierCandidate<PendingRequest>]) {
        guard !candidates.isEmpty else { return }
        let laneCount = context.limits.laneCount
        guard laneCount > 1 else { return control.send(message(candidates), to: 0) }
        let batches = Dictionary(grouping: candidates) { RunContext.lane(of: $0.url, count: laneCount) }
        for (owner, batch) in batches { control.send(message(batch), to: owner) }
    }

    private func message(_ candidates: [QueueCandidate]) -> LaneMessage {
        .frontier(.candidates(candidates, RunHold(context.coordinator, count: candidates.count)))
    }

    private func count(_ candidate: FrontierCandidate<PendingRequest>, filtered reason: SkipReason) {
        if reason == .scope { statistics.outOfScope.count(candidate.url.host) }
        if reason == .urlTooLong {
            let limit = context.urlRules.links.maxURLLength
            statistics.warn(.urlTooLong(candidate.url, parent: candidate.payload.parent, limit: limit))
        }
        if candidate.payload.isStart { statistics.note(seed: candidate, filtered: reason) }
    }

    // MARK: Step inputs

    func fail(_ input: StepInput, _ kind: ErrorKind, _ message: String) {
        if !refetchOrigin(of: input) {
            statistics.count(kind)
            errorLimits.check(kind, module: input.moduleIndex)
        }
    }

    private func start(_ routed: RoutedInputs) {
        statistics.count(routed)
        for input in routed.inputs { inputs.start(input) }
        if !routed.held.isEmpty { workflow.hold(routed.held) }
        guard !routed.parts.isEmpty || !routed.followers.isEmpty else { return }
        let started = workflow.take(routed.parts, routed.followers)
        if started.late > 0 { statistics.counters.skips[.late, default: 0] += started.late }
        for task in started.tasks {
            do throws(UnreadableInput) {
                try inputs.start(task, at: nil)
            } catch {
                statistics.count(.generate)
            }
        }
    }

    /// Fetches the page that a failed input came from once more, since the input may have become stale.
    /// Returns false if that was already tried, or if no page led to the input.
    private func refetchOrigin(of input: StepInput) -> Bool {
        guard let origin = input.origin else { return false }
        let page = origin.page.request.identity(namespace: context.modules[input.moduleIndex].namespace)
        let step = context.steps.number(module: input.moduleIndex, node: input.nodeIndex)
        let outcome = workflow.fallBack(step, page, from: origin.at)
        if outcome == .asksAgain {
            let request = origin.page.askedAgain(for: input.nodeIndex)
            route([builder.candidate(request, depth: origin.depth)])
        }
        return outcome != .isOver
    }
}

import MocraFastPath

/// Ends the leases of a lane's pages.
///
/// Isolation: the lane that owns it.
final class LeaseSettler {
    private let context: RunContext
    private let store: LaneStore?
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let errorLimits: ErrorLimits
    /// Leased pages that have failed, and whose step must still hear of that.
    var unreported: [(id: RequestID, failure: FetchFailure)] = []

    init(_ parts: LaneParts, _ errorLimits: ErrorLimits) {
        context = parts.context
        store = parts.store
        pipeline = parts.pipeline
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        control = parts.control
        self.errorLimits = errorLimits
    }

    /// Runs the verdict phase.
    @inline(never)
    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        // A stage may have ended the page before its fetch.
        if attempt.record.at.milliseconds == 0 { attempt.record.at = .now() }
        var verdict = verdict
        for stage in pipeline.verdict { verdict = stage.review(verdict, attempt) }
        return verdict
    }

    /// Ends an attempt that has nothing to wait for.
    func end(_ attempt: Attempt, _ verdict: Verdict) {
        let verdict = review(verdict, attempt)
        if case .commit = verdict { preconditionFailure("only a worker can commit a page") }
        settle(attempt, verdict)
    }

    /// The one function that ends a page's lease. For `commit`, the commit path has already stored the page.
    @inline(never)
    func settle(_ attempt: Attempt, _ verdict: Verdict) {
        let id = attempt.id
        var verdict = verdict
        attempt.isSettled = true
        if queue.frontier.entry(id).startedAt != nil { queue.frontier.fetchEnded(id, sentAt: nil) }
        if let failure = failureForStep(attempt, verdict) {
            guard control.isStopping else {
                statistics.count(attempt.gaps)
                return unreported.append((id, failure))
            }
            verdict = .putBack()
        }
        switch verdict {
        case .commit:
            queue.frontier.finish(id)
            released(attempt)
        case .retry(let waitMs, let given, let blocksHost):
            let now = LoopInstant.now()
            if blocksHost { queue.hold(attempt.url, forMs: waitMs, from: now, for: .backoff) }
            let (afterMs, cause): (Int, RetryCause) =
                given == .target
                ? queue.frontier.planRetry(of: id, afterMs: waitMs, at: now) : (waitMs, given)
            recordRetry(attempt, afterMs: afterMs, cause)
            queue.frontier.retry(id, notBefore: now.advanced(byMs: afterMs), after: cause)
            guard context.errorWatch.isHeld(attempt.module) else { return }
            queue.frontier.leave(id)
            queue.setAside(attempt.entry.payload)
        case .putBack(let instant): queue.frontier.putBack(id, until: instant)
        case .filter(let reason) where leases.isRefetchForInputs(id):
            settle(attempt, .deadLetter(.generate, reason.explanation))
        case .filter(let reason):
            statistics.count(attempt.gaps)
            statistics.count(attempt.ruleCounts)
            // A task that is withdrawn has its own result, or goes to another node.
            if attempt.page.isStart, attempt.entry.startedAt == nil || reason != .budget,
                attempt.participant == nil || reason != .withdrawn
            {
                statistics.note(seed: attempt.url, skipped: reason)
            }
            let isUnread = reason == .robots && leases.lacksRobots(id)
            store?.pages.filter(attempt, reason, lacksRobots: isUnread, &queue.frontier, statistics)
            queue.frontier.refuse(id, reason)
            released(attempt)
        case .deadLetter(let kind, let message):
            recordFailure(attempt, kind, message)
            queue.frontier.bury(id)
            released(attempt)
        case .failRun(let error):
            settle(attempt, .putBack())
            context.coordinator.end(.failed(error))
            control.stopRun()
        }
    }

    /// A finished, skipped or failed page has left the frontier.
    private func released(_ attempt: Attempt) {
        store?.queue.pager.settled(attempt.page, &queue.frontier)
        queue.countOutstanding()
        attempt.hold?.release()
    }

    /// Reports a page's final failure, and counts it towards the error limits.
    func countFailure(_ attempt: Attempt, _ kind: ErrorKind, _ message: String, isNoted: Bool) {
        context.telemetry.events.tell(.failure(leases.eventPage(attempt.id), kind, message: message))
        statistics.count(kind)
        errorLimits.check(kind, module: attempt.module, host: attempt.url.host)
        if isNoted { statistics.alert(attempt.url, kind, message) }
    }

    /// Dead-letters pages that were done before their host turned out to be blocked.
    func deadLetter(_ pages: [ForbiddenPage]) {
        guard !pages.isEmpty else { return }
        for page in pages {
            let module = context.modules[page.candidate.payload.moduleIndex].name
            statistics.meter.count(.deadLetter(module: module, .http4xx))
        }
        store?.pages.deadLetter(pages)
    }

    /// The verdict as a failure, for a step that would otherwise lose a row or an item with the page.
    private func failureForStep(_ attempt: Attempt, _ verdict: Verdict) -> FetchFailure? {
        guard attempt.rules?.reach.carriesWork == true, !attempt.hasStepSeenFailure else {
            return nil
        }
        switch verdict {
        case .filter(.robots) where leases.lacksRobots(attempt.id):
            let last = queue.frontier.hosts[attempt.entry.host].trouble?.last
            let cause = last.map { ": " + $0.message } ?? ""
            return FetchFailure(
                kind: last?.kind ?? .http5xx, message: "robots.txt could not be read" + cause,
                isRetryable: true)
        case .filter(let reason):
            // An operator can lift the block or raise the budget, and then retry the input.
            let isLiftable = attempt.rules?.reach.retriesRefusals == true && HoldReason(reason) != nil
            return FetchFailure(
                kind: ErrorKind(rawValue: reason.rawValue) ?? .scope, message: reason.explanation,
                isRetryable: isLiftable)
        case .deadLetter(let kind, let message) where !leases.keepsDeadLetter(attempt.id):
            return FetchFailure(kind: kind, message: message, isRetryable: false)
        default: return nil
        }
    }

    private func recordRetry(_ attempt: Attempt, afterMs: Int, _ cause: RetryCause) {
        let (module, error) = (context.modules[attempt.module].name, attempt.record.error)
        if cause != .machine { statistics.counters.retries += 1 }
        if let error { statistics.trouble = "\(attempt.url.host): \(error.rawValue)" }
        store?.pages.retry(attempt, afterMs: afterMs, cause: cause, &queue.frontier, statistics)
        statistics.meter.count(.retry(module: module, cause == .module ? .parse : .fetch, error))
    }

    private func recordFailure(_ attempt: Attempt, _ kind: ErrorKind, _ message: String) {
        let (page, isInStep) = (leases.eventPage(attempt.id), kind == .parse || kind == .hang)
        attempt.record.error = kind
        attempt.record.message =
            isInStep ? "module \"\(page.module)\", step \"\(page.node)\": \(message)" : message
        statistics.count(attempt.gaps)
        statistics.count(attempt.ruleCounts)
        countFailure(attempt, kind, attempt.record.message, isNoted: isInStep || attempt.page.isStart)
        guard let store else { return }
        store.pages.fail(attempt, kind, &queue.frontier, statistics)
        statistics.meter.count(.deadLetter(module: page.module, kind))
    }
}

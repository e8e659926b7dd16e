import MocraFastPath

/// The beginning and the end of an attempt.
extension CrawlLane {
    @inline(never)
    func attempt(_ id: RequestID) -> Attempt {
        Attempt(id, frontier.entry(id), stepRules(id), StageServices(self))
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
        if frontier.entry(id).startedAt != nil { frontier.fetchEnded(id, sentAt: nil) }
        if let failure = failureForStep(attempt, verdict) {
            guard isStopping else {
                statistics.count(attempt.gaps)
                return unreported.append((id, failure))
            }
            verdict = .putBack()
        }
        switch verdict {
        case .commit:
            frontier.finish(id)
            released(attempt)
        case .retry(let waitMs, let cause, let blocksHost):
            let now = LoopInstant.now()
            if blocksHost { hold(attempt.url, forMs: waitMs, from: now, for: .backoff) }
            let afterMs = cause == .target ? frontier.retryMs(waitMs, of: id, at: now) : waitMs
            recordRetry(attempt, afterMs: afterMs, cause)
            frontier.retry(id, notBefore: now.advanced(byMs: afterMs), after: cause)
            guard context.errorWatch.isHeld(attempt.module) else { return }
            frontier.leave(id)
            setAside(attempt.entry.payload)
        case .putBack(let instant): frontier.putBack(id, until: instant)
        case .filter(let reason) where isRefetchForInputs(id):
            settle(attempt, .deadLetter(.generate, reason.explanation))
        case .filter(let reason):
            statistics.count(attempt.gaps)
            // A task that is withdrawn has its own result, or goes to another node.
            if attempt.page.isStart, attempt.entry.startedAt == nil || reason != .budget,
                attempt.participant == nil || reason != .withdrawn
            {
                statistics.note(seed: attempt.url, skipped: reason)
            }
            let isUnread = reason == .robots && lacksRobots(id)
            store?.pages.filter(attempt, reason, lacksRobots: isUnread, &frontier, &statistics)
            frontier.refuse(id, reason)
            released(attempt)
        case .deadLetter(let kind, let message):
            recordFailure(attempt, kind, message)
            frontier.bury(id)
            released(attempt)
        case .failRun(let error):
            settle(attempt, .putBack())
            context.coordinator.end(.failed(error))
            stopRun()
        }
    }

    /// A finished, skipped or failed page has left the frontier.
    private func released(_ attempt: Attempt) {
        store?.queue.pager.settled(attempt.page, &frontier)
        reportQueue()
        attempt.hold?.release()
    }

    /// Reports a page's final failure, and counts it towards the error limits.
    func countFailure(_ attempt: Attempt, _ kind: ErrorKind, _ message: String, isNoted: Bool) {
        context.telemetry.events.tell(.failure(eventPage(attempt.id), kind, message: message))
        statistics.count(kind)
        supervisor.checkErrorLimits(kind, module: attempt.module, host: attempt.url.host, on: self)
        if isNoted { alert(attempt.url, kind, message) }
    }

    /// The verdict as a failure, for a step that would otherwise lose a row or an item with the page.
    private func failureForStep(_ attempt: Attempt, _ verdict: Verdict) -> FetchFailure? {
        guard attempt.rules?.reach.carriesWork == true, !attempt.hasStepSeenFailure else {
            return nil
        }
        switch verdict {
        case .filter(.robots) where lacksRobots(attempt.id):
            let last = frontier.hosts[attempt.entry.host].trouble?.last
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
        case .deadLetter(let kind, let message) where !keepsDeadLetter(attempt.id):
            return FetchFailure(kind: kind, message: message, isRetryable: false)
        default: return nil
        }
    }

    private func recordRetry(_ attempt: Attempt, afterMs: Int, _ cause: RetryCause) {
        let (module, error) = (context.modules[attempt.module].name, attempt.record.error)
        if cause != .machine { statistics.counters.retries += 1 }
        if let error { statistics.trouble = "\(attempt.url.host): \(error.rawValue)" }
        store?.pages.retry(attempt, afterMs: afterMs, cause: cause, &frontier, &statistics)
        statistics.meter.count(.retry(module: module, cause == .module ? .parse : .fetch, error))
    }

    private func recordFailure(_ attempt: Attempt, _ kind: ErrorKind, _ message: String) {
        let (page, isInStep) = (eventPage(attempt.id), kind == .parse || kind == .hang)
        attempt.record.error = kind
        attempt.record.message =
            isInStep ? "module \"\(page.module)\", step \"\(page.node)\": \(message)" : message
        statistics.count(attempt.gaps)
        countFailure(attempt, kind, attempt.record.message, isNoted: isInStep || attempt.page.isStart)
        guard let store else { return }
        store.pages.fail(attempt, kind, &frontier, &statistics)
        statistics.meter.count(.deadLetter(module: page.module, kind))
    }
}

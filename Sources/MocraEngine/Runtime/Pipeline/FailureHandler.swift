import MocraFastPath

/// Finds the verdict for a page whose fetch or step has failed.
struct FailureHandler: Sendable {
    let context: RunContext

    private var steps: StepRunner { StepRunner(context: context) }

    // MARK: Fetches

    /// Applies the failure stages and the retry policy to a failed fetch.
    @inline(never)
    func fetchFailed(
        _ attempt: Attempt, _ failure: FetchFailure, _ provisional: ProvisionalFailure?,
        on lane: isolated CrawlLane
    ) async -> Verdict {
        // The run is being aborted, and the page stays queued as if it had not begun.
        if failure.kind == .cancelled { return .putBack() }
        if failure.concernsSite, let verdict = await lane.pipeline.failed(failure, attempt) { return verdict }
        let (progress, random) = (lane.attempts(attempt.id), lane.random.next())
        let decision = lane.classifier.failed(failure, progress, random: random, at: .now())
        if case .fail = decision.step, let provisional,
            let afterMs = lane.reachability.confirmer.lastChanceMs(
                after: provisional, attempt.sent?.url ?? attempt.url, retries: progress.retries,
                freeAttemptsUsed: progress.localRetries, &lane.statistics)
        {
            return .retry(afterMs: afterMs, cause: .machine)
        }
        if decision.isAlert { lane.alert(attempt.url, failure.kind, failure.message) }
        switch decision.step {
        case .retry(let afterMs, let blocksHost):
            return .retry(afterMs: afterMs, cause: .target, blocksHost: blocksHost)
        case .retryLocally(let afterMs): return .retry(afterMs: afterMs, cause: .machine)
        case .fail(_, let isDeadLetter):
            return await end(attempt, failure, isDeadLetter: isDeadLetter, on: lane)
        case .skip, .parse, .status, .redirect: return await passToStep(attempt, failure, on: lane)
        }
    }

    /// Ends a page without a fetch, because its host or its robots.txt failed.
    @inline(never)
    func hostFailed(_ attempt: Attempt, _ failure: FetchFailure, wasTried: Bool, on lane: isolated CrawlLane)
        async -> Verdict
    {
        attempt.record = FetchRecord(failure, fetchMs: 0, at: .now())
        if failure.concernsSite, !attempt.page.request.has(.unfetched),
            let verdict = await lane.pipeline.failed(failure, attempt)
        {
            return verdict
        }
        return await giveUp(attempt, failure, wasTried: wasTried, on: lane)
    }

    /// Reports a host whose failure budget is used up, and ends the robots.txt fetches that waited for it.
    func abandoned(_ host: AbandonedHost, at now: LoopInstant, on lane: isolated CrawlLane) {
        for ticket in host.tickets { lane.robots.giveUp(ticket, reason: host.failure.message, on: lane) }
        let retryAt = host.retryAt.map {
            WallClockInstant(
                milliseconds: WallClockInstant.now().milliseconds + Int64(now.milliseconds(to: $0)))
        }
        // A robots.txt has its own warning.
        guard host.tickets.isEmpty || retryAt != nil else { return }
        lane.statistics.warn(.hostAbandoned(host.name, retryAt: retryAt))
    }

    /// Ends a page that gets no further attempt. If nothing was tried for it, it becomes a dead letter, so
    /// that it can be requeued.
    @inline(never)
    func giveUp(_ attempt: Attempt, _ failure: FetchFailure, wasTried: Bool, on lane: isolated CrawlLane)
        async -> Verdict
    {
        attempt.record = FetchRecord(failure, fetchMs: 0, at: .now())
        let isLost = failure.kind != .blocked && !wasTried
        let isDeadLetter = isLost || lane.classifier.isDeadLetter(failure, lane.attempts(attempt.id))
        return await end(attempt, failure, isDeadLetter: isDeadLetter, on: lane)
    }

    /// Runs the `giveUp` phase, and then ends the page as failed unless a stage has another way.
    private func end(
        _ attempt: Attempt, _ failure: FetchFailure, isDeadLetter: Bool, on lane: isolated CrawlLane
    ) async -> Verdict {
        for stage in lane.pipeline.giveUp {
            switch stage.giveUp(attempt, after: failure) {
            case nil: break
            case .replace(let next):
                attempt.next = next
                return .commit
            case .refuse(let refusal):
                attempt.record = FetchRecord(refusal, fetchMs: 0, at: .now())
                return await steps.handle(refusal, attempt, on: lane)
            }
        }
        // A step that has chosen the proxy may choose another.
        if failure.kind == .proxy, let sent = attempt.sent, sent.proxy != .asConfigured,
            context.modules[attempt.module].external?.handlesFailure(of: attempt.page.request) == true
        {
            return await passToStep(attempt, failure, on: lane)
        }
        if isDeadLetter || lane.isRefetchForInputs(attempt.id), lane.keepsDeadLetter(attempt.id) {
            return .deadLetter(failure.kind, failure.message)
        }
        return await passToStep(attempt, failure, on: lane)
    }

    /// Ends a page that has no response, with whatever its step makes of the failure.
    private func passToStep(_ attempt: Attempt, _ failure: FetchFailure, on lane: isolated CrawlLane) async
        -> Verdict
    {
        if failure.kind == .blocked, attempt.rules?.reach.carriesWork != true { return .filter(.blocked) }
        lane.countFailure(attempt, failure.kind, failure.message, isNoted: attempt.page.isStart)
        return await steps.handle(failure, attempt, on: lane)
    }

    // MARK: Modules

    /// A step threw. The page is fetched once more, and then dead-lettered.
    @inline(never)
    func moduleFailed(_ attempt: Attempt, _ error: any Error, on lane: isolated CrawlLane) async -> Verdict {
        lane.statistics.countModuleError(
            .parse, context.modules[attempt.module], node: attempt.page.nodeIndex)
        let failure = FetchFailure(kind: .parse, message: "\(error)", isRetryable: false)
        if error is CallbackFailure {
            attempt.page.request.maxRetries = 0
            if context.modules[attempt.module].external?.toleratesExceptions == true {
                context.errorWatch.succeeded(module: attempt.module)
            }
        }
        let decision = applyRetryPolicy(attempt, failure, on: lane)
        if decision.alert, decision.step != .end(.deadLetter) {
            lane.alert(attempt.url, .parse, failure.message)
        }
        switch decision.step {
        case .retry(let afterMs, _): return .retry(afterMs: afterMs, cause: .module)
        case .end(.item) where !lane.isRefetchForInputs(attempt.id):
            return await passToStep(attempt, failure, on: lane)
        case .end, .wait: return .deadLetter(.parse, failure.message)
        }
    }

    /// A step has missed its deadline.
    func moduleHung(_ attempt: Attempt, _ message: String, on lane: isolated CrawlLane) -> Verdict {
        if lane.isClosing { return .putBack() }
        if attempt.hasStepSeenFailure { return .deadLetter(.hang, message) }
        let decision = applyRetryPolicy(
            attempt, FetchFailure(kind: .hang, message: message, isRetryable: false), on: lane)
        guard case .retry(let afterMs, _) = decision.step else { return .deadLetter(.hang, message) }
        if decision.alert { lane.alert(attempt.url, .hang, message) }
        return .retry(afterMs: afterMs, cause: .module)
    }

    private func applyRetryPolicy(_ attempt: Attempt, _ failure: FetchFailure, on lane: isolated CrawlLane)
        -> ErrorPolicy.Decision
    {
        attempt.record = FetchRecord(failure, of: attempt.record)
        var facts = FailureFacts(failure.kind)
        facts.phase = .parse
        facts.host = String(attempt.url.host)
        facts.retriesSoFar = attempt.entry.moduleRetries
        facts.requestLimit = attempt.page.request.maxRetries
        let random = lane.random.next()
        return lane.classifier.errors.failed(facts, random: random, at: .now())
    }
}

extension FetchFailure {
    /// Stands in for the failure of a request that goes straight to the `giveUp` phase.
    static let notSent = FetchFailure(kind: .config, message: "the request was not sent", isRetryable: false)

    /// False if this machine was at fault, or its address policy refused the request.
    fileprivate var concernsSite: Bool { kind != .blocked && !(kind == .internal && isRetryable) }
}

import MocraFastPath

/// Finds the verdict for a page whose fetch or step has failed.
///
/// Isolation: the lane that owns it.
final class FailureHandler {
    private let context: RunContext
    private let pipeline: Pipeline
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let retries: LaneRetries
    private let reachability: Reachability
    private let steps: StepRunner
    private let settler: LeaseSettler

    init(_ parts: LaneParts, _ reachability: Reachability, _ steps: StepRunner, _ settler: LeaseSettler) {
        context = parts.context
        pipeline = parts.pipeline
        leases = parts.leases
        statistics = parts.statistics
        control = parts.control
        retries = parts.retries
        self.reachability = reachability
        self.steps = steps
        self.settler = settler
    }

    // MARK: Fetches

    /// Applies the failure stages and the retry policy to a failed fetch.
    @inline(never)
    func fetchFailed(
        _ attempt: Attempt, _ failure: FetchFailure, _ provisional: ProvisionalFailure?
    ) async -> Verdict {
        // The run is being aborted, and the page stays queued as if it had not begun.
        if failure.kind == .cancelled { return .putBack() }
        if failure.concernsSite, let verdict = await pipeline.failed(failure, attempt) { return verdict }
        let (progress, random) = (leases.attempts(attempt.id), retries.random.next())
        let decision = retries.classifier.failed(failure, progress, random: random, at: .now())
        if case .fail = decision.step, let provisional,
            let afterMs = reachability.confirmer.lastChanceMs(
                after: provisional, attempt.sent?.url ?? attempt.url, retries: progress.retries,
                freeAttemptsUsed: progress.localRetries, statistics)
        {
            return .retry(afterMs: afterMs, cause: .machine)
        }
        if decision.isAlert { statistics.alert(attempt.url, failure.kind, failure.message) }
        switch decision.step {
        case .retry(let afterMs, let blocksHost):
            return .retry(afterMs: afterMs, cause: .target, blocksHost: blocksHost)
        case .retryLocally(let afterMs): return .retry(afterMs: afterMs, cause: .machine)
        case .fail(_, let isDeadLetter):
            return await end(attempt, failure, isDeadLetter: isDeadLetter)
        case .skip, .parse, .status, .redirect: return await passToStep(attempt, failure)
        }
    }

    /// Ends a page without a fetch, because its host or its robots.txt failed.
    @inline(never)
    func hostFailed(_ attempt: Attempt, _ failure: FetchFailure, wasTried: Bool) async -> Verdict {
        attempt.record = FetchRecord(failure, fetchMs: 0, at: .now())
        if failure.concernsSite, !attempt.page.request.has(.unfetched),
            let verdict = await pipeline.failed(failure, attempt)
        {
            return verdict
        }
        return await giveUp(attempt, failure, wasTried: wasTried)
    }

    /// Ends a page that gets no further attempt. If nothing was tried for it, it becomes a dead letter, so
    /// that it can be requeued.
    @inline(never)
    func giveUp(_ attempt: Attempt, _ failure: FetchFailure, wasTried: Bool) async -> Verdict {
        attempt.record = FetchRecord(failure, fetchMs: 0, at: .now())
        let isLost = failure.kind != .blocked && !wasTried
        let isDeadLetter = isLost || retries.classifier.isDeadLetter(failure, leases.attempts(attempt.id))
        return await end(attempt, failure, isDeadLetter: isDeadLetter)
    }

    /// Runs the `giveUp` phase, and then ends the page as failed unless a stage has another way.
    private func end(_ attempt: Attempt, _ failure: FetchFailure, isDeadLetter: Bool) async -> Verdict {
        var (failure, isDeadLetter) = (failure, isDeadLetter)
        for stage in pipeline.giveUp {
            switch stage.giveUp(attempt, after: failure) {
            case nil: break
            case .replace(let next):
                attempt.next = next
                attempt.record.message += LogRow.fallbackMark + next.request.url.href
                return .commit
            case .restate(let cause):
                failure = cause
                attempt.record = FetchRecord(cause, fetchMs: 0, at: .now())
                if retries.classifier.isDeadLetter(cause, leases.attempts(attempt.id)) { isDeadLetter = true }
            case .refuse(let refusal):
                attempt.record = FetchRecord(refusal, fetchMs: 0, at: .now())
                return await steps.handle(refusal, attempt)
            }
        }
        // A step that has chosen the proxy may choose another.
        if failure.kind == .proxy, let sent = attempt.sent, sent.proxy != .asConfigured,
            context.modules[attempt.module].external?.handlesFailure(of: attempt.page.request) == true
        {
            return await passToStep(attempt, failure)
        }
        if isDeadLetter || leases.isRefetchForInputs(attempt.id), leases.keepsDeadLetter(attempt.id) {
            return .deadLetter(failure.kind, failure.message)
        }
        return await passToStep(attempt, failure)
    }

    /// Ends a page that has no response, with whatever its step makes of the failure.
    private func passToStep(_ attempt: Attempt, _ failure: FetchFailure) async -> Verdict {
        if failure.kind == .blocked, attempt.rules?.reach.carriesWork != true { return .filter(.blocked) }
        settler.countFailure(attempt, failure.kind, failure.message, isNoted: attempt.page.isStart)
        return await steps.handle(failure, attempt)
    }

    // MARK: Modules

    /// A step threw. The page is fetched once more, and then dead-lettered.
    @inline(never)
    func moduleFailed(_ attempt: Attempt, _ error: any Error) async -> Verdict {
        statistics.countModuleError(
            .parse, context.modules[attempt.module], node: attempt.page.nodeIndex)
        let failure = FetchFailure(kind: .parse, message: "\(error)", isRetryable: false)
        if error is CallbackFailure {
            attempt.page.request.maxRetries = 0
            if context.modules[attempt.module].external?.toleratesExceptions == true {
                context.errorWatch.succeeded(module: attempt.module)
            }
        }
        let decision = applyRetryPolicy(attempt, failure)
        if decision.alert, decision.step != .end(.deadLetter) {
            statistics.alert(attempt.url, .parse, failure.message)
        }
        switch decision.step {
        case .retry(let afterMs, _): return .retry(afterMs: afterMs, cause: .module)
        case .end(.item) where !leases.isRefetchForInputs(attempt.id):
            return await passToStep(attempt, failure)
        case .end, .wait: return .deadLetter(.parse, failure.message)
        }
    }

    /// A step has missed its deadline.
    func moduleHung(_ attempt: Attempt, _ message: String) -> Verdict {
        if control.isClosing { return .putBack() }
        if attempt.hasStepSeenFailure { return .deadLetter(.hang, message) }
        let decision = applyRetryPolicy(
            attempt, FetchFailure(kind: .hang, message: message, isRetryable: false))
        guard case .retry(let afterMs, _) = decision.step else { return .deadLetter(.hang, message) }
        if decision.alert { statistics.alert(attempt.url, .hang, message) }
        return .retry(afterMs: afterMs, cause: .module)
    }

    private func applyRetryPolicy(_ attempt: Attempt, _ failure: FetchFailure) -> ErrorPolicy.Decision {
        attempt.record = FetchRecord(failure, of: attempt.record)
        var facts = FailureFacts(failure.kind)
        facts.phase = .parse
        facts.host = String(attempt.url.host)
        facts.retriesSoFar = attempt.entry.moduleRetries
        facts.requestLimit = attempt.page.request.maxRetries
        let random = retries.random.next()
        return retries.classifier.errors.failed(facts, random: random, at: .now())
    }
}

extension FetchFailure {
    /// Stands in for the failure of a request that goes straight to the `giveUp` phase.
    static let notSent = FetchFailure(kind: .config, message: "the request was not sent", isRetryable: false)

    /// False if this machine was at fault, or its address policy refused the request.
    fileprivate var concernsSite: Bool { kind != .blocked && !(kind == .internal && isRetryable) }
}

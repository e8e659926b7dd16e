import MocraFastPath

/// Applies the retry policy to a response.
///
/// Isolation: the lane that owns it.
final class ResponsePolicy {
    private let context: RunContext
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let retries: LaneRetries
    private let settler: LeaseSettler

    init(_ parts: LaneParts, _ settler: LeaseSettler) {
        context = parts.context
        pipeline = parts.pipeline
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        retries = parts.retries
        self.settler = settler
    }

    /// Accounts for a response whose page a stage has ended before the policy saw it.
    @inline(never)
    func intercepted(_ response: borrowing Response, _ verdict: Verdict, _ attempt: Attempt) {
        guard !attempt.isSettled else { return }
        if case .commit = verdict { statistics.countResponse(attempt.record) }
        let writes = pipeline.received(
            response.download, for: attempt.services.request(for: attempt.page), attempt)
        attempt.writes += writes
    }

    /// Sets the attempt's decision: that of the retry policy, unless its inputs or its host call for another.
    @inline(never)
    func decide(_ response: borrowing Response, _ attempt: Attempt) {
        let id = attempt.id
        let now = LoopInstant.now()
        let status = response.status
        let retryAfterMs = response.retryAfterMs
        let (progress, random) = (leases.attempts(id), retries.random.next())
        let verdict = retries.classifier.answered(
            status, redirectTarget: response.writtenRedirectTarget, retryAfterMs: retryAfterMs, progress,
            random: random, at: now)
        let answer = SiteResponse(status: status, retryAfterMs: retryAfterMs, startedAt: attempt.startedAt)
        let wasProven = queue.frontier.hosts[attempt.entry.host].isProven
        var step = queue.frontier.amend(verdict.step, of: id, after: answer, at: now)
        if !wasProven, queue.frontier.hosts[attempt.entry.host].isProven,
            context.politeness.failureBudget?.abandonsHosts == true
        {
            let row = StoredSite.row(served: attempt.url.host)
            attempt.changes.append { batch, _ in batch.put(.meta, row.key, row.value) }
        }
        switch step {
        // Only a 429 says that the request has had no effect.
        case .retryLocally where status != 429 && !attempt.page.request.isSafe: step = verdict.step
        case .retryLocally:
            attempt.decision = step
            return
        case .status where leases.isRefetchForInputs(id) && attempt.record.error != nil:
            step = .status(isDeadLetter: true)
        case .fail(let failure, _) where leases.isRefetchForInputs(id):
            step = .fail(failure, isDeadLetter: true)
        default: break
        }
        let isExpected =
            status == 403
            && context.modules[attempt.module].external?.takes(status: status, of: attempt.page.request)
                == true
        if !isExpected,
            let block = queue.blockedHosts.check(id, status: status, step, &queue.frontier, at: now)
        {
            // The host returns 403 for everything.
            attempt.gaps.add(
                .hostBlocked(attempt.url, count: block.pageCount, isPersistent: leases.keepsDeadLetter(id)))
            queue.hold(attempt.url, forMs: block.pauseMs, from: now, for: .backoff)
            settler.deadLetter(block.committedPages)
            step = .status(isDeadLetter: true)
        }
        attempt.decision = step
        guard verdict.isAlert else { return }
        if case .fail(let failure, _) = step {
            statistics.alert(attempt.url, failure.kind, failure.message)
        } else {
            statistics.alert(attempt.url, attempt.record.error, Self.message(status))
        }
    }

    /// Acts on the decision. Returns nil if the page's step gets the response.
    @inline(never)
    func apply(to response: inout Response, _ attempt: Attempt) -> Verdict? {
        // The response of a page that is refetched after a module error was counted the first time.
        let (isFirst, status) = (attempt.entry.moduleRetries == 0, response.status)
        var verdict: Verdict?
        switch attempt.decision {
        case .retry(let afterMs, let blocksHost):
            return .retry(afterMs: afterMs, cause: .target, blocksHost: blocksHost)
        case .retryLocally(let afterMs): return .retry(afterMs: afterMs, cause: .machine)
        case .skip(let reason): return .filter(reason)
        case .parse:
            statistics.trouble = nil
            if isFirst { statistics.countResponse(attempt.record) }
        case .redirect(let target):
            attempt.next = RedirectRules(context: context).follow(
                attempt.page, status: response.forwardTarget == nil ? status : 301, to: target, &attempt.gaps)
        case .status(let isDeadLetter):
            if isDeadLetter, leases.keepsDeadLetter(attempt.id), let kind = attempt.record.error {
                verdict = .deadLetter(kind, Self.message(status))
                break
            }
            statistics.countResponse(attempt.record)
            if attempt.page.isStart, status >= 400 {
                statistics.alert(attempt.url, nil, Self.message(status))
            }
        case .fail(let failure, let isDeadLetter):
            if failure.kind == .redirectLoop {
                attempt.gaps.add(.tooManyRedirects(attempt.url, limit: retries.classifier.maxRedirects))
            }
            if isDeadLetter, leases.keepsDeadLetter(attempt.id) {
                verdict = .deadLetter(failure.kind, failure.message)
                break
            }
            statistics.countResponse(attempt.record)
            statistics.count(failure.kind)
            if attempt.page.isStart { statistics.alert(attempt.url, failure.kind, failure.message) }
            (response.failure, attempt.record) = (failure, FetchRecord(failure, of: attempt.record))
        }
        if isFirst { statistics.meter.answered(response, module: attempt.module) }
        return verdict
    }

    private static func message(_ status: Int) -> String { "the server returned status \(status)" }
}

extension Response {
    package var retryAfterMs: Int? {
        isSuccess ? nil : RetryAfter.waitMs(status: status, header("retry-after"))
    }
}

extension RetryAfter {
    /// The wait that a response asks for. The header counts only with status 429 or 503.
    package static func waitMs(status: Int, _ field: String?) -> Int? {
        guard status == 429 || status == 503, let field else { return nil }
        return waitMs(field, now: .now())
    }
}

import MocraFastPath

/// A response, as far as it concerns the pace at its site.
struct SiteResponse: Sendable {
    let status: Int
    let retryAfterMs: Int?
    let startedAt: LoopInstant

    /// Whether the host works, whatever it has said about this URL.
    var isAnswer: Bool { status < 500 && status != 429 }
    /// Whether a rate limit may be the cause. Firewalls also use 403, 503 and statuses of their own.
    var mayBeLimit: Bool {
        status == 403 || status == 503 || status == 418 || status == 420
            || 429..<500 ~= status && status != 431 && status != 451
    }
}

/// Decides what a host's responses mean for its own pace, for that of its groups, and for how long the crawl
/// waits for it. `HostPoliteness` then gives the time of its next request.
struct SiteMachine: Sendable {
    /// Nil if hosts back off only on their own.
    var rateGroups: RateGroups?
    /// Nil if every host gets the retry policy's full patience.
    var failureBudget: FailureBudget?
    var redirects: RedirectBacklog?
    /// The longest pause of `BackoffMachine`; nil if the retry policy's backoff pauses hosts instead.
    private let pauseMsMax: Int?

    /// The longest wait of a URL after a scattered 429. It is short, as many limits count a single second.
    private static let rateLimitRetryMs: Int = 3_000
    /// The default policy's retries, before the last one.
    private static let earlyRetries: Int = 2

    init(_ limits: FrontierLimits) {
        pauseMsMax = limits.adaptsDelay && !limits.hasOwnBackoff ? limits.crawlDelayMaxMs : nil
    }

    /// Whether the user has set how long the crawl waits for failing hosts.
    var hasPatience: Bool { failureBudget?.patienceMs != nil }

    /// Amends the retry policy's step with what the host and its groups know. Call it after `fetchEnded`.
    mutating func amend<Payload>(
        _ step: ResponseClassifier.Step, of entry: RequestEntry<Payload>, _ host: inout HostMachine,
        after response: SiteResponse, at now: LoopInstant
    ) -> ResponseClassifier.Step {
        if 200..<400 ~= response.status, !host.isProven { host.served += 1 }
        // `fetchEnded` has counted a 429 or a 503.
        if response.status != 429, response.status != 503 {
            responded(response, entry.host, &host, isNewPage: entry.starts == 1, at: now)
        }
        let isShared = isGroupRefusal(response, from: &host, entry.tries, at: now)
        if isShared { host.politeness.endRateSearch() }
        switch step {
        // Where the retry policy does not retry a 429 at all, that stands.
        case .retry where isShared, .status where isShared && (entry.retries > 0 || response.status != 429):
            return .retryLocally(afterMs: response.retryAfterMs ?? 0)
        case .retry(let afterMs, blocksHost: true) where response.retryAfterMs == nil:
            guard let pauseMsMax else { return step }
            guard host.politeness.backoff.mostlyServes else {
                return .retry(afterMs: afterMs, blocksHost: afterMs > pauseMsMax)
            }
            let waitMs = response.status == 429 ? min(afterMs, Self.rateLimitRetryMs) : afterMs
            return .retry(afterMs: waitMs, blocksHost: false)
        default: return step
        }
    }

    /// Begins, continues or ends a host's trouble with the status of a page or a robots.txt.
    mutating func responded(
        _ response: SiteResponse, _ index: Int, _ host: inout HostMachine, isNewPage: Bool,
        at now: LoopInstant
    ) {
        host.hasResponded = true
        if response.isAnswer {
            // A slow success can arrive after the Retry-After of a later request.
            guard host.politeness.blockReason != .retryAfter || !host.politeness.isBlocked(at: now) else {
                return
            }
            host.trouble = nil
            host.hasSentRetryAfter = false
            failureBudget?.busy(until: host.politeness.delayEnd(after: now))
        } else {
            failed(
                index, &host, FetchFailure(status: response.status), response.startedAt, isNewPage: isNewPage)
        }
    }

    mutating func failed(
        _ index: Int, _ host: inout HostMachine, _ failure: FetchFailure, _ startedAt: LoopInstant,
        isNewPage: Bool
    ) {
        host.noteFailure(failure, startedAt: startedAt, isNewPage: isNewPage)
        failureBudget?.failed(index)
    }

    /// As `HostPoliteness.heard`, within the host's failure budget. Call it after `failed`.
    func heard(_ report: HostReport, _ host: inout HostMachine, startedAt: LoopInstant, isFirst: Bool) -> Int?
    {
        guard report.failure != nil, let failureBudget else {
            return host.politeness.heard(report, startedAt: startedAt, isFirst: isFirst)
        }
        let pauseMsMax = failureBudget.pauseMsMax(of: host, at: report.at)
        let mayAbandon = !failureBudget.keeps(host, at: report.at)
        return host.politeness.heard(
            report, startedAt: startedAt, isFirst: isFirst, pauseMsMax: pauseMsMax, mayAbandon: mayAbandon)
    }

    /// The wait before a retry that the policy has granted, and whether that counts against the page. Only
    /// the last retry differs from the policy's.
    func retry(afterMs waitMs: Int, retries: Int, _ host: HostMachine, at now: LoopInstant)
        -> (afterMs: Int, cause: RetryCause)
    {
        guard retries == Self.earlyRetries, let failureBudget else { return (waitMs, .target) }
        let afterMs = failureBudget.spread(waitMs, host, at: now)
        return (
            afterMs, failureBudget.savesLastRetry(at: host, afterMs: afterMs, now: now) ? .machine : .target
        )
    }

    /// Tells a host's groups of a response. Returns whether the request is repeated without counting.
    ///
    /// - Parameter tries: The request's earlier attempts.
    func isGroupRefusal(
        _ response: SiteResponse, from host: inout HostMachine, _ tries: RequestTries, at now: LoopInstant
    ) -> Bool {
        guard let groups = rateGroups else { return false }
        guard response.mayBeLimit else {
            if groups.isActive { groups.served(&host, startedAt: response.startedAt, at: now) }
            return false
        }
        let isRetry = tries.retries + tries.localRetries > 0
        let isCertain: Bool = response.status == 429
        let isShared: Bool = groups.refused(
            &host, startedAt: response.startedAt, isRetry: isRetry, isCertain: isCertain, at: now)
        // A 503 has retries of its own, and a 403 may be meant for this URL.
        let attemptsMax: Int = isCertain ? RateGroups.freeAttemptsMax : response.isAnswer ? 3 : 0
        return isShared && tries.localRetries < attemptsMax
    }
}

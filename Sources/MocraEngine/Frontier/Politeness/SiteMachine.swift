import MocraFastPath

/// A response to a page's request, as far as it concerns the pace at its site.
struct SiteResponse {
    /// The host's pause and the longest retry wait after a 429 without Retry-After. Both are short, because
    /// many rate limits count the requests of one second.
    fileprivate static let rateLimitMs: (hostPause: Int, backoffMax: Int) = (1_000, 3_000)

    let status: Int
    let retryAfterMs: Int?
    let startedAt: LoopInstant
}

/// Decides what a host's responses mean for its own pace, for that of its groups, and for how long the crawl
/// waits for it. `HostPoliteness` then gives the time of its next request.
struct SiteMachine: Sendable {
    /// Nil if hosts back off only on their own.
    var rateGroups: RateGroups?
    /// Nil if every host gets the retry policy's full patience.
    var failureBudget: FailureBudget?
    private let shortensBackoff: Bool

    init(_ limits: FrontierLimits) { shortensBackoff = limits.adaptsDelay && !limits.hasOwnBackoff }

    /// Amends the retry policy's step with what the host and its groups know. Call it after `fetchEnded`.
    ///
    /// Returns: the step, and a pause of the host that the caller must apply.
    mutating func amend<Payload>(
        _ step: ResponseClassifier.Step, of entry: RequestEntry<Payload>, _ host: inout HostMachine,
        after response: SiteResponse, at now: LoopInstant
    ) -> (step: ResponseClassifier.Step, pauseMs: Int?) {
        if 200..<300 ~= response.status || response.retryAfterMs != nil { host.isWorthWaiting = true }
        let isAnswer = response.status < 500 && response.status != 429
        if isAnswer || host.isWorthWaiting { failureBudget?.forget(entry.host) }
        if isAnswer {
            host.isFailing = false
            failureBudget?.busy(until: host.politeness.delayEnd(after: now))
        }
        let isShared = isGroupRefusal(response, from: &host, freeAttemptsUsed: entry.localRetries, at: now)
        if isShared { host.politeness.endRateSearch() }
        switch step {
        // Where the retry policy does not retry a 429 at all, that stands.
        case .retry where isShared, .status where isShared && entry.retries > 0:
            return (.retryLocally(afterMs: response.retryAfterMs ?? 0), nil)
        case .retry(let afterMs, blocksHost: true) where response.retryAfterMs == nil && shortensBackoff:
            let (refusals, waits) = (host.politeness.refusals, SiteResponse.rateLimitMs)
            guard refusals.mostlyServes || response.status == 429 && !refusals.keepsRefusing else { break }
            // The host still serves pages and its delay adapts, so it does not need the whole backoff.
            let waitMs = response.status == 429 ? min(afterMs, waits.backoffMax) : afterMs
            return (.retry(afterMs: waitMs, blocksHost: false), refusals.mostlyServes ? nil : waits.hostPause)
        default: break
        }
        return (step, nil)
    }

    /// Tells a host's groups of a response. Returns whether the request is repeated without counting.
    ///
    /// - Parameter freeAttemptsUsed: The request's earlier attempts that did not count.
    func isGroupRefusal(
        _ response: SiteResponse, from host: inout HostMachine, freeAttemptsUsed: Int, at now: LoopInstant
    ) -> Bool {
        guard let groups = rateGroups else { return false }
        guard response.status == 429 else {
            if groups.isActive { groups.served(&host, startedAt: response.startedAt, at: now) }
            return false
        }
        return groups.refused(&host, startedAt: response.startedAt, at: now)
            && freeAttemptsUsed < RateGroups.freeAttemptsMax
    }

    mutating func failed<Payload>(
        _ entry: RequestEntry<Payload>, _ host: inout HostMachine, with failure: FetchFailure,
        startedAt: LoopInstant
    ) {
        host.isFailing = true
        // The link shows that the host has served a page, if only to an earlier process.
        if entry.subject.parent?.host == entry.url.host { host.isWorthWaiting = true }
        if !host.isWorthWaiting { failureBudget?.failed(entry.host, failure, startedAt: startedAt) }
    }

    /// Abandons the hosts whose budget is used up, and returns them.
    mutating func abandonExpired<Payload>(
        _ hosts: inout HostTable, _ table: RequestTable<Payload>, at now: LoopInstant
    ) -> [Int] {
        var abandoned: [Int] = []
        for (host, var failure) in failureBudget?.takeExpired(at: now) ?? [] {
            guard !hosts[host].isWorthWaiting, !hosts[host].politeness.isLost,
                !hosts[host].politeness.isHeld(at: now),
                hosts[host].politeness.active > 0 || hosts[host].isAnyWaiting(table)
            else { continue }
            failure.message = "the host was abandoned after a minute without a page: \(failure.message)"
            hosts[host].politeness.abandon(failure, at: now)
            abandoned.append(host)
        }
        return abandoned
    }

    /// What most of the hosts with work wait for, from a sample. Failing hosts count only if no other is
    /// left.
    static func limit(of hosts: HostTable, _ workingSet: WorkingSetMachine, at now: LoopInstant)
        -> Bottleneck?
    {
        var (paced, slow) = (0, 0)
        var hasFailing = false
        for index in stride(from: 0, to: hosts.indices.count, by: 1 + hosts.indices.count / 2_048) {
            let politeness = hosts[index].politeness
            guard hosts[index].waitingCount + politeness.active > 0 else { continue }
            let turn = hosts[index].groupTurnAt
            let hasWaitedForGroup =
                turn.nanoseconds > 0 && turn.advanced(byMs: politeness.askedMs + 5_000) > now
            if hosts[index].isFailing || politeness.distanceMs > politeness.askedMs || hasWaitedForGroup
                || politeness.active == 0 && !hosts[index].hasDueRequest(at: now)
            {
                hasFailing = true
            } else if politeness.nextStart > now, hosts[index].waitingCount > 0 {
                paced += 1
            } else if workingSet.contains(index) {
                slow += 1
            }
        }
        guard paced + slow > 0 else { return hasFailing ? .backoff : nil }
        return paced >= slow ? .politeness : .sites
    }
}

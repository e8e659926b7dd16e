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

extension FrontierMachine {
    /// Amends the retry policy's step with what the host and its groups know. Call it after `fetchEnded`.
    ///
    /// Returns: the step, and a pause of the host that the caller must apply.
    mutating func amend(
        _ step: ResponseClassifier.Step, of id: RequestID, after response: SiteResponse, at now: LoopInstant
    ) -> (step: ResponseClassifier.Step, pauseMs: Int?) {
        let host = table[id].host
        noteProgress(response, of: host, at: now)
        let isShared = isGroupRefusal(
            status: response.status, from: host, freeAttemptsUsed: table[id].localRetries,
            startedAt: response.startedAt, at: now)
        switch step {
        // Where the retry policy does not retry a 429 at all, that stands.
        case .retry where isShared, .status where isShared && table[id].retries > 0:
            return (.retryLocally(afterMs: response.retryAfterMs ?? 0), nil)
        case .retry(let afterMs, blocksHost: true)
        where response.retryAfterMs == nil && limits.adaptsDelay && !limits.hasOwnBackoff:
            let (refusals, waits) = (hosts[host].politeness.refusals, SiteResponse.rateLimitMs)
            guard refusals.mostlyServes || response.status == 429 && !refusals.keepsRefusing else { break }
            // The host still serves pages and its delay adapts, so it does not need the whole backoff.
            let waitMs = response.status == 429 ? min(afterMs, waits.backoffMax) : afterMs
            return (.retry(afterMs: waitMs, blocksHost: false), refusals.mostlyServes ? nil : waits.hostPause)
        default: break
        }
        return (step, nil)
    }

    // MARK: Failing hosts

    private mutating func noteProgress(_ response: SiteResponse, of host: Int, at now: LoopInstant) {
        if 200..<300 ~= response.status || response.retryAfterMs != nil { hosts[host].isWorthWaiting = true }
        let isAnswer = response.status < 500 && response.status != 429
        if isAnswer || hosts[host].isWorthWaiting { failureBudget?.forget(host) }
        guard isAnswer else { return }
        hosts[host].isFailing = false
        let nextAt = hosts[host].politeness.delayEnd(after: now)
        failureBudget?.busy(until: nextAt)
    }

    mutating func noteFailure(_ failure: FetchFailure, of id: RequestID, startedAt: LoopInstant) {
        let host = table[id].host
        hosts[host].isFailing = true
        // The link shows that the host has served a page, if only to an earlier process.
        if table[id].subject.parent?.host == table[id].url.host { hosts[host].isWorthWaiting = true }
        if !hosts[host].isWorthWaiting { failureBudget?.failed(host, failure, startedAt: startedAt) }
    }

    /// Fails the queued URLs of the hosts whose budget is used up, and returns their names. Call it once a
    /// second.
    mutating func abandonExpiredHosts(at now: LoopInstant) -> [String] {
        var names: [String] = []
        for (host, var failure) in failureBudget?.takeExpired(at: now) ?? [] {
            guard !hosts[host].isWorthWaiting, !hosts[host].politeness.isLost,
                !hosts[host].politeness.isHeld(at: now),
                hosts[host].politeness.active > 0 || hosts[host].isAnyWaiting(table)
            else { continue }
            failure.message = "the host was abandoned after a minute without a page: \(failure.message)"
            hosts[host].politeness.abandon(failure, at: now)
            reschedule(host)
            names.append(hosts[host].name)
        }
        return names
    }

    /// What most of the hosts with work wait for, from a sample. Failing hosts count only if no other is
    /// left.
    func siteLimit(at now: LoopInstant) -> Bottleneck? {
        var (paced, slow) = (0, 0)
        var hasFailing = false
        for index in stride(from: 0, to: hosts.indices.count, by: 1 + hosts.indices.count / 2_048) {
            let politeness = hosts[index].politeness
            guard hosts[index].waitingCount + politeness.active > 0 else { continue }
            let isSlowed = politeness.distanceMs > politeness.askedMs || hosts[index].groupTurnAt > now
            if hosts[index].isFailing || isSlowed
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

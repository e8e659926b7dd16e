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
        let isShared = isGroupRefusal(
            status: response.status, from: host, freeAttemptsUsed: table[id].localRetries,
            startedAt: response.startedAt, at: now)
        switch step {
        // Where the retry policy does not retry a 429 at all, that stands.
        case .retry where isShared, .status where isShared && table[id].retries > 0:
            return (.retryLocally(afterMs: response.retryAfterMs ?? 0), nil)
        case .retry(let afterMs, blocksHost: true)
        where response.retryAfterMs == nil && limits.adaptsDelay && !limits.hasOwnBackoff:
            guard response.status == 429, !hosts[host].politeness.rateLimit.keepsRefusing else { break }
            // The host still serves pages and its delay adapts, so neither needs the whole backoff.
            let waits = SiteResponse.rateLimitMs
            return (.retry(afterMs: min(afterMs, waits.backoffMax), blocksHost: false), waits.hostPause)
        default: break
        }
        return (step, nil)
    }
}

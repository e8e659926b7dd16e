package import MocraFastPath

/// Decides what follows a fetch: parse, redirect, retry or fail. The error policy sets the retry limits.
package struct ResponseClassifier: Sendable {
    /// What is to be done about a URL that was fetched.
    package enum Step: Sendable, Equatable {
        /// Parse the page.
        case parse
        /// An unsuccessful status. It is dead-lettered if the policy says so, or else goes to `handleStatus`.
        case status(isDeadLetter: Bool)
        /// The response goes to `handleStatus`, and the target to the frontier.
        case redirect(WebURL)
        /// End the URL with this failure.
        case fail(FetchFailure, isDeadLetter: Bool)
        /// Refuse the URL with this reason.
        case skip(SkipReason)
        /// Retry after this delay. With `blocksHost`, the host's whole queue waits too.
        case retry(afterMs: Int, blocksHost: Bool)
        /// Retry after this delay without spending a retry, because the failure was local.
        case retryLocally(afterMs: Int)
    }

    /// A step, and whether its failure should raise an alert.
    package struct Verdict: Sendable, Equatable {
        package var step: Step
        package var isAlert = false
    }

    /// A URL's redirect and retry counts when its fetch ends.
    package struct Progress: Sendable, Equatable {
        package var host: Substring = ""
        /// URLs that redirected to this one.
        package var redirects = 0
        package var retries = 0
        package var localRetries = 0
        /// The request's own bound on retries.
        package var retriesMax: Int?

        package init(
            host: Substring = "", redirects: Int = 0, retries: Int = 0, localRetries: Int = 0,
            retriesMax: Int? = nil
        ) {
            self.host = host
            self.redirects = redirects
            self.retries = retries
            self.localRetries = localRetries
            self.retriesMax = retriesMax
        }

        fileprivate func facts(_ kind: ErrorKind) -> FailureFacts {
            var facts = FailureFacts(kind)
            facts.host = String(host)
            facts.retriesSoFar = retries
            facts.requestLimit = retriesMax
            return facts
        }
    }

    /// The delay before retrying a local failure, and the maximum number of such retries.
    package static let localRetryMs = 1_000
    package static let localRetriesMax = 60

    package var errors: ErrorPolicyMachine
    /// `download_config.max_redirects`.
    package let maxRedirects: Int

    package init(errors: ErrorPolicyMachine, maxRedirects: Int) {
        self.errors = errors
        self.maxRedirects = maxRedirects
    }

    /// Classifies a response.
    package mutating func answered(
        _ status: Int, redirectTarget: WebURL?, retryAfterMs: Int?, _ progress: Progress, random: UInt64,
        at now: LoopInstant
    ) -> Verdict {
        if let target = redirectTarget {
            if progress.redirects < maxRedirects { return Verdict(step: .redirect(target)) }
            return failed(
                FetchFailure(
                    kind: .redirectLoop,
                    message:
                        "more than \(HumanText.count(maxRedirects, "redirect")) in a row:"
                        + " the site may have a redirect loop;"
                        + " otherwise raise download_config.max_redirects", isRetryable: false),
                progress, random: random, at: now)
        }
        if (200..<300).contains(status) { return Verdict(step: .parse) }
        guard let kind = ErrorKind(status: status) else { return Verdict(step: .status(isDeadLetter: false)) }
        var facts = progress.facts(kind)
        facts.retryAfterMs = retryAfterMs
        return verdict(facts, random: random, at: now) { .status(isDeadLetter: $0) }
    }

    /// Classifies a fetch without a response. Cancelled fetches are requeued and do not come here.
    package mutating func failed(
        _ failure: FetchFailure, _ progress: Progress, random: UInt64, at now: LoopInstant
    ) -> Verdict {
        if failure.kind == .blocked { return Verdict(step: .skip(.blocked)) }
        if failure.kind == .internal, failure.isRetryable, progress.localRetries < Self.localRetriesMax {
            return Verdict(step: .retryLocally(afterMs: Self.localRetryMs))
        }
        var facts = progress.facts(failure.kind)
        facts.isRetryable = failure.isRetryable
        return verdict(facts, random: random, at: now) { .fail(failure, isDeadLetter: $0) }
    }

    /// Whether a URL that fails because its host failed becomes a dead letter.
    package func isDeadLetter(_ failure: FetchFailure, _ progress: Progress) -> Bool {
        var facts = progress.facts(failure.kind)
        facts.requestLimit = 0
        return errors.policy.decide(facts, random: 0).step == .end(.deadLetter)
    }

    private mutating func verdict(
        _ facts: FailureFacts, random: UInt64, at now: LoopInstant, end: (Bool) -> Step
    ) -> Verdict {
        let decision = errors.failed(facts, random: random, at: now)
        let step: Step =
            switch decision.step {
            case .retry(let afterMs, let holdsHost): .retry(afterMs: afterMs, blocksHost: holdsHost)
            case .end(let ending): end(ending == .deadLetter)
            // Not expected: the policy waits only for components such as sinks and the store, and a fetch
            // never fails with their error kinds.
            case .wait(let ms): .retryLocally(afterMs: ms)
            }
        return Verdict(step: step, isAlert: decision.alert)
    }
}

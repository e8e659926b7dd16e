// What an answer or a failure means for its URL: parse, redirect, try again, or end.
// Pure: must not know a clock, a socket or a module. How often is tried again is the error policy's.

package import MocraFastPath

/// The decision after a fetch.
package struct ResponseClassifier: Sendable {
    /// What is to be done about a URL that was fetched.
    package enum Step: Sendable, Equatable {
        /// Parse the page.
        case parse
        /// An answer that is no page: a dead letter where the policy says so, else the module's
        /// `handleStatus` gets it.
        case status(isDeadLetter: Bool)
        /// The module's `handleStatus` gets it as well, and the target goes to the frontier.
        case redirect(WebURL)
        /// End the URL with this failure.
        case fail(FetchFailure, isDeadLetter: Bool)
        /// Refuse the URL with this reason.
        case skip(SkipReason)
        /// Try again after so long; where `blocksHost`, the host's whole queue waits so long.
        case retry(afterMs: Int, blocksHost: Bool)
        /// Try again after so long, at no cost: this machine was at fault.
        case retryLocally(afterMs: Int)
    }

    /// A step, and whether the operator wants to hear of the failure behind it.
    package struct Verdict: Sendable, Equatable {
        package var step: Step
        package var isAlert = false
    }

    /// Where a URL stands when its fetch ends.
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

    /// How long a URL waits after a fault of this machine, and how often it may.
    package static let localRetryMs = 1_000
    package static let localRetriesMax = 60

    package var errors: ErrorPolicyMachine
    /// `download_config.max_redirects`.
    package let maxRedirects: Int

    package init(errors: ErrorPolicyMachine, maxRedirects: Int) {
        self.errors = errors
        self.maxRedirects = maxRedirects
    }

    /// After an answer.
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
                        "more than \(maxRedirects) redirects in a row: the site may have a redirect loop;"
                        + " otherwise raise download_config.max_redirects", isRetryable: false),
                progress, random: random, at: now)
        }
        if (200..<300).contains(status) { return Verdict(step: .parse) }
        guard let kind = ErrorKind(status: status) else { return Verdict(step: .status(isDeadLetter: false)) }
        var facts = progress.facts(kind)
        facts.retryAfterMs = retryAfterMs
        return verdict(facts, random: random, at: now) { .status(isDeadLetter: $0) }
    }

    /// After a fetch without an answer. A cancelled one is not judged: its request goes back.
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

    /// Whether a URL is a dead letter that ends with its host's failure, without one of its own.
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
            // Kinds that are waited for are parts of the node, which no fetch fails with.
            case .wait(let ms): .retryLocally(afterMs: ms)
            }
        return Verdict(step: step, isAlert: decision.alert)
    }
}

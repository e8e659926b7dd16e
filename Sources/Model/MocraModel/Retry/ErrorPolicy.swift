package import MocraFastPath

/// The facts about a failure that the policy uses.
package struct FailureFacts: Sendable, Equatable {
    package var kind: ErrorKind
    /// The host in lower case, or empty.
    package var host = ""
    package var phase = ErrorPhase.fetch
    package var eventType = EnvelopeKind.request
    /// False if a retry cannot help, as with a nonexistent name or an untrusted certificate.
    package var isRetryable = true
    /// The response's Retry-After delay.
    package var retryAfterMs: Int?
    /// How often this was tried again already.
    package var retriesSoFar = 0
    /// The request's own `maxRetries`, which can lower a limit but never raise it.
    package var requestLimit: Int?

    package init(_ kind: ErrorKind) {
        self.kind = kind
    }
}

/// The table of error kinds with the operator's overrides. Decisions are pure: the caller supplies the
/// randomness.
package struct ErrorPolicy: Sendable, Equatable {
    /// What is done about a failure.
    package struct Decision: Sendable, Equatable {
        package enum Step: Sendable, Equatable {
            /// Retry after this delay. With `holdsHost`, the host's whole queue waits too.
            case retry(afterMs: Int, holdsHost: Bool)
            /// Do not retry.
            case end(ErrorPolicyRow.Ending)
            /// Wait for the failed component, and retry after this delay without limit.
            case wait(ms: Int)
        }

        package var step: Step
        /// Whether an override asks for an alert.
        package var alert = false
    }

    /// Retry-After is capped at one hour.
    package static let retryAfterMsMax = 3_600_000

    /// `crawler.request_max_retries`. It caps the table's defaults, but an override may exceed it.
    package var requestMaxRetries: Int
    /// In file order. Each changes only what it sets, and later matches win, so general entries go first.
    package private(set) var overrides: [PolicyOverride]

    /// - Precondition: the overrides have no `faults`.
    package init(requestMaxRetries: Int = 3, overrides: [PolicyOverride] = []) {
        precondition(PolicyOverride.faults(overrides).isEmpty, "overrides are checked when they are read")
        self.requestMaxRetries = requestMaxRetries
        self.overrides = overrides
    }

    /// What is done about `failure`. Complexity: O(overrides).
    ///
    /// - Parameter random: Evenly distributed over all values.
    package func decide(_ failure: FailureFacts, random: UInt64) -> Decision {
        let row = ErrorPolicyRow.standard(failure.kind)
        guard case .times(let times) = row.retries else {
            return Decision(step: .wait(ms: row.backoff.waitMs(retry: failure.retriesSoFar, random: random)))
        }
        guard row.ending == .item || row.ending == .deadLetter else {
            return Decision(step: .end(row.ending))
        }
        let set = merged(failure)
        var limit = min(set.maxRetries ?? min(times, requestMaxRetries), failure.requestLimit ?? .max)
        if set.isRetryable == false || set.deadLetter == .always { limit = 0 }
        // An override made this kind retryable, although the table allows it no retries.
        if set.isRetryable == true, set.maxRetries == nil, times == 0 {
            limit = min(requestMaxRetries, failure.requestLimit ?? .max)
        }
        let alert = set.alert ?? false
        let mayHelp = failure.isRetryable || set.isRetryable == true
        guard mayHelp, failure.retriesSoFar < limit else {
            return Decision(step: .end(Self.ending(row, set.deadLetter)), alert: alert)
        }
        return Decision(step: retry(failure, row, set, random: random), alert: alert)
    }

    private func retry(
        _ failure: FailureFacts, _ row: ErrorPolicyRow, _ set: PolicyOverride, random: UInt64
    ) -> Decision.Step {
        let waitMs = (set.backoff ?? row.backoff).waitMs(retry: failure.retriesSoFar, random: random)
        guard row.heedsRetryAfter else { return .retry(afterMs: waitMs, holdsHost: false) }
        // Retry-After takes precedence over any configured backoff.
        let askedMs = failure.retryAfterMs.map { min(max($0, 0), Self.retryAfterMsMax) }
        return .retry(afterMs: askedMs ?? waitMs, holdsHost: true)
    }

    private static func ending(
        _ row: ErrorPolicyRow, _ rule: DeadLetterRule?
    ) -> ErrorPolicyRow.Ending {
        switch rule {
        case nil: row.ending
        case .never: .item
        case .onExhausted, .always: .deadLetter
        }
    }

    private func merged(_ failure: FailureFacts) -> PolicyOverride {
        var set = PolicyOverride()
        for override in overrides where override.matches(failure) {
            set.isRetryable = override.isRetryable ?? set.isRetryable
            set.backoff = override.backoff ?? set.backoff
            set.maxRetries = override.maxRetries ?? set.maxRetries
            set.deadLetter = override.deadLetter ?? set.deadLetter
            set.alert = override.alert ?? set.alert
        }
        return set
    }
}

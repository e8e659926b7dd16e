// What is done about a failure: the table of error kinds with the operator's overrides, as a pure function.
// Must not know a clock, a source of chance or the frontier; the random number is an argument.

package import MocraFastPath

/// What the policy has to know of a failure.
package struct FailureFacts: Sendable, Equatable {
    package var kind: ErrorKind
    /// Where it happened: the host in lower case; "" where there is none.
    package var host = ""
    package var phase = ErrorPhase.fetch
    package var eventType = EnvelopeKind.request
    /// False where the failure itself says that a repeat cannot help: no such name, a certificate that does
    /// not verify.
    package var isRetryable = true
    /// What the answer's Retry-After said.
    package var retryAfterMs: Int?
    /// How often this was tried again already.
    package var retriesSoFar = 0
    /// The request's own `maxRetries`, which lowers every limit and raises none.
    package var requestLimit: Int?

    package init(_ kind: ErrorKind) {
        self.kind = kind
    }
}

/// The table of error kinds as one node uses it.
package struct ErrorPolicy: Sendable, Equatable {
    /// What is done about a failure.
    package struct Decision: Sendable, Equatable {
        package enum Step: Sendable, Equatable {
            /// Again after so long; where `holdsHost`, the host's whole queue waits so long.
            case retry(afterMs: Int, holdsHost: Bool)
            /// Not again.
            case end(ErrorPolicyRow.Ending)
            /// Again after so long, as often as it takes: the part that failed is waited for.
            case wait(ms: Int)
        }

        package var step: Step
        /// Whether the operator asked to be told.
        package var alert = false
    }

    /// A longer Retry-After is not believed: an hour.
    package static let retryAfterMsMax = 3_600_000

    /// `crawler.request_max_retries`: bounds the lines of the table; an override may go beyond it.
    package var requestMaxRetries: Int
    /// In the order of the file. Each changes only what it sets, and of several that match a later one wins:
    /// so a general entry comes first, its exceptions after it.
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
        // Retryable by the operator's word, though the table has no retry for it.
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
        // What the target asks for is kept to, whatever the operator set for the others.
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

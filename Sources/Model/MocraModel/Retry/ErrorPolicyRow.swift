package import MocraFastPath

/// The default handling of one error kind: blame, retries, backoff and final outcome.
package struct ErrorPolicyRow: Sendable, Equatable {
    /// How often a failure is tried again.
    package enum Retries: Sendable, Equatable {
        case times(Int)
        /// The failed component retries until it recovers. No URL spends a retry.
        case untilUp
    }

    /// What happens to the work once retries stop.
    package enum Ending: String, Sendable, CaseIterable {
        /// The module gets the error or the status, as an item or by its handler.
        case item
        /// The work is stored as a dead letter, which can be requeued.
        case deadLetter = "dead_letter"
        /// Counted under its reason; no error.
        case skip
        /// The work stays queued while intake pauses: items in the outbox, and URLs in the frontier.
        case waits
    }

    /// Who caused it; nil for a skip reason, which is not an error.
    package var blame: Blame?
    package var retries: Retries
    package var backoff: RetrySchedule
    /// Whether Retry-After overrides `backoff`, and the delay pauses the host's whole queue.
    package var heedsRetryAfter = false
    package var ending: Ending

    /// The default policy for `kind`.
    package static func standard(_ kind: ErrorKind) -> ErrorPolicyRow {
        switch kind {
        case .dns:
            Self(blame: .path, retries: .times(3), backoff: slow, ending: .item)
        case .connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow:
            Self(blame: .target, retries: .times(3), backoff: slow, ending: .item)
        case .tls:
            Self(blame: .target, retries: .times(1), backoff: constant(30_000), ending: .item)
        case .protocol, .decode, .tooLarge, .bomb, .http4xx, .redirectLoop, .standIn:
            Self(blame: .target, retries: .times(0), backoff: .none, ending: .item)
        case .http429, .http503:
            Self(
                blame: .target, retries: .times(5), backoff: slower, heedsRetryAfter: true,
                ending: .deadLetter)
        case .http5xx:
            Self(blame: .target, retries: .times(3), backoff: slower, ending: .item)
        case .proxy:
            // No delay, because the retry uses another proxy.
            Self(blame: .path, retries: .times(3), backoff: .none, ending: .deadLetter)
        case .blocked, .robots, .scope, .budget, .trap, .duplicate:
            Self(blame: nil, retries: .times(0), backoff: .none, ending: .skip)
        case .parse, .generate, .middleware:
            Self(blame: .us, retries: .times(1), backoff: constant(5_000), ending: .deadLetter)
        case .poison:
            Self(blame: .us, retries: .times(0), backoff: .none, ending: .deadLetter)
        case .hang:
            Self(blame: .us, retries: .times(1), backoff: constant(30_000), ending: .deadLetter)
        case .sink, .store, .queue, .raft, .diskFull:
            Self(
                blame: .us, retries: .untilUp, backoff: .fullJitter(baseMs: 1_000, maxMs: 300_000),
                ending: .waits)
        case .cancelled:
            // Cancellation is not a failure, so the request is requeued.
            Self(blame: .us, retries: .times(0), backoff: .none, ending: .waits)
        case .config, .rateLimited, .internal:
            Self(blame: .us, retries: .times(0), backoff: .none, ending: .item)
        }
    }

    /// 2 s to 5 min.
    private static let slow = RetrySchedule.fullJitter(baseMs: 2_000, maxMs: 300_000)
    /// 5 s to 10 min.
    private static let slower = RetrySchedule.fullJitter(baseMs: 5_000, maxMs: 600_000)

    private static func constant(_ ms: Int) -> RetrySchedule {
        .linear(stepMs: ms, maxMs: ms)
    }
}

extension ErrorKind {
    /// Who causes failures of this kind; nil where it is no error.
    package var blame: Blame? { ErrorPolicyRow.standard(self).blame }
}

import MocraFastPath

/// Decides what follows a robots.txt fetch, according to RFC 9309 §2.3.1.
package struct OriginRobotsMachine: Sendable {
    /// How a fetch of the ticket's URL ended.
    enum Answer: Sendable, Equatable {
        /// A response, with its redirect target and Retry-After if it has them.
        case status(Int, location: WebURL?, retryAfterMs: Int?)
        case failed(FetchFailure)
    }

    /// What to do next.
    enum Step: Sendable, Equatable {
        /// Parse the body as the rules.
        case readRules
        case allowAll
        case disallowAll
        /// The origin's URLs end with this failure.
        case failed(FetchFailure)
        /// Fetch this ticket after a delay. With `blocksHost`, the host's other requests wait as long.
        case fetch(RobotsTicket, afterMs: Int, blocksHost: Bool)
    }

    /// RFC 9309 §2.3.1.2: at least five consecutive redirects are followed.
    package static let redirectsMax = 5

    let policy: ErrorPolicy

    /// - Parameter random: A uniformly distributed value, for the retry's jitter.
    func step(_ ticket: RobotsTicket, _ answer: Answer, random: UInt64) -> Step {
        switch answer {
        case .status(200..<300, _, _):
            return .readRules
        case .status(_, .some(let location), _):
            // After too many redirects the file counts as unavailable, which allows everything.
            guard ticket.redirects < Self.redirectsMax else { return .allowAll }
            var next = ticket
            next.url = location
            next.redirects += 1
            return .fetch(next, afterMs: 0, blocksHost: false)
        case .status(let status, nil, let retryAfterMs):
            return step(ticket, status: status, retryAfterMs: retryAfterMs, random: random)
        case .failed(let failure):
            if failure.kind == .internal, failure.isRetryable,
                ticket.localRetries < ResponseClassifier.localRetriesMax
            {
                var next = ticket
                next.localRetries += 1
                return .fetch(next, afterMs: ResponseClassifier.localRetryMs, blocksHost: false)
            }
            var facts = facts(failure.kind, ticket)
            facts.isRetryable = failure.isRetryable
            if let again = again(ticket, facts, random: random) { return again }
            switch failure.kind {
            case .decode, .bomb, .tooLarge:
                // The server responded, but its rules are unreadable. Treat that like a 5xx.
                return .disallowAll
            default:
                return .failed(failure)
            }
        }
    }

    /// Handles a response that is neither a success nor a redirect with a target.
    private func step(_ ticket: RobotsTicket, status: Int, retryAfterMs: Int?, random: UInt64) -> Step {
        guard let kind = ErrorKind(status: status) else {
            // 1xx never gets here. A redirect without a target means that there is no file. A status above
            // 599 is undefined, so it grants no permission.
            return status < 400 ? .allowAll : .disallowAll
        }
        var facts = facts(kind, ticket)
        facts.retryAfterMs = retryAfterMs
        if let again = again(ticket, facts, random: random) { return again }
        // §2.3.1.3: unavailable (4xx) allows everything. §2.3.1.4: unreachable (5xx) allows nothing. A 429
        // does not say that the file is missing, so it counts as unreachable.
        return kind == .http4xx ? .allowAll : .disallowAll
    }

    private func facts(_ kind: ErrorKind, _ ticket: RobotsTicket) -> FailureFacts {
        var facts = FailureFacts(kind)
        facts.host = String(ticket.url.host)
        facts.retriesSoFar = ticket.retries
        return facts
    }

    /// A retry, if the policy allows one. A refresh is never retried, since the old rules still apply.
    private func again(_ ticket: RobotsTicket, _ facts: FailureFacts, random: UInt64) -> Step? {
        guard !ticket.isRefresh,
            case .retry(let afterMs, let holdsHost) = policy.decide(facts, random: random).step
        else { return nil }
        var next = ticket
        next.retries += 1
        return .fetch(next, afterMs: afterMs, blocksHost: holdsHost)
    }
}

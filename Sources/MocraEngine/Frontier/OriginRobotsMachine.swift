// What an answer to a robots.txt request means: RFC 9309 §2.3.1 as a pure function.
// Must not know robots.txt's grammar, a clock or a socket.

import MocraFastPath

/// Steps of the errand that a `RobotsTicket` stands for.
struct OriginRobotsMachine: Sendable {
    /// How a fetch of the ticket's URL ended.
    enum Answer: Sendable, Equatable {
        /// An answer; `location` where it redirects, `retryAfterMs` where it asks to wait.
        case status(Int, location: WebURL?, retryAfterMs: Int?)
        case failed(FetchFailure)
    }

    /// What to do next.
    enum Step: Sendable, Equatable {
        /// Read the body: it has the rules.
        case readRules
        case allowAll
        case disallowAll
        /// The origin's URLs end with this failure.
        case failed(FetchFailure)
        /// Fetch this ticket after so long; where `blocksHost`, nothing else of the host goes before it.
        case fetch(RobotsTicket, afterMs: Int, blocksHost: Bool)
    }

    /// RFC 9309 §2.3.1.2: at least five consecutive redirects are followed.
    static let redirectsMax = 5

    let policy: ErrorPolicy

    /// - Parameter random: Evenly distributed over all values; decides how long a retry waits.
    func step(_ ticket: RobotsTicket, _ answer: Answer, random: UInt64) -> Step {
        switch answer {
        case .status(200..<300, _, _):
            return .readRules
        case .status(_, .some(let location), _):
            // More hops than that: the file counts as unavailable, which lets everything through.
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
                // The server is there, but its rules cannot be read: the same as when it answers with a
                // fault.
                return .disallowAll
            default:
                return .failed(failure)
            }
        }
    }

    /// An answer that is neither success nor a redirect that leads somewhere.
    private func step(_ ticket: RobotsTicket, status: Int, retryAfterMs: Int?, random: UInt64) -> Step {
        guard let kind = ErrorKind(status: status) else {
            // 1xx never gets here; a redirect without a target names no file, so there is none. What lies
            // above 5xx is nobody's: a server that answers so does not say that everything is free.
            return status < 400 ? .allowAll : .disallowAll
        }
        var facts = facts(kind, ticket)
        facts.retryAfterMs = retryAfterMs
        if let again = again(ticket, facts, random: random) { return again }
        // §2.3.1.3: unavailable (4xx) lets everything through; §2.3.1.4: unreachable (5xx) nothing. A server
        // that asks for fewer requests (429) has not said that there is no file, so it counts as unreachable.
        return kind == .http4xx ? .allowAll : .disallowAll
    }

    private func facts(_ kind: ErrorKind, _ ticket: RobotsTicket) -> FailureFacts {
        var facts = FailureFacts(kind)
        facts.host = String(ticket.url.host)
        facts.retriesSoFar = ticket.retries
        return facts
    }

    /// Another try, where the policy has one; what is known already is not waited for.
    private func again(_ ticket: RobotsTicket, _ facts: FailureFacts, random: UInt64) -> Step? {
        guard !ticket.isRefresh,
            case .retry(let afterMs, let holdsHost) = policy.decide(facts, random: random).step
        else { return nil }
        var next = ticket
        next.retries += 1
        return .fetch(next, afterMs: afterMs, blocksHost: holdsHost)
    }
}

import MocraFastPath

/// Applies a host's state to the requests that cannot wait in its queue, such as a login or the rest of a
/// download, and tells the host of their responses.
///
/// Isolation: the lane that owns it.
final class HostTurns {
    /// How soon a waiting request notices that the run stops, or that its host has changed.
    private static let checkMs: Int = 250
    /// The longest pause that the last pages of a run's budget wait for.
    private static let lastPagesMsMax: Int = 60_000

    private let context: RunContext
    private let queue: LaneQueue
    private let control: LaneControl
    private let calls: ModuleCalls
    private let gate: RequestGate

    init(_ parts: LaneParts) {
        context = parts.context
        queue = parts.queue
        control = parts.control
        calls = parts.calls
        gate = RequestGate(parts.context, parts.queue)
    }

    // MARK: Hosts of this lane

    /// Waits until a page in flight may send another request. It keeps its slot at the host meanwhile.
    func take(for subject: RequestGate.Subject, at url: WebURL, afterMs ms: Int) async throws(FetchError) {
        let host = queue.frontier.hostIndex(of: url)
        let earliest = LoopInstant.now().advanced(byMs: ms)
        var turn: LoopInstant?
        while true {
            control.preconditionIsolated()
            let now = LoopInstant.now()
            try gate.check(subject, to: url)
            guard queue.frontier.hosts[host].politeness.loss(at: now) == nil else { throw .hostBlocked }
            let blockEnd = max(queue.frontier.hosts[host].politeness.blockEnd, sharedPauseEnd(of: url))
            if blockEnd > now { try checkStop(before: blockEnd) }
            var due = max(earliest, blockEnd)
            if due > now {
                // The requests that a pause has held up must not all leave at its end.
                turn = nil
            } else {
                due = turn ?? queue.frontier.reserveNavigation(to: url, at: now)
                if due <= now { return }
                turn = due
            }
            try await sleep(towards: due)
        }
    }

    /// Takes the response to a request that is not the first of a page's attempt.
    func report(_ response: SiteResponse, from url: WebURL) {
        let (host, now) = (queue.frontier.hostIndex(of: url), LoopInstant.now())
        let before = queue.frontier.hosts[host].politeness.backoff.pauseMs
        if let pauseMs = queue.frontier.sideRequestEnded(response, host: host, at: now) {
            queue.hold(url, forMs: pauseMs, from: now, for: .backoff)
        }
        queue.saveBackoff(of: host, ifNot: before)
        if let waitMs = response.retryAfterMs {
            queue.obey(retryAfterMs: waitMs, status: response.status, of: url, from: now)
        }
        control.pump()
    }

    /// The end of the host's Retry-After or backoff, including one that an earlier process has stored.
    private func pauseEnd(of url: WebURL) async -> LoopInstant {
        let host = queue.frontier.hostIndex(of: url)
        if queue.frontier.hosts[host].isLoading {
            queue.frontier.addSubrequests(1, to: url)
            control.pump()
            // A stopping lane no longer loads what the store knows about a host.
            while queue.frontier.hosts[host].isLoading, !control.isStopping, !Task.isCancelled {
                try? await Task.sleep(for: .milliseconds(5))
                control.preconditionIsolated()
            }
            queue.frontier.addSubrequests(-1, to: url)
        }
        defer { control.pump() }
        return max(queue.frontier.hosts[host].politeness.pauseEnd, sharedPauseEnd(of: url))
    }

    // MARK: Hosts of any lane

    /// Waits out the Retry-After or backoff of a login's host. An operator's block does not apply, because
    /// other hosts wait for the login. The wait does not count towards the module's deadline.
    func waitForPause(of url: WebURL, atMostMs limitMs: Int) async throws(FetchError) {
        let call = calls.deadlines.end()
        defer { if let call { calls.deadlines.begin(call) } }
        while let owner = control.lane(owning: url) {
            let end = await owner.run { await $0.turns.pauseEnd(of: url) }
            control.preconditionIsolated()
            let waitMs = LoopInstant.now().milliseconds(to: end)
            guard end > .now() else { return }
            guard waitMs <= limitMs else {
                throw FetchError(
                    kind: .internal, code: "HOST_BLOCKED",
                    message: "\(url.host) allows no request for another \(waitMs / 1_000) s",
                    isRetryable: true)
            }
            try checkStop(before: end)
            try await sleep(towards: end)
        }
        throw .cancellation
    }

    /// As `report`, on the lane that owns the host.
    func reportToOwner(_ response: SiteResponse, from url: WebURL) async {
        await control.lane(owning: url)?.run { helpers in
            if !helpers.parts.control.isClosing { helpers.turns.report(response, from: url) }
        }
    }

    // MARK: Helpers

    private func sharedPauseEnd(of url: WebURL) -> LoopInstant {
        context.politeness.sharedHosts?.hosts.blockedUntil(String(url.host)) ?? LoopInstant(nanoseconds: 0)
    }

    /// A run that stops does not wait for a host's pause. The cancellation leaves the page queued.
    private func checkStop(before end: LoopInstant) throws(FetchError) {
        guard control.isStopping else { return }
        if control.dismissesWaitingPages || LoopInstant.now().milliseconds(to: end) > Self.lastPagesMsMax {
            throw .cancellation
        }
    }

    private func sleep(towards instant: LoopInstant) async throws(FetchError) {
        let waitMs = min(LoopInstant.now().milliseconds(to: instant) + 1, Self.checkMs)
        guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { throw .cancellation }
        control.preconditionIsolated()
    }
}

extension SiteResponse {
    init(status: Int, headers: [HeaderField], startedAt: LoopInstant) {
        let waitMs = RetryAfter.waitMs(status: status, CacheRules.value("retry-after", headers))
        self.init(status: status, retryAfterMs: waitMs, startedAt: startedAt)
    }
}

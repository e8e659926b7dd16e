import MocraFastPath

/// Fetches a leased page, and tells the frontier and the statistics how that went.
///
/// Isolation: the lane that owns it.
final class PageFetcher {
    private let context: RunContext
    private let pipeline: Pipeline
    private let requestBuilder: FetchRequestBuilder
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let calls: ModuleCalls
    private let fetcher: LaneFetcher
    private let reachability: Reachability
    private let failures: FailureHandler

    init(_ parts: LaneParts, _ fetcher: LaneFetcher, _ reachability: Reachability, _ failures: FailureHandler)
    {
        context = parts.context
        pipeline = parts.pipeline
        requestBuilder = parts.requestBuilder
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        calls = parts.calls
        self.fetcher = fetcher
        self.reachability = reachability
        self.failures = failures
    }

    /// Waits for the module's rate limit and concurrency limit. False if the run stopped meanwhile.
    @inline(never)
    func enterModuleLimits(_ attempt: Attempt, at turn: LoopInstant?) async -> Bool {
        if let turn, turn > attempt.startedAt {
            // A cancelled task does not sleep, and its fetch fails.
            try? await Task.sleep(for: .nanoseconds(turn.nanoseconds - attempt.startedAt.nanoseconds))
            attempt.startedAt = .now()
        }
        guard let places = context.modules[attempt.module].places else { return true }
        guard await places.take() else { return false }
        attempt.startedAt = .now()
        guard control.dismissesWaitingPages else { return true }
        places.leave()
        return false
    }

    /// Releases the module's concurrency slot. Call it for a page that ends before `fetch`, which does so
    /// itself.
    func leaveModuleLimits(_ attempt: Attempt) { context.modules[attempt.module].places?.leave() }

    /// Sends the page's request and returns the response. If it throws, the caller must call `failed`.
    @inline(never)
    func fetch(_ attempt: Attempt) async throws(FetchError) -> Response {
        let request = begin(attempt)
        // A named downloader is the author's code, which may end the process.
        let slot = attempt.page.request.downloader == nil ? nil : await calls.mark(attempt.id)
        defer {
            leaveModuleLimits(attempt)
            calls.clear(slot)
        }
        // The page may have waited since its lease, as for a login or its module's limits.
        guard queue.frontier.maySend(attempt.id, at: attempt.startedAt) else { throw .hostBlocked }
        if attempt.usesOwnPath {
            try reachability.checkAddress(of: request.url, host: attempt.entry.host)
        }
        let download = try await fetcher.fetchPage(
            request, for: attempt.page, as: .page(attempt.id), saver: attempt.saver,
            requested: departure(of: attempt.id))
        return fetched(download, from: request.url, attempt)
    }

    @inline(never)
    private func begin(_ attempt: Attempt) -> FetchRequest {
        context.telemetry.events.tell(.request(leases.eventPage(attempt.id)))
        statistics.counters.requests += 1
        if attempt.entry.starts == 1 { statistics.meter.began(module: attempt.module) }
        statistics.inFlight += 1
        var request = pipeline.sending(
            requestBuilder.request(for: attempt.page, isPaced: queue.frontier.isPaced(attempt.id)),
            for: attempt)
        attempt.sent = request
        if queue.frontier.hosts[attempt.entry.host].politeness.active > 1,
            attempt.page.request.downloader == nil, load.mayWaitForWindow(inFlight: statistics.inFlight)
        {
            request.maySend = { [queue = control.bind(queue), id = attempt.id] in
                queue.use { $0.frontier.maySend(id, at: .now()) } ?? false
            }
        }
        return request
    }

    /// Frees the host's slot and accounts for a download.
    @inline(never)
    private func fetched(_ download: consuming Download, from url: WebURL, _ attempt: Attempt) -> Response {
        let id = attempt.id
        let now = LoopInstant.now()
        let timing = download.timing
        let (host, module) = (attempt.entry.host, attempt.module)
        statistics.inFlight -= 1
        if attempt.usesOwnPath {
            reachability.responded(
                download, url, host: host, module: module, startedAt: attempt.startedAt, at: now)
        }
        if download.origin == .cache {
            queue.frontier.spared(id)
        } else {
            let sentAt =
                context.modules[module].has(.delaysFromResponse) ? now : timing.requestLeft(before: now)
            end(attempt, sentAt: sentAt, HostReport(download, at: now))
        }
        load.noteResponseTime(of: download, at: now)
        // Behind proxies all hosts would seem to be at one address.
        if context.network.router.proxies(of: module) == nil {
            queue.frontier.found(host, at: download.remoteAddress)
        }
        if !context.budgets.takeBytes(download.wireBytes) { control.stopRun(.maxBytes) }
        var fetchMs = attempt.startedAt.milliseconds(to: now)
        // The wait for another run at the same host is not the host's time.
        if context.politeness.sharedHosts != nil, timing.totalUs > 0 {
            fetchMs = min(fetchMs, (timing.totalUs + 500) / 1_000)
        }
        statistics.hostTimings.record(host, fetchMs: fetchMs, at: now)
        statistics.meter.fetched(timing)
        let response = Response(
            download, pending: attempt.page, depth: attempt.entry.depth, fetchMs: fetchMs,
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        // The host asked for the pause, whatever becomes of this URL.
        if let waitMs = response.retryAfterMs {
            queue.obey(retryAfterMs: waitMs, status: response.status, of: attempt.url, from: now)
        }
        control.pump()
        attempt.record = FetchRecord(response)
        context.telemetry.events.tell(
            .response(
                leases.eventPage(id), status: attempt.record.status, bytes: attempt.record.bytes,
                fetchMs: fetchMs))
        return response
    }

    @inline(never)
    func failed(_ attempt: Attempt, _ error: FetchError) async -> Verdict {
        let wasWithheld =
            error.kind == .cancelled && !control.isStopping && !queue.frontier.maySend(attempt.id, at: .now())
        let error = wasWithheld ? .hostBlocked : error
        let id = attempt.id
        let host = attempt.entry.host
        let failure = FetchFailure(error)
        let now = LoopInstant.now()
        statistics.inFlight -= 1
        if failure.kind == .dns { statistics.meter.count(.lookupFailure) }
        // A request with effects may have arrived, so only its retry policy may send it again.
        let mayRepeat =
            attempt.page.request.isSafe || failure.isConnectFailure
            || [.dns, .proxy, .internal].contains(failure.kind)
        var finding = Reachability.Finding.site
        if attempt.usesOwnPath, mayRepeat, let url = attempt.sent?.url {
            finding = await reachability.examine(
                error, url, for: attempt.entry.payload, host: host, module: attempt.module,
                startedAt: attempt.startedAt)
        }
        if case .outage = finding {
            queue.frontier.fetchEnded(id, sentAt: now)
            return .putBack(until: Reachability.retryTime())
        }
        if case .onlyHTTP = finding {
            // A closed port says nothing about the host's health.
            queue.frontier.fetchEnded(id, sentAt: now)
            control.pump()
            return await failures.hostFailed(attempt, failure, wasTried: true)
        }
        let provisional = finding.provisional
        // The request may have left at any time, so the delay counts from now.
        let report = provisional?.concernsHost == false ? nil : HostReport(failure, at: now)
        end(attempt, sentAt: now, report)
        control.pump()
        attempt.record = FetchRecord(failure, fetchMs: attempt.startedAt.milliseconds(to: now), at: .now())
        if let afterMs = provisional?.freeRetryMs(freeAttemptsUsed: attempt.entry.localRetries) {
            return .retry(afterMs: afterMs, cause: .machine)
        }
        return await failures.fetchFailed(attempt, failure, provisional)
    }

    /// Returns a callback that tells the frontier when the request was sent. Nil for a host without a delay.
    @inline(never)
    private func departure(of id: RequestID) -> (@Sendable () -> Void)? {
        guard queue.frontier.isPaced(id) else { return nil }
        return { [bound = control.bind(self)] in
            bound.use {
                $0.queue.frontier.requestLeft(id, at: .now())
                $0.control.pump()
            }
        }
    }

    /// Ends a fetch in the frontier. Other runs and later processes obey a pause that it causes.
    private func end(_ attempt: Attempt, sentAt: LoopInstant?, _ report: HostReport?) {
        let host = attempt.entry.host
        let before = queue.frontier.hosts[host].politeness.backoff.pauseMs
        if let pauseMs = queue.frontier.fetchEnded(attempt.id, sentAt: sentAt, report), let now = report?.at {
            queue.hold(attempt.url, forMs: pauseMs, from: now, for: .backoff)
        }
        queue.saveBackoff(of: host, ifNot: before)
    }
}

extension Attempt {
    /// Whether the run's own client sends it, over the resolver and the proxies that the run has.
    fileprivate var usesOwnPath: Bool { page.request.downloader == nil && sent?.proxy == .asConfigured }
}

import MocraFastPath

/// Fetches a leased page, and tells the frontier and the statistics how that went.
struct PageFetcher: Sendable {
    let context: RunContext

    /// Waits for the module's rate limit and concurrency limit. False if the run stopped meanwhile.
    @inline(never)
    func enterModuleLimits(_ attempt: Attempt, at turn: LoopInstant?, on lane: isolated CrawlLane) async
        -> Bool
    {
        if let turn, turn > attempt.startedAt {
            // A cancelled task does not sleep, and its fetch fails.
            try? await Task.sleep(for: .nanoseconds(turn.nanoseconds - attempt.startedAt.nanoseconds))
            attempt.startedAt = .now()
        }
        guard let places = context.modules[attempt.module].places else { return true }
        guard await places.take() else { return false }
        attempt.startedAt = .now()
        guard lane.dismissesWaitingPages else { return true }
        places.leave()
        return false
    }

    /// Releases the module's concurrency slot. Call it for a page that ends before `fetch`, which does so
    /// itself.
    func leaveModuleLimits(_ attempt: Attempt) { context.modules[attempt.module].places?.leave() }

    /// Sends the page's request and returns the response. If it throws, the caller must call `failed`.
    @inline(never)
    func fetch(_ attempt: Attempt, on lane: isolated CrawlLane) async throws(FetchError) -> Response {
        let request = begin(attempt, on: lane)
        // A named downloader is the author's code, which may end the process.
        let slot = attempt.page.request.downloader == nil ? nil : await lane.mark(attempt.id)
        defer {
            leaveModuleLimits(attempt)
            if let slot { lane.store?.marks.clear(slot) }
        }
        if attempt.usesOwnPath {
            try lane.reachability.checkAddress(of: request.url, host: attempt.entry.host, &lane.frontier)
        }
        let download = try await lane.fetcher.fetchPage(
            request, for: attempt.page, saver: attempt.saver, requested: departure(of: attempt.id, on: lane),
            on: lane)
        return fetched(download, from: request.url, attempt, on: lane)
    }

    @inline(never)
    private func begin(_ attempt: Attempt, on lane: isolated CrawlLane) -> FetchRequest {
        context.telemetry.events.tell(.request(lane.eventPage(attempt.id)))
        lane.statistics.counters.requests += 1
        if attempt.entry.starts == 1 { lane.statistics.meter.began(module: attempt.module) }
        lane.statistics.inFlight += 1
        var request = lane.pipeline.sending(
            lane.requestBuilder.request(for: attempt.page, isPaced: lane.frontier.isPaced(attempt.id)),
            for: attempt)
        attempt.sent = request
        if lane.frontier.hosts[attempt.entry.host].politeness.active > 1,
            attempt.page.request.downloader == nil, lane.mayWaitForWindow
        {
            request.maySend = { [weak lane, id = attempt.id] in
                lane?.assumeIsolated { $0.frontier.maySend(id, at: .now()) } ?? false
            }
        }
        return request
    }

    /// Frees the host's slot and accounts for a download.
    @inline(never)
    private func fetched(
        _ download: consuming Download, from url: WebURL, _ attempt: Attempt, on lane: isolated CrawlLane
    ) -> Response {
        let id = attempt.id
        let now = LoopInstant.now()
        let timing = download.timing
        let (host, module) = (attempt.entry.host, attempt.module)
        lane.statistics.inFlight -= 1
        if attempt.usesOwnPath {
            lane.reachability.responded(
                download, url, host: host, module: module, startedAt: attempt.startedAt, at: now,
                &lane.frontier)
        }
        if download.origin == .cache {
            lane.frontier.spared(id)
        } else {
            end(attempt, sentAt: timing.requestLeft(before: now), HostReport(download, at: now), on: lane)
        }
        lane.noteResponseTime(of: download, at: now)
        // Behind proxies all hosts would seem to be at one address.
        if context.network.router.proxies(of: module) == nil {
            lane.frontier.found(host, at: download.remoteAddress)
        }
        if !context.budgets.takeBytes(download.wireBytes) { lane.stopRun(.maxBytes) }
        var fetchMs = attempt.startedAt.milliseconds(to: now)
        // The wait for another run at the same host is not the host's time.
        if context.politeness.sharedHosts != nil, timing.totalUs > 0 {
            fetchMs = min(fetchMs, (timing.totalUs + 500) / 1_000)
        }
        lane.statistics.hostTimings.record(host, fetchMs: fetchMs, at: now)
        lane.statistics.meter.fetched(timing)
        let response = Response(
            download, pending: attempt.page, depth: attempt.entry.depth, fetchMs: fetchMs,
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        // The host asked for the pause, whatever becomes of this URL.
        if let waitMs = response.retryAfterMs { lane.hold(attempt.url, forMs: waitMs, from: now) }
        lane.pump()
        attempt.record = FetchRecord(response)
        context.telemetry.events.tell(
            .response(
                lane.eventPage(id), status: attempt.record.status, bytes: attempt.record.bytes,
                fetchMs: fetchMs))
        return response
    }

    @inline(never)
    func failed(_ attempt: Attempt, _ error: FetchError, on lane: isolated CrawlLane) async -> Verdict {
        let wasWithheld =
            error.kind == .cancelled && !lane.isStopping && !lane.frontier.maySend(attempt.id, at: .now())
        let error = wasWithheld ? .hostBlocked : error
        let id = attempt.id
        let host = attempt.entry.host
        let failure = FetchFailure(error)
        let now = LoopInstant.now()
        lane.statistics.inFlight -= 1
        if failure.kind == .dns { lane.statistics.meter.count(.lookupFailure) }
        // A request with effects may have arrived, so only its retry policy may send it again.
        let mayRepeat =
            attempt.page.request.isSafe || failure.isConnectFailure
            || [.dns, .proxy, .internal].contains(failure.kind)
        var finding = Reachability.Finding.site
        if attempt.usesOwnPath, mayRepeat, let url = attempt.sent?.url {
            finding = await lane.reachability.examine(
                error, url, for: attempt.entry.payload, host: host, module: attempt.module,
                startedAt: attempt.startedAt, on: lane)
        }
        if case .outage = finding {
            lane.frontier.fetchEnded(id, sentAt: now)
            return .putBack(until: Reachability.retryTime())
        }
        if case .onlyHTTP = finding {
            // A closed port says nothing about the host's health.
            lane.frontier.fetchEnded(id, sentAt: now)
            lane.pump()
            return await lane.failures.hostFailed(attempt, failure, wasTried: true, on: lane)
        }
        let provisional = finding.provisional
        // The request may have left at any time, so the delay counts from now.
        let report = provisional?.concernsHost == false ? nil : HostReport(failure, at: now)
        end(attempt, sentAt: now, report, on: lane)
        lane.pump()
        attempt.record = FetchRecord(failure, fetchMs: attempt.startedAt.milliseconds(to: now), at: .now())
        if let afterMs = provisional?.freeRetryMs(freeAttemptsUsed: attempt.entry.localRetries) {
            return .retry(afterMs: afterMs, cause: .machine)
        }
        return await lane.failures.fetchFailed(attempt, failure, provisional, on: lane)
    }

    /// Returns a callback that tells the frontier when the request was sent. Nil for a host without a delay.
    @inline(never)
    private func departure(of id: RequestID, on lane: isolated CrawlLane) -> (@Sendable () -> Void)? {
        guard lane.frontier.isPaced(id) else { return nil }
        return { [weak lane] in
            lane?.assumeIsolated { lane in
                lane.frontier.requestLeft(id, at: .now())
                lane.pump()
            }
        }
    }

    /// Ends a fetch in the frontier. Other runs and later processes obey a pause that it causes.
    private func end(
        _ attempt: Attempt, sentAt: LoopInstant?, _ report: HostReport?, on lane: isolated CrawlLane
    ) {
        let host = attempt.entry.host
        let before = lane.frontier.hosts[host].politeness.backoff.pauseMs
        if let pauseMs = lane.frontier.fetchEnded(attempt.id, sentAt: sentAt, report), let now = report?.at {
            lane.hold(attempt.url, forMs: pauseMs, from: now, for: .backoff)
        }
        let after = lane.frontier.hosts[host].politeness.backoff.pauseMs
        guard after != before else { return }
        lane.store?.queue.hosts.update(lane.frontier.hosts[host].name, &lane.frontier) { $0.pauseMs = after }
    }
}

extension Attempt {
    /// Whether the run's own client sends it, over the resolver and the proxies that the run has.
    fileprivate var usesOwnPath: Bool { page.request.downloader == nil && sent?.proxy == .asConfigured }
}

import MocraFastPath

/// Sends subrequests under their hosts' robots.txt, concurrency and Retry-After.
///
/// Isolation: the lane that owns it.
final class SubrequestClient {
    private let context: RunContext
    private let lane: any DownloadLane
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let slots: HostSlots
    private let turns: HostTurns
    private let fetcher: LaneFetcher
    private let shards: ShardClient
    private let robots: SubrequestRobots
    private let gate: RequestGate

    init(
        _ parts: LaneParts, _ slots: HostSlots, _ turns: HostTurns, _ fetcher: LaneFetcher,
        _ shards: ShardClient
    ) {
        context = parts.context
        lane = parts.lane
        pipeline = parts.pipeline
        queue = parts.queue
        statistics = parts.statistics
        control = parts.control
        self.slots = slots
        self.turns = turns
        self.fetcher = fetcher
        self.shards = shards
        robots = SubrequestRobots(parts)
        gate = RequestGate(parts.context, parts.queue)
    }

    /// Sends a subrequest on the lane that owns its host, which need not be this one.
    func fetch(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        guard !control.isClosing else { throw .cancellation }
        if let host = subrequest.heldHost {
            slots.use(-1, of: host)
            control.pump()
        }
        defer { if let host = subrequest.heldHost { slots.use(1, of: host) } }
        return try await control.sendOnOwner(subrequest)
    }

    /// Sends a subrequest for a host of this lane.
    func serve(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        // A refused request must not cause one for robots.txt either.
        try gate.check(subrequest.subject, to: subrequest.request.url)
        guard subrequest.obeysRobots, context.politeness.obeysRobots(subrequest.module) else {
            return try await send(subrequest)
        }
        switch try await robots.outcome(for: subrequest) {
        case .allowAll: break
        case .rules(let rules) where rules.allows(subrequest.request.url.requestTarget): break
        case .rules, .disallowAll: throw Subrequest.refusal("robots.txt disallows it")
        case .failed(let failure):
            throw FetchError(
                kind: FetchErrorKind(rawValue: failure.kind.rawValue) ?? .connect, code: "ROBOTS_UNAVAILABLE",
                message: failure.message, isRetryable: failure.isRetryable)
        }
        return try await send(subrequest)
    }

    private func send(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        let url: WebURL = subrequest.request.url
        guard !control.isClosing else { throw .cancellation }
        queue.frontier.addSubrequests(1, to: url)
        defer {
            queue.frontier.addSubrequests(-1, to: url)
            control.pump()
        }
        try await slots.take(at: url)
        if subrequest.kind == .navigation { slots.noteNavigation() }
        defer {
            slots.use(-1, of: url.host)
            if subrequest.kind == .navigation { slots.noteNavigation() }
        }
        try await slots.waitForHost(of: url, keepsDelay: subrequest.kind == .navigation)
        statistics.counters.requests += 1
        let startedAt = LoopInstant.now()
        let answer = try await transmit(subrequest)
        if subrequest.kind == .navigation { queue.frontier.noteNavigation(to: url, at: .now()) }
        if !context.budgets.takeBytes(answer.wireBytes) { control.stopRun(.maxBytes) }
        let response = SiteResponse(status: answer.status, headers: answer.headers, startedAt: startedAt)
        if shards.otherShard(for: url) != nil {
            // A shard stores only its own hosts.
            if let waitMs = response.retryAfterMs {
                queue.frontier.block(hostOf: url, until: LoopInstant.now().advanced(byMs: waitMs))
            }
        } else if answer.origin != .cache, subrequest.kind != .resource || response.retryAfterMs != nil {
            // A backoff for each failing image of a page would outlast the page's own timeout.
            turns.report(response, from: url)
        }
        return answer
    }

    private func transmit(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        var request: FetchRequest = pipeline.sending(subrequest.request)
        guard subrequest.kind != .downloader else {
            if let fence = context.fence { request.maySend = { fence.holdsLease() } }
            try gate.check(subrequest.subject, to: request.url)
            let download = try await context.network.router.send(
                request, for: subrequest.page, of: subrequest.module, on: lane, requested: nil
            ) { () throws(FetchError) in try gate.check(subrequest.subject, to: subrequest.request.url) }
            return download.owned()
        }
        let pending = PendingRequest(
            request: subrequest.recorder?.page ?? subrequest.page, moduleIndex: subrequest.module,
            nodeIndex: 0, parent: nil)
        let download = try await fetcher.fetchPage(
            request, for: pending, as: subrequest.subject, saver: subrequest.saver, requested: nil)
        let answer = download.owned()
        let writes: [Attempt.Write]
        if let recorder = subrequest.recorder {
            writes = recorder.record(download, subrequest.request)
        } else {
            writes = pipeline.received(download, for: subrequest.request)
        }
        for write in writes {
            guard let failure = await write() else { continue }
            context.coordinator.end(.failed(.sink(failure)))
            control.stopRun()
            throw .cancellation
        }
        return answer
    }
}

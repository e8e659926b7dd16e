import MocraFastPath

/// Sends subrequests under their hosts' robots.txt, concurrency and Retry-After.
///
/// Isolation: the lane that owns it.
final class SubrequestClient {
    private struct Waiter {
        let id: Int
        let url: WebURL
        let turn: AsyncStream<Void>.Continuation
    }

    /// The host slot of a leased page that is not ready to be sent.
    struct Loan {
        fileprivate let url: WebURL
        fileprivate let navigations: Int
    }

    /// A longer backoff fails the subrequest instead of holding up its page.
    private static let backoffMsMax = 10_000

    private let context: RunContext
    private lazy var robots = SubrequestRobots()
    /// Oldest first.
    private var waiters: [Waiter] = []
    private var lastWaiter = 0
    /// By host: the subrequests in flight, less the pages that lend their slot to a downloader's requests.
    private var used: [Substring: Int] = [:]
    /// Changes when a navigation takes a slot, and when it ends.
    private var navigations: Int = 0

    init(_ context: RunContext) { self.context = context }

    /// Sends a subrequest on the lane that owns its host, which need not be `lane`.
    static func fetch(_ subrequest: Subrequest, from lane: isolated CrawlLane) async throws(FetchError)
        -> OwnedAnswer
    {
        guard !lane.isClosing else { throw .cancellation }
        if let host = subrequest.heldHost {
            lane.subrequests.use(-1, of: host)
            lane.pump()
        }
        defer { if let host = subrequest.heldHost { lane.subrequests.use(1, of: host) } }
        return try await fetchIfAllowed(subrequest, on: lane.owner(of: subrequest.request.url))
    }

    private static func fetchIfAllowed(_ subrequest: Subrequest, on lane: isolated CrawlLane)
        async throws(FetchError) -> OwnedAnswer
    {
        guard subrequest.obeysRobots, lane.context.politeness.obeysRobots(subrequest.module) else {
            return try await send(subrequest, on: lane)
        }
        switch try await lane.subrequests.robots.outcome(for: subrequest, on: lane) {
        case .allowAll: break
        case .rules(let rules) where rules.allows(subrequest.request.url.requestTarget): break
        case .rules, .disallowAll: throw Subrequest.refusal("robots.txt disallows it")
        case .failed(let failure):
            throw FetchError(
                kind: FetchErrorKind(rawValue: failure.kind.rawValue) ?? .connect, code: "ROBOTS_UNAVAILABLE",
                message: failure.message, isRetryable: failure.isRetryable)
        }
        return try await send(subrequest, on: lane)
    }

    /// Sends a subrequest without checking robots.txt. Call it on the lane that owns the host.
    static func send(_ subrequest: Subrequest, on lane: isolated CrawlLane) async throws(FetchError)
        -> OwnedAnswer
    {
        let (url, client) = (subrequest.request.url, lane.subrequests)
        guard !lane.isClosing else { throw .cancellation }
        lane.frontier.addSubrequests(1, to: url)
        defer {
            lane.frontier.addSubrequests(-1, to: url)
            lane.pump()
        }
        try await client.takeSlot(at: url, on: lane)
        if subrequest.kind == .navigation { client.navigations += 1 }
        defer {
            client.use(-1, of: url.host)
            if subrequest.kind == .navigation { client.navigations += 1 }
        }
        try await client.waitForHost(of: url, keepsDelay: subrequest.kind == .navigation, on: lane)
        lane.statistics.counters.requests += 1
        // The task may have inherited the number of a worker, whose module deadline is not its own.
        let answer = try await LaneWorker.$number.withValue(-1) { await transmit(subrequest, on: lane) }.get()
        if subrequest.kind == .navigation { lane.frontier.noteNavigation(to: url, at: .now()) }
        if !lane.context.budgets.takeBytes(answer.wireBytes) { lane.stopRun(.maxBytes) }
        if let waitMs = RetryAfter.waitMs(
            status: answer.status, CacheRules.value("retry-after", answer.headers))
        {
            // A shard stores only its own hosts.
            if lane.shards.otherShard(for: url) == nil {
                lane.hold(url, forMs: waitMs, from: .now())
            } else {
                lane.frontier.block(hostOf: url, until: LoopInstant.now().advanced(byMs: waitMs))
            }
        }
        return answer
    }

    private static func transmit(_ subrequest: Subrequest, on lane: isolated CrawlLane) async -> Result<
        OwnedAnswer, FetchError
    > {
        let context = lane.context
        var (request, page, module) = (
            lane.pipeline.sending(subrequest.request), subrequest.page, subrequest.module
        )
        do throws(FetchError) {
            guard subrequest.kind != .downloader else {
                if let fence = context.fence { request.maySend = { fence.holdsLease() } }
                let download = try await context.network.router.send(
                    request, for: page, of: module, on: lane.lane, requested: nil
                ) {}
                return .success(download.owned())
            }
            page = subrequest.recorder?.page ?? page
            let pending = PendingRequest(request: page, moduleIndex: module, nodeIndex: 0, parent: nil)
            let download = try await lane.fetcher.fetchPage(
                request, for: pending, saver: nil, requested: nil, on: lane)
            let answer = download.owned()
            let writes: [Attempt.Write]
            if let recorder = subrequest.recorder {
                writes = recorder.record(download, subrequest.request)
            } else {
                writes = lane.pipeline.received(download, for: subrequest.request)
            }
            for write in writes {
                guard let failure = await write() else { continue }
                context.coordinator.end(.failed(.sink(failure)))
                lane.stopRun()
                throw FetchError.cancellation
            }
            return .success(answer)
        } catch {
            return .failure(error)
        }
    }

    // MARK: Host slots

    /// Changes the number of a host's slots that subrequests use.
    func use(_ count: Int, of host: Substring) {
        let total = used[host, default: 0] + count
        used[host] = total == 0 ? nil : total
    }

    /// Lets subrequests use a page's slot, until `end` or `reclaim`.
    func lendSlot(at url: WebURL, on lane: isolated CrawlLane) -> Loan {
        use(-1, of: url.host)
        admitWaiters(on: lane)
        return Loan(url: url, navigations: navigations)
    }

    func mayHaveUsed(_ loan: Loan) -> Bool { loan.navigations != navigations }

    /// Ends the loan of a page that will not be sent.
    func end(_ loan: Loan) { use(1, of: loan.url.host) }

    /// Waits until the page may be sent. False if it must be queued again.
    func reclaim(_ loan: Loan, on lane: isolated CrawlLane) async -> Bool {
        guard (try? await takeSlot(at: loan.url, on: lane)) != nil else {
            end(loan)
            return false
        }
        guard (try? await waitForHost(of: loan.url, keepsDelay: mayHaveUsed(loan), on: lane)) != nil
        else { return false }
        lane.frontier.noteNavigation(to: loan.url, at: .now())
        return true
    }

    private func takeSlot(at url: WebURL, on lane: isolated CrawlLane) async throws(FetchError) {
        let (turns, turn) = AsyncStream.makeStream(of: Void.self)
        lastWaiter += 1
        let id = lastWaiter
        waiters.append(Waiter(id: id, url: url, turn: turn))
        lane.pump()
        for await _ in turns {}
        guard let index = waiters.firstIndex(where: { $0.id == id }) else { return }
        waiters.remove(at: index)
        throw .cancellation
    }

    /// Gives free slots to the subrequests that wait.
    func admitWaiters(on lane: isolated CrawlLane) {
        guard !waiters.isEmpty else { return }
        var full: Set<Substring> = []
        var waiting: [Waiter] = []
        for waiter in waiters {
            let name = waiter.url.host
            if !full.contains(name) {
                let host = lane.frontier.hostIndex(of: waiter.url)
                let politeness = lane.frontier.hosts[host].politeness
                // A stopping lane no longer loads what the store knows about a host.
                if !lane.frontier.hosts[host].isLoading || lane.isStopping,
                    politeness.active + used[name, default: 0] < politeness.concurrency
                {
                    use(1, of: name)
                    waiter.turn.finish()
                    continue
                }
                full.insert(name)
            }
            waiting.append(waiter)
        }
        waiters = waiting
    }

    private func waitForHost(of url: WebURL, keepsDelay: Bool, on lane: isolated CrawlLane)
        async throws(FetchError)
    {
        var turn = keepsDelay ? lane.frontier.reserveNavigation(to: url, at: .now()) : .now()
        while true {
            let (host, now) = (lane.frontier.hostIndex(of: url), LoopInstant.now())
            let shared = context.politeness.sharedHosts?.hosts.blockedUntil(String(url.host))
            let blockEnd = max(lane.frontier.hosts[host].politeness.blockEnd, shared ?? now)
            guard !lane.frontier.hosts[host].isDropped, now.milliseconds(to: blockEnd) <= Self.backoffMsMax
            else {
                throw FetchError(
                    kind: .internal, code: "HOST_BLOCKED", message: "the host is paused", isRetryable: true)
            }
            turn = max(turn, blockEnd)
            guard turn > now else { return }
            do {
                try await Task.sleep(for: .nanoseconds(turn.nanoseconds - now.nanoseconds))
            } catch {
                throw .cancellation
            }
        }
    }
}

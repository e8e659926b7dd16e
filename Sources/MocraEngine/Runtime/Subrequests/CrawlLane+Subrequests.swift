import MocraFastPath

/// Sends subrequests under their hosts' robots.txt, concurrency and Retry-After.
extension CrawlLane {
    /// A longer backoff fails the subrequest instead of holding up its page.
    private static var backoffMsMax: Int { 10_000 }

    /// Sends a subrequest on the lane that owns its host.
    func fetch(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        guard !isClosing else { throw Self.cancellation }
        return try await owner(of: subrequest.request.url).fetchIfAllowed(subrequest)
    }

    private func fetchIfAllowed(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        guard context.politeness.obeysRobots(subrequest.module) else { return try await send(subrequest) }
        switch try await robots(for: subrequest) {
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

    /// Call it on the lane that owns the host. It does not ask robots.txt.
    func send(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        let url = subrequest.request.url
        guard !isClosing else { throw Self.cancellation }
        frontier.addSubrequests(1, to: url)
        defer {
            frontier.addSubrequests(-1, to: url)
            pump()
        }
        try await takeSlot(at: url)
        defer { subrequests.use(-1, of: url.host) }
        try await waitForHost(of: url, keepsDelay: subrequest.kind == .navigation)
        statistics.counters.requests += 1
        // The task may have inherited the number of a worker, whose module deadline is not its own.
        let answer = try await LaneWorker.$number.withValue(-1) { await transmit(subrequest) }.get()
        if subrequest.kind == .navigation { frontier.noteNavigation(to: url, at: .now()) }
        if !context.coordinator.takeBytes(answer.wireBytes) { stopRun(.maxBytes) }
        if let waitMs = Self.retryAfterMs(answer.status, CacheRules.value("retry-after", answer.headers)) {
            // A shard stores only its own hosts.
            if otherShard(for: url) == nil {
                hold(url, forMs: waitMs, from: .now())
            } else {
                frontier.block(hostOf: url, until: LoopInstant.now().advanced(byMs: waitMs))
            }
        }
        return answer
    }

    private func transmit(_ subrequest: Subrequest) async -> Result<OwnedAnswer, FetchError> {
        var (request, page, module) = (subrequest.request, subrequest.page, subrequest.module)
        do throws(FetchError) {
            guard subrequest.kind != .downloader else {
                if let fence = context.fence { request.maySend = { fence.holdsLease() } }
                let download = try await context.fetchRouter.send(
                    request, for: page, of: module, on: lane, requested: nil
                ) {}
                return .success(download.owned())
            }
            let pending = PendingRequest(request: page, moduleIndex: module, nodeIndex: 0, parent: nil)
            let download = try await fetchPage(request, for: pending, saver: nil, requested: nil)
            let answer = download.owned()
            for receipt in context.archive?.add(download, awaiting: request) ?? [] {
                guard let failure = await receipt.wait() else { continue }
                context.coordinator.end(.failed(.sink(failure)))
                stopRun()
                throw Self.cancellation
            }
            return .success(answer)
        } catch {
            return .failure(error)
        }
    }

    // MARK: Host slots

    private func takeSlot(at url: WebURL) async throws(FetchError) {
        let (turns, turn) = AsyncStream.makeStream(of: Void.self)
        subrequests.lastWaiter += 1
        let id = subrequests.lastWaiter
        subrequests.waiters.append(SubrequestSlots.Waiter(id: id, url: url, turn: turn))
        pump()
        for await _ in turns {}
        guard let index = subrequests.waiters.firstIndex(where: { $0.id == id }) else { return }
        subrequests.waiters.remove(at: index)
        throw Self.cancellation
    }

    /// Gives free slots to the subrequests that wait.
    func admitSubrequests() {
        var full: Set<Substring> = []
        var waiting: [SubrequestSlots.Waiter] = []
        for waiter in subrequests.waiters {
            let name = waiter.url.host
            if !full.contains(name) {
                let host = frontier.hostIndex(of: waiter.url)
                let politeness = frontier.hosts[host].politeness
                // A stopping lane no longer loads what the store knows about a host.
                if !frontier.hosts[host].isLoading || isStopping,
                    politeness.active + subrequests.usedSlots(of: name) < politeness.concurrency
                {
                    subrequests.use(1, of: name)
                    waiter.turn.finish()
                    continue
                }
                full.insert(name)
            }
            waiting.append(waiter)
        }
        subrequests.waiters = waiting
    }

    private func waitForHost(of url: WebURL, keepsDelay: Bool) async throws(FetchError) {
        var turn = keepsDelay ? frontier.reserveNavigation(to: url, at: .now()) : .now()
        while true {
            let (host, now) = (frontier.hostIndex(of: url), LoopInstant.now())
            let shared = context.politeness.sharedHosts?.hosts.blockedUntil(String(url.host))
            let blockEnd = max(frontier.hosts[host].politeness.blockEnd, shared ?? now)
            guard !frontier.hosts[host].isDropped, now.milliseconds(to: blockEnd) <= Self.backoffMsMax else {
                throw FetchError(
                    kind: .internal, code: "HOST_BLOCKED", message: "the host is paused", isRetryable: true)
            }
            turn = max(turn, blockEnd)
            guard turn > now else { return }
            do {
                try await Task.sleep(for: .nanoseconds(turn.nanoseconds - now.nanoseconds))
            } catch {
                throw Self.cancellation
            }
        }
    }
}

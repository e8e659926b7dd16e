import MocraFastPath

/// Fetches robots.txt files with their redirects and retries, and sends each outcome to its origin's lane.
///
/// Isolation: the lane that owns it.
final class RobotsFetcher {
    /// The rules of a robots.txt, with their freshness.
    private struct Found {
        var rules = RobotsRules.allowAll
        var freshMs: Int?
        var ageMs = 0
        /// Whether other runs may use them.
        var isShared: Bool = true
    }

    private let context: RunContext
    private let index: Int
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let retries: LaneRetries
    private let fetcher: LaneFetcher
    private let reachability: Reachability
    private let shards: ShardClient
    private var messages: RobotsMessages { RobotsMessages(context: context) }

    init(_ parts: LaneParts, _ fetcher: LaneFetcher, _ reachability: Reachability, _ shards: ShardClient) {
        context = parts.context
        index = parts.index
        pipeline = parts.pipeline
        queue = parts.queue
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        retries = parts.retries
        self.fetcher = fetcher
        self.reachability = reachability
        self.shards = shards
    }

    /// Resolves a ticket from the cache, or else with a request. It holds a robots.txt slot.
    @inline(never)
    func fetch(_ ticket: RobotsTicket) async {
        guard !queue.frontier.hosts.rules.order(for: ticket.url.host).isDropped else {
            queue.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
            return giveUp(ticket, reason: "an operator has blocked this host")
        }
        let client = context.politeness.robotsCache
        let key = RobotsCache.Key(
            ticket, scope: client.scope, usesSearchDomains: context.seeds.isSeedHost(ticket.url.host))
        switch await client.cache.lookup(key, ttlMs: context.limits.frontier.robotsTtlMs, at: .now()) {
        case .miss:
            client.cache.finish(key, with: await request(ticket), at: .now())
        case .cancelled:
            queue.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
        case .hit(let response, let ageMs): reuse(response, ageMs: ageMs, ticket)
        }
    }

    /// Reports a host whose failure budget is used up, and ends the robots.txt fetches that waited for it.
    func abandoned(_ host: AbandonedHost, at now: LoopInstant) {
        for ticket in host.tickets { giveUp(ticket, reason: host.failure.message) }
        let retryAt = host.retryAt.map {
            WallClockInstant(
                milliseconds: WallClockInstant.now().milliseconds + Int64(now.milliseconds(to: $0)))
        }
        // A robots.txt has its own warning.
        guard host.tickets.isEmpty || retryAt != nil else { return }
        statistics.warn(.hostAbandoned(host.name, retryAt: retryAt))
    }

    /// Ends a ticket without another request, as if its robots.txt were unreachable.
    private func giveUp(_ ticket: RobotsTicket, reason: String) {
        warn(of: .disallowAll, ticket, reason: reason)
        perform(.disallowAll, ticket, Found())
    }

    @inline(never)
    private func reuse(_ response: RobotsCache.Response, ageMs: Int, _ ticket: RobotsTicket) {
        queue.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
        switch response {
        case .rules(let rules, let freshMs):
            perform(.readRules, ticket, Found(rules: rules, freshMs: freshMs, ageMs: ageMs))
        case .redirect(let url, let cookies):
            var next = ticket
            if ticket.isAtHome { next.cookies = cookies }
            (next.url, next.redirects) = (url, ticket.redirects + 1)
            guard ticket.redirects < OriginRobotsMachine.redirectsMax else {
                perform(.allowAll, ticket, Found())
                break
            }
            control.send(.ticket(next, notBefore: .now()), toOwnerOf: url)
        }
        control.pump()
    }

    /// Sends a ticket's request and acts on the result. Returns the response if other runs may use it.
    private func request(_ ticket: RobotsTicket) async -> RobotsCache.Response? {
        statistics.counters.requests += 1
        statistics.inFlight += 1
        let (startedAt, host) = (LoopInstant.now(), queue.frontier.hostIndex(of: ticket.url))
        do throws(FetchError) {
            try reachability.checkAddress(of: ticket.url, host: host)
            let download = try await download(ticket)
            if shards.otherShard(for: ticket.url) == nil {
                reachability.responded(
                    download, ticket.url, host: host, module: nil, startedAt: startedAt, at: .now())
            }
            let canWait = await canWait(after: download.status, ticket)
            return received(download, ticket, startedAt: startedAt, canWait: canWait)
        } catch {
            await failed(error, ticket, startedAt: startedAt)
            return nil
        }
    }

    /// Whether a failing robots.txt gets a minute after the other hosts have finished.
    private func waitsAtEnd(_ budget: FailureBudget?) -> Bool {
        budget?.applies == true && !context.modules.contains(where: \.checksLinks)
    }

    /// Whether the run can afford to wait for a failing robots.txt. A shard without other work asks the other
    /// shards, once the retry policy has no attempt left.
    private func canWait(after status: Int, _ ticket: RobotsTicket) async -> Bool {
        guard status >= 500 || status == 429, let budget = queue.frontier.sites.failureBudget else {
            return false
        }
        if waitsAtEnd(budget) || budget.hasOtherWork(at: .now()) { return true }
        guard let calls = context.shard.calls,
            ticket.retries >= max(1, context.plan.configuration.crawler.requestMaxRetries)
        else { return false }
        return await calls.progress.isAnyOtherShardBusy(calls)
    }

    @inline(never)
    private func received(
        _ download: consuming Download, _ ticket: RobotsTicket, startedAt: LoopInstant, canWait: Bool
    ) -> RobotsCache.Response? {
        statistics.inFlight -= 1
        // Otherwise new hosts would flood a shared queue with handshakes before any page shows it.
        load.noteResponseTime(of: download, at: .now())
        // No page waits for these writes.
        _ = pipeline.received(download, for: fetchRequest(ticket))
        queue.frontier.robotsFetchEnded(
            ticket, sentAt: download.timing.requestLeft(before: .now()), isUnsent: download.origin == .cache)
        let answer = messages.answer(download, ticket.url)
        if case .status(_, _, .some(let waitMs)) = answer {
            queue.obey(retryAfterMs: waitMs, status: download.status, of: ticket.url, from: .now())
        }
        let response = SiteResponse(status: download.status, retryAfterMs: nil, startedAt: startedAt)
        var ticket = ticket
        ticket.hasFailedWithStatus = !response.isAnswer && !ticket.isRefresh
        var step = nextStep(RobotsMessages.withCookies(ticket, of: download), answer)
        if queue.frontier.robotsResponded(response, to: ticket, at: .now()) {
            var free = ticket
            free.localRetries += 1
            step = .fetch(free, afterMs: 0, blocksHost: false)
        } else if step == .disallowAll, canWait {
            step = queue.frontier.furtherRobotsRetry(ticket, at: .now()) ?? step
        }
        var found = Found(freshMs: RobotsMessages.freshMs(download), isShared: download.origin == .network)
        if step == .readRules { found.rules = messages.readRules(download) }
        let status = download.status
        warn(of: step, ticket, reason: "status \(status)")
        perform(step, ticket, found)
        control.pump()
        // The response cache does not record which proxy or TLS identity a response came through.
        guard download.origin == .network else { return nil }
        switch step {
        // The limit on redirects is the ticket's, and says nothing about this URL.
        case .allowAll where ticket.redirects >= OriginRobotsMachine.redirectsMax: return nil
        case .readRules, .allowAll: return .rules(found.rules, freshMs: found.freshMs)
        case .fetch(let next, _, _) where next.redirects > ticket.redirects:
            if ticket.isAtHome { return .redirect(to: next.url, cookies: next.cookies) }
            // The URL's own origin would need the cookie, which this ticket has not kept.
            return download.header("set-cookie") == nil ? .redirect(to: next.url, cookies: [:]) : nil
        case .fetch, .disallowAll, .failed: return nil
        }
    }

    @inline(never)
    private func failed(_ error: FetchError, _ ticket: RobotsTicket, startedAt: LoopInstant) async {
        statistics.inFlight -= 1
        if error.kind == .dns { statistics.meter.count(.lookupFailure) }
        let (failedAt, host) = (LoopInstant.now(), queue.frontier.hostIndex(of: ticket.url))
        let isFirstRequest = ticket.redirects == 0 && !ticket.isRefresh
        let page = isFirstRequest ? queue.frontier.firstPayload(ofHost: host, origin: ticket.url.origin) : nil
        let finding = await reachability.examine(
            error, ticket.url, for: page, host: host, module: nil, startedAt: startedAt)
        if finding.provisional != nil {
            queue.frontier.robotsFailed(FetchFailure(error), host: host, startedAt: startedAt)
        }
        queue.frontier.robotsFetchEnded(ticket, sentAt: failedAt)
        // The run is being aborted, and the origin's pages stay queued.
        if error.kind == .cancelled { return }
        if case .outage = finding {
            return control.send(.ticket(ticket, notBefore: Reachability.retryTime()), to: index)
        }
        var step: OriginRobotsMachine.Step
        if case .onlyHTTP = finding {
            step = .failed(FetchFailure(error))
        } else {
            step = nextStep(ticket, FetchFailure(error), finding.provisional)
            if case .failed(let failure) = step, waitsAtEnd(queue.frontier.sites.failureBudget) {
                step =
                    queue.frontier.robotsRetry(after: failure, ticket, startedAt: startedAt, at: .now())
                    ?? step
            }
        }
        warn(of: step, ticket, reason: error.message)
        perform(step, ticket, Found())
        control.pump()
    }

    /// As for a page, a provisional failure may get an attempt beyond the retry policy's.
    private func nextStep(
        _ ticket: RobotsTicket, _ failure: FetchFailure, _ provisional: ProvisionalFailure?
    ) -> OriginRobotsMachine.Step {
        var free = ticket
        free.localRetries += 1
        if let afterMs = provisional?.freeRetryMs(freeAttemptsUsed: ticket.localRetries) {
            return .fetch(free, afterMs: afterMs, blocksHost: false)
        }
        let step = nextStep(ticket, .failed(failure))
        // After a failed refresh, the earlier rules stay in force.
        guard case .failed = step, !ticket.isRefresh, let provisional,
            let afterMs = reachability.confirmer.lastChanceMs(
                after: provisional, ticket.url, retries: ticket.retries,
                freeAttemptsUsed: ticket.localRetries,
                statistics)
        else { return step }
        return .fetch(free, afterMs: afterMs, blocksHost: false)
    }

    private func nextStep(
        _ ticket: RobotsTicket, _ answer: OriginRobotsMachine.Answer
    ) -> OriginRobotsMachine.Step {
        OriginRobotsMachine(policy: context.retries.robotsPolicy).step(
            ticket, answer, random: retries.random.next())
    }

    /// Sends a ticket's request, through another shard if a redirect has led to one of its hosts.
    private func download(_ ticket: RobotsTicket) async throws(FetchError) -> Download {
        guard let shard = shards.otherShard(for: ticket.url) else {
            return try await fetcher.fetch(
                pipeline.sending(fetchRequest(ticket)), of: nil,
                requested: departure(of: ticket))
        }
        return try await shards.fetch(
            .robots(url: ticket.url.href), in: shard, timeoutMs: context.limits.frontier.robotsTimeoutMs)
    }

    /// Fetches a robots.txt for another shard. It takes turns at the host as another run would, which keeps
    /// the host's delay.
    func fetchForOtherShard(_ url: WebURL) async throws(FetchError) -> Download {
        let seat = context.politeness.sharedHosts.map { SharedHostsHandle($0.hosts) }
        let download = try await fetcher.fetch(
            pipeline.sending(messages.request(url, &queue.frontier)), of: nil, seat: seat, requested: nil)
        if let waitMs = RetryAfter.waitMs(status: download.status, download.header("retry-after")) {
            queue.obey(retryAfterMs: waitMs, status: download.status, of: url, from: .now())
        }
        return download
    }

    /// Reports a failure of robots.txt that keeps the crawl from an origin.
    private func warn(
        of step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, reason: @autoclosure () -> String
    ) {
        // A failed refresh needs no warning, because the earlier rules stay in force.
        guard !ticket.isRefresh else { return }
        switch step {
        case .readRules, .allowAll, .fetch: return
        case .disallowAll: break
        case .failed(let failure):
            // The pages would fail in the same way, and their errors say so.
            let unreachable: [ErrorKind] = [
                .dns, .connect, .timeoutConnect, .tls, .proxy, .blocked, .config, .internal,
            ]
            if ticket.isAtHome, unreachable.contains(failure.kind) { return }
        }
        statistics.warn(.robotsUnavailable(ticket.url, of: ticket.home, reason: reason()))
    }

    @inline(never)
    private func fetchRequest(_ ticket: RobotsTicket) -> FetchRequest {
        var request = messages.request(ticket.url, &queue.frontier)
        if let cookies = ticket.cookieHeader { request.headers.append(HeaderField("Cookie", cookies)) }
        return request
    }

    /// Tells the frontier when the request has left, so that the host's other origins can proceed.
    @inline(never)
    private func departure(of ticket: RobotsTicket) -> (@Sendable () -> Void)? {
        guard queue.frontier.isPaced(hostOf: ticket.url) else { return nil }
        return { [bound = control.bind(self)] in
            bound.use {
                $0.queue.frontier.robotsRequestLeft(ticket, at: .now())
                $0.control.pump()
            }
        }
    }

    private func perform(_ step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, _ found: Found) {
        let outcome: RobotsOutcome
        switch step {
        case .readRules: outcome = .rules(found.rules)
        case .allowAll: outcome = .allowAll
        case .disallowAll: outcome = .disallowAll
        case .failed(let failure): outcome = .failed(failure)
        case .fetch(let next, var afterMs, let blocksHost):
            let now = LoopInstant.now()
            if afterMs > 0, queue.frontier.sites.hasPatience, let budget = queue.frontier.sites.failureBudget
            {
                let host = queue.frontier.hostIndex(of: ticket.url)
                afterMs = budget.fit(afterMs, queue.frontier.hosts[host], at: now)
            }
            if next.url == ticket.url { statistics.counters.retries += 1 }
            if blocksHost { queue.hold(ticket.url, forMs: afterMs, from: now, for: .backoff) }
            let message = LaneMessage.ticket(next, notBefore: now.advanced(byMs: afterMs))
            return control.send(message, toOwnerOf: next.url)
        }
        if ticket.redirects > 0, found.isShared, step == .readRules || step == .allowAll {
            remember(found, of: ticket.home)
        }
        control.send(
            .robotsKnown(outcome, home: ticket.home, freshMs: found.freshMs, ageMs: found.ageMs),
            toOwnerOf: ticket.home)
    }

    /// Caches rules under the URL that redirected to them, so that later runs need not follow it.
    private func remember(_ found: Found, of home: WebURL) {
        let (client, now) = (context.politeness.robotsCache, LoopInstant.now().nanoseconds)
        let entry = RobotsCache.Entry(
            home: home.href, usesSearchDomains: context.seeds.isSeedHost(home.host), rules: found.rules,
            freshMs: found.freshMs,
            receivedAt: LoopInstant(nanoseconds: now - min(now, UInt64(found.ageMs) * 1_000_000)))
        client.cache.add(entry, in: client.scope)
    }

    /// Applies an origin's robots.txt on the lane that owns the origin, and stores it.
    func apply(_ outcome: RobotsOutcome, of home: WebURL, freshMs: Int?, ageMs: Int) {
        queue.frontier.robotsKnown(outcome, of: home, freshMs: freshMs, ageMs: ageMs, at: LoopInstant.now())
        if case .allowAll = outcome { queue.stored?.hosts.save(.allowAll, of: home) }
        guard case .rules(let rules) = outcome else { return }
        queue.stored?.hosts.save(rules, of: home)
        if rules.isTruncated { statistics.warn(.robotsTruncated(home)) }
        guard let delay = rules.crawlDelay else { return }
        let ms = min(delay.millisecondsRoundedUp, context.limits.frontier.crawlDelayMaxMs)
        queue.stored?.hosts.update(String(home.host), &queue.frontier) {
            $0.crawlDelayMs = max($0.crawlDelayMs, ms)
        }
    }
}

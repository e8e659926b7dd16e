import MocraFastPath

/// Fetches robots.txt files with their redirects and retries, and sends each outcome to its origin's lane.
struct RobotsFetcher: Sendable {
    /// The rules of a robots.txt, with their freshness.
    private struct Found {
        var rules = RobotsRules.allowAll
        var freshMs: Int?
        var ageMs = 0
        /// Whether other runs may use them.
        var isShared: Bool = true
    }

    let context: RunContext

    /// Resolves a ticket from the cache, or else with a request. It holds a robots.txt slot.
    @inline(never)
    func fetch(_ ticket: RobotsTicket, on lane: isolated CrawlLane) async {
        guard !lane.frontier.hosts.rules.order(for: ticket.url.host).isDropped else {
            lane.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
            return giveUp(ticket, reason: "an operator has blocked this host", on: lane)
        }
        let client = context.politeness.robotsCache
        let key = RobotsCache.Key(
            ticket, scope: client.scope, usesSearchDomains: context.seeds.isSeedHost(ticket.url.host))
        switch await client.cache.lookup(key, ttlMs: context.limits.frontier.robotsTtlMs, at: .now()) {
        case .miss:
            client.cache.finish(key, with: await request(ticket, on: lane), at: .now())
        case .cancelled:
            lane.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
        case .hit(let response, let ageMs): reuse(response, ageMs: ageMs, ticket, on: lane)
        }
    }

    /// Ends a ticket without another request, as if its robots.txt were unreachable.
    func giveUp(_ ticket: RobotsTicket, reason: String, on lane: isolated CrawlLane) {
        warn(of: .disallowAll, ticket, reason: reason, &lane.statistics)
        perform(.disallowAll, ticket, Found(), on: lane)
    }

    @inline(never)
    private func reuse(
        _ response: RobotsCache.Response, ageMs: Int, _ ticket: RobotsTicket, on lane: isolated CrawlLane
    ) {
        lane.frontier.robotsFetchEnded(ticket, sentAt: nil, isUnsent: true)
        switch response {
        case .rules(let rules, let freshMs):
            perform(.readRules, ticket, Found(rules: rules, freshMs: freshMs, ageMs: ageMs), on: lane)
        case .redirect(let url, let cookies):
            var next = ticket
            if ticket.isAtHome { next.cookies = cookies }
            (next.url, next.redirects) = (url, ticket.redirects + 1)
            guard ticket.redirects < OriginRobotsMachine.redirectsMax else {
                perform(.allowAll, ticket, Found(), on: lane)
                break
            }
            lane.send(.ticket(next, notBefore: .now()), to: lane.owner(of: url))
        }
        lane.pump()
    }

    /// Sends a ticket's request and acts on the result. Returns the response if other runs may use it.
    private func request(_ ticket: RobotsTicket, on lane: isolated CrawlLane) async -> RobotsCache.Response? {
        lane.statistics.counters.requests += 1
        lane.statistics.inFlight += 1
        let (startedAt, host) = (LoopInstant.now(), lane.frontier.hostIndex(of: ticket.url))
        do throws(FetchError) {
            try lane.reachability.checkAddress(of: ticket.url, host: host, &lane.frontier)
            let download = try await download(ticket, on: lane)
            if lane.shards.otherShard(for: ticket.url) == nil {
                lane.reachability.responded(
                    download, ticket.url, host: host, module: nil, startedAt: startedAt, at: .now(),
                    &lane.frontier)
            }
            let canWait = await canWait(after: download.status, ticket, on: lane)
            return received(download, ticket, startedAt: startedAt, canWait: canWait, on: lane)
        } catch {
            await failed(error, ticket, startedAt: startedAt, on: lane)
            return nil
        }
    }

    /// Whether a failing robots.txt gets a minute after the other hosts have finished.
    private func waitsAtEnd(_ budget: FailureBudget?) -> Bool {
        budget?.applies == true && !context.modules.contains(where: \.checksLinks)
    }

    /// Whether the run can afford to wait for a failing robots.txt. A shard without other work asks the other
    /// shards, once the retry policy has no attempt left.
    private func canWait(after status: Int, _ ticket: RobotsTicket, on lane: isolated CrawlLane) async -> Bool
    {
        guard status >= 500 || status == 429, let budget = lane.frontier.sites.failureBudget else {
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
        _ download: consuming Download, _ ticket: RobotsTicket, startedAt: LoopInstant, canWait: Bool,
        on lane: isolated CrawlLane
    ) -> RobotsCache.Response? {
        lane.statistics.inFlight -= 1
        // Otherwise new hosts would flood a shared queue with handshakes before any page shows it.
        lane.noteResponseTime(of: download, at: .now())
        // No page waits for these writes.
        _ = lane.pipeline.received(download, for: fetchRequest(ticket, &lane.frontier))
        lane.frontier.robotsFetchEnded(
            ticket, sentAt: download.timing.requestLeft(before: .now()), isUnsent: download.origin == .cache)
        let answer = answer(download, ticket.url)
        if case .status(_, _, .some(let waitMs)) = answer {
            lane.hold(ticket.url, forMs: waitMs, from: .now())
        }
        let response = SiteResponse(status: download.status, retryAfterMs: nil, startedAt: startedAt)
        var ticket = ticket
        ticket.hasFailedWithStatus = !response.isAnswer && !ticket.isRefresh
        var step = nextStep(Self.withCookies(ticket, of: download), answer, on: lane)
        if lane.frontier.robotsResponded(response, to: ticket, at: .now()) {
            var free = ticket
            free.localRetries += 1
            step = .fetch(free, afterMs: 0, blocksHost: false)
        } else if step == .disallowAll, canWait {
            step = lane.frontier.furtherRobotsRetry(ticket, at: .now()) ?? step
        }
        var found = Found(freshMs: Self.freshMs(download), isShared: download.origin == .network)
        if step == .readRules { found.rules = readRules(download) }
        let status = download.status
        warn(of: step, ticket, reason: "status \(status)", &lane.statistics)
        perform(step, ticket, found, on: lane)
        lane.pump()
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
    private func failed(
        _ error: FetchError, _ ticket: RobotsTicket, startedAt: LoopInstant, on lane: isolated CrawlLane
    ) async {
        lane.statistics.inFlight -= 1
        if error.kind == .dns { lane.statistics.meter.count(.lookupFailure) }
        let (failedAt, host) = (LoopInstant.now(), lane.frontier.hostIndex(of: ticket.url))
        let isFirstRequest = ticket.redirects == 0 && !ticket.isRefresh
        let page = isFirstRequest ? lane.frontier.firstPayload(ofHost: host, origin: ticket.url.origin) : nil
        let finding = await lane.reachability.examine(
            error, ticket.url, for: page, host: host, module: nil, startedAt: startedAt, on: lane)
        // The failure budget does not count it, since the retries of an unreachable robots.txt end sooner.
        if finding.provisional != nil {
            lane.frontier.hosts[host].noteFailure(FetchFailure(error), startedAt: startedAt)
        }
        lane.frontier.robotsFetchEnded(ticket, sentAt: failedAt)
        // The run is being aborted, and the origin's pages stay queued.
        if error.kind == .cancelled { return }
        if case .outage = finding {
            return lane.send(.ticket(ticket, notBefore: Reachability.retryTime()), to: lane)
        }
        var step: OriginRobotsMachine.Step
        if case .onlyHTTP = finding {
            step = .failed(FetchFailure(error))
        } else {
            step = nextStep(ticket, FetchFailure(error), finding.provisional, on: lane)
            if case .failed(let failure) = step, waitsAtEnd(lane.frontier.sites.failureBudget) {
                step = lane.frontier.robotsRetry(after: failure, ticket, startedAt: startedAt) ?? step
            }
        }
        warn(of: step, ticket, reason: error.message, &lane.statistics)
        perform(step, ticket, Found(), on: lane)
        lane.pump()
    }

    /// As for a page, a provisional failure may get an attempt beyond the retry policy's.
    private func nextStep(
        _ ticket: RobotsTicket, _ failure: FetchFailure, _ provisional: ProvisionalFailure?,
        on lane: isolated CrawlLane
    ) -> OriginRobotsMachine.Step {
        var free = ticket
        free.localRetries += 1
        if let afterMs = provisional?.freeRetryMs(freeAttemptsUsed: ticket.localRetries) {
            return .fetch(free, afterMs: afterMs, blocksHost: false)
        }
        let step = nextStep(ticket, .failed(failure), on: lane)
        // After a failed refresh, the earlier rules stay in force.
        guard case .failed = step, !ticket.isRefresh, let provisional,
            let afterMs = lane.reachability.confirmer.lastChanceMs(
                after: provisional, ticket.url, retries: ticket.retries,
                freeAttemptsUsed: ticket.localRetries,
                &lane.statistics)
        else { return step }
        return .fetch(free, afterMs: afterMs, blocksHost: false)
    }

    private func nextStep(
        _ ticket: RobotsTicket, _ answer: OriginRobotsMachine.Answer, on lane: isolated CrawlLane
    ) -> OriginRobotsMachine.Step {
        OriginRobotsMachine(policy: context.retries.robotsPolicy).step(
            ticket, answer, random: lane.random.next())
    }

    /// Sends a ticket's request, through another shard if a redirect has led to one of its hosts.
    private func download(_ ticket: RobotsTicket, on lane: isolated CrawlLane) async throws(FetchError)
        -> Download
    {
        guard let shard = lane.shards.otherShard(for: ticket.url) else {
            return try await lane.fetcher.fetch(
                lane.pipeline.sending(fetchRequest(ticket, &lane.frontier)), of: nil,
                requested: departure(of: ticket, on: lane), on: lane)
        }
        return try await lane.shards.fetch(
            .robots(url: ticket.url.href), in: shard, timeoutMs: context.limits.frontier.robotsTimeoutMs,
            on: lane)
    }

    /// Fetches a robots.txt for another shard. It takes turns at the host as another run would, which keeps
    /// the host's delay.
    func fetchForOtherShard(_ url: WebURL, on lane: isolated CrawlLane) async throws(FetchError) -> Download {
        let seat = context.politeness.sharedHosts.map { SharedHostsHandle($0.hosts) }
        let download = try await lane.fetcher.fetch(
            lane.pipeline.sending(fetchRequest(url, &lane.frontier)), of: nil, seat: seat, requested: nil,
            on: lane)
        if let waitMs = RetryAfter.waitMs(status: download.status, download.header("retry-after")) {
            lane.hold(url, forMs: waitMs, from: .now())
        }
        return download
    }

    /// Reports a failure of robots.txt that keeps the crawl from an origin.
    private func warn(
        of step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, reason: @autoclosure () -> String,
        _ statistics: inout LaneStatistics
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

    static func withCookies(_ ticket: RobotsTicket, of download: borrowing Download) -> RobotsTicket {
        guard Redirects.statuses.contains(download.status), ticket.isAtHome
        else { return ticket }
        var ticket = ticket
        download.forEachHeader { name, value in
            guard name.lowercased() == "set-cookie", ticket.cookies.count < 8 else { return }
            let pair = value.prefix { $0 != ";" }
            if pair.utf8.count <= 1_024 { ticket.cookies[String(pair.prefix { $0 != "=" })] = String(pair) }
        }
        return ticket
    }

    @inline(never)
    private func fetchRequest(_ ticket: RobotsTicket, _ frontier: inout LaneFrontier) -> FetchRequest {
        var request = fetchRequest(ticket.url, &frontier)
        if let cookies = ticket.cookieHeader { request.headers.append(HeaderField("Cookie", cookies)) }
        return request
    }

    func fetchRequest(_ url: WebURL, _ frontier: inout LaneFrontier) -> FetchRequest {
        var request = FetchRequest(url)
        request.usesSearchDomains = context.seeds.isSeedHost(url.host)
        // An immediate resend would ignore the host's delay.
        request.resendsOverFreshConnection = !frontier.isPaced(hostOf: url)
        request.timeoutMs = context.limits.frontier.robotsTimeoutMs
        // The extra byte shows that the file is longer than the parser reads.
        request.bodyBytesMax = RobotsParser.bytesMax + 1
        return request
    }

    /// Tells the frontier when the request has left, so that the host's other origins can proceed.
    @inline(never)
    private func departure(of ticket: RobotsTicket, on lane: isolated CrawlLane) -> (@Sendable () -> Void)? {
        guard lane.frontier.isPaced(hostOf: ticket.url) else { return nil }
        return { [weak lane] in
            lane?.assumeIsolated { lane in
                lane.frontier.robotsRequestLeft(ticket, at: .now())
                lane.pump()
            }
        }
    }

    private func perform(
        _ step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, _ found: Found, on lane: isolated CrawlLane
    ) {
        let outcome: RobotsOutcome
        switch step {
        case .readRules: outcome = .rules(found.rules)
        case .allowAll: outcome = .allowAll
        case .disallowAll: outcome = .disallowAll
        case .failed(let failure): outcome = .failed(failure)
        case .fetch(let next, let afterMs, let blocksHost):
            let now = LoopInstant.now()
            if next.url == ticket.url { lane.statistics.counters.retries += 1 }
            if blocksHost { lane.hold(ticket.url, forMs: afterMs, from: now, for: .backoff) }
            let message = LaneMessage.ticket(next, notBefore: now.advanced(byMs: afterMs))
            return lane.send(message, to: lane.owner(of: next.url))
        }
        if ticket.redirects > 0, found.isShared, step == .readRules || step == .allowAll {
            remember(found, of: ticket.home)
        }
        lane.send(
            .robotsKnown(outcome, home: ticket.home, freshMs: found.freshMs, ageMs: found.ageMs),
            to: lane.owner(of: ticket.home))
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
    func apply(
        _ outcome: RobotsOutcome, of home: WebURL, freshMs: Int?, ageMs: Int, on lane: isolated CrawlLane
    ) {
        lane.frontier.robotsKnown(outcome, of: home, freshMs: freshMs, ageMs: ageMs, at: LoopInstant.now())
        if case .allowAll = outcome { lane.store?.queue.hosts.save(.allowAll, of: home) }
        guard case .rules(let rules) = outcome else { return }
        lane.store?.queue.hosts.save(rules, of: home)
        if rules.isTruncated { lane.statistics.warn(.robotsTruncated(home)) }
        guard let delay = rules.crawlDelay else { return }
        let ms = min(delay.millisecondsRoundedUp, context.limits.frontier.crawlDelayMaxMs)
        lane.store?.queue.hosts.update(String(home.host), &lane.frontier) {
            $0.crawlDelayMs = max($0.crawlDelayMs, ms)
        }
    }

    // MARK: Reading responses

    func answer(_ download: borrowing Download, _ url: WebURL) -> OriginRobotsMachine.Answer {
        var location: WebURL?
        if Redirects.statuses.contains(download.status), let field = download.header("location") {
            location = Redirects.target(of: field, from: url)
        }
        return .status(
            download.status, location: location,
            retryAfterMs: RetryAfter.waitMs(status: download.status, download.header("retry-after")))
    }

    static func freshMs(_ download: borrowing Download) -> Int? {
        RobotsFreshness.freshMs(
            cacheControl: download.header("cache-control"), expires: download.header("expires"),
            date: download.header("date"), age: download.header("age"), now: .now())
    }

    func readRules(_ download: borrowing Download) -> RobotsRules {
        download.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe RobotsRules.parse(
                    bytes.bindMemory(to: UInt8.self).span, productToken: context.politeness.productToken)
            }
        }
    }
}

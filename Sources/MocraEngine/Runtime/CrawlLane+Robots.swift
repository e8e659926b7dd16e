// The errand for a robots.txt: fetch, follow, try again, and tell the origin's lane what came of it.

import MocraFastPath

extension CrawlLane {
    /// What a robots.txt turned out to be.
    private struct RobotsAnswer {
        var rules = RobotsRules.allowAll
        var freshMs: Int?
        var ageMs = 0
    }

    /// Resolves a ticket from the runtime's cache, or else with a request. It holds a robots.txt slot.
    func fetchRobots(_ ticket: RobotsTicket) async {
        guard let client = context.politeness.robotsCache else {
            _ = await requestRobots(ticket)
            return
        }
        let key = RobotsCache.Key(
            ticket, scope: client.scope, usesSearchDomains: context.coordinator.isSeedHost(ticket.home.host))
        switch await client.cache.lookup(key, ttlMs: context.limits.frontier.robotsTtlMs, at: .now()) {
        case .miss:
            client.cache.finish(key, with: await requestRobots(ticket), at: .now())
        case .cancelled:
            frontier.robotsFetchEnded(ticket, sentAt: nil, isSpared: true)
        case .hit(.rules(let rules, let freshMs), let ageMs):
            frontier.robotsFetchEnded(ticket, sentAt: nil, isSpared: true)
            perform(.readRules, ticket, RobotsAnswer(rules: rules, freshMs: freshMs, ageMs: ageMs))
            pump()
        case .hit(.redirect(let url, let cookies), _):
            frontier.robotsFetchEnded(ticket, sentAt: nil, isSpared: true)
            var next = ticket
            (next.url, next.cookies, next.redirects) = (url, cookies, ticket.redirects + 1)
            send(.ticket(next, notBefore: .now()), to: owner(of: url))
            pump()
        }
    }

    /// Sends a ticket's request and acts on the result. Returns the response if other runs may use it.
    private func requestRobots(_ ticket: RobotsTicket) async -> RobotsCache.Response? {
        statistics.counters.requests += 1
        statistics.inFlight += 1
        // What an operator sets for pages is not meant for the file that says which of them may be fetched.
        let machine = OriginRobotsMachine(
            policy: ErrorPolicy(requestMaxRetries: answers.errors.policy.requestMaxRetries))
        let step: OriginRobotsMachine.Step
        var found = RobotsAnswer()
        var isShareable = false
        do throws(FetchError) {
            let download = try await download(ticket)
            statistics.inFlight -= 1
            context.archive?.add(download, robotsRequest(ticket))
            frontier.robotsFetchEnded(
                ticket, sentAt: download.timing.requestLeft(before: .now()),
                isSpared: download.origin == .cache)
            let answer = answer(download, ticket.url)
            if case .status(_, _, .some(let waitMs)) = answer {
                hold(ticket.url, forMs: waitMs, from: .now())
            }
            step = machine.step(withCookies(ticket, of: download), answer, random: random.next())
            found.freshMs = freshMs(download)
            // The response cache does not record which proxy or TLS identity a response came through.
            isShareable = download.origin == .network
            if step == .readRules { found.rules = readRules(download) }
            warn(of: step, ticket, reason: "status \(download.status)")
        } catch {
            statistics.inFlight -= 1
            frontier.robotsFetchEnded(ticket, sentAt: .now())
            // The run is being broken off; the origin's pages stay where they are.
            if error.kind == .cancelled { return nil }
            if error.kind == .dns { statistics.meter.count(.lookupFailure) }
            step = machine.step(ticket, .failed(FetchFailure(error)), random: random.next())
            warn(of: step, ticket, reason: error.message)
        }
        perform(step, ticket, found)
        pump()
        guard isShareable else { return nil }
        switch step {
        case .readRules, .allowAll: return .rules(found.rules, freshMs: found.freshMs)
        case .fetch(let next, _, _) where next.redirects > ticket.redirects:
            return .redirect(to: next.url, cookies: next.cookies)
        case .fetch, .disallowAll, .failed: return nil
        }
    }

    /// A redirect can lead to a host of another shard.
    private func download(_ ticket: RobotsTicket) async throws(FetchError) -> Download {
        guard let shard = otherShard(for: ticket.url) else {
            return try await fetch(robotsRequest(ticket), of: nil, requested: departure(of: ticket))
        }
        return try await fetch(
            .robots(url: ticket.url.href), in: shard, timeoutMs: context.limits.frontier.robotsTimeoutMs)
    }

    /// It takes turns at the host as another run would, which keeps the host's delay.
    func fetchRobotsForOtherShard(_ url: WebURL) async throws(FetchError) -> Download {
        let seat = context.politeness.sharedHosts.map { SharedHostsSeat($0.hosts) }
        let download = try await fetch(robotsRequest(url), of: nil, seat: seat, requested: nil)
        if let waitMs = Self.retryAfterMs(download.status, download.header("retry-after")) {
            hold(url, forMs: waitMs, from: .now())
        }
        return download
    }

    /// Reports a failure of robots.txt that keeps the crawl from an origin.
    private func warn(
        of step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, reason: @autoclosure () -> String
    ) {
        // The earlier rules stay in force.
        guard !ticket.isRefresh else { return }
        switch step {
        case .readRules, .allowAll, .fetch: return
        case .disallowAll: break
        case .failed(let failure):
            // The pages would fail in the same way, and their errors say so.
            let unreachable: [ErrorKind] = [
                .dns, .connect, .timeoutConnect, .tls, .proxy, .blocked, .config, .internal,
            ]
            if ticket.url.origin == ticket.home.origin, unreachable.contains(failure.kind) { return }
        }
        statistics.warn(.robotsUnavailable(ticket.url, of: ticket.home, reason: reason()))
    }

    private func withCookies(_ ticket: RobotsTicket, of download: borrowing Download) -> RobotsTicket {
        guard Redirects.statuses.contains(download.status), ticket.url.origin == ticket.home.origin
        else { return ticket }
        var ticket = ticket
        download.forEachHeader { name, value in
            guard name.lowercased() == "set-cookie", ticket.cookies.count < 8 else { return }
            let pair = value.prefix { $0 != ";" }
            if pair.utf8.count <= 1_024 { ticket.cookies[String(pair.prefix { $0 != "=" })] = String(pair) }
        }
        return ticket
    }

    private func robotsRequest(_ ticket: RobotsTicket) -> FetchRequest {
        var request = robotsRequest(ticket.url)
        if !ticket.cookies.isEmpty, ticket.url.origin == ticket.home.origin {
            request.headers.append(
                HeaderField("Cookie", ticket.cookies.values.sorted().joined(separator: "; ")))
        }
        return request
    }

    func robotsRequest(_ url: WebURL) -> FetchRequest {
        var request = FetchRequest(url)
        request.usesSearchDomains = context.coordinator.isSeedHost(url.host)
        // As for a page: a second request in a row would come without the host's delay.
        request.resendsOverFreshConnection = !frontier.isPaced(hostOf: url)
        request.timeoutMs = context.limits.frontier.robotsTimeoutMs
        // One byte more than is read shows that there was more.
        request.bodyBytesMax = RobotsParser.bytesMax + 1
        return request
    }

    /// What the lane is told when the request has left, so that the host's other origins may go on.
    private func departure(of ticket: RobotsTicket) -> (@Sendable () -> Void)? {
        guard frontier.isPaced(hostOf: ticket.url) else { return nil }
        return { [weak self] in
            self?.assumeIsolated { lane in
                lane.frontier.robotsRequestLeft(ticket, at: .now())
                lane.pump()
            }
        }
    }

    private func perform(_ step: OriginRobotsMachine.Step, _ ticket: RobotsTicket, _ found: RobotsAnswer) {
        func settle(_ outcome: RobotsOutcome) {
            send(
                .robotsKnown(outcome, home: ticket.home, freshMs: found.freshMs, ageMs: found.ageMs),
                to: owner(of: ticket.home))
        }
        switch step {
        case .readRules: settle(.rules(found.rules))
        case .allowAll: settle(.allowAll)
        case .disallowAll: settle(.disallowAll)
        case .failed(let failure): settle(.failed(failure))
        case .fetch(let next, let afterMs, let blocksHost):
            let now = LoopInstant.now()
            let notBefore = now.advanced(byMs: afterMs)
            if next.url == ticket.url { statistics.counters.retries += 1 }
            if blocksHost { hold(ticket.url, forMs: afterMs, from: now) }
            send(.ticket(next, notBefore: notBefore), to: owner(of: next.url))
        }
    }

    /// Nothing of the URL's host starts for so long, not even in another process.
    func hold(_ url: WebURL, forMs ms: Int, from now: LoopInstant) {
        frontier.block(hostOf: url, until: now.advanced(byMs: ms))
        context.politeness.sharedHosts?.hosts.block(String(url.host), until: now.advanced(byMs: ms))
        commitPath.updateHost(String(url.host), &frontier) { host in
            let until = WallClockInstant.now().milliseconds + Int64(ms)
            host.blockedUntil = max(
                host.blockedUntil ?? .init(milliseconds: until), .init(milliseconds: until))
        }
    }

    /// It is known what an origin's robots.txt lets through.
    func learn(_ outcome: RobotsOutcome, of home: WebURL, freshMs: Int?, ageMs: Int) {
        frontier.robotsKnown(outcome, of: home, freshMs: freshMs, ageMs: ageMs, at: LoopInstant.now())
        guard case .rules(let rules) = outcome, let delay = rules.crawlDelay else { return }
        commitPath.updateHost(String(home.host), &frontier) { host in
            let ms = min(delay.millisecondsRoundedUp, context.limits.frontier.crawlDelayMaxMs)
            host.crawlDelayMs = max(host.crawlDelayMs, ms)
        }
    }

    func answer(_ download: borrowing Download, _ url: WebURL) -> OriginRobotsMachine.Answer {
        var location: WebURL?
        if Redirects.statuses.contains(download.status), let field = download.header("location") {
            location = Redirects.target(of: field, from: url)
        }
        return .status(
            download.status, location: location,
            retryAfterMs: Self.retryAfterMs(download.status, download.header("retry-after")))
    }

    func freshMs(_ download: borrowing Download) -> Int? {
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

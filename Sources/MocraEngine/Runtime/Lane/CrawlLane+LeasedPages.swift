import MocraFastPath

/// What the lane's parts look up about a leased page, and the small changes that they share.
extension CrawlLane {
    func stepRules(_ id: RequestID) -> StepRules? {
        let pending = frontier.entry(id).payload
        return context.modules[pending.moduleIndex].nodes[pending.nodeIndex].rules
    }

    /// Whether a page would have been fetched by a step that keeps to the scope.
    func isInScope(_ id: RequestID) -> Bool {
        guard stepRules(id)?.reach == .beyondScope else { return true }
        let entry = frontier.entry(id)
        return entry.depth <= context.limits.frontier.maxDepth ?? .max
            && context.isInScope(entry.url, module: entry.payload.moduleIndex, isSeed: entry.payload.isStart)
    }

    /// Whether the page may become a dead letter. Some steps must hear of every failure instead.
    func keepsDeadLetter(_ id: RequestID) -> Bool {
        policy.keepsDeadLetters && stepRules(id)?.reach.allowsDeadLetters != false
    }

    /// Whether the page's origin has a robots.txt that could not be read.
    func lacksRobots(_ id: RequestID) -> Bool {
        let entry = frontier.entry(id)
        if case .known(.disallowAll, _) = frontier.hosts[entry.host].origins[entry.origin].robots {
            return true
        }
        return false
    }

    /// Whether failed inputs were dropped because this page yields them again. They are lost if it fails, so
    /// it then becomes a dead letter whatever the retry policy says.
    func isRefetchForInputs(_ id: RequestID) -> Bool {
        policy.keepsDeadLetters && frontier.entry(id).payload.fallsBackFor > 0
    }

    /// The page as events describe it.
    func eventPage(_ id: RequestID) -> CrawlEvent.Page {
        let entry = frontier.entry(id)
        let module = entry.subject.payload.moduleIndex
        return CrawlEvent.Page(
            url: entry.url, module: context.modules[module].name,
            node: context.modules[module].nodes[entry.payload.nodeIndex].key,
            depth: entry.depth)
    }

    /// The redirects and retries that the page has had.
    func attempts(_ id: RequestID) -> ResponseClassifier.Progress {
        let entry = frontier.entry(id)
        return ResponseClassifier.Progress(
            host: entry.url.host, redirects: entry.payload.redirectChain.count, retries: entry.retries,
            localRetries: entry.localRetries, retriesMax: entry.payload.request.maxRetries)
    }

    func parseContext(_ id: RequestID, at moment: WallClockInstant, fetchMs: Int) -> ParseContext {
        let entry = frontier.entry(id)
        let module = entry.subject.payload.moduleIndex
        return ParseContext(
            run: context.run, module: context.modules[module].name,
            node: context.modules[module].nodes[entry.payload.nodeIndex].key,
            depth: entry.depth, parent: entry.payload.parent, redirectChain: entry.payload.redirectChain,
            at: moment, fetchMs: fetchMs, moduleCache: context.plan.cache,
            fieldWatch: entry.moduleRetries == 0 ? context.telemetry.fieldWatch : nil,
            selectorWatch: context.telemetry.selectorWatch, isInScope: isInScope(id), isCrawling: true,
            account: context.account)
    }

    /// Credits the domains that a page links to. Returns the new votes for hosts in scope.
    @discardableResult
    func countVotes(of page: Attempt, for links: [WebURL]) -> [Vote] {
        guard let weights = context.politeness.weights else { return [] }
        let host = page.entry.host
        let votes = weights.count(
            page.url, of: frontier.workingSet.domain(of: host), at: frontier.hosts[host].address.value,
            linkingTo: links)
        return votes.filter { context.isInScope($0.link, module: page.module, isSeed: false) }
            .map { Vote(host: String($0.link.host), voter: $0.voter) }
    }

    /// Looks for a queue that all responses share, which matters only if hosts have an order.
    func noteResponseTime(of download: borrowing Download, at now: LoopInstant) {
        let timing = download.timing
        guard context.politeness.weights != nil, download.origin != .cache, timing.totalUs > 0 else { return }
        admission.process.load.responded(
            firstByteMs: timing.firstByteUs / 1_000, running: workers.busyCount, at: now)
    }

    /// Counts a page's final response. A store does that with the page's commit.
    func countResponse(_ record: FetchRecord) { if store == nil { statistics.counters.count(record) } }

    /// Adds a failure to the run's notices.
    func alert(_ url: WebURL, _ kind: ErrorKind?, _ message: String) {
        statistics.note(url: url.href, kind: kind?.rawValue ?? "status", message)
    }

    /// Dead-letters pages that were done before their host turned out to be blocked.
    func deadLetter(_ pages: [ForbiddenPage]) {
        guard !pages.isEmpty else { return }
        for page in pages {
            let module = context.modules[page.candidate.payload.moduleIndex].name
            statistics.meter.count(.deadLetter(module: module, .http4xx))
        }
        store?.pages.deadLetter(pages)
    }

    /// Pauses the URL's host for all runs, and across a restart.
    func hold(_ url: WebURL, forMs ms: Int, from now: LoopInstant, for reason: Bottleneck = .retryAfter) {
        frontier.block(hostOf: url, until: now.advanced(byMs: ms), for: reason)
        context.politeness.sharedHosts?.hosts.block(String(url.host), until: now.advanced(byMs: ms))
        store?.queue.hosts.update(String(url.host), &frontier) { host in
            let until = WallClockInstant.now().milliseconds + Int64(ms)
            host.blockedUntil = max(
                host.blockedUntil ?? .init(milliseconds: until), .init(milliseconds: until))
        }
    }
}

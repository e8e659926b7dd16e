import MocraFastPath

/// A lane's hosts and their queued URLs, in memory and in the store.
///
/// Isolation: the lane that owns it.
final class LaneQueue {
    var frontier: LaneFrontier
    var blockedHosts: BlockedHostWatch = BlockedHostWatch()
    /// Nil for an in-memory run.
    let stored: StoredQueue?

    private let context: RunContext
    /// Follows the frontier's URLs. Nil if a store has the ledger.
    private let queuedURLs: WorkGauge?
    private var memory: MemoryBudget.Share?

    init(_ context: RunContext, lane: Int, _ policy: CommitPolicy, stored: StoredQueue?) {
        let (limits, politeness) = (context.limits, context.politeness)
        self.context = context
        self.stored = stored
        queuedURLs = stored == nil ? WorkGauge(context.coordinator) : nil
        memory = context.queueMemory.map(MemoryBudget.Share.init)
        frontier = FrontierMachine(
            limits.frontier, seenElsewhere: policy.buffersFrontier, restartedAt: politeness.restartedAt,
            places: politeness.addressPlaces, domains: politeness.domains, weights: politeness.weights,
            lane: lane, idleBytesMax: limits.idleHostBytes)
        frontier.block(by: context.plan.blockLists?.current ?? [])
        frontier.hasOneModule = context.modules.count == 1
        frontier.sites.rateGroups = politeness.rateGroups
        frontier.sites.failureBudget = politeness.failureBudget
        frontier.sites.failureBudget?.role = Self.role(in: context)
        frontier.sites.redirects = politeness.redirects
        if politeness.restartedAt != nil { frontier.expectStoredHosts() }
    }

    /// As `FailureBudget.role`. After a resume, only the seeds and the scope know where a host came from.
    private static func role(in context: RunContext) -> @Sendable (WebURL, Bool) -> HostRole {
        // A link check reports a host that makes it wait.
        if context.modules.contains(where: \.checksLinks) { return { _, _ in .other } }
        let (seeds, scope, modules) = (
            context.seeds, context.urlRules.links.seedScope, context.modules.indices
        )
        return { url, isStart in
            if seeds.isSeedHost(url.host) { return .named }
            let isTarget = isStart || modules.contains { scope?.allows(url, module: $0) == true }
            return isTarget ? .redirected : .other
        }
    }

    /// Makes the run's outstanding work agree with the frontier. That may complete an in-memory run.
    func countOutstanding() { queuedURLs?.set(frontier.table.count) }

    /// Whether the ledger balances, and agrees with what the frontier holds.
    func isLedgerRight() -> Bool {
        let ledger = frontier.ledger
        return ledger.isBalanced && ledger.queued + ledger.leased == frontier.requestsHeld
            && frontier.skips.values.reduce(0, +) == ledger.filtered
    }

    /// Moves hosts and their URLs in and out of memory.
    func pageHosts(_ statistics: LaneStatistics) {
        guard let stored else { return }
        for host in stored.evict(&frontier) {
            blockedHosts.evict(host.index)
            statistics.hostTimings.evict(host.index, named: host.name)
        }
        // The other runs of a node have their URLs in memory too.
        let own = context.limits.bufferedURLsMax
        let shared = memory?.limit(holding: frontier.requestsHeld, of: context.limits.runtimeURLsMax)
        stored.refill(&frontier, urlsMax: min(own, shared ?? own))
    }

    /// Leaves the lane's share of the queue memory to other runs.
    func close() { memory?.report(0) }

    /// Called after a suspended module's page has left the frontier. The page stops counting as outstanding,
    /// but the ledger still counts it as queued.
    func setAside(_ pending: PendingRequest) {
        stored?.pager.setAside(pending, &frontier)
        countOutstanding()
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

    /// Stores the length of a host's last pause if it has changed. A later process continues from it.
    func saveBackoff(of host: Int, ifNot before: Int) {
        let pauseMs = frontier.hosts[host].politeness.backoff.pauseMs
        guard pauseMs != before else { return }
        stored?.hosts.update(frontier.hosts[host].name, &frontier) { $0.pauseMs = pauseMs }
    }

    /// As `hold`, for the Retry-After of a response with this status.
    func obey(retryAfterMs ms: Int, status: Int, of url: WebURL, from now: LoopInstant) {
        hold(url, forMs: ms, from: now, for: .retryAfter, after: ErrorKind(status: status))
    }

    /// Pauses the URL's host for all runs, and across a restart.
    ///
    /// - Parameter kind: The failure that causes the pause. Nil stands for the host's last one.
    func hold(
        _ url: WebURL, forMs ms: Int, from now: LoopInstant, for reason: Bottleneck,
        after kind: ErrorKind? = nil
    ) {
        let host = frontier.hostIndex(of: url)
        let earlierEnd = max(now, frontier.hosts[host].politeness.pauseEnd)
        frontier.block(hostOf: url, until: now.advanced(byMs: ms), for: reason)
        // A pause that adds little keeps its cause, as when the retry policy repeats a Retry-After.
        if earlierEnd.milliseconds(to: now.advanced(byMs: ms)) > StoredSite.Pause.lengthMsMin,
            let kind = kind ?? frontier.hosts[host].trouble?.last.kind
        {
            let end = WallClockInstant(milliseconds: WallClockInstant.now().milliseconds + Int64(ms))
            let pause = StoredSite.Pause(end: end, kind: kind, isRetryAfter: reason == .retryAfter)
            stored?.hosts.save(pause, of: url.host)
        }
        context.politeness.sharedHosts?.hosts.block(String(url.host), until: now.advanced(byMs: ms))
        stored?.hosts.update(String(url.host), &frontier) { host in
            let until = WallClockInstant.now().milliseconds + Int64(ms)
            host.blockedUntil = max(
                host.blockedUntil ?? .init(milliseconds: until), .init(milliseconds: until))
        }
    }
}

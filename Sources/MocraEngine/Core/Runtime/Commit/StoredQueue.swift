import MocraFastPath

/// Keeps a lane's frontier in step with its hosts and queued URLs in the store.
///
/// Isolation: the lane that owns it.
final class StoredQueue {
    var pager: FrontierPager
    var hosts: HostRecords
    var submitted: SubmittedURLs

    private let context: RunContext
    private let durable: DurableRun
    private let lane: Int
    private let holdsHosts: Bool
    private var isStopping: Bool = false
    private var supply: SieveMachine.Supply = .short {
        didSet { if supply != oldValue { durable.sieve.supplyChanged(from: oldValue, to: supply) } }
    }
    /// The latest check of deferred URLs or held hosts.
    private var lastCheck: Task<Void, Never>?

    init(_ durable: DurableRun, lane: Int, _ context: RunContext) {
        self.context = context
        self.durable = durable
        self.lane = lane
        pager = FrontierPager(durable, lane: lane, context)
        hosts = HostRecords(durable, context.politeness, mirrors: context.urlRules.links.mirrors)
        submitted = SubmittedURLs(context.limits)
        holdsHosts = context.plan.holdsHosts
    }

    func resume(hasHeldHosts: Bool, _ frontier: inout LaneFrontier) {
        pager.resume(with: context.lifeCycle.inheritedRobots?.recentHosts ?? [])
        if hasHeldHosts { recheck(holdRules(frontier.hosts.rules), of: nil, &frontier) }
    }

    func stop() {
        isStopping = true
        supply = .short
    }

    // MARK: Paging

    func receive(_ delivery: StoreDelivery, _ frontier: inout LaneFrontier, _ statistics: LaneStatistics) {
        switch delivery {
        case .transferred: preconditionFailure("the result of a transfer is for the commit path")
        case .stored(let urls): pager.stored(urls, &frontier)
        case .receipt(let confirm): confirm()
        case .held(let hosts): pager.held(hosts)
        case .released(let hosts): pager.released(hosts)
        case .queued(let queued):
            for index in queued.indices {
                guard let hold = queued[index].hold else { continue }
                statistics.note(seed: queued[index].candidate.url, skipped: hold.skip)
            }
            pager.committed(queued, &frontier)
        case .result(let result):
            for (name, row, domain, site) in result.hosts {
                hosts.loaded(site, of: name, &frontier)
                hosts.loaded(name, row, domain, &frontier)
            }
            pager.loaded(result, &frontier)
        }
    }

    /// Drops the URLs of finished visits and the excess hosts from memory, and returns those hosts.
    ///
    /// Complexity: O(1) if nothing leaves memory.
    func evict(_ frontier: inout LaneFrontier) -> [EvictedHost] {
        for host in frontier.workingSet.finished { pager.unload(host, &frontier) }
        var evicted: [EvictedHost] = []
        while frontier.hasExcessHosts, let host = frontier.evictHost(at: .now()) {
            hosts.evicted(host, &frontier)
            evicted.append(host)
        }
        return evicted
    }

    /// Loads waiting hosts, up to about `urlsMax` queued URLs.
    func refill(_ frontier: inout LaneFrontier, urlsMax: Int) {
        pager.setBudget(urlsMax)
        submitted.setBudget(urlsMax)
        pager.refill(&frontier)
        let isOverfull = frontier.workingSet.hasHostsOnDisk
        let isAmple = isOverfull || frontier.requestsHeld >= SieveMachine.ampleURLs
        supply = !isAmple || context.isPaused ? .short : isOverfull ? .overfull : .ample
    }

    /// Gives a page that was just leased the depth and the parent of a shorter path that waits for its batch.
    func takeShorterPath(to id: RequestID, _ frontier: inout LaneFrontier) {
        guard frontier.limits.maxDepth != nil, case let entry = frontier.entry(id),
            let identity = entry.identity, let row = durable.sieve.row(for: identity, below: entry.depth),
            let parent = try? row.row(of: row.links[0]).parent
        else { return }
        var page = entry.payload
        page.parent = parent
        page.place?.parentLog = row.head.parentLog
        frontier.table[id].subject = RequestSubject(entry.url, parent: parent, page)
        frontier.table[id].depth = row.head.depth
    }

    /// The frontier dropped a request whose priority it has lowered. It is queued again with that.
    func demote(_ entry: RequestEntry<PendingRequest>, _ frontier: inout LaneFrontier) {
        durable.requeues.move(FrontierCandidate(entry))
        pager.settled(entry.payload, &frontier)
    }

    // MARK: Blocks and budgets

    /// Takes a leased request that its host's block or budget refuses, and holds the host with its queue
    /// intact. Returns false if the lane must skip the request instead.
    func hold(
        _ id: RequestID, _ reason: SkipReason, _ frontier: inout LaneFrontier,
        _ statistics: LaneStatistics
    ) -> Bool {
        guard holdsHosts, let hold = HoldReason(reason) else { return false }
        let page = frontier.entry(id).payload
        // The refusal of a next page, a form or a refetch is reported on its own.
        guard page.fallsBackFor == 0, !page.request.has(.nextPage), !page.request.has(.urgent) else {
            return false
        }
        if pager.holds == nil { pager.setHolds(holdRules(frontier.hosts.rules), &frontier) }
        if page.isStart { statistics.note(seed: page.request.url, skipped: reason) }
        let host = frontier.entry(id).host
        let isLasting = reason != .budget || frontier.hosts[host].budget.isUsed(at: .now())
        frontier.setAside(id)
        pager.refuse(page, HostRefusal(reason: hold, isLasting: isLasting), &frontier)
        return true
    }

    /// Called when the blocks or budgets of a domain, or with nil of any host, may have changed.
    func recheckHolds(of domain: String?, _ frontier: inout LaneFrontier) {
        guard let old = pager.holds, case let new = holdRules(frontier.hosts.rules),
            new.digests != old.digests
        else { return }
        recheck(new, of: domain, &frontier)
    }

    /// Queues the lane's URLs that were deferred for this reason, if it no longer applies to them.
    func requeueDeferred(_ reason: DeferredURLs.Reason, of domain: String?, under rules: HostRules) {
        let requeue = DeferredRequeue(
            reason: reason, domain: domain, durable: durable, lane: lane, laneCount: context.limits.laneCount)
        let check = holdRules(rules).check
        startCheck { () throws(StoreError) in try await requeue.run(check) }
    }

    private func holdRules(_ rules: HostRules) -> HoldRules {
        HoldRules(DeferralCheck(context.plan, rules, durable.frontier), isEnabled: holdsHosts)
    }

    private func recheck(_ rules: HoldRules, of domain: String?, _ frontier: inout LaneFrontier) {
        pager.setHolds(rules, &frontier)
        let changes = HostChanges(durable: durable, lane: lane)
        startCheck { [coordinator = context.coordinator] () throws(StoreError) in
            try await changes.recheck(rules, of: domain) {
                coordinator.stopCause == nil && !coordinator.hasEnded
            }
        }
    }

    /// Runs `body` beside the crawl, after the earlier checks.
    private func startCheck(_ body: @escaping @Sendable () async throws(StoreError) -> Void) {
        let coordinator = context.coordinator
        guard !isStopping, let hold = RunHold(fromOutside: coordinator) else { return }
        coordinator.began()
        lastCheck = Task.detached { [lastCheck] in
            await lastCheck?.value
            do throws(StoreError) {
                try await body()
            } catch {
                coordinator.end(.failed(.store(error)))
            }
            hold.release()
            coordinator.ended()
        }
    }
}

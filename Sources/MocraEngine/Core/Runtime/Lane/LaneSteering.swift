import MocraFastPath

/// Applies an operator's blocks, budgets and delays to a lane, and queues the URLs that they allow again.
struct LaneSteering {
    let context: RunContext
    let lane: Int
    /// Nil for an in-memory run.
    let queue: StoredQueue?

    /// The overrides also apply to hosts that have no URL yet.
    func apply(_ orders: [String: HostOrder], _ frontier: inout LaneFrontier) {
        let (now, moment) = (LoopInstant.now(), WallClockInstant.now())
        var lifted: Set<DeferredURLs.Reason> = []
        for (name, order) in orders {
            let waitMs = (order.blockedUntilMs ?? 0) - moment.milliseconds
            let previous = frontier.order(
                FrontierOrder(
                    delayMs: order.delayMs,
                    blockedUntil: waitMs > 0 ? now.advanced(byMs: Int(waitMs)) : nil,
                    isDropped: order.droppedFor != nil, maxPages: order.maxPages), host: name)
            guard
                HostRules.isWildcard(name)
                    || KeyLayout.lane(ofHost: name[...], count: context.limits.laneCount) == lane
            else { continue }
            if order.droppedFor != nil { queue?.pager.expedite(host: name, &frontier) }
            if previous?.isDropped == true, order.droppedFor == nil { lifted.insert(.blocked) }
            guard let domains = context.politeness.domains, order.maxPages != previous?.maxPages else {
                continue
            }
            domains.setBudget(order.maxPages, of: String(name.dropFirst(2)))
            if order.maxPages ?? domains.pagesMax > previous?.maxPages ?? domains.pagesMax {
                lifted.insert(.budget)
            }
        }
        let only = orders.count == 1 ? orders.keys.first : nil
        let domain = only.map { String($0.dropFirst(HostRules.isWildcard($0) ? 2 : 0)) }
        queue?.recheckHolds(of: domain, &frontier)
        for reason in lifted { queue?.requeueDeferred(reason, of: domain, under: frontier.hosts.rules) }
    }

    /// Judges the queued URLs in memory again. Those on disk are judged when they are loaded.
    func applyPatterns(_ frontier: inout LaneFrontier) {
        let builder = CandidateBuilder(context, filtersOnlyLane: lane)
        for id in frontier.table.ids {
            let entry = frontier.table[id]
            // An entry that was loaded as excluded is exempt from robots.txt, so it must return by the store.
            let isExempt =
                context.politeness.obeysRobots(entry.payload)
                && !frontier.hosts[entry.host].origins[entry.origin].obeysRobots
            frontier.table[id].isExcluded =
                entry.isExcluded && isExempt || builder.isExcluded(entry.payload, depth: entry.depth)
        }
        queue?.requeueDeferred(.excluded, of: nil, under: frontier.hosts.rules)
    }

    func apply(_ lists: [BlockList], _ frontier: inout LaneFrontier) {
        frontier.block(by: lists)
        queue?.recheckHolds(of: nil, &frontier)
        queue?.requeueDeferred(.blocked, of: nil, under: frontier.hosts.rules)
    }
}

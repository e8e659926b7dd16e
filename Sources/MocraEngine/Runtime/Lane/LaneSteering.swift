import MocraFastPath

/// Applies an operator's blocks, budgets and delays to a lane, and queues the URLs that they allow again.
enum LaneSteering {
    /// The overrides also apply to hosts that have no URL yet.
    static func apply(_ orders: [String: HostOrder], on lane: isolated CrawlLane) {
        let (now, moment) = (LoopInstant.now(), WallClockInstant.now())
        var lifted: Set<DeferredURLs.Reason> = []
        for (name, order) in orders {
            let waitMs = (order.blockedUntilMs ?? 0) - moment.milliseconds
            let previous = lane.frontier.order(
                FrontierOrder(
                    delayMs: order.delayMs,
                    blockedUntil: waitMs > 0 ? now.advanced(byMs: Int(waitMs)) : nil,
                    isDropped: order.droppedFor != nil, maxPages: order.maxPages), host: name)
            guard
                HostRules.isWildcard(name)
                    || KeyLayout.lane(ofHost: name[...], count: lane.peers.count) == lane.index
            else { continue }
            if order.droppedFor != nil { lane.commitPath.expedite(host: name, &lane.frontier) }
            if previous?.isDropped == true, order.droppedFor == nil { lifted.insert(.blocked) }
            guard let domains = lane.context.politeness.domains, order.maxPages != previous?.maxPages else {
                continue
            }
            domains.setBudget(order.maxPages, of: String(name.dropFirst(2)))
            if order.maxPages ?? domains.pagesMax > previous?.maxPages ?? domains.pagesMax {
                lifted.insert(.budget)
            }
        }
        let only = orders.count == 1 ? orders.keys.first : nil
        let domain = only.map { String($0.dropFirst(HostRules.isWildcard($0) ? 2 : 0)) }
        lane.commitPath.recheckHolds(of: domain, on: lane)
        for reason in lifted { lane.commitPath.requeueDeferred(reason, of: domain, on: lane) }
    }

    /// Judges the queued URLs in memory again. Those on disk are judged when they are loaded.
    static func applyPatterns(on lane: isolated CrawlLane) {
        let builder = CandidateBuilder(lane.context, filtersOnlyLane: lane.index)
        for id in lane.frontier.table.ids {
            let entry = lane.frontier.table[id]
            let candidate = builder.candidate(entry.payload, depth: entry.depth)
            // An entry that was loaded as excluded is exempt from robots.txt, so it must return by the store.
            let isExempt =
                candidate.obeysRobots && !lane.frontier.hosts[entry.host].origins[entry.origin].obeysRobots
            let isExcluded = entry.isExcluded && isExempt || lane.frontier.admission.excludes(candidate)
            lane.frontier.table[id].isExcluded = isExcluded
        }
        lane.commitPath.requeueDeferred(.excluded, of: nil, on: lane)
    }

    static func apply(_ lists: [BlockList], on lane: isolated CrawlLane) {
        lane.frontier.hosts.rules.lists = lists
        lane.frontier.applyRules()
        lane.commitPath.recheckHolds(of: nil, on: lane)
        lane.commitPath.requeueDeferred(.blocked, of: nil, on: lane)
    }
}

// What operators see and change of a lane's hosts while it crawls.

import MocraFastPath

extension CrawlLane {
    /// The hosts that a query asks for. Complexity: O(hosts), or O(1) for a name.
    func hosts(_ query: HostQuery) -> [HostLook] {
        if let name = query.name { return frontier.hostIndices[name[...]].map { [look(at: $0)] } ?? [] }
        var looks: [HostLook] = []
        for index in frontier.hostIndices.values {
            looks.append(look(at: index))
            // Cut now and then, so that the list stays short whatever the number of hosts.
            if looks.count > query.limit * 4 + 64 { looks = query.rank.first(query.limit, of: looks) }
        }
        return query.rank.first(query.limit, of: looks)
    }

    private func look(at index: Int) -> HostLook {
        let now = LoopInstant.now()
        var look = frontier.look(at: index, now)
        look.hasMore = context.durable != nil && windows.hasMore(context.keyLayout.hostKey(look.host[...]))
        let fetches = hostTimings[index]
        (look.fetches, look.meanMs, look.maxMs) = (fetches.count, fetches.meanMs, fetches.maxMs)
        if look.queued > 0 || look.hasMore {
            look.ageMs = (fetches.answeredAt ?? startedAt).milliseconds(to: now)
        }
        return look
    }

    /// Heeds orders for hosts, whether or not any URL of theirs was found yet.
    func heed(_ orders: [String: HostOrder]) {
        let (now, moment) = (LoopInstant.now(), WallClockInstant.now())
        for (name, order) in orders
        where KeyLayout.lane(ofHost: name[...], count: peers.count) == index {
            let waitMs = (order.blockedUntilMs ?? 0) - moment.milliseconds
            frontier.order(
                FrontierOrder(
                    delayMs: order.delayMs,
                    blockedUntil: waitMs > 0 ? now.advanced(byMs: Int(waitMs)) : nil,
                    isDropped: order.droppedFor != nil), host: name)
            if order.droppedFor != nil { read(windows.expedite(context.keyLayout.hostKey(name[...]))) }
        }
    }

    /// Adds URLs to the run as if its module had started with them; in a run that is kept.
    ///
    /// - Parameter isAgain: Whether those that were dealt with are fetched again.
    func add(
        _ urls: [WebURL], module: Int, node: Int, isAgain: Bool, in durable: DurableRun
    ) async throws(StoreError) -> AddedURLs {
        // Without a look into what this lane knows, where that is to count for nothing.
        let requests = urls.map { url in
            var request = Request(url)
            request.dontFilter = isAgain
            return request
        }
        let candidates = candidates(requests, from: RequestSource(module: module, node: node), nil)
        let found = candidates.found.map { candidate in
            var pending = candidate.payload
            pending.request.dontFilter = false
            let known = isAgain ? self.candidate(pending, depth: 0) : candidate
            return (known, frontier.refusal(of: known))
        }
        let admission = try await durable.add(found, known: candidates.known, isAgain: isAgain)
        var added = AddedURLs()
        added.queued = admission.newCount
        added.refused = admission.refusedStarts.map { ($0.candidate.url.href, $0.reason) }
        added.known = urls.count - added.queued - added.refused.count
        return added
    }
}

// The life cycle of a frontier's in-memory hosts: creation, loading from the store, unloading and eviction.

import MocraFastPath

/// A host that left memory. Its index will be reused.
struct EvictedHost: Sendable, Equatable {
    var index: Int
    var name: String
    /// No request may start before this time, which the caller must persist.
    var blockedUntil: LoopInstant?
}

/// A failing host for which the crawl waits no longer.
struct AbandonedHost: Sendable {
    let name: String
    /// The end of its Retry-After, if that is the cause.
    let retryAt: LoopInstant?
    /// The robots.txt fetches that waited for it, which the caller must end as unreachable.
    let tickets: [RobotsTicket]
    let failure: FetchFailure
}

extension FrontierMachine {
    /// Only Retry-After blocks a host for longer than this, unless its delay is longer.
    private static var ownBlockMsMax: Int { 180_000 }

    /// The index of the URL's host, which is created if it is not in memory. In a persistent run, the index
    /// is stable only while the host has requests or a robots.txt fetch.
    mutating func hostIndex(of url: WebURL) -> Int { hostIndex(named: url.host) }

    private mutating func hostIndex(named host: Substring) -> Int {
        if let known = hosts.indicesByName[host] { return known }
        let index = hosts.create(host)
        workingSet.register(index, domain: workingSet.weights == nil ? 0 : WebURL.domainKey(ofHost: host))
        cacheIfIdle(index)
        return index
    }

    /// Restores what the store has about a host. No request to it starts before `instant`.
    ///
    /// - Parameter pause: The cause of that wait, if it was stored. Otherwise its length must tell.
    mutating func remember(
        _ name: Substring, _ known: StoredHost, domain: StoredDomain? = nil,
        blockedUntil instant: LoopInstant, pause: StoredSite.Pause? = nil, at now: LoopInstant
    ) {
        let host = hostIndex(named: name)
        hosts[host].budget.domain?.restore(domain)
        let delayMs = max(hosts[host].politeness.askedMs, limits.crawlDelayMaxMs)
        let waitMs = now.milliseconds(to: instant)
        let isAsked = waitMs > max(Self.ownBlockMsMax, delayMs)
        let ownMs = max(hosts[host].politeness.askedMs, known.crawlDelayMs) + 1_000
        let cause: Bottleneck = waitMs > ownMs ? .retryAfter : .politeness
        let isBackoff = pause.map { !$0.isRetryAfter } ?? (known.pauseMs > 0 && !isAsked)
        let reason: Bottleneck = isBackoff ? .backoff : cause
        hosts.restore(host, known, blockedUntil: instant, for: reason)
        if reason == .retryAfter { hosts[host].hasSentRetryAfter = true }
        if isAsked || pause != nil && waitMs > max(ownMs, sites.failureBudget?.patienceMs ?? .max) {
            let message = isBackoff ? "its requests failed earlier" : "it sent Retry-After earlier"
            let failure = FetchFailure(kind: pause?.kind ?? .http503, message: message, isRetryable: true)
            sites.failed(host, &hosts[host], failure, now, isNewPage: false)
        }
        reschedule(host)
    }

    /// Removes the requests of a host in `workingSet.finished` and returns them. Their rows stay queued.
    mutating func unload(_ host: Int) -> [(id: RequestID, payload: Payload)] {
        let requests = hosts[host].removeAll().filter(table.contains).map { ($0, table[$0].payload) }
        for (id, _) in requests { leave(id) }
        workingSet.unloaded(host)
        cacheIfIdle(host)
        reschedule(host)
        return requests
    }

    /// Ends the visits that have run out of time, and those of hosts that stay blocked for 30 s or more.
    mutating func expireVisits(at now: LoopInstant) {
        for (host, isOverdue, hasFetched) in workingSet.restingMembers(at: now) {
            if !hosts[host].politeness.isBlocked(at: now.advanced(byMs: 30_000)) {
                guard isOverdue else { continue }
                // A host that waits only for its first turn keeps it, or it might never get one.
                let isStalled =
                    hosts[host].politeness.isBlocked(at: now) || !hosts[host].hasDueRequest(at: now)
                guard hasFetched || isStalled else { continue }
            }
            workingSet.expire(host)
            reschedule(host)
        }
    }

    /// Gives up the hosts whose failure budget is used up. Call it once a second.
    ///
    /// - Parameters:
    ///   - isBusy: Whether other hosts have work, or the lane cannot work at all.
    ///   - queued: The run's queued URLs, if it has a store.
    mutating func abandonExpiredHosts(isBusy: Bool, queued: Int? = nil, at now: LoopInstant)
        -> [AbandonedHost]
    {
        if isBusy { sites.failureBudget?.busy(until: now) }
        var abandoned: [AbandonedHost] = []
        let settled = ledger.done + ledger.dead
        let expired = sites.failureBudget?.expired(
            hosts, lane: lane, settled: settled, queued: queued, at: now)
        for host in expired ?? [] {
            let tickets = exchange(&hosts[host].tickets, with: []).map(\.ticket)
            guard var failure = hosts[host].trouble?.last,
                !tickets.isEmpty || hosts[host].politeness.active > 0 || hosts[host].isAnyWaiting(table)
            else { continue }
            let politeness = hosts[host].politeness
            let isAsked = politeness.isBlocked(at: now) && politeness.blockReason == .retryAfter
            abandoned.append(
                AbandonedHost(
                    name: hosts[host].name, retryAt: isAsked ? politeness.blockEnd : nil, tickets: tickets,
                    failure: failure))
            // URLs that wait for robots.txt end as if it could not be read.
            if tickets.isEmpty {
                let cause = isAsked ? "for its long Retry-After" : "after the others had finished"
                failure.message = "the host was abandoned \(cause): \(failure.message)"
                hosts[host].politeness.abandon(failure, at: now)
            }
            reschedule(host)
        }
        return abandoned
    }

    /// The host that is due next and its last error, if it is failing.
    var nextTrouble: String? {
        let due = [ready.first, robotsQueue.first].compactMap { $0 }.min { $0.at < $1.at }
        guard let host = due?.host, let kind = hosts[host].trouble?.last.kind else { return nil }
        return "\(hosts[host].name): \(kind.rawValue)"
    }

    /// Whether the idle hosts exceed their budget. Complexity: O(1).
    var hasExcessHosts: Bool { idleHosts.excess != nil }

    /// Evicts the least recently used idle host, if the budget requires it and the host can go now.
    mutating func evictHost(at now: LoopInstant) -> EvictedHost? {
        guard let host = idleHosts.excess else { return nil }
        guard !hosts[host].isBusy else {
            idleHosts.insert(host, bytes: hosts[host].estimatedBytes, isPreferred: false, at: now)
            return nil
        }
        guard let evicted = hosts.evict(host, at: now) else { return nil }
        idleHosts.remove(host)
        reschedule(host)
        return evicted
    }

    mutating func cacheIfIdle(_ host: Int) {
        guard seenElsewhere, workingSet.isIdle(host) else { return }
        let isPreferred = hosts[host].politeness.isTroubled || hosts[host].traps?.isSuspicious == true
        idleHosts.insert(host, bytes: hosts[host].estimatedBytes, isPreferred: isPreferred, at: latest)
    }
}

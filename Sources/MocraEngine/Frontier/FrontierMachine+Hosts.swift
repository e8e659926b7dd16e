// The life cycle of a frontier's in-memory hosts: creation, loading from the store, unloading and eviction.

import MocraFastPath

/// A host that left memory. Its index will be reused.
struct EvictedHost: Sendable, Equatable {
    var index: Int
    var name: String
    var penaltyMs: Int
    /// No request may start before this time, which the caller must persist.
    var blockedUntil: LoopInstant?
}

extension FrontierMachine {
    /// The index of the URL's host, which is created if it is not in memory. In a persistent run, the index
    /// is stable only while the host has requests or a robots.txt fetch.
    mutating func hostIndex(of url: WebURL) -> Int { hostIndex(named: url.host) }

    private mutating func hostIndex(named host: Substring) -> Int {
        if let known = hosts.indicesByName[host] { return known }
        let index = hosts.create(host)
        sites.failureBudget?.add(host: host)
        workingSet.register(index, domain: workingSet.weights == nil ? 0 : WebURL.domainKey(ofHost: host))
        cacheIfIdle(index)
        return index
    }

    /// Restores what the store has about a host. No request to it starts before `instant`.
    mutating func remember(
        _ name: Substring, _ known: StoredHost, domain: StoredDomain? = nil, blockedUntil instant: LoopInstant
    ) {
        let host = hostIndex(named: name)
        hosts[host].budget.domain?.restore(domain)
        hosts.restore(host, known, blockedUntil: instant)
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

    /// Fails the queued URLs of the hosts whose failure budget is used up, and returns their names. Call it
    /// once a second.
    mutating func abandonExpiredHosts(isLaneHeld: Bool, at now: LoopInstant) -> [String] {
        if isLaneHeld { sites.failureBudget?.busy(until: now) }
        let abandoned = sites.abandonExpired(&hosts, table, at: now)
        for host in abandoned { reschedule(host) }
        return abandoned.map { hosts[$0].name }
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
        sites.failureBudget?.forget(host)
        reschedule(host)
        return evicted
    }

    mutating func cacheIfIdle(_ host: Int) {
        guard seenElsewhere, workingSet.isIdle(host) else { return }
        let isPreferred = hosts[host].politeness.isTroubled || hosts[host].traps?.isSuspicious == true
        idleHosts.insert(host, bytes: hosts[host].estimatedBytes, isPreferred: isPreferred, at: latest)
    }
}

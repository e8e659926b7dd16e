import MocraFastPath

/// Applies the `RedirectBacklog` to a lane's hosts, as sources and as targets.
extension FrontierMachine {
    /// Postpones a ready host whose redirects wait at another one. Returns whether it did.
    mutating func holdBackSource(_ host: Int) -> Bool {
        guard let target = hosts[host].redirectedTo, let backlog = sites.redirects else { return false }
        guard let end = backlog.holdEnd(of: hosts[host].name, redirectingTo: target, at: latest) else {
            hosts[host].redirectedTo = nil
            return false
        }
        // Two hosts that redirect to each other would both wait if their own targets could not start.
        guard !hosts[host].isDropped, !hosts[host].politeness.isLost, !hasTargets(host, backlog) else {
            return false
        }
        hosts[host].targetTurnAt = end
        reschedule(host)
        return true
    }

    /// Tells the backlog which of this lane's hosts are serving. Call it once a second.
    mutating func confirmRedirectTargets(at now: LoopInstant) {
        guard let backlog = sites.redirects else { return }
        backlog.confirm(lane: lane, at: now) { name in
            guard let host = hosts.indicesByName[name[...]] else { return .empty }
            let politeness = hosts[host].politeness
            if hosts[host].trouble != nil || politeness.isLost || politeness.isBlocked(at: now) {
                return .stalled
            }
            guard hasTargets(host, backlog) else { return .empty }
            return workingSet.contains(host) ? .serving : .stalled
        }
    }

    private mutating func hasTargets(_ host: Int, _ backlog: RedirectBacklog) -> Bool {
        for origin in hosts[host].origins.indices {
            guard let first = hosts[host].firstRecord(ofOrigin: origin, table) else { continue }
            if first.priority >= backlog.priority { return true }
        }
        return false
    }
}

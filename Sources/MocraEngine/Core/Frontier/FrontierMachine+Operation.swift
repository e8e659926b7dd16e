import MocraFastPath

/// A `HostOrder` with its deadline converted to the loop's clock.
struct FrontierOrder: Sendable, Equatable {
    var delayMs: Int?
    var blockedUntil: LoopInstant?
    var isDropped = false
    var maxPages: Int?
}

extension FrontierMachine {
    /// Applies an operator's override to a host, or with `*.NAME` to a domain. Returns the previous one.
    @discardableResult
    mutating func order(_ order: FrontierOrder, host name: String) -> FrontierOrder? {
        let previous = hosts.rules.set(order, for: name)
        if HostRules.isWildcard(name) {
            applyRules()
        } else if let host = hosts.indicesByName[name[...]] {
            applyRules(to: host)
        }
        return previous
    }

    /// Starts the visit of a host in memory ahead of the waiting ones, and ends its hold.
    mutating func expedite(host name: String) {
        guard let host = hosts.indicesByName[name[...]] else { return }
        hosts[host].heldUntil = LoopInstant(nanoseconds: 0)
        workingSet.expedite(host)
        reschedule(host)
    }

    /// Applies the current rules to the hosts in memory. Complexity: O(hosts).
    mutating func applyRules() {
        for host in hosts.indicesByName.values { applyRules(to: host) }
    }

    private mutating func applyRules(to host: Int) {
        let order = hosts.rules.order(for: hosts[host].name[...])
        hosts[host].heed(order)
        // Refusing its URLs takes no connection.
        if order.isDropped { workingSet.expedite(host) }
        reschedule(host)
    }

    /// The payload at the head of the host's first non-empty origin queue. Delayed requests are ignored.
    ///
    /// - Parameter origin: Nil for any.
    mutating func firstPayload(ofHost host: Int, origin: String? = nil) -> Payload? {
        for index in hosts[host].origins.indices {
            if let origin, hosts[host].origins[index].origin != origin { continue }
            if let first = hosts[host].firstRecord(ofOrigin: index, table) { return table[first.id].payload }
        }
        return nil
    }
}

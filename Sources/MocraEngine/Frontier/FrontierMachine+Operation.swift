import MocraFastPath

/// A `HostOrder` with its deadline converted to the loop's clock.
struct FrontierOrder: Sendable, Equatable {
    var delayMs: Int?
    var blockedUntil: LoopInstant?
    var isDropped = false
}

extension FrontierMachine {
    /// Applies an operator's override to a host, replacing the previous one.
    mutating func order(_ order: FrontierOrder, host name: String) {
        guard let host = hosts.apply(order, to: name) else { return }
        // Refusing its URLs takes no connection.
        if order.isDropped { workingSet.expedite(host) }
        reschedule(host)
    }

    /// The payload at the head of the host's first non-empty origin queue. Delayed requests are ignored.
    mutating func firstPayload(ofHost host: Int) -> Payload? {
        for index in hosts[host].origins.indices {
            if let first = hosts[host].firstRecord(ofOrigin: index, table) { return table[first.id].payload }
        }
        return nil
    }
}

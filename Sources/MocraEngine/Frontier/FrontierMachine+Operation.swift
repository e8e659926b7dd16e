// What operators want of hosts, and see of them. Pure, like the rest of the machine.

import MocraFastPath

/// A `HostOrder` by the loop's clock.
struct FrontierOrder: Sendable, Equatable {
    var delayMs: Int?
    var blockedUntil: LoopInstant?
    var isDropped = false
}

extension FrontierMachine {
    /// An operator's word on a host takes the place of the one before.
    mutating func order(_ order: FrontierOrder, host name: String) {
        guard let host = hosts.apply(order, to: name) else { return }
        // Refusing its URLs takes no connection.
        if order.isDropped { workingSet.expedite(host) }
        reschedule(host)
    }

    /// What waits first for a host, at any of its origins; nil: nothing that could go does.
    mutating func firstPayload(ofHost host: Int) -> Payload? {
        for index in hosts[host].origins.indices {
            if let first = hosts[host].firstRecord(ofOrigin: index, table) { return table[first.id].payload }
        }
        return nil
    }
}

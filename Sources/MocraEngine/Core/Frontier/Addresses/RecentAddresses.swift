import MocraFastPath

/// The IP addresses that a node of a sharded cluster has used lately, with its share of each one's limits.
struct RecentAddresses: Sendable {
    /// Bounds the memory and the messages. The limits of further addresses are not divided.
    static let countMax: Int = 100_000
    /// How long an unused address keeps its share, so that it outlasts the pauses between requests.
    private static let lingerMs: Int = 10_000

    private var addresses: [InternetAddress: (usedAt: LoopInstant, share: NodeShare)] = [:]

    /// Records a request, and returns the share that applies to it.
    mutating func use(_ address: InternetAddress, at now: LoopInstant) -> NodeShare {
        guard let index = addresses.index(forKey: address) else {
            if addresses.count < Self.countMax { addresses[address] = (now, .whole) }
            return .whole
        }
        addresses.values[index].usedAt = now
        return addresses.values[index].share
    }

    /// Returns whether the share has changed.
    mutating func setShare(_ share: NodeShare, of address: InternetAddress) -> Bool {
        guard let index = addresses.index(forKey: address) else { return false }
        return exchange(&addresses.values[index].share, with: share) != share
    }

    /// Forgets the addresses that are no longer in use, and returns the others.
    ///
    /// - Parameter isBusy: Whether an address has requests, or is within its delay.
    mutating func expire(at now: LoopInstant, isBusy: (InternetAddress) -> Bool) -> [InternetAddress] {
        addresses = addresses.filter { $1.usedAt.milliseconds(to: now) < Self.lingerMs || isBusy($0) }
        return Array(addresses.keys)
    }
}

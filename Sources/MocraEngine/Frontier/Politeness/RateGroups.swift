import MocraFastPath
import Synchronization

/// A run's groups of hosts behind one rate limit.
///
/// A domain's group has all its subdomains. An address's group has only the hosts that have returned 429
/// there, so that the other sites of a CDN keep their speed.
///
/// Isolation: any thread.
final class RateGroups: Sendable {
    /// A host's groups.
    struct Membership: Sendable {
        /// Computed when the run first has a group.
        fileprivate var domain: UInt64?
        fileprivate var address: UInt64?
    }

    /// The most 429 responses to one URL that are attributed to a group, and do not count as attempts.
    static let freeAttemptsMax: Int = 10

    private let groups: SharedRecentTable<RateGroupMachine> = SharedRecentTable(generationMax: 1 << 13)
    private let hasFormed: Atomic<Bool> = Atomic(false)

    /// Whether any group has existed. Until then, only `refused` need be called.
    var isActive: Bool { hasFormed.load(ordering: .relaxed) }

    /// Returns whether a group takes the blame for a 429, so that the attempt does not count.
    func refused(_ host: inout HostMachine, startedAt: LoopInstant, at now: LoopInstant) -> Bool {
        let name = host.name[...].stableHash
        host.rateGroup.address = host.address.value?.fingerprint
        var isShared = false
        for key in keys(of: &host) where !isShared {
            isShared = groups.update(key, default: RateGroupMachine()) {
                $0.refused(host: name, startedAt: startedAt, at: now)
            }
        }
        if isShared { hasFormed.store(true, ordering: .relaxed) }
        return isShared
    }

    func served(_ host: inout HostMachine) {
        guard let key = activeKey(of: &host) else { return }
        groups.update(key, default: RateGroupMachine()) { $0.served() }
    }

    /// As `RateGroupMachine.takeTurn`.
    func takeTurn(_ host: inout HostMachine, at now: LoopInstant) -> LoopInstant? {
        guard let key = activeKey(of: &host) else { return nil }
        return groups.update(key, default: RateGroupMachine()) { $0.takeTurn(at: now) }
    }

    private func activeKey(of host: inout HostMachine) -> UInt64? {
        guard isActive else { return nil }
        return keys(of: &host).first { groups[$0]?.intervalMs != nil }
    }

    private func keys(of host: inout HostMachine) -> [UInt64] {
        let domain = host.rateGroup.domain ?? WebURL.domainKey(ofHost: host.name[...])
        host.rateGroup.domain = domain
        return host.rateGroup.address.map { [domain, $0] } ?? [domain]
    }
}

extension FrontierMachine {
    /// Tells a host's groups of a response. Returns whether the request is repeated without counting.
    ///
    /// - Parameter freeAttemptsUsed: The request's earlier attempts that did not count.
    mutating func isGroupRefusal(
        status: Int, from host: Int, freeAttemptsUsed: Int, startedAt: LoopInstant, at now: LoopInstant
    ) -> Bool {
        guard let groups = rateGroups else { return false }
        guard status == 429 else {
            if groups.isActive { groups.served(&hosts[host]) }
            return false
        }
        return groups.refused(&hosts[host], startedAt: startedAt, at: now)
            && freeAttemptsUsed < RateGroups.freeAttemptsMax
    }
}

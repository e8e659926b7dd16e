import MocraFastPath
import Synchronization

/// A run's groups of hosts behind one rate limit.
///
/// A domain's group has all its subdomains. An address's group has only the hosts that have refused us
/// there, so that the other sites of a CDN keep their speed. A host that refuses at any rate leaves its
/// groups until it serves a page, and has only its own backoff.
///
/// Isolation: any thread.
final class RateGroups: Sendable {
    /// A host's groups.
    struct Membership: Sendable {
        /// Computed when the run first has a group.
        fileprivate var domain: UInt64?
        fileprivate var address: UInt64?
        /// Its refusals in a row, of which those that were in flight together count as one.
        fileprivate var refusals: Int = 0
        fileprivate var refusedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    }

    /// The most 429 responses to one URL that are attributed to a group, and do not count as attempts.
    static let freeAttemptsMax: Int = 10

    /// With more refusals in a row, a host no longer counts as evidence, and then no longer as a member.
    private static let refusalsMax: (evidence: Int, member: Int) = (2, 4)

    private let groups: SharedRecentTable<RateGroupMachine> = SharedRecentTable(generationMax: 1 << 13)
    private let hasRefusals: Atomic<Bool> = Atomic(false)

    /// Whether any host has refused a request. Until then, only `refused` need be called.
    var isActive: Bool { hasRefusals.load(ordering: .relaxed) }

    /// Returns whether a group takes the blame for a refusal, so that the attempt does not count.
    ///
    /// - Parameters:
    ///   - isRetry: Whether the URL has failed before.
    ///   - isCertain: Whether the status names a rate limit. Any other counts only for the host's address, so
    ///     that a few closed subdomains do not slow the rest.
    func refused(
        _ host: inout HostMachine, startedAt: LoopInstant, isRetry: Bool, isCertain: Bool, at now: LoopInstant
    ) -> Bool {
        hasRefusals.store(true, ordering: .relaxed)
        if startedAt >= host.rateGroup.refusedAt {
            host.rateGroup.refusals += 1
            host.rateGroup.refusedAt = now
        }
        let name = host.name[...].stableHash
        let earlierKeys = keys(of: &host)
        host.rateGroup.address = host.address.value?.fingerprint
        // A site that serves its other pages may refuse this URL at any rate.
        let isEvidence = host.rateGroup.refusals <= Self.refusalsMax.evidence && !(isRetry && host.served > 0)
        for key in keys(of: &host) where isEvidence && (isCertain || key == host.rateGroup.address) {
            // A host that joins has not kept to the group's rate, and so says nothing about it.
            guard earlierKeys.contains(key) || groups[key]?.intervalMs == nil else { continue }
            groups.update(key, default: RateGroupMachine()) {
                $0.refused(host: name, startedAt: startedAt, at: now)
            }
        }
        return activeKey(of: &host) != nil
    }

    func served(_ host: inout HostMachine, startedAt: LoopInstant, at now: LoopInstant) {
        host.rateGroup.refusals = 0
        for key in keys(of: &host) where groups[key] != nil {
            groups.update(key, default: RateGroupMachine()) { $0.served(startedAt: startedAt, at: now) }
        }
    }

    /// As `RateGroupMachine.takeTurn`.
    func takeTurn(_ host: inout HostMachine, at now: LoopInstant) -> LoopInstant? {
        guard let key = activeKey(of: &host) else { return nil }
        return groups.update(key, default: RateGroupMachine()) { $0.takeTurn(at: now) }
    }

    private func activeKey(of host: inout HostMachine) -> UInt64? {
        guard isActive, host.rateGroup.refusals <= Self.refusalsMax.member else { return nil }
        return keys(of: &host).first { groups[$0]?.intervalMs != nil }
    }

    private func keys(of host: inout HostMachine) -> [UInt64] {
        let domain = host.rateGroup.domain ?? WebURL.domainKey(ofHost: host.name[...])
        host.rateGroup.domain = domain
        return host.rateGroup.address.map { [domain, $0] } ?? [domain]
    }
}

package import MocraEngine
package import MocraFastPath
import MocraRaft

/// Counts the nodes that use each IP address, for the addresses that hash to one node.
///
/// Nodes repeat their claims, so a directory that moves to another node is complete again after one round.
package struct AddressDirectoryMachine: Sendable {
    /// A node that has not repeated its claim for this long is idle or lost.
    private static let claimMs: Int = 5_000

    private var claims: [MemberID: (fingerprints: Set<UInt64>, at: LoopInstant)] = [:]

    package init() {}

    /// Replaces the node's last claim, and returns its share of each address.
    package mutating func record(_ claim: AddressClaim, at now: LoopInstant) -> [NodeShare] {
        claims = claims.filter { $0.key != claim.member && $0.value.at.milliseconds(to: now) < Self.claimMs }
        let shares = claim.fingerprints.map { fingerprint in
            var (rank, count) = (0, 1)
            for (member, other) in claims where other.fingerprints.contains(fingerprint) {
                count += 1
                if member < claim.member { rank += 1 }
            }
            return NodeShare(rank: rank, count: count)
        }
        claims[claim.member] = (Set(claim.fingerprints), now)
        return shares
    }
}

import MocraRaft

/// Decides whether two nodes may talk. Both ends reach their verdict from the two hellos.
struct HandshakeMachine {
    enum Verdict: Equatable {
        case accept
        case refuse(PeerRefusal)
        /// The peer belongs to a later generation, so this node must stop acting as a member.
        case superseded(String)
    }

    var own: PeerHello
    /// Why this node is no longer a member.
    var retirement: String?
    /// The membership at `appliedIndex`.
    var membership = Membership()
    var appliedIndex: UInt64 = 0

    func verdict(on peer: PeerHello) -> Verdict {
        let (us, them) = ("node \"\(own.nodeName)\"", "node \"\(peer.nodeName)\"")
        guard own.versions.overlaps(peer.versions) else {
            return refuse(
                "\(us) speaks Raft protocol versions \(own.versions), but \(them) speaks \(peer.versions):"
                    + " upgrade the older mocra")
        }
        guard own.clusterName == peer.clusterName else {
            return refuse(
                "\(us) has the cluster name \"\(own.clusterName)\", but \(them) has \"\(peer.clusterName)\":"
                    + " set the same name on all nodes, or correct raft.peers")
        }
        // Members may lack a region while it is being set on one node after another.
        let isRollout = own.member != nil && peer.member != nil && (own.region.isEmpty || peer.region.isEmpty)
        guard own.region == peer.region || isRollout else {
            let regions = [own.region, peer.region].map { $0.isEmpty ? "no region" : "the region \"\($0)\"" }
            return refuse(
                "\(us) has \(regions[0]), but \(them) has \(regions[1]): each region needs its own cluster;"
                    + " correct node.region or raft.peers")
        }
        if let retirement { return refuse(retirement) }
        guard let ours = own.member, let theirs = peer.member else { return .accept }
        guard ours.clusterID == theirs.clusterID else {
            return refuse(
                "\(us) has the cluster id \(ours.clusterID), but \(them) has \(theirs.clusterID): to move a"
                    + " node to the other cluster, stop it, remove its raft directory and set raft.peers")
        }
        if ours.generation != theirs.generation {
            let isOlder = ours.generation < theirs.generation
            let reason =
                "\(isOlder ? us : them) belongs to generation \(min(ours.generation, theirs.generation)), but"
                + " the cluster was recovered as generation \(max(ours.generation, theirs.generation)):"
                + " \(Self.rejoinAdvice)"
            return isOlder ? .superseded(reason) : refuse(reason)
        }
        guard ours.id != theirs.id || own.incarnation == peer.incarnation else {
            return refuse(Self.clone(peer, of: own))
        }
        // Until this node has applied the peer's admission, its membership says nothing about the peer.
        guard appliedIndex >= theirs.joinedIndex else { return .accept }
        guard let member = membership[theirs.id] else {
            return .refuse(PeerRefusal(reason: Self.removal(of: peer.nodeName), isRemoval: true))
        }
        guard member.name == peer.nodeName else {
            return refuse("\(them) presents the member id of node \"\(member.name)\"")
        }
        return .accept
    }

    static func removal(of name: String) -> String {
        "node \"\(name)\" was removed from the cluster: \(rejoinAdvice)"
    }

    static func clone(_ peer: PeerHello, of other: PeerHello) -> String {
        "the nodes at \(other.address) and \(peer.address) both claim to be the member \"\(other.nodeName)\":"
            + " never copy a raft directory; stop the copy and remove its directory"
    }

    private static let rejoinAdvice =
        "to join as a new member, stop it, remove its raft directory and start it with raft.peers"

    private func refuse(_ reason: String) -> Verdict { .refuse(PeerRefusal(reason: reason)) }
}

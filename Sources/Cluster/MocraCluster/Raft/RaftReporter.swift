import Logging
import MocraRaft

/// Publishes the node's `RaftStatus`, and logs the changes that an operator cares about.
struct RaftReporter {
    private let setup: RaftSetup
    private let shared: RaftShared
    private var status = RaftStatus()
    private var joinErrors: [String: ClusterError] = [:]

    init(_ setup: RaftSetup, shared: RaftShared) {
        self.setup = setup
        self.shared = shared
    }

    mutating func didFailToJoin(through peer: String, _ error: ClusterError) {
        guard joinErrors.updateValue(error, forKey: peer) != error else { return }
        let level: Logger.Level = if case .unavailable = error { .info } else { .error }
        setup.logger.log(
            level: level, "Cannot join yet", metadata: ["peer": "\(peer)", "reason": "\(error)"])
    }

    /// Why the node has not joined. A refusal needs an operator, so it takes precedence over unavailable
    /// peers.
    private var joinError: String? {
        let errors = setup.options.peers.compactMap { joinErrors[$0] }
        for case .refused(let reason) in errors { return reason }
        guard !errors.isEmpty else { return nil }
        return "no peer has admitted this node (" + errors.map(\.description).joined(separator: "; ")
            + "); for a new cluster, run `mocra cluster init` on one node"
    }

    mutating func updateWarnings(_ replica: RaftReplica?, _ transport: PeerTransport) {
        status.warnings = transport.warnings
        let members = replica?.core.membership.members ?? []
        for member in members where members.count > 1 {
            let isOwn = member.id == replica?.identity.id
            let hasPeers =
                isOwn ? !setup.options.peers.isEmpty : transport.link(to: member.id, .raft)?.peer?.hasPeers
            guard hasPeers == false else { continue }
            status.warnings.append(
                "node \"\(member.name)\" has no raft.peers, so it would found a second cluster if it lost its"
                    + " raft directory: set raft.peers")
        }
        status.warnings += setup.tls?.expiryWarnings ?? []
    }

    mutating func publish(
        _ identity: RaftStore.Identity?, _ replica: RaftReplica?, _ transport: PeerTransport,
        failure: ClusterError?
    ) {
        status.clusterID = identity?.member.clusterID
        status.generation = identity?.member.generation ?? 0
        status.memberID = identity?.member.id
        status.error = failure?.description ?? (identity == nil ? joinError : identity?.retirement)
        if let replica {
            describe(replica, transport)
        } else {
            status.role = .unjoined
            status.leader = nil
            status.members = []
        }
        shared.status = status
    }

    private mutating func describe(_ replica: RaftReplica, _ transport: PeerTransport) {
        let own = replica.identity.id
        let membership = replica.core.membership
        let nowMs = RaftClock.nowMs
        status.role =
            switch replica.core.role {
            case .leader: .leader
            case .candidate, .preCandidate: .candidate
            case .follower: membership.isVoter(own) ? .follower : .learner
            }
        if let leader = replica.core.leader, leader != status.leader {
            let name = membership[leader]?.name ?? transport.link(to: leader, .raft)?.peer?.nodeName
            setup.logger.info(
                "The cluster has a leader",
                metadata: ["leader": "\(name ?? "\(leader)")", "term": "\(replica.core.term)"])
        }
        status.leader = replica.core.leader
        status.term = replica.core.term
        status.commitIndex = replica.core.commitIndex
        status.appliedIndex = replica.applied.index
        status.logEntries = replica.appendedEntries
        status.logBytes = replica.appendedBytes
        status.electionsWon = replica.core.electionsWon
        status.electionsLost = replica.core.electionsLost
        status.commitDurations = replica.pending.commitDurations
        let ownMatch = status.role == .leader ? replica.core.lastIndex : nil
        status.members = membership.members.map { member in
            RaftStatus.Member(
                id: member.id, name: member.name, address: member.address, isVoter: member.isVoter,
                lastContactMs: transport.silenceMs(of: member.id, nowMs: nowMs),
                matchIndex: member.id == own ? ownMatch : replica.core.status(of: member.id)?.matchIndex,
                isHealthy: member.id == own || transport.isHealthy(member.id, nowMs: nowMs))
        }
    }
}

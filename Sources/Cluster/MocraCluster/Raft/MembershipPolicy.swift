import MocraRaft

/// The leader's decisions about members: admission, replacement, promotion, removal and address changes.
///
/// Each decision starts at most one change. The requester repeats its request until it sees the outcome.
struct MembershipPolicy {
    /// The start of the refusal message for a node whose name is in use. `keepJoining` looks for it.
    static let duplicatePrefix = "a live member at"

    private let options: RaftOptions
    private let transport: PeerTransport
    /// When this node first saw each member, which stands in for a last contact.
    private var knownSinceMs: [MemberID: Int64] = [:]

    init(_ options: RaftOptions, transport: PeerTransport) {
        self.options = options
        self.transport = transport
    }

    /// Records changed addresses, and promotes learners that have caught up.
    mutating func tick(_ core: inout RaftCore, nowMs: Int64) {
        let membership = core.membership
        knownSinceMs = Dictionary(membership.members.map { ($0.id, knownSinceMs[$0.id] ?? nowMs) }) {
            first, _ in first
        }
        guard core.role == .leader else { return }
        for member in membership.members {
            let address =
                member.id == core.id
                ? options.advertised : transport.link(to: member.id, .raft)?.peer?.address
            // A refused change is tried again at the next tick.
            if let address, address != member.address {
                _ = try? core.proposeChange(.setAddress(member.id, address))
            } else if !member.isVoter, membership.voterCount < options.votersWanted,
                transport.isHealthy(member.id, nowMs: nowMs)
            {
                _ = try? core.proposeChange(.promote(member.id))
            }
        }
    }

    func decide(_ request: PeerRequest, _ core: inout RaftCore, nowMs: Int64) -> PeerResponse {
        do throws(RaftError) {
            guard core.role == .leader else { throw .notLeader }
            switch request {
            case .join(let id, let name, let address):
                return try admit(id, name: name, address: address, &core, nowMs: nowMs)
            case .remove(let id):
                if core.membership[id] != nil { try core.proposeChange(.remove(id)) }
            case .transfer(let id):
                if id != core.id { try core.transferLeadership(to: id) }
            case .probe, .invite, .call, .snapshot:
                return .refused("this is not a request for the leader")
            }
            return .done
        } catch {
            return Self.response(to: error, core.membership)
        }
    }

    private func admit(
        _ id: MemberID, name: String, address: String, _ core: inout RaftCore, nowMs: Int64
    ) throws(RaftError) -> PeerResponse {
        guard core.membership[id] == nil else { return .done }
        guard let old = core.membership.members.first(where: { $0.name == name }) else {
            guard core.membership.members.count < RaftDecoder.membersMax else {
                return .refused("the cluster already has the maximum of \(RaftDecoder.membersMax) members")
            }
            try core.proposeChange(.addLearner(id, name: name, address: address))
            return .done
        }
        guard old.id != core.id, !transport.isHealthy(old.id, nowMs: nowMs) else {
            return .refused(
                "\(Self.duplicatePrefix) \(old.address) already has the name \"\(name)\": give each node"
                    + " its own crawler.node_id")
        }
        // The joining node is probably the old member with a wiped disk, but that member may only be
        // restarting. Remove it only after a long enough silence.
        let silenceMs =
            transport.silenceMs(of: old.id, nowMs: nowMs) ?? Int(nowMs - (knownSinceMs[old.id] ?? nowMs))
        guard silenceMs >= options.electionTimeoutMs * (old.address == address ? 1 : 10) else {
            return .unavailable("waiting to see whether the member \"\(name)\" at \(old.address) returns")
        }
        try core.proposeChange(.remove(old.id))
        return .done
    }

    private static func response(to error: RaftError, _ membership: Membership) -> PeerResponse {
        func name(_ id: MemberID) -> String { membership[id].map { "\"\($0.name)\"" } ?? "\(id)" }
        return switch error {
        case .noLeader, .notLeader: .unavailable("the cluster has no leader")
        case .overloaded: .unavailable("the leader is overloaded")
        case .transferInProgress: .unavailable("a leadership transfer is in progress")
        case .changeInProgress: .unavailable("another membership change is in progress")
        case .notCaughtUp(let id): .unavailable("member \(name(id)) has not caught up")
        case .wouldLoseQuorum:
            .unavailable("too few of the remaining voters are reachable: remove unreachable members first")
        case .unknownMember(let id): .refused("the cluster has no member \(id)")
        case .duplicateMember(let id): .refused("\(name(id)) is already a member")
        case .notVoter(let id): .refused("member \(name(id)) is a learner and cannot lead")
        case .lastVoter: .refused("the cluster has no other voter")
        case .corruptState(let reason): .refused(reason)
        }
    }
}

/// A node's place in a cluster. It changes only with forced recovery.
struct MemberIdentity: Sendable, Equatable {
    var clusterID: String
    var generation: UInt64
    var id: UInt64
    /// A committed index at which the membership contained this member. A later one without it is a removal.
    var joinedIndex: UInt64

    func encode(to encoder: inout RaftEncoder) {
        encoder.text(clusterID)
        encoder.number(generation)
        encoder.number(id)
        encoder.number(joinedIndex)
    }
}

extension MemberIdentity {
    init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        try self.init(
            clusterID: decoder.text(), generation: decoder.number(), id: decoder.number(),
            joinedIndex: decoder.number())
    }
}

/// The first frame in each direction of a connection.
struct PeerHello: Sendable, Equatable {
    /// What a connection carries. Large transfers get their own, so that they do not delay heartbeats.
    enum Lane: UInt8, Sendable {
        case raft, bulk
        /// One request, from or to a node that may not be a member.
        case single
    }

    /// The protocol versions that this build speaks.
    static let supportedVersions: ClosedRange<UInt64> = 1...1
    private static let magic = "mocra-raft"

    var versions = supportedVersions
    var lane: Lane
    var clusterName: String
    var nodeName: String
    /// The advertised address.
    var address: String
    /// Random for each start, so that a node notices a connection to itself.
    var incarnation: UInt64
    var electionTimeoutMs: Int
    /// Whether `raft.peers` is set.
    var hasPeers: Bool
    /// Nil until the node has joined.
    var member: MemberIdentity?
    /// Empty without `node.region`, and then not sent.
    var region = ""

    func encode(to encoder: inout RaftEncoder) {
        encoder.text(Self.magic)
        encoder.number(versions.lowerBound)
        encoder.number(versions.upperBound)
        encoder.byte(lane.rawValue)
        encoder.text(clusterName)
        encoder.text(nodeName)
        encoder.text(address)
        encoder.number(incarnation)
        encoder.count(electionTimeoutMs)
        encoder.flag(hasPeers)
        encoder.flag(member != nil)
        member?.encode(to: &encoder)
        if !region.isEmpty { encoder.text(region) }
    }
}

extension PeerHello {
    /// Later versions may only append fields, which this one skips.
    init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        guard try decoder.text() == Self.magic else { throw .init("this is not mocra's Raft protocol") }
        let (oldest, newest) = try (decoder.number(), decoder.number())
        guard oldest <= newest, let lane = Lane(rawValue: try decoder.byte()) else {
            throw .init("invalid handshake")
        }
        try self.init(
            versions: oldest...newest, lane: lane, clusterName: decoder.text(), nodeName: decoder.text(),
            address: decoder.text(), incarnation: decoder.number(),
            electionTimeoutMs: decoder.count(max: Int(Int32.max)), hasPeers: decoder.flag(),
            member: decoder.flag() ? MemberIdentity(from: &decoder) : nil)
        region = (try? decoder.text()) ?? ""
        _ = decoder.rest()
    }
}

/// Why a node ends a connection.
struct PeerRefusal: Sendable, Equatable {
    var reason: String
    /// The refused node is no longer a member and must stop acting as one.
    var isRemoval = false
}

import MocraRaft
import TestSupport
import Testing

@testable import MocraCluster

struct RaftWireTests {
    static let identity = MemberIdentity(clusterID: "id", generation: 2, id: 3, joinedIndex: 4)
    static let hello = PeerHello(
        lane: .raft, clusterName: "test", nodeName: "peer", address: "127.0.0.1:1", incarnation: 9,
        electionTimeoutMs: 400, hasPeers: true, member: identity)
    private static let membership = Membership(members: [
        .init(id: 3, name: "peer", address: "h:1", isVoter: true)
    ])

    private static var frames: [PeerFrame] {
        let entries = [
            Entry(term: 1, index: 8, payload: .empty), Entry(term: 2, index: 9, payload: .command([1, 2])),
            Entry(term: 2, index: 10, payload: .membership(membership)),
        ]
        let bodies: [Message.Body] = [
            .preVote(lastIndex: 1, lastTerm: 2), .preVoteResponse(granted: true),
            .vote(lastIndex: .max, lastTerm: 2, isTransfer: true), .voteResponse(granted: false),
            .append(previousIndex: 7, previousTerm: 1, entries: entries, commit: 6),
            .appendAccepted(index: 300),
            .appendRejected(previousIndex: 3, hintIndex: 2, hintTerm: 1), .heartbeat(commit: 1, round: 2),
            .heartbeatResponse(round: 1), .propose(commands: [[], [1]]), .readIndex(ticket: 1),
            .readIndexResponse(ticket: 1, index: 2), .timeoutNow,
        ]
        let chunk = SnapshotChunk(
            term: 1, metadata: SnapshotMetadata(index: 2, term: 3, membership: membership), offset: 4,
            data: [5],
            checksum: [6])
        let requests: [PeerRequest] = [
            .probe, .join(1, name: "n", address: "a"), .invite, .remove(1), .transfer(nil), .transfer(2),
            .call([1]),
            .snapshot(chunk),
        ]
        let responses: [PeerResponse] = [
            .done, .admitted(identity), .data([1]), .refused("é"), .unavailable(""),
        ]
        var frames: [PeerFrame] = [
            .hello(hello), .refusal(PeerRefusal(reason: "no", isRemoval: true)), .keepalive,
        ]
        frames += bodies.map { .message(term: 5, $0) }
        frames += requests.map { .request(id: 1, $0) }
        return frames + responses.map { .response(id: 2, $0) }
    }

    static func encode(_ frames: [PeerFrame]) -> [UInt8] {
        var encoder = RaftEncoder()
        for frame in frames { frame.encode(to: &encoder) }
        return encoder.bytes
    }

    static func decode(_ bytes: [UInt8], pieceBytes: Int = 1 << 20) throws -> [PeerFrame] {
        var reader = PeerFrameReader()
        var frames: [PeerFrame] = []
        for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
            reader.append(bytes[start...].prefix(pieceBytes))
            while let frame = try reader.next() { frames.append(frame) }
        }
        return frames
    }

    @Test(
        "every kind of Raft frame survives a round trip, wherever the bytes are split",
        arguments: [1, 3, 64, 1 << 20])
    func everyFrameRoundTrips(pieceBytes: Int) throws {
        #expect(try Self.decode(Self.encode(Self.frames), pieceBytes: pieceBytes) == Self.frames)
    }

    /// Nodes of different versions exchange these bytes during a rolling upgrade.
    @Test("Raft frames encode to the same bytes across versions")
    func theEncodingIsStable() {
        let append = Message.Body.append(
            previousIndex: 300, previousTerm: 1,
            entries: [Entry(term: 2, index: 301, payload: .command([9]))], commit: 6)
        #expect(
            Self.encode([.message(term: 2, append)]) == [0, 0, 0, 12, 4, 2, 5, 172, 2, 1, 6, 1, 2, 1, 1, 9])
    }

    @Test("a Raft frame truncated at any byte is rejected")
    func everyTruncatedFrameIsRejected() {
        for frame in Self.frames {
            let body = Self.encode([frame]).dropFirst(4)
            for count in 0..<body.count {
                #expect(throws: RaftDecodingError.self) {
                    try Self.decode([0, 0, 0, UInt8(count)] + body.prefix(count))
                }
            }
        }
    }

    @Test("a randomly corrupted Raft frame is rejected, or survives a round trip")
    func mutatedFramesAreRejectedOrRoundTrip() throws {
        var random = SeededRandom(seed: 1)
        let seeds = Self.frames.map { Self.encode([$0]) }
        var (accepted, rejected) = (0, 0)
        for _ in 0..<10_000 {
            var bytes = seeds[.random(in: seeds.indices, using: &random)]
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let place = Int.random(in: 4..<bytes.count, using: &random)
                switch Int.random(in: 0..<3, using: &random) {
                case 0: bytes[place] = .random(in: 0...255, using: &random)
                case 1: bytes[place] ^= 1 << Int.random(in: 0..<8, using: &random)
                default:
                    bytes.insert(
                        contentsOf: repeatElement(255, count: .random(in: 1...10, using: &random)), at: place)
                }
            }
            bytes[3] = UInt8(bytes.count - 4)
            guard let frames = try? Self.decode(bytes) else {
                rejected += 1
                continue
            }
            accepted += 1
            #expect(try Self.decode(Self.encode(frames)) == frames)
        }
        #expect(accepted > 500 && rejected > 500)
    }

    @Test func theRaftHandshakeChecksAPeersVersionAndIdentity() {
        var machine = HandshakeMachine(own: Self.hello, membership: Self.membership, appliedIndex: 4)
        (machine.own.nodeName, machine.own.incarnation) = ("own", 1)
        machine.own.member?.id = 1
        func check(_ expected: String, _ change: (inout PeerHello) -> Void) {
            var peer = Self.hello
            change(&peer)
            #expect("\(machine.verdict(on: peer))".contains(expected))
        }
        check("accept") { $0.versions = 1...5 }
        check("upgrade the older mocra") { $0.versions = 2...5 }
        check("refuse") { $0.member?.generation = 1 }
        check("superseded") { $0.member?.generation = 3 }
        check("never copy a raft directory") { $0.member?.id = 1 }
        check("presents the member id") { $0.nodeName = "other" }
        check("isRemoval: true") { $0.member?.id = 8 }
        check("accept") { $0.member = MemberIdentity(clusterID: "id", generation: 2, id: 8, joinedIndex: 5) }
    }

    @Test("a Raft snapshot with a bad checksum or chunks out of order is refused")
    func aDamagedOrReorderedSnapshotIsRefused() throws {
        var receiver = SnapshotReceiver()
        func add(_ data: [UInt8], at offset: UInt64, checksum: [UInt8] = []) throws -> [UInt8]? {
            let chunk = SnapshotChunk(
                term: 1, metadata: SnapshotMetadata(), offset: offset, data: data, checksum: checksum)
            return try receiver.add(chunk, nowMs: 0)
        }
        let checksum = RaftStore.checksum(of: [1, 2])
        #expect(try add([1], at: 0) == nil)
        #expect(throws: ClusterError.refused("a snapshot chunk is out of order")) { try add([2], at: 2) }
        #expect(throws: ClusterError.refused("the snapshot fails its checksum")) {
            try add([3], at: 1, checksum: checksum)
        }
        #expect(try add([1], at: 0) == nil)
        #expect(try add([2], at: 1, checksum: checksum) == [1, 2])
    }
}

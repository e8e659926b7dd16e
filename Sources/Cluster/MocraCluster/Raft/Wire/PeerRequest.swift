#if canImport(MocraRaft)
import MocraRaft
#endif

/// One piece of a snapshot on its way to a follower.
struct SnapshotChunk: Sendable, Equatable {
    /// The sender's term.
    var term: UInt64
    var metadata: SnapshotMetadata
    var offset: UInt64
    var data: [UInt8]
    /// The SHA-256 of the whole snapshot in the last chunk, and empty in the others.
    var checksum: [UInt8]
}

/// A request between nodes, outside the Raft protocol itself.
enum PeerRequest: Sendable, Equatable {
    /// Asks whether the sender may found a cluster.
    case probe
    case join(MemberID, name: String, address: String)
    /// Asks an unjoined node to join through the sender.
    case invite
    case remove(MemberID)
    case transfer(MemberID?)
    case call([UInt8])
    case snapshot(SnapshotChunk)

    func encode(to encoder: inout RaftEncoder) {
        switch self {
        case .probe:
            encoder.tag(1)
        case .join(let id, let name, let address):
            encoder.tag(2, id)
            encoder.text(name)
            encoder.text(address)
        case .invite:
            encoder.tag(3)
        case .remove(let id):
            encoder.tag(4, id)
        case .transfer(let id):
            encoder.tag(5)
            encoder.optional(id)
        case .call(let payload):
            encoder.tag(6)
            encoder.blob(payload)
        case .snapshot(let chunk):
            encoder.tag(7, chunk.term)
            encoder.metadata(chunk.metadata)
            encoder.number(chunk.offset)
            encoder.blob(chunk.data)
            encoder.blob(chunk.checksum)
        }
    }

    init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        switch try decoder.byte() {
        case 1: self = .probe
        case 2: self = try .join(decoder.number(), name: decoder.text(), address: decoder.text())
        case 3: self = .invite
        case 4: self = try .remove(decoder.number())
        case 5: self = try .transfer(decoder.optional())
        case 6: self = try .call(decoder.blob())
        case 7:
            self = try .snapshot(
                SnapshotChunk(
                    term: decoder.number(), metadata: decoder.metadata(), offset: decoder.number(),
                    data: decoder.blob(), checksum: decoder.blob()))
        case let type: throw .init("unknown request type \(type)")
        }
    }
}

/// The outcome of a `PeerRequest`. The transport reports its own failures the same way.
enum PeerResponse: Sendable, Equatable {
    case done
    case admitted(MemberIdentity)
    case data([UInt8])
    case refused(String)
    case unavailable(String)

    func encode(to encoder: inout RaftEncoder) {
        switch self {
        case .done:
            encoder.tag(1)
        case .admitted(let identity):
            encoder.tag(2)
            identity.encode(to: &encoder)
        case .data(let payload):
            encoder.tag(3)
            encoder.blob(payload)
        case .refused(let reason):
            encoder.tag(4)
            encoder.text(reason)
        case .unavailable(let reason):
            encoder.tag(5)
            encoder.text(reason)
        }
    }

    init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        switch try decoder.byte() {
        case 1: self = .done
        case 2: self = try .admitted(MemberIdentity(from: &decoder))
        case 3: self = try .data(decoder.blob())
        case 4: self = try .refused(decoder.text())
        case 5: self = try .unavailable(decoder.text())
        case let type: throw .init("unknown response type \(type)")
        }
    }
}

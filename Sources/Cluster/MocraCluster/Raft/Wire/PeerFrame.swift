#if canImport(MocraRaft)
import MocraRaft
#endif

/// The unit of the protocol between nodes: a 4-byte big-endian length, a type byte and the fields.
enum PeerFrame: Sendable, Equatable {
    case hello(PeerHello)
    case refusal(PeerRefusal)
    case keepalive
    /// A Raft message. It omits the sender and the receiver, which the handshake has established.
    case message(term: UInt64, Message.Body)
    case request(id: UInt64, PeerRequest)
    case response(id: UInt64, PeerResponse)

    static let lengthBytes = 4
    /// The largest command or call.
    static let payloadBytesMax = 16 << 20
    static let bytesMax = payloadBytesMax + (2 << 20)
    /// The limit for peers that are not members, and for every peer before its handshake.
    static let handshakeBytesMax = 8 << 10

    func encode(to encoder: inout RaftEncoder) {
        let start = encoder.bytes.count
        encoder.bytes.append(contentsOf: repeatElement(0, count: Self.lengthBytes))
        switch self {
        case .hello(let hello):
            encoder.byte(1)
            hello.encode(to: &encoder)
        case .refusal(let refusal):
            encoder.byte(2)
            encoder.text(refusal.reason)
            encoder.flag(refusal.isRemoval)
        case .keepalive:
            encoder.byte(3)
        case .message(let term, let body):
            encoder.byte(4)
            encoder.number(term)
            encoder.body(body)
        case .request(let id, let request):
            encoder.tag(5, id)
            request.encode(to: &encoder)
        case .response(let id, let response):
            encoder.tag(6, id)
            response.encode(to: &encoder)
        }
        let length = encoder.bytes.count - start - Self.lengthBytes
        for place in 0..<Self.lengthBytes {
            encoder.bytes[start + place] = UInt8(truncatingIfNeeded: length >> (24 - 8 * place))
        }
    }

    fileprivate init(from decoder: inout RaftDecoder) throws(RaftDecodingError) {
        switch try decoder.byte() {
        case 1: self = try .hello(PeerHello(from: &decoder))
        case 2: self = try .refusal(PeerRefusal(reason: decoder.text(), isRemoval: decoder.flag()))
        case 3: self = .keepalive
        case 4: self = try .message(term: decoder.number(), decoder.body())
        case 5: self = try .request(id: decoder.number(), PeerRequest(from: &decoder))
        case 6: self = try .response(id: decoder.number(), PeerResponse(from: &decoder))
        case let type: throw .init("unknown frame type \(type)")
        }
        try decoder.finish()
    }
}

/// Splits a byte stream into frames.
struct PeerFrameReader {
    var frameBytesMax = PeerFrame.handshakeBytesMax
    private var buffer: [UInt8] = []
    private var offset = 0

    mutating func append(_ bytes: some Sequence<UInt8>) { buffer.append(contentsOf: bytes) }

    /// Returns nil until a whole frame has arrived. An oversized frame is refused by its length alone.
    mutating func next() throws(RaftDecodingError) -> PeerFrame? {
        let start = offset + PeerFrame.lengthBytes
        if start <= buffer.count {
            let length = buffer[offset..<start].reduce(0) { $0 << 8 | Int($1) }
            guard length <= frameBytesMax else {
                throw .init("a frame of \(length) bytes exceeds the limit of \(frameBytesMax)")
            }
            if start + length <= buffer.count {
                offset = start + length
                var decoder = RaftDecoder(buffer, in: start..<offset)
                return try PeerFrame(from: &decoder)
            }
        }
        if offset == buffer.count {
            buffer.removeAll(keepingCapacity: buffer.capacity <= 1 << 20)
        } else if offset > 0 {
            buffer.removeFirst(offset)
        }
        offset = 0
        return nil
    }
}

// Encodes and decodes WebSocket frames, without I/O.
//
// Source: RFC 6455 §5.

/// A WebSocket data message.
public enum WebSocketMessage: Sendable, Hashable {
    /// A UTF-8 text message.
    case text(String)
    /// A binary message.
    case binary([UInt8])
}

/// A complete message or control frame.
enum WebSocketEvent: Sendable, Equatable {
    case message(WebSocketMessage)
    case ping([UInt8])
    case pong
    /// The peer sent a close frame. `code` is nil if it had no status code.
    case close(code: Int?, reason: String)
}

/// A protocol error in received frames.
enum WebSocketFault: Error, Sendable, Equatable, CustomStringConvertible {
    case reservedBits
    case unknownKind(UInt8)
    /// Frames of a server are not masked.
    case masked
    case control
    case order
    case length
    case text
    case tooLong(limit: Int)

    /// The status code to close the connection with.
    var closeCode: Int {
        switch self {
        case .text: 1_007
        case .tooLong: 1_009
        default: 1_002
        }
    }

    var description: String {
        switch self {
        case .reservedBits: "a frame uses an extension that was not negotiated"
        case .unknownKind(let kind): "a frame has the unknown opcode \(kind)"
        case .masked: "the server sent a masked frame"
        case .control: "a control frame is fragmented or over 125 bytes"
        case .order: "message fragments arrived out of order"
        case .length: "a frame has an invalid length"
        case .text: "a text message is not UTF-8"
        case .tooLong(let limit): "a message is over \(limit) bytes"
        }
    }
}

/// Reads the frames of a server.
struct WebSocketReader: Sendable {
    private enum Kind {
        static var continuation: UInt8 { 0 }
        static var text: UInt8 { 1 }
        static var binary: UInt8 { 2 }
        static var close: UInt8 { 8 }
        static var ping: UInt8 { 9 }
        static var pong: UInt8 { 10 }
    }

    /// The maximum size of a message.
    let messageBytesMax: Int
    private var bytes: [UInt8] = []
    /// Where the next frame begins.
    private var start = 0
    /// The fragments of the current message, or nil between messages.
    private var parts: (kind: UInt8, payload: [UInt8])?

    init(messageBytesMax: Int) { self.messageBytesMax = messageBytesMax }

    /// Buffers received bytes.
    mutating func feed(_ piece: RawSpan) {
        if start > 0 {
            bytes.removeFirst(start)
            start = 0
        }
        unsafe piece.withUnsafeBytes { unsafe bytes.append(contentsOf: $0) }
    }

    /// Returns the next event, or nil if more bytes are needed.
    mutating func next() throws(WebSocketFault) -> WebSocketEvent? {
        while let (first, payload) = try frame() {
            let (isLast, kind) = (first & 0x80 != 0, first & 0x0F)
            if kind >= Kind.close { return try control(kind, payload) }
            guard (parts == nil) == (kind != Kind.continuation) else { throw .order }
            var message = parts ?? (kind, [])
            parts = nil
            message.payload += payload
            guard isLast else {
                parts = message
                continue
            }
            if message.kind == Kind.binary { return .message(.binary(message.payload)) }
            guard let text = String(validating: message.payload, as: UTF8.self) else { throw .text }
            return .message(.text(text))
        }
        return nil
    }

    /// The next frame; nil while it is not whole.
    private mutating func frame() throws(WebSocketFault) -> (first: UInt8, payload: [UInt8])? {
        guard bytes.count >= start + 2 else { return nil }
        let (first, second) = (bytes[start], bytes[start + 1])
        guard first & 0x70 == 0 else { throw .reservedBits }
        let kind = first & 0x0F
        guard kind <= Kind.binary || (Kind.close...Kind.pong).contains(kind) else { throw .unknownKind(kind) }
        guard second & 0x80 == 0 else { throw .masked }
        var length = Int(second)
        if kind >= Kind.close, length > 125 || first & 0x80 == 0 { throw .control }
        let extra = length == 126 ? 2 : length == 127 ? 8 : 0
        let head = 2 + extra
        guard bytes.count >= start + head else { return nil }
        if extra > 0 {
            var number: UInt64 = 0
            for byte in bytes[start + 2..<start + head] { number = number << 8 | UInt64(byte) }
            guard let known = Int(exactly: number) else { throw .length }
            length = known
        }
        let before = parts?.payload.count ?? 0
        // Checked before the payload arrives, so that an oversized frame is never buffered.
        guard kind >= Kind.close || length <= messageBytesMax - before else {
            throw .tooLong(limit: messageBytesMax)
        }
        guard bytes.count - start - head >= length else { return nil }
        let payload = Array(bytes[start + head..<start + head + length])
        start += head + length
        return (first, payload)
    }

    private func control(_ kind: UInt8, _ payload: [UInt8]) throws(WebSocketFault) -> WebSocketEvent {
        if kind == Kind.ping { return .ping(payload) }
        if kind == Kind.pong { return .pong }
        guard payload.count != 1 else { throw .length }
        guard payload.count >= 2 else { return .close(code: nil, reason: "") }
        guard let reason = String(validating: payload[2...], as: UTF8.self) else { throw .text }
        return .close(code: Int(payload[0]) << 8 | Int(payload[1]), reason: reason)
    }
}

/// Encodes client frames, each with an unpredictable masking key.
enum WebSocketWriter {
    static func frame(_ message: WebSocketMessage) -> [UInt8] {
        switch message {
        case .text(let text): frame(1, Array(text.utf8))
        case .binary(let bytes): frame(2, bytes)
        }
    }

    static func ping() -> [UInt8] { frame(9, []) }
    static func pong(_ payload: [UInt8]) -> [UInt8] { frame(10, payload) }
    static func close(_ code: Int) -> [UInt8] { frame(8, [UInt8(code >> 8), UInt8(code & 0xFF)]) }

    /// The status code for a close reply: the peer's own, unless it may not be sent (RFC 6455 §7.4).
    static func reply(toClose code: Int?) -> Int {
        guard let code else { return 1_000 }
        let isSendable = (1_000...1_014).contains(code) && ![1_004, 1_005, 1_006].contains(code)
        return isSendable || (3_000...4_999).contains(code) ? code : 1_002
    }

    private static func frame(_ kind: UInt8, _ payload: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = [0x80 | kind]
        bytes.reserveCapacity(payload.count + 14)
        switch payload.count {
        case ...125: bytes.append(0x80 | UInt8(payload.count))
        case ...0xFFFF: bytes += [0x80 | 126, UInt8(payload.count >> 8), UInt8(payload.count & 0xFF)]
        default:
            bytes.append(0x80 | 127)
            for shift in stride(from: 56, through: 0, by: -8) {
                bytes.append(UInt8(truncatingIfNeeded: payload.count >> shift))
            }
        }
        let mask = UInt32.random(in: 0...UInt32.max)
        let key = (0..<4).map { UInt8(truncatingIfNeeded: mask >> (24 - 8 * UInt32($0))) }
        bytes += key
        for (index, byte) in payload.enumerated() { bytes.append(byte ^ key[index & 3]) }
        return bytes
    }
}

// Tests reading and writing WebSocket frames, including split and invalid ones.
import Testing

@testable import MocraFastPath

@Suite("WebSocket frames") struct WebSocketFramesTests {
    /// A frame as a server sends it.
    private func frame(_ first: UInt8, _ payload: [UInt8]) -> [UInt8] {
        let count = payload.count
        let length: [UInt8] =
            count < 126
            ? [UInt8(count)]
            : count < 65_536
                ? [126, UInt8(count >> 8), UInt8(count & 255)]
                : [127, 0, 0, 0, 0] + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: count >> $0) }
        return [first] + length + payload
    }

    private func read(_ pieces: [[UInt8]], max: Int = 1 << 20) throws -> [WebSocketEvent] {
        var reader = WebSocketReader(messageBytesMax: max)
        var events: [WebSocketEvent] = []
        for piece in pieces {
            unsafe reader.feed(piece.span.bytes)
            while let event = try reader.next() { events.append(event) }
        }
        return events
    }

    @Test("WebSocket frames give the same events wherever the bytes are split")
    func cuts() throws {
        let bytes =
            frame(0x01, Array("he".utf8)) + frame(0x89, [1]) + frame(0x00, Array("l".utf8))
            + frame(0x80, Array("lo".utf8)) + frame(0x82, [UInt8](repeating: 9, count: 300))
            + frame(0x8A, []) + frame(0x88, [3, 233] + Array("bye".utf8))
        let expected: [WebSocketEvent] = [
            .ping([1]), .message(.text("hello")), .message(.binary([UInt8](repeating: 9, count: 300))), .pong,
            .close(code: 1_001, reason: "bye"),
        ]
        #expect(try read([bytes]) == expected)
        #expect(try read(bytes.map { [$0] }) == expected)
        for cut in bytes.indices {
            #expect(try read([Array(bytes[..<cut]), Array(bytes[cut...])]) == expected)
        }
    }

    @Test(
        "an invalid WebSocket frame is refused with its reason",
        arguments: [
            ([0xC1, 0], .reservedBits), ([0x83, 0], .unknownKind(3)), ([0x81, 0x80], .masked),
            ([0x09, 0], .control), ([0x89, 126], .control), ([0x80, 0], .order),
            ([0x01, 0, 0x81, 0], .order), ([0x88, 1, 3], .length), ([0x81, 1, 0xFF], .text),
            ([0x82, 127, 0xFF, 0, 0, 0, 0, 0, 0, 0], .length), ([0x82, 126, 0, 200], .tooLong(limit: 100)),
            ([0x02, 99] + [UInt8](repeating: 0, count: 99) + [0x80, 2], .tooLong(limit: 100)),
        ] as [([UInt8], WebSocketFault)])
    func faults(bytes: [UInt8], fault: WebSocketFault) {
        #expect(throws: fault) { try read([bytes], max: 100) }
    }

    @Test(
        "written WebSocket frames are masked, and decode to their payload",
        arguments: [0, 1, 125, 126, 65_535, 65_536])
    func writing(count: Int) throws {
        let payload = (0..<count).map { UInt8(truncatingIfNeeded: $0) }
        var bytes = WebSocketWriter.frame(.binary(payload))
        #expect(bytes[1] & 0x80 != 0)
        let head = count < 126 ? 2 : count < 65_536 ? 4 : 10
        let mask = Array(bytes[head..<head + 4])
        for index in payload.indices { bytes[head + 4 + index] ^= mask[index & 3] }
        bytes.removeSubrange(head..<head + 4)
        bytes[1] &= 0x7F
        #expect(try read([bytes]) == [.message(.binary(payload))])
    }
}

import MocraMessaging
import TestSupport
import Testing

@Suite("MessagePack: streams")
struct MessagePackStreamTests {
    @Test("a stream gives the same values however it is split", arguments: [1, 7, 4_096, 1 << 20])
    func pieces(size: Int) throws {
        var random = SeededRandom(seed: 9)
        let values = try (0..<200).map { randomValue(&random, depth: $0 % 10 == 0 ? 2 : 0) }
            .filter { try MessagePackEncoder().encode($0).count < 2_000 }
        let bytes = try values.flatMap(MessagePackEncoder().encode)
        var stream = MessagePackStreamDecoder(messageBytesMax: .max)
        var found: [MessagePackValue] = []
        for start in stride(from: 0, to: bytes.count, by: size) {
            stream.append(bytes[start...].prefix(size))
            while let value = try stream.next(MessagePackValue.self) { found.append(value) }
        }
        try stream.finish()
        #expect(found == values)
    }

    @Test("long values that share pieces with their neighbours arrive whole")
    func longValues() throws {
        let values = [300_000, 1, 5_000, 70_000].map { count in
            [(0..<count).map { UInt8($0 % 251) }, [7]]
        }
        let bytes = try values.flatMap(MessagePackEncoder().encode)
        var stream = MessagePackStreamDecoder()
        var found: [[[UInt8]]] = []
        for start in stride(from: 0, to: bytes.count, by: 4_096) {
            stream.append(bytes[start...].prefix(4_096))
            while let value = try stream.next([[UInt8]].self) { found.append(value) }
        }
        #expect(found == values)
    }

    @Test("a message over the limit is refused from its header", arguments: [[0xa4], [0x94], [0x92, 0xcd]])
    func limit(header: [UInt8]) throws {
        var stream = MessagePackStreamDecoder(messageBytesMax: 4)
        stream.append([0x93, 1, 2, 3] + header)
        #expect(try stream.next([Int].self) == [1, 2, 3])
        for _ in 0..<2 { #expect(throws: MessagePackError(.tooLong, at: 4)) { try stream.next([Int].self) } }
    }

    @Test("a stream continues after a message of the wrong type, and tells nil from an incomplete message")
    func wrongType() throws {
        var stream = MessagePackStreamDecoder()
        stream.append([0xa1, 0x61, 0xc0, 0xcd])
        #expect(throws: DecodingError.self) { try stream.next(Int.self) }
        #expect(try stream.next(Int?.self) == .some(nil))
        #expect(try stream.next(Int?.self) == .none)
    }

    @Test("a sequence of chunks that ends inside a message throws after the complete ones")
    func sequence() async throws {
        let chunks = BoundedQueue<[UInt8]>(capacity: 3)
        _ = chunks.trySend(contentsOf: [[1, 0xcc], [], [200, 0xcd, 1]])
        chunks.close()
        var found: [Int] = []
        await #expect(throws: MessagePackError(.truncated, at: 3)) {
            for try await value in chunks.messagePackValues(of: Int.self) { found.append(value) }
        }
        #expect(found == [1, 200])
    }
}

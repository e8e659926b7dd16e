import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

private struct Event: Codable, Equatable {
    var at: Date
    var due: Date?
    var history: [Date]
}

/// Calls the conformance of its date itself, as many property wrappers do.
private struct Wrapped: Codable, Equatable {
    var date: Date

    init(_ date: Date) { self.date = date }
    init(from decoder: any Decoder) throws { date = try Date(from: decoder) }
    func encode(to encoder: any Encoder) throws { try date.encode(to: encoder) }
}

/// Reads and writes its date as the macro's code does.
private struct Direct: Codable, Equatable, MessagePackCodable {
    var at: Date

    init(at: Date) { self.at = at }
    init(messagePack reader: inout MessagePackReader) throws { at = try reader.decode(Date.self) }
    func write(messagePack writer: inout MessagePackWriter) throws { try writer.encode(at) }
}

private struct Opaque: Encodable {
    let write: (any Encoder) throws -> Void

    func encode(to encoder: any Encoder) throws { try write(encoder) }
}

@Suite("MessagePack without a mode")
struct MessagePackDefaultModeTests {
    private let date = Date(timeIntervalSince1970: 1_777_636_800)
    private let timestamp: [UInt8] = [0xd6, 0xff, 0x69, 0xf4, 0x95, 0xc0]

    @Test func `a date is a timestamp, also in a wrapper and in hand-written code`() throws {
        let (encoder, decoder) = (MessagePackEncoder(), MessagePackDecoder())
        #expect(try encoder.encode(date) == timestamp)
        #expect(try encoder.encode(Wrapped(date)) == timestamp)
        #expect(try encoder.encode(Direct(at: date)) == timestamp)
        #expect(try decoder.decode(Date.self, from: timestamp) == date)
        #expect(try decoder.decode(Wrapped.self, from: timestamp) == Wrapped(date))
        #expect(try decoder.decode(Direct.self, from: timestamp) == Direct(at: date))
    }

    @Test func `a number for a date is an error that names the modes`() throws {
        let (bytes, decoder) = (try MessagePackEncoder().encode(1_777_636_800.0), MessagePackDecoder())
        for type in [Date.self, Date?.self, Wrapped.self, Direct.self] as [any Decodable.Type] {
            let error = try #require(throws: DecodingError.self) { try decoder.decode(type, from: bytes) }
            #expect("\(error)".contains(".standard"), "\(type)")
            #expect("\(error)".contains(".interoperable"), "\(type)")
        }
    }

    @Test func `a stream reads a timestamp, and refuses a number for a date`() throws {
        var stream = MessagePackStreamDecoder()
        stream.append(timestamp + [7])
        #expect(try stream.next(Date.self) == date)
        #expect(throws: DecodingError.self) { try stream.next(Date.self) }
    }

    @Test func `the standard mode still writes and reads seconds since 2001`() throws {
        let bytes = try MessagePackEncoder(.standard).encode(date)
        #expect(try MessagePackDecoder().decode(Double.self, from: bytes) == 799_329_600)
        #expect(try MessagePackDecoder(.standard).decode(Date.self, from: bytes) == date)
    }

    @Test func `other types keep the bytes of the standard mode`() throws {
        let values: [any Encodable] = [
            Data([1]), UUID(), Decimal(25), [7: "a"], Duration.seconds(9), CGFloat(1.5),
            Opaque(write: 1.5.encode),
        ]
        for value in values {
            #expect(try MessagePackEncoder().encode(value) == MessagePackEncoder(.standard).encode(value))
        }
    }

    @Test(arguments: [MessagePackMode.interoperable, .serde])
    func `a mode for other languages refuses a wrapper that hides its date`(mode: MessagePackMode) {
        #expect(throws: EncodingError.self) {
            try MessagePackEncoder(mode).encode(Opaque(write: date.encode))
        }
    }

    @Test func `msgspec reads the same moments, and what it writes is read back`() async throws {
        var random = SeededRandom(seed: 138)
        let moments = (0..<200).map { _ in Int.random(in: -2 << 50..<2 << 50, using: &random) }
        let events = moments.map { microseconds in
            let date = Date(timeIntervalSinceReferenceDate: Double(microseconds) / 1e6)
            return Event(at: date, due: microseconds % 2 == 0 ? date : nil, history: [date])
        }
        let peer = PythonPeer("Tests/Messaging/MocraMessagingTests/support/dates_peer.py")
        let answers = try await peer.exchange(
            moments.map(String.init), try events.map { try MessagePackEncoder().encode($0) })
        let copies = try answers.map { try MessagePackDecoder().decode(Event.self, from: $0) }
        let copied = copies.map { Int(($0.at.timeIntervalSinceReferenceDate * 1e6).rounded()) }
        #expect(copied == moments)
        #expect(copies.map { $0.due == nil } == events.map { $0.due == nil })
    }
}

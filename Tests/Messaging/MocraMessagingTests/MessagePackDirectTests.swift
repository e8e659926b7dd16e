import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

/// Its direct form is an array, unlike its Codable one.
private struct Direct: MessagePackCodable, Equatable {
    var date: Date
    var next: Plain?
}

extension Direct {
    init(messagePack reader: inout MessagePackReader) throws {
        _ = try reader.readArrayHeader()
        try self.init(date: reader.decode(), next: reader.decode(Plain?.self))
    }

    func write(messagePack writer: inout MessagePackWriter) throws {
        writer.writeArrayHeader(count: 2)
        try writer.encode(date)
        try writer.encode(next)
    }
}

private struct Plain: Codable, Equatable { var a: [Direct] }

private func chain(_ length: Int) -> Plain {
    (0..<length).reduce(Plain(a: [])) {
        Plain(a: [Direct(date: Date(timeIntervalSince1970: Double($1)), next: $0)])
    }
}

@Suite("MessagePack: direct conformances")
struct MessagePackDirectTests {
    @Test("direct and Codable types nest in each other, and share the mode and the depth limit")
    func mixed() throws {
        let encoder = MessagePackEncoder(.interoperable)
        let decoder = MessagePackDecoder(.interoperable, limits: MessagePackLimits(depthMax: 8))
        #expect(try encoder.encode(chain(1)).starts(with: [0x81, 0xa1, 0x61, 0x91, 0x92, 0xd6, 0xff]))
        #expect(try decoder.decode(from: encoder.encode(chain(2))) == chain(2))
        #expect(throws: DecodingError.self) { try decoder.decode(Plain.self, from: encoder.encode(chain(3))) }
    }

    @Test("a reader and a writer handle whole values without a decoder or an encoder")
    func bare() throws {
        let bytes = encoded { try! $0.encode(chain(2).a) }
        var reader = MessagePackReader(bytes.span)
        let copy = try reader.decode([Direct].self)
        #expect(copy == chain(2).a)
    }

    @Test("a short string equals an ordinary one, and writing it touches no later byte", arguments: 0...17)
    func shortStrings(count: Int) throws {
        let text = String("abcdefghijklmnopq".prefix(count))
        let expected = [0xa0 | UInt8(count)] + text.utf8
        var buffer = [UInt8](repeating: 0xff, count: count + 17)
        var writer = MessagePackWriter(buffer.mutableSpan)
        writer.write(text)
        #expect(buffer == expected + repeatElement(0xff, count: 16))
        #expect(try MessagePackDecoder().decode(String.self, from: expected) == text)
        for index in expected.indices.dropFirst() {
            var damaged = expected
            damaged[index] = 0x80
            #expect(throws: DecodingError.self) {
                try MessagePackDecoder().decode(String.self, from: damaged)
            }
        }
    }

    @Test("a decoder or an encoder that a value retains stays valid after the call")
    func retainedCoders() throws {
        final class Keeper: Codable {
            let decoder: any Decoder
            var container: (any UnkeyedEncodingContainer)?

            init(from decoder: any Decoder) { self.decoder = decoder }
            func encode(to encoder: any Encoder) { container = encoder.unkeyedContainer() }
        }
        let keepers = try MessagePackDecoder().decode([Keeper].self, from: [0x92, 5, 6])
        #expect(try keepers.map { try Int(from: $0.decoder) } == [5, 6])
        #expect(try MessagePackEncoder().encode(keepers) == [0x92, 0x90, 0x90])
        _ = try MessagePackEncoder().encode(chain(3))
        try keepers[0].container?.encode("late")
        #expect(keepers.map(\.container?.count) == [1, 0])
    }
}

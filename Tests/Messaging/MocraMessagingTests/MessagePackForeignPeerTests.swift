import Foundation
import MocraMessagingFoundation
import Testing

private struct Entry<Digest: Codable & Equatable>: Codable, Equatable { var digest: Digest }

private struct Options: Codable, Equatable {
    var retries: Int?
    var proxy: String?
}

private enum Command: Codable, Equatable { case get(key: String) }

/// Passes a value on as it came, as a relay does.
private struct Verbatim: MessagePackCodable, Equatable {
    var bytes: [UInt8]

    init(messagePack reader: inout MessagePackReader) throws { bytes = copied(try reader.readEncodedValue()) }
    func write(messagePack writer: inout MessagePackWriter) { writer.append(bytes.span) }
}

@Suite("MessagePack: the forms of other implementations")
struct MessagePackForeignPeerTests {
    private static let modes = [MessagePackMode.standard, .interoperable, .serde]
    private let latin: [UInt8] = [0xff, 0x00, 0x80]
    private let entry: [UInt8] = [0x81, 0xa6] + "digest".utf8 + [0xa3, 0xff, 0x00, 0x80]

    private func map(_ pairs: (MessagePackValue, MessagePackValue)...) -> MessagePackValue {
        .map(pairs.map(MessagePackValue.Pair.init))
    }

    private func bin(_ text: String) -> MessagePackValue { .binary(Array(text.utf8)) }

    private func read<Value: Decodable>(_ type: Value.Type, _ value: MessagePackValue) throws -> Value {
        try MessagePackDecoder().decode(type, from: MessagePackEncoder().encode(value))
    }

    @Test("a key in bytes matches a struct's field and an enum's case")
    func bytesKeys() throws {
        let options = map(
            (bin("retries"), .integer(9)), (.binary(latin), .nil), (.string("proxy"), .string("p")))
        #expect(try read(Options.self, options) == Options(retries: 9, proxy: "p"))
        #expect(try read(Command.self, map((bin("get"), map((bin("key"), .string("k")))))) == .get(key: "k"))
    }

    @Test("a field that is sent as bytes and as text is a duplicate")
    func duplicateKeys() {
        let twice = map((bin("retries"), .integer(9)), (.string("retries"), .integer(1)))
        #expect(throws: DecodingError.self) { try read(Options.self, twice) }
    }

    @Test("an encoder writes the key of a nil field only if it is asked to")
    func explicitNil() throws {
        var encoder = MessagePackEncoder()
        let retries = (MessagePackValue.string("retries"), MessagePackValue.integer(1))
        #expect(try tree(encoder.encode(Options(retries: 1))) == map(retries))
        encoder.writesExplicitNil = true
        #expect(try tree(encoder.encode(Options(retries: 1))) == map(retries, (.string("proxy"), .nil)))
    }

    @Test("byte types read any string with the option, and refuse it without", arguments: modes)
    func bytesFromStrings(mode: MessagePackMode) throws {
        var decoder = MessagePackDecoder(mode)
        func digest<Digest: Codable & Equatable>(_ type: Digest.Type) -> Digest? {
            try? decoder.decode(Entry<Digest>.self, from: entry).digest
        }
        #expect(digest([UInt8].self) == nil)
        #expect(digest(Data.self) == nil)
        #expect(digest(MessagePackValue.self) == nil)
        decoder.readsBytesFromStrings = true
        #expect(digest([UInt8].self) == latin)
        #expect(digest(Data.self) == Data(latin))
        #expect(digest(ContiguousArray<UInt8>.self) == ContiguousArray(latin))
        #expect(digest(MessagePackValue.self) == .binary(latin))
        #expect(digest(String.self) == nil)
        #expect(digest([Int].self) == nil)
        #expect(digest(Set<Int>.self) == nil)
        #expect(try decoder.decode(MessagePackValue.self, from: [0xa1, 0x61]) == .string("a"))
    }

    @Test("an encoder writes bytes as strings with the option, and the decoder's option reads them back")
    func bytesAsStrings() throws {
        var encoder = MessagePackEncoder(.interoperable(uuids: .binary))
        encoder.writesBytesAsStrings = true
        #expect(try encoder.encode(Entry(digest: latin)) == entry)
        #expect(try encoder.encode(Entry(digest: Data(latin))) == entry)
        #expect(try encoder.encode(Entry(digest: MessagePackValue.binary(latin))) == entry)
        var decoder = MessagePackDecoder(.interoperable)
        decoder.readsBytesFromStrings = true
        let (id, large) = (UUID(), Entry(digest: Data(repeating: 0xff, count: 70_000)))
        #expect(try decoder.decode(UUID.self, from: encoder.encode(id)) == id)
        #expect(try decoder.decode(UUID.self, from: encoder.encode(id.uuidString)) == id)
        #expect(try decoder.decode(Entry<Data>.self, from: encoder.encode(large)) == large)
    }

    @Test("a hand-written conformance reads raw parts")
    func rawParts() throws {
        let value = try MessagePackDecoder().decode(Entry<Verbatim>.self, from: entry)
        #expect(value.digest.bytes == [0xa3] + latin)
        #expect(try MessagePackEncoder().encode(value) == entry)
        let input = [0xa3] + latin + [0xc4, 3] + latin + [0x01]
        var reader = MessagePackReader(input.span)
        let parts = [copied(try reader.readBytes()), copied(try reader.readBytes())]
        #expect(parts == [latin, latin])
        let isRefused = (try? reader.readBytes().count) == nil
        #expect(isRefused)
    }

    @Test("the stream decoder returns raw frames, wherever the input is split")
    func frames() throws {
        let input = entry + [0x07] + entry
        for cut in input.indices {
            var stream = MessagePackStreamDecoder()
            var frames: [[UInt8]] = []
            for piece in [input[..<cut], input[cut...]] {
                stream.append(piece)
                while let frame = try stream.nextFrame() { frames.append(frame) }
            }
            try stream.finish()
            #expect(frames == [entry, [0x07], entry])
        }
    }
}

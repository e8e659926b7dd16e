// Tests the encoding, round trips and decoding errors of Codable types.

import Foundation
import MocraMessaging
import TestSupport
import Testing

private struct Address: Codable, Equatable {
    var street: String
    var number: UInt16?
    var tags: [String]
}

private enum Shape: Codable, Equatable {
    case point
    case circle(radius: Double)
    case named(String, Int)
}

private enum Level: String, Codable { case low, high }

private struct Everything: Codable, Equatable {
    var yes = true
    var int = -5
    var int8 = Int8.min
    var int16 = Int16.min
    var int32 = Int32.min
    var int64 = Int64.min
    var uint = UInt.max
    var uint8 = UInt8.max
    var uint16 = UInt16.max
    var uint32 = UInt32.max
    var uint64 = UInt64.max
    var float = Float(0.25)
    var double = 1.0e300
    var text = "grüße 🍺"
    var nothing: Int?
    var something: Int? = 3
    var address = Address(street: "Am Markt", number: nil, tags: ["a", "", "c"])
    var shapes: [Shape] = [.point, .circle(radius: 2), .named("x", 1)]
    var level = Level.high
    var byName: [String: [Int]] = ["one": [1], "none": []]
    var byNumber: [Int: String] = [-1: "minus one", 7: "seven"]
    var bytes: [UInt8] = [0, 255, 128]
    var moment = MessagePackTimestamp(seconds: -3, nanoseconds: 500)
    var nested: [[Int?]] = [[1, nil], []]
}

private class Animal: Codable {
    var name = "animal"
}

private final class Dog: Animal {
    var age = 3

    enum Key: CodingKey { case age }

    override init() { super.init() }

    required init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: Key.self)
        age = try container.decode(Int.self, forKey: .age)
        try super.init(from: container.superDecoder())
    }

    override func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Key.self)
        try super.encode(to: container.superEncoder())
        try container.encode(age, forKey: .age)
    }
}

/// Alternates between writing to two nested containers and to their parent.
private struct Interleaved: Encodable {
    enum Key: CodingKey { case first, second, third }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Key.self)
        var first = container.nestedUnkeyedContainer(forKey: .first)
        var second = container.nestedContainer(keyedBy: Key.self, forKey: .second)
        try first.encode(1)
        try second.encode("a", forKey: .first)
        try container.encode(true, forKey: .third)
        try first.encode(2)
        var inner = first.nestedUnkeyedContainer()
        try second.encode("b", forKey: .second)
        try inner.encodeNil()
        try first.encode(3)
    }
}

private struct Empty: Encodable {
    func encode(to encoder: any Encoder) {}
}

private enum Choice: Codable, Equatable {
    case first(Int)
    case second
    enum CodingKeys: Int, CodingKey { case first = 1, second = 2 }
}

/// A type with integer coding keys.
private struct Numbered: Codable, Equatable {
    var one: String
    enum CodingKeys: Int, CodingKey { case one = 1 }
}

/// Returns the case of the decoding error and its underlying error, or nil if the input decodes.
private func failure<Value: Decodable>(
    _ type: Value.Type, _ input: [UInt8], limits: MessagePackLimits = MessagePackLimits()
) -> (name: String, cause: MessagePackError?)? {
    do {
        _ = try MessagePackDecoder(limits: limits).decode(type, from: input)
        return nil
    } catch let error as DecodingError {
        switch error {
        case .typeMismatch(_, let context): return ("type", context.underlyingError as? MessagePackError)
        case .valueNotFound(_, let context): return ("value", context.underlyingError as? MessagePackError)
        case .keyNotFound(_, let context): return ("key", context.underlyingError as? MessagePackError)
        case .dataCorrupted(let context): return ("data", context.underlyingError as? MessagePackError)
        @unknown default: return ("?", nil)
        }
    } catch {
        return ("\(error)", nil)
    }
}

@Suite("MessagePack: Codable")
struct MessagePackCodingTests {
    @Test("Codable values of every kind survive a MessagePack round trip")
    func roundTrip() throws {
        let bytes = try MessagePackEncoder().encode(Everything())
        #expect(try MessagePackDecoder().decode(Everything.self, from: bytes) == Everything())
        #expect(try MessagePackDecoder().decode(Everything.self, from: bytes.span) == Everything())
        // Top-level values.
        for shape in [Shape.point, .circle(radius: 1), .named("", 0)] {
            #expect(
                try MessagePackDecoder().decode(Shape.self, from: MessagePackEncoder().encode(shape)) == shape
            )
        }
        #expect(try MessagePackEncoder().encode(5) == [5])
        #expect(try MessagePackEncoder().encode("a") == [0xa1, 0x61])
        #expect(try MessagePackEncoder().encode([1, 2]) == [0x92, 1, 2])
        #expect(try MessagePackEncoder().encode([1, 2] as [UInt8]) == [0xc4, 2, 1, 2])
        #expect(try MessagePackEncoder().encode(nil as Int?) == [0xc0])
        #expect(try MessagePackDecoder().decode(Int?.self, from: [0xc0]) == nil)
    }

    @Test("Data decodes from a MessagePack binary and from its own encoding")
    func data() throws {
        let data = Data([0, 1, 127, 128, 255])
        #expect(try MessagePackDecoder().decode(Data.self, from: [0xc4, 5, 0, 1, 127, 128, 255]) == data)
        #expect(try MessagePackDecoder().decode(Data.self, from: MessagePackEncoder().encode(data)) == data)
        #expect(throws: DecodingError.self) {
            try MessagePackDecoder().decode([String].self, from: [0xc4, 1, 0x61])
        }
    }

    @Test("MessagePack arrays of every header size, and a large map, survive a round trip")
    func longContainers() throws {
        for count in [0, 15, 16, 65_535, 65_536] {
            let array = Array(0..<count)
            let bytes = try MessagePackEncoder().encode(array)
            #expect(try MessagePackDecoder().decode([Int].self, from: bytes) == array)
        }
        let dictionary = Dictionary(uniqueKeysWithValues: (0..<1_000).map { ("key \($0)", $0) })
        let bytes = try MessagePackEncoder().encode(dictionary)
        #expect(try MessagePackDecoder().decode([String: Int].self, from: bytes) == dictionary)
    }

    @Test("a subclass survives a MessagePack round trip, with its superclass under the key 'super'")
    func inheritance() throws {
        let dog = Dog()
        dog.name = "Rex"
        dog.age = 9
        let bytes = try MessagePackEncoder().encode(dog)
        let again = try MessagePackDecoder().decode(Dog.self, from: bytes)
        #expect(again.name == "Rex" && again.age == 9)
        let animal = MessagePackValue.map([.init(.string("name"), .string("Rex"))])
        #expect(
            try tree(bytes)
                == .map([.init(.string("super"), animal), .init(.string("age"), .integer(9))]))
    }

    @Test("interleaved writes to nested MessagePack encoding containers each reach the right one")
    func interleaved() throws {
        #expect(
            try tree(MessagePackEncoder().encode(Interleaved()))
                == .map([
                    .init(.string("first"), .array([.integer(1), .integer(2), .array([.nil]), .integer(3)])),
                    .init(
                        .string("second"),
                        .map([
                            .init(.string("first"), .string("a")), .init(.string("second"), .string("b")),
                        ])),
                    .init(.string("third"), .boolean(true)),
                ]))
    }

    @Test("an Encodable that writes nothing is a MessagePack error at the top level, and nil when nested")
    func nothing() throws {
        #expect(throws: EncodingError.self) { try MessagePackEncoder().encode(Empty()) }
        #expect(try MessagePackEncoder().encode([Empty()]) == [0x91, 0xc0])
    }

    @Test("the MessagePack decoder accepts integer keys and any key order, and skips unknown keys")
    func keys() throws {
        #expect(
            try MessagePackDecoder().decode(Numbered.self, from: [0x81, 0x01, 0xa1, 0x61])
                == Numbered(one: "a"))
        #expect(
            try MessagePackDecoder().decode(Choice.self, from: [0x81, 0x01, 0x81, 0xa2, 0x5f, 0x30, 0x05])
                == .first(5))
        #expect(try MessagePackDecoder().decode([Int: Bool].self, from: [0x81, 0x07, 0xc3]) == [7: true])
        #expect(
            try MessagePackDecoder().decode([String: Bool].self, from: [0x81, 0x07, 0xc3]) == ["7": true])
        let bytes = encoded {
            $0.writeMapHeader(count: 5)
            $0.write("tags")
            $0.writeArrayHeader(count: 0)
            $0.write("unknown")
            $0.write(MessagePackValue.array([.map([.init(.nil, .nil)])]))
            // No CodingKey can represent these keys.
            $0.writeNil()
            $0.write(1)
            $0.write(UInt64.max)
            $0.write(1)
            $0.write("street")
            $0.write("x")
        }
        #expect(
            try MessagePackDecoder().decode(Address.self, from: bytes)
                == Address(street: "x", number: nil, tags: []))
    }

    @Test("invalid MessagePack throws the matching DecodingError, with its cause and offset")
    func errors() throws {
        let address = try MessagePackEncoder().encode(Address(street: "a", number: 1, tags: ["x"]))
        for cut in 0..<address.count {
            let found = failure(Address.self, Array(address[..<cut]))
            #expect(found?.name == "data" && found?.cause?.kind == .truncated, "\(cut)")
        }
        #expect(
            failure(Address.self, address + [0])?.cause == MessagePackError(.trailingBytes, at: address.count)
        )
        #expect(failure(Address.self, [0x80])?.name == "key")
        #expect(failure(Address.self, [0x90])?.name == "type")
        #expect(failure(Int.self, [0xa1, 0x61])?.name == "type")
        #expect(failure(Int.self, [0xc0])?.name == "value")
        #expect(failure(Int8.self, [0xcc, 200])?.cause == MessagePackError(.outOfRange, at: 0))
        #expect(failure([String].self, [0x91, 0xa1, 0xff])?.cause == MessagePackError(.invalidUTF8, at: 1))
        let twice: [UInt8] = [0x82, 0xa1, 0x61, 1, 0xa1, 0x61, 2]
        #expect(failure([String: Int].self, twice)?.cause == MessagePackError(.duplicateKey, at: 4))
        // Keys are compared by their bytes, so canonically equivalent strings are not duplicates.
        let alike: [UInt8] = [0x83, 0xa2, 0xc3, 0xa9, 1, 0xa3, 0x65, 0xcc, 0x81, 2, 0x01, 3]
        #expect(failure(Numbered.self, alike)?.name == "type")
        #expect(failure(Float.self, try MessagePackEncoder().encode(1e300))?.cause?.kind == .outOfRange)
        #expect(failure(Float.self, try MessagePackEncoder().encode(Double.infinity)) == nil)
        struct Three: Decodable {
            init(from decoder: any Decoder) throws {
                var elements = try decoder.unkeyedContainer()
                for _ in 0..<3 { _ = try elements.decode(Int.self) }
            }
        }
        #expect(failure(Three.self, [0x93, 1, 2, 3]) == nil)
        #expect(failure(Three.self, [0x92, 1, 2])?.name == "value")
    }

    @Test("a MessagePack decoding error has the coding path of the invalid value")
    func codingPath() throws {
        let bytes = try MessagePackEncoder().encode(["a": [[1], [2, 300]]])
        let error = #expect(throws: DecodingError.self) {
            try MessagePackDecoder().decode([String: [[Int8]]].self, from: bytes)
        }
        var path: [String] = []
        if case .dataCorrupted(let context) = error { path = context.codingPath.map(\.stringValue) }
        #expect(path == ["a", "1", "1"])
    }

    @Test(
        "small and large MessagePack maps decode keys of any length, and refuse duplicate keys",
        arguments: [3, 64, 65])
    func keyLengths(count: Int) throws {
        var names = [0, 32, 256].map { String(repeating: "k", count: $0) }
        names += (3..<count).map { "\($0)k" }
        func map(_ names: [String]) -> [UInt8] {
            encoded { $0.write(MessagePackValue.map(names.map { .init(.string($0), .string($0)) })) }
        }
        let decoded = try MessagePackDecoder().decode([String: String].self, from: map(names))
        #expect(decoded.count == count && decoded.allSatisfy { $0.key == $0.value })
        names[count - 1] = names[1]
        #expect(failure([String: String].self, map(names))?.cause?.kind == .duplicateKey)
    }

    @Test(
        "a short key is the same key with a long header", arguments: [[0xd9, 1], [0xda, 0, 1]] as [[UInt8]])
    func longHeaders(header: [UInt8]) throws {
        struct Keys: Decodable, Equatable { var a, b: Int }
        let long = header + [0x61, 1]
        #expect(try MessagePackDecoder().decode(from: [0x82] + long + [0xa1, 0x62, 2]) == Keys(a: 1, b: 2))
        #expect(failure(Keys.self, [0x82] + long + [0xa1, 0x61, 2])?.cause?.kind == .duplicateKey)
        #expect(failure(Keys.self, [0x82, 0xa1, 0x61, 2] + long)?.cause?.kind == .duplicateKey)
    }

    @Test("decoding a recursive type from MessagePack fails at the depth limit")
    func depth() throws {
        struct Chain: Codable { var next: [Chain] }
        func chain(_ length: Int) -> [UInt8] {
            (0..<length).flatMap { _ in [0x81, 0xa4, 0x6e, 0x65, 0x78, 0x74, 0x91] as [UInt8] }
                + [0x81, 0xa4, 0x6e, 0x65, 0x78, 0x74, 0x90]
        }
        #expect(failure(Chain.self, chain(60)) == nil)
        #expect(failure(Chain.self, chain(64))?.cause?.kind == .tooDeep)
        #expect(failure(Chain.self, chain(10_000))?.cause?.kind == .tooDeep)
    }
}

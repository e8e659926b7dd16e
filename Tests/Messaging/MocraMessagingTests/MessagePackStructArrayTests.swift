import MocraMessagingFoundation
import Testing

private struct Point: Codable, Equatable {
    var x: Int
    var label: String?
    var y: Int
    var next: [Point]?
}

private enum Shape: Codable, Equatable {
    case point
    case circle(radius: Int)
}

/// Passes its encoder on, as a property wrapper does.
private struct Forwarding: Encodable {
    let body: (any Encoder) throws -> Void

    func encode(to encoder: any Encoder) throws { try body(encoder) }
}

private enum Key: CodingKey { case first, second, third, fourth }

private func written(_ value: some Encodable) throws -> [UInt8] {
    var encoder = MessagePackEncoder(.interoperable)
    encoder.writesStructsAsArrays = true
    return try encoder.encode(value)
}

@Suite("MessagePack: structs as arrays")
struct MessagePackStructArrayTests {
    private let decoder = MessagePackDecoder(.interoperable)

    @Test("in MessagePack's struct-as-array mode, fields are written in order, with nil for absent ones")
    func aStructEncodesAsAnArrayInFieldOrderWithNilForAbsentFields() throws {
        let point = Point(x: 1, y: 2, next: [Point(x: 3, label: "a", y: 4)])
        let bytes: [UInt8] = [0x94, 1, 0xc0, 2, 0x91, 0x94, 3, 0xa1, 0x61, 4, 0xc0]
        #expect(try written(point) == bytes)
        #expect(try decoder.decode(Point.self, from: bytes) == point)
        #expect(throws: DecodingError.self) { try MessagePackDecoder().decode(Point.self, from: bytes) }
    }

    @Test("a struct decodes from a MessagePack array that has extra fields or lacks optional last ones")
    func aStructDecodesFromAnArrayWithExtraOrMissingOptionalTrailingFields() throws {
        #expect(try decoder.decode(Point.self, from: [0x93, 1, 0xc0, 2]) == Point(x: 1, y: 2))
        #expect(try decoder.decode(Point.self, from: [0x95, 1, 0xc0, 2, 0xc0, 9]) == Point(x: 1, y: 2))
        let error = #expect(throws: DecodingError.self) { try decoder.decode(Point.self, from: [0x91, 1]) }
        #expect("\(try #require(error))".contains("has no key y"))
    }

    @Test("a struct's field positions in a MessagePack array do not depend on the order of encode calls")
    func aStructsArrayPositionsDoNotDependOnTheOrderOfCodingCalls() throws {
        let value = Forwarding {
            var fields = $0.container(keyedBy: Key.self)
            try fields.encode(4, forKey: .fourth)
            try fields.encode([3], forKey: .third)
            try fields.encode(1, forKey: .first)
        }
        #expect(try written(value) == [0x94, 1, 0xc0, 0x91, 3, 4])
        struct Backwards: Decodable {
            let numbers: [Int?]

            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: Key.self)
                numbers = try [.fourth, .second, .first].map {
                    fields.contains($0) ? try fields.decode(Int.self, forKey: $0) : nil
                }
            }
        }
        #expect(try decoder.decode(Backwards.self, from: written(value)).numbers == [4, nil, 1])
    }

    @Test("dictionaries, enums and classes remain MessagePack maps when structs encode as arrays")
    func dictionariesEnumsAndClassesRemainMapsWhenStructsEncodeAsArrays() throws {
        final class Box: Encodable { let size = 1 }
        let shape = Shape.circle(radius: 2)
        let values: [any Encodable] = [["a": 1], shape, Shape.point, Forwarding(body: shape.encode), Box()]
        for value in values { #expect(try written(value) == MessagePackEncoder().encode(value)) }
        #expect(throws: DecodingError.self) { try decoder.decode([String: Int].self, from: [0x91, 1]) }
        #expect(throws: DecodingError.self) { try decoder.decode(Shape.self, from: [0x91, 0x80]) }
    }

    @Test("an enum's associated values decode from a MessagePack array")
    func anEnumsAssociatedValuesDecodeFromAnArray() throws {
        let bytes = encoded {
            $0.write(MessagePackValue.map([.init(.string("circle"), .array([.integer(2)]))]))
        }
        #expect(try decoder.decode(Shape.self, from: bytes) == .circle(radius: 2))
    }

    @Test("decoding one MessagePack array as a struct with two different CodingKey types fails")
    func decodingOneArrayWithTwoCodingKeyTypesFails() {
        struct Flattened: Decodable {
            init(from decoder: any Decoder) throws {
                _ = try decoder.container(keyedBy: Key.self).decode(Int.self, forKey: .first)
                _ = try Point(from: decoder)
            }
        }
        #expect(throws: DecodingError.self) { try decoder.decode(Flattened.self, from: [0x93, 1, 0xc0, 2]) }
    }

    @Test("a MessagePack array that fails to decode as one type still decodes as another")
    func anArrayThatFailsToDecodeAsOneTypeStillDecodesAsAnother() throws {
        struct Wrapper: Decodable {
            init(from decoder: any Decoder) throws { _ = try Shape(from: decoder) }
        }
        struct Either: Decodable {
            let point: Point?

            init(from decoder: any Decoder) throws {
                let value = try decoder.singleValueContainer()
                point = (try? value.decode(Wrapper.self)) == nil ? try value.decode(Point.self) : nil
            }
        }
        #expect(try decoder.decode(Either.self, from: [0x93, 1, 0xc0, 2]).point == Point(x: 1, y: 2))
    }

    @Test("MessagePack's struct-as-array mode refuses Codable code that needs key names or repeats a field")
    func whatHasNoPositionIsAnError() {
        let twice = Forwarding {
            var fields = $0.container(keyedBy: Key.self)
            for _ in 0..<2 { try fields.encode(1, forKey: .first) }
        }
        let flattened = Forwarding {
            _ = $0.container(keyedBy: Key.self)
            try Point(x: 1, y: 2).encode(to: $0)
        }
        let inherited = Forwarding {
            var fields = $0.container(keyedBy: Key.self)
            _ = fields.superEncoder()
        }
        for value in [twice, flattened, inherited] {
            #expect(throws: EncodingError.self) { try written(value) }
        }
        struct Listing: Decodable {
            init(from decoder: any Decoder) throws { _ = try decoder.container(keyedBy: Key.self).allKeys }
        }
        #expect(throws: DecodingError.self) { try decoder.decode(Listing.self, from: [0x91, 1]) }
    }
}

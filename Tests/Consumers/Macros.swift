// Built by scripts/check-traits: tests the code that @MessagePack generates.
import Foundation
import MocraMessagingFoundation

/// Calls a type's Codable conformance, as wrappers do, even if it has the direct one.
struct ThroughCodable<Value: Codable>: Codable {
    let value: Value

    init(_ value: Value) { self.value = value }
    init(from decoder: any Decoder) throws { value = try Value(from: decoder) }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

func expect(_ condition: Bool, line: UInt = #line) { precondition(condition, line: line) }

func bothRoutesAgree<Value: MessagePackCodable & Equatable>(on value: Value, line: UInt = #line) throws {
    for mode in [MessagePackMode.standard, .interoperable, .serde] {
        for flags in 0..<4 {
            var encoder = MessagePackEncoder(mode)
            var decoder = MessagePackDecoder(mode)
            encoder.writesStructsAsArrays = flags & 1 != 0
            encoder.usesFieldNumbers = flags & 2 != 0
            decoder.readsStructsFromArrays = true
            decoder.usesFieldNumbers = encoder.usesFieldNumbers
            let bytes = try encoder.encode(value)
            try expect(bytes == encoder.encode(ThroughCodable(value)), line: line)
            try expect(decoder.decode(Value.self, from: bytes) == value, line: line)
            try expect(decoder.decode(ThroughCodable<Value>.self, from: bytes).value == value, line: line)
        }
    }
}

func has<Value: Codable & Equatable>(_ value: Value, form: some Encodable, line: UInt = #line) throws {
    let bytes = try MessagePackEncoder(.interoperable).encode(form)
    try expect(MessagePackEncoder().encode(value) == bytes, line: line)
    try expect(MessagePackDecoder().decode(Value.self, from: bytes) == value, line: line)
    try expect(MessagePackEncoder().encode(ThroughCodable(value)) == bytes, line: line)
    try expect(
        MessagePackDecoder().decode(ThroughCodable<Value>.self, from: bytes).value == value, line: line)
    try expect(JSONDecoder().decode(Value.self, from: JSONEncoder().encode(value)) == value, line: line)
}

/// `twin` is the same value in a type whose conformance the compiler has synthesized.
func matches<Value: Codable & Equatable>(_ value: Value, twin: some Encodable, line: UInt = #line) throws {
    let json = JSONEncoder()
    json.outputFormatting = .sortedKeys
    try expect(json.encode(value) == json.encode(twin), line: line)
    try expect(JSONDecoder().decode(Value.self, from: json.encode(twin)) == value, line: line)
    var encoder = MessagePackEncoder(.interoperable)
    for isArray in [false, true] {
        encoder.writesStructsAsArrays = isArray
        try expect(encoder.encode(value) == encoder.encode(twin), line: line)
    }
}

func read<Value: Decodable>(_ type: Value.Type, _ form: some Encodable) throws -> Value {
    try MessagePackDecoder(.interoperable).decode(type, from: MessagePackEncoder().encode(form))
}

@MessagePack enum Level: String { case low, high }
@MessagePack enum Bare { case one, `default` }
@MessagePack private struct Empty: Equatable {}
@MessagePack public struct Page<Item: Codable & Equatable>: Equatable { let items: [Item] }

@MessagePack indirect enum Shape: Equatable {
    case point
    case circle(radius: Double, name: String? = nil)
    case pair(Shape, _ count: Int)
}

struct Flags: OptionSet, MessagePackCodable { let rawValue: UInt8 }
struct Plain: Codable, Equatable { var shapes: [Shape] }

@MessagePack struct Order: Codable, Equatable {
    typealias Note = String?
    static let shared = 1

    let id: Int
    var reader, fields: UInt8
    var `class` = Level.high
    var note: Note
    var limit: Int? = 5
    var placed = Date(timeIntervalSince1970: 1_700_000_000.5)
    var due: Date?
    var bytes: [UInt8] = [1, 200]
    var data = Data(repeating: 7, count: 3_000)
    var wide = Int128.min
    var counts = [7: ["a": [Float(0.5), nil]]]
    var plain = Plain(shapes: [.point])
    var aNameThatIsLongerThanThirtyTwoBytes = Duration.seconds(90) { didSet {} }
    var doubled: Int { 2 * id }
}

@MessagePack struct Numbered: Equatable {
    var id: Int
    var cents: Int?
    var cache = 0
    enum CodingKeys: Int, CodingKey { case cents = 3, id = 1 }
}

enum Namespace {
    @MessagePack struct Leaf: Equatable { private var size = 1 }
    @MessagePack enum Branch: Equatable { case leaf(Leaf = Leaf()) }
    @MessagePack struct Tree: Equatable { let branches: [Branch] }
}

try bothRoutesAgree(on: Namespace.Tree(branches: [.leaf()]))
try bothRoutesAgree(on: Order(id: 1, reader: 2, fields: 3, note: "grüße", due: .now))
try bothRoutesAgree(on: Order(id: -1, reader: 0, fields: 255, note: nil, limit: nil))
try bothRoutesAgree(on: Shape.pair(.circle(radius: 2), 3))
try bothRoutesAgree(on: Shape.circle(radius: 2, name: "a"))
try bothRoutesAgree(on: Page(items: [Level.low]))
try bothRoutesAgree(on: Bare.default)
try bothRoutesAgree(on: Empty())
try bothRoutesAgree(on: [Flags(rawValue: 3)])
try bothRoutesAgree(on: Numbered(id: 7, cents: 250))
try bothRoutesAgree(on: Numbered(id: 7))

enum Synthesized {
    enum Level: String, Codable { case low, high }
    struct Empty: Codable {}

    indirect enum Shape: Codable {
        case point
        case circle(radius: Double, name: String? = nil)
        case pair(Shape, _ count: Int)
    }

    struct Mixed: Codable {
        var description: String
        var level: Level?
        var size: Int?
        let version = 2
        var bytes: [UInt8] = [1]
        enum CodingKeys: String, CodingKey { case level = "l", description, size, version, bytes }
    }
}

@MessagePack struct Mixed: Equatable {
    var description: String
    var level: Level?
    var size: Int?
    let version = 2
    var bytes: [UInt8] = [1]
    enum CodingKeys: String, CodingKey { case level = "l", description, size, version, bytes }
}

@MessagePack enum Outcome<Value: Codable & Equatable>: Equatable {
    case done(value: Value)
    case other(id: Int)
    enum OtherCodingKeys: String, CodingKey { case id = "ID" }
}

try matches(Empty(), twin: Synthesized.Empty())
try matches(Shape.pair(.circle(radius: 2), 3), twin: Synthesized.Shape.pair(.circle(radius: 2), 3))
try matches(
    [Shape.point, .circle(radius: 1, name: "a")],
    twin: [Synthesized.Shape.point, .circle(radius: 1, name: "a")])
try matches(Mixed(description: "a"), twin: Synthesized.Mixed(description: "a"))
try matches(
    Mixed(description: "", level: .low, size: 1),
    twin: Synthesized.Mixed(description: "", level: .low, size: 1))
try has(Outcome<Int>.other(id: 1), form: ["other": ["ID": 1]])
try has(Outcome.done(value: "a"), form: ["done": ["value": "a"]])
try expect(
    JSONDecoder().decode(Mixed.self, from: Data(#"{"description":"a"}"#.utf8)) == Mixed(description: "a"))
expect((try? JSONDecoder().decode(Mixed.self, from: Data("{}".utf8))) == nil)
expect((try? JSONDecoder().decode(Bare.self, from: Data(#"{"one":{},"default":{}}"#.utf8))) == nil)
expect((try? JSONDecoder().decode(Level.self, from: Data(#""middle""#.utf8))) == nil)

@MessagePack(.snakeCase) struct Job: Equatable { var baseURLPath = "/" }

@MessagePack(.array, .fieldNumbers) struct Compact: Equatable {
    var id: Int
    var cents = 9
    enum CodingKeys: Int, CodingKey { case id = 0, cents = 2 }
}

@MessagePack(.fieldNumbers) struct Tagged: Equatable {
    var id: Int
    enum CodingKeys: Int, CodingKey { case id = 4 }
}

@MessagePack(.rustEnum) enum Command: Equatable {
    case stop
    case get(String)
    case move(Int, Int)
    case ban(userID: Int)
}

try has(Job(), form: ["base_url_path": "/"])
try has(Compact(id: 7, cents: 250), form: [7, nil, 250])
try has(Tagged(id: 7), form: [4: 7])
try has(Command.stop, form: "Stop")
try has(Command.get("k"), form: ["Get": "k"])
try has(Command.move(1, 2), form: ["Move": [1, 2]])
try has(Command.ban(userID: 1), form: ["Ban": ["user_id": 1]])
try expect(read(Command.self, ["Ban": [1]]) == .ban(userID: 1))
try expect(read(Job.self, ["unknown": [1]]) == Job())
try expect(read(Compact.self, [7, 99, nil, 1]) == Compact(id: 7))
expect((try? read(Numbered.self, [7, 99, 250])) == nil)
expect((try? read([Command].self, ["Get", "k"])) == nil)
expect((try? read(Level.self, "middle")) == nil)
expect((try? read(Tagged.self, ["other": 1])) == nil)
expect((try? MessagePackDecoder().decode(Tagged.self, from: [0x82, 4, 1, 4, 2])) == nil)

do {
    _ = try read(Page<Plain>.self, ["items": [["shapes": [["circle": ["radius": "wide"]]]]]])
    expect(false)
} catch DecodingError.typeMismatch(_, let context) {
    expect(context.codingPath.map(\.stringValue) == ["items", "0", "shapes", "0", "circle", "radius"])
    expect((context.underlyingError as? MessagePackError)?.offset == 33)
}
let deep = (0..<70).reduce(Shape.point) { .pair($0, $1) }
expect((try? read(Shape.self, deep)) == nil)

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

func form(_ pairs: KeyValuePairs<String, MessagePackValue>) -> MessagePackValue {
    .map(pairs.map { .init(.string($0), $1) })
}

func fromJSON<Value: Decodable>(_ type: Value.Type, _ text: String) throws -> Value {
    try JSONDecoder().decode(type, from: Data(text.utf8))
}

// MARK: Keys

@MessagePack(.snakeCase) enum Event: Equatable {
    case userCreated(userID: Int?, retryCount: Int = 3)
    case clash(userID: Int, userId: Int)
}

let created = Event.userCreated(userID: 7, retryCount: 1)
try has(created, form: ["user_created": form(["user_id": .integer(7), "retry_count": .integer(1)])])
try has(
    Event.clash(userID: 1, userId: 2), form: ["clash": form(["userID": .integer(1), "userId": .integer(2)])])
try bothRoutesAgree(on: created)
let asReleased = ["user_created": ["userID": 7, "retryCount": 1]]
try expect(read(Event.self, asReleased) == created)
try expect(read(ThroughCodable<Event>.self, asReleased).value == created)
try expect(fromJSON(Event.self, #"{"user_created":{"userID":7,"retryCount":1}}"#) == created)
try expect(fromJSON(Event.self, #"{"user_created":{"userID":null}}"#) == .userCreated(userID: nil))
expect((try? read(Event.self, ["user_created": ["userID": 7, "user_id": 8]])) == nil)
expect((try? fromJSON(Event.self, #"{"user_created":{"userID":7,"user_id":8}}"#)) == nil)

let bytesKey = MessagePackValue.map([.init(.binary(Array("base_url_path".utf8)), .string("/a"))])
try expect(read(Job.self, bytesKey) == Job(baseURLPath: "/a"))
try expect(read(ThroughCodable<Job>.self, bytesKey).value == Job(baseURLPath: "/a"))

// MARK: Nil and absent

@MessagePack(.explicitNil) struct Call: Equatable {
    var timeout: Int? = 30
    var author: String?
    var retries = 3
}

@MessagePack(.explicitNil) enum Wait: Equatable { case until(timeout: Int? = 30) }

try has(Call(timeout: nil), form: form(["timeout": .nil, "author": .nil, "retries": .integer(3)]))
try has(Wait.until(timeout: nil), form: ["until": form(["timeout": .nil])])
try bothRoutesAgree(on: Call(timeout: nil))
try bothRoutesAgree(on: Wait.until(timeout: nil))
try expect(read(Call.self, form([:])) == Call())
try expect(read(Wait.self, ["until": form([:])]) == .until())
try expect(read(Call.self, [Int?](repeating: nil, count: 3)) == Call(timeout: nil))
try expect(fromJSON(Call.self, "{}") == Call())
try expect(fromJSON(Call.self, #"{"timeout":null}"#) == Call(timeout: nil))

var nilEncoder = MessagePackEncoder()
nilEncoder.writesExplicitNil = true
try expect(
    nilEncoder.encode(Mixed(description: "a")) == nilEncoder.encode(Synthesized.Mixed(description: "a")))

// MARK: Tagged unions

@MessagePack struct Put: Equatable { var key: String }
@MessagePack(.array) struct Point: Equatable { var x, y: Int }

@MessagePack(tag: "type") indirect enum Operation: Equatable {
    case stop
    case ban(userID: Int, note: String? = nil)
    case put(Put)
    case plain(Plain)
    case counts([String: Int])
    case move(Point)
    case number(Int)
    case again(Operation)
}

@MessagePack(tag: "kind", .array, .snakeCase) enum Step: Equatable { case moveTo(Int, Int), stop }

@MessagePack(tag: "op", .fieldNumbers) enum Opcode: Equatable {
    case get(key: String)
    enum CodingKeys: Int, CodingKey { case get = 4 }
}

try has(Operation.stop, form: ["type": "Stop"])
try has(Operation.ban(userID: 1), form: form(["type": .string("Ban"), "user_id": .integer(1)]))
try has(Operation.put(Put(key: "k")), form: form(["type": .string("Put"), "key": .string("k")]))
try has(Operation.plain(Plain(shapes: [])), form: form(["type": .string("Plain"), "shapes": .array([])]))
try has(Operation.counts(["a": 1]), form: form(["type": .string("Counts"), "a": .integer(1)]))
try has(Operation.move(Point(x: 1, y: 2)), form: [MessagePackValue.string("Move"), .integer(1), .integer(2)])
try has(Step.moveTo(1, 2), form: [MessagePackValue.string("move_to"), .integer(1), .integer(2)])
try has(Step.stop, form: ["stop"])
try has(Opcode.get(key: "k"), form: form(["op": .integer(4), "key": .string("k")]))
try bothRoutesAgree(on: [Operation.stop, .ban(userID: 1, note: "a"), .put(Put(key: "k")), .counts(["a": 1])])
try expect(read(Operation.self, form(["user_id": .integer(1), "type": .string("Ban")])) == .ban(userID: 1))
try expect(read(Operation.self, form(["a": .integer(1), "type": .string("Counts")])) == .counts(["a": 1]))
try expect(read(Operation.self, ["Put", "k"]) == .put(Put(key: "k")))
expect((try? read(Operation.self, ["type": "Other"])) == nil)
expect((try? read(Operation.self, ["key": "k"])) == nil)
expect((try? read(Operation.self, [String]())) == nil)
expect((try? read(Operation.self, form(["type": .string("Stop"), "type": .string("Ban")]))) == nil)
expect((try? read(Operation.self, [String](repeating: "Again", count: 200) + ["Stop"])) == nil)
expect((try? MessagePackEncoder().encode(Operation.number(1))) == nil)
expect((try? MessagePackEncoder().encode(Operation.counts(["type": 1]))) == nil)

// MARK: Shapes that Codable accepts

@MessagePack(.array) struct Notification: Equatable {
    let type = 2
    let method: String
    enum CodingKeys: CodingKey { case type, method }
}

@MessagePack(.fieldNumbers) struct Version: Equatable {
    let major = 1
    enum CodingKeys: Int, CodingKey { case major = 5 }
}

@MessagePack struct Listing<Item> { var items: [Item] }
@MessagePack struct Keyed<Item> { var items: [String: Item?] }
@MessagePack enum Either<Left, Right> { case left(Left), right(value: Right) }
@MessagePack struct Identifier<Owner>: Equatable { var number: Int }
@MessagePack struct Reference<Owner>: Equatable { var id: Identifier<Owner> }
@MessagePack struct Bounded<Item>: Equatable where Item: Codable & Equatable { var item: Item }

extension Listing: Codable where Item: Codable {}
extension Listing: Equatable where Item: Equatable {}
extension Keyed: Equatable where Item: Equatable {}
extension Either: Equatable where Left: Equatable, Right: Equatable {}

public enum Holder {
    @MessagePack fileprivate struct Inner: Equatable { var size = 1 }
    @MessagePack public struct Open<Item> { var item: Item }
}

public extension Holder {
    @MessagePack struct Inherited<Item> { var item: Item }
}

@MessagePack private struct Secret<Item> { var item: Item }

extension Synthesized {
    struct Listing<Item> { var items: [Item] }
    enum Either<Left: Codable, Right: Codable>: Codable { case left(Left), right(value: Right) }

    struct Notification: Codable {
        let type = 2
        let method: String
        enum CodingKeys: CodingKey { case type, method }
    }
}

extension Synthesized.Listing: Codable where Item: Codable {}

var arrayEncoder = MessagePackEncoder()
arrayEncoder.writesStructsAsArrays = true
try expect(
    MessagePackEncoder().encode(Notification(method: "a"))
        == arrayEncoder.encode(Synthesized.Notification(method: "a")))
try has(Notification(method: "a"), form: [MessagePackValue.integer(2), .string("a")])
try has(Version(), form: [5: 1])
try matches(Listing(items: [1]), twin: Synthesized.Listing(items: [1]))
try matches(Either<Int, String>.right(value: "a"), twin: Synthesized.Either<Int, String>.right(value: "a"))
try has(Holder.Inner(), form: ["size": 1])
try bothRoutesAgree(on: Listing(items: [Plain(shapes: [.point])]))
try bothRoutesAgree(on: Keyed(items: ["a": 1]))
try bothRoutesAgree(on: Either<Int, String>.left(1))
try bothRoutesAgree(on: Reference<() -> Void>(id: Identifier(number: 1)))
try bothRoutesAgree(on: Bounded(item: 1))

import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraBrokers
@testable import MocraNode

@Suite("Task wire format")
struct TaskDecoderTests {
    private static let storedMs: Int64 = 1_766_000_000_000
    private static let id = UUIDv7(hashing: "task", milliseconds: 1_765_000_000_000)
    private let decoder = TaskDecoder(namespace: "shop")

    private func message(_ bytes: [UInt8], offset: Int64 = 5, ms: Int64 = storedMs) -> BrokerMessage {
        BrokerMessage(
            BrokerRecord(value: bytes), position: .init(partition: 1, offset: offset), timestampMs: ms)
    }

    private func envelope(
        _ codec: EnvelopeCodec, input: String = "{\"id\":7}", change: (inout Envelope) -> Void = { _ in }
    ) throws -> [UInt8] {
        var envelope = Envelope(
            .task, namespace: "shop", module: "books", node: "book", id: Self.id, created: 1)
        var task = TaskMessage()
        task.input = Array(input.utf8)
        task.idempotencyKey = "key"
        envelope.account = "acme"
        try envelope.setMessage(task, codec, limits: EnvelopeLimits(compressionThresholdBytes: 1_000))
        change(&envelope)
        return envelope.encoded(codec)
    }

    private struct Plain: Encodable {
        var module = "books"
        var step = "book"
        var account = "acme"
        var input = ["id": 7]
    }

    private func forms() throws -> [[UInt8]] {
        let padded = "{\"id\":7}" + String(repeating: " ", count: 2_000)
        return [
            Array(#" {"module": "books", "step": "book", "account": "acme", "input": {"id":7}}"#.utf8),
            try MessagePackEncoder().encode(Plain()), try envelope(.json), try envelope(.messagePack),
            try envelope(.json, input: padded), try envelope(.messagePack, input: padded),
        ]
    }

    @Test("a task decodes the same from JSON and MessagePack, with or without an envelope")
    func allFormsMeanTheSame() throws {
        for bytes in try forms() {
            let task = decoder.decode(message(bytes))
            let order = try #require(task.order, "\(task.error)")
            #expect(order.modules == ["books"] && order.account == "acme")
            #expect(order.task == TaskInput(step: "book", input: "{\"id\":7}"))
        }
    }

    @Test("a task message with misplaced or empty seeds is refused instead of running the whole module")
    func misplacedSeedsDoNotStartTheWholeModule() throws {
        let head = #""version": 1, "kind": "task", "module": "books", "id": "\#(Self.id)", "created": 1"#
        for fields in [#""seeds": ["u"]"#, #""message": {"seeds": []}"#, #""message": {"seed": ["u"]}"#] {
            let task = decoder.decode(message(Array("{\(head), \(fields)}".utf8)))
            #expect(task.order == nil && task.error.contains("seeds"), "\(fields): \(task.error)")
        }
        for codec in [EnvelopeCodec.json, .messagePack] {
            var empty = Envelope(.task, namespace: "shop", module: "books", node: "", id: Self.id, created: 1)
            try empty.setMessage(TaskMessage(), codec)
            #expect(decoder.decode(message(empty.encoded(codec))).order?.modules == ["books"])
        }
    }

    @Test func aRedeliveredTaskMessageGetsTheSameRunID() throws {
        let body = Array(#"{"module": "books"}"#.utf8)
        func id(_ message: BrokerMessage) throws -> UUIDv7 { try #require(decoder.decode(message).order?.id) }
        var again = message(body)
        again.isRedelivered = true
        let first = try id(message(body))
        #expect(try id(again) == first)
        #expect(first.version == 7 && first.low >> 62 == 2 && first.milliseconds == Self.storedMs)
        #expect(try id(message(body, offset: 6)) != first)
        #expect(try id(message(body, ms: Self.storedMs + 1)).low != first.low)

        var requeued = message(body, offset: 9)
        requeued.record.headers[TaskDecoder.runHeader] = "\(first)"
        #expect(try id(requeued) == first)

        #expect(try id(message(envelope(.json))) == Self.id)
        let version4 = try envelope(.json) { ($0.id, $0.created) = (UUIDv7(high: 0x4000, low: 1), 1 << 40) }
        let derived = try id(message(version4))
        #expect(try id(message(version4, offset: 6, ms: 0)) == derived)
        #expect(derived.version == 7 && derived.milliseconds == 1 << 40)
    }

    @Test("an invalid task message from the broker is refused with a reason")
    func invalidTasksSayWhy() throws {
        let bomb = "[" + String(repeating: " ", count: TaskDecoder.bytesMax) + "]"
        let hash = try #require(ContentHash(stored: Array(repeating: 0, count: 32)))
        let nested: [UInt8] = [0x81, 0xa1, 0x61] + Array(repeating: 0x91, count: 10_000)
        let cases: [([UInt8], String)] = [
            ([], "not a task"), (Array("{\"module\": ".utf8), "invalid JSON at byte"),
            (Array("{}".utf8), "module is required"), (Array("{\"version\": 2}".utf8), "upgrade mocra"),
            ([0x81, 0xa1, 0x61, 0xc4, 0], "no JSON equivalent"), ([0x81, 0xa1, 0x61], "invalid MessagePack"),
            (nested, "nested more than"), (Array(bomb.utf8), "over the limit"),
            (try envelope(.messagePack, input: bomb), "over the limit"),
            (try envelope(.json, input: "1, \"module\": \"other\""), "not one JSON value"),
            (try envelope(.json) { $0.namespace = "other" }, "namespace is \"other\""),
            (try envelope(.json) { $0.kind = .request }, "found request"),
            (try envelope(.json) { $0.priority = 1_001 }, "priority"),
            (try envelope(.json) { $0.payload = .blob(hash, byteCount: 1) }, "cannot refer to a blob"),
        ]
        for (bytes, reason) in cases {
            let task = decoder.decode(message(bytes))
            #expect(task.order == nil && task.error.contains(reason), "\(reason): \(task.error)")
        }
    }

    @Test("the dead letter of a huge task with many failures still fits the broker's record size limit")
    func theLargestDeadLetterFitsTheBroker() {
        var delivery = TaskDelivery(message(Array(repeating: 0xff, count: 2 << 20)), decoder)
        for _ in 0..<100 { delivery.fail(.decode, String(repeating: "😀", count: 5_000), atMs: 1) }
        let letter = delivery.deadLetter(id: Self.id, namespace: "shop", topic: "shop.task", nodeID: "n1")
        #expect(letter.message.attempts == 100)
        #expect(letter.record(.messagePack).count < BrokerLimits.recordBytes - 1_024)
        #expect(decoder.decode(message(letter.message.envelope)).error.contains("over the limit"))
    }

    @Test(
        "a corrupted task message gives a valid task or a readable dead letter",
        arguments: TestSize.first(1, of: 1...4 as ClosedRange<UInt64>))
    func mutationsYieldATaskOrAReadableDeadLetter(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var (valid, invalid) = (0, 0)
        for form in try forms() {
            for _ in 0..<150 {
                var bytes = form
                let index = Int.random(in: bytes.indices, using: &random)
                switch Int.random(in: 0..<4, using: &random) {
                case 0: bytes.removeLast(bytes.count - index)
                case 1: bytes.insert(.random(in: 0...255, using: &random), at: index)
                default: bytes[index] ^= 1 << UInt8.random(in: 0..<8, using: &random)
                }
                var delivery = TaskDelivery(message(bytes), decoder)
                if let order = delivery.task.order {
                    valid += 1
                    #expect(order.id?.version == 7 && !order.modules.isEmpty)
                    continue
                }
                invalid += 1
                delivery.fail(.decode, delivery.task.error, atMs: 1)
                let letter = delivery.deadLetter(id: Self.id, namespace: "shop", topic: "t", nodeID: "n1")
                let read = try DeadLetter(record: letter.record(.messagePack))
                #expect(!read.message.text.isEmpty && (bytes.isEmpty || read.message.envelope == bytes))
            }
        }
        #expect(valid > 20 && invalid > 200)
    }
}

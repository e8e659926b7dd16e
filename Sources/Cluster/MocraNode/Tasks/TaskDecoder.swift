import MocraBrokers
import MocraEngine
import MocraFastPath

/// A message of the task topic, decoded as far as possible.
struct DecodedTask: Sendable {
    /// Nil if the message is invalid.
    var order: RunOrder?
    /// Why the message is invalid.
    var error = ""
    /// The account that an invalid message names, so that erasing the account finds its dead letter.
    var claimedAccount: String = ""
    /// Without its payload. Nil for a plain task, and for an envelope that cannot be read.
    var envelope: Envelope?
}

/// Reads the wire format of docs/guides/queues.md.
///
/// Every form becomes the JSON body of `POST /tasks/dispatch` first, so that the API's validation applies.
struct TaskDecoder: Sendable {
    /// The limit for a message, and for its decompressed payload. It leaves space for a dead letter's fields.
    static let bytesMax = 900_000
    /// A requeued task carries the id of its first run in this header.
    static let runHeader = "Mocra-Run-Id"

    private static let depthMax = 32

    struct Invalid: Error {
        let reason: String
    }

    /// The node's `name`.
    let namespace: String

    func decode(_ message: BrokerMessage) -> DecodedTask {
        var task = DecodedTask()
        do {
            var order = try order(in: message.record.value, &task.envelope)
            order.id = runID(of: message, task.envelope)
            order.traceparent =
                (task.envelope?.trace
                ?? message.record.headers["traceparent"].flatMap { TraceContext(parent: $0) })?.parent
            task.order = order
        } catch let fault as APIError {
            task.error = fault.hint.isEmpty ? fault.message : "\(fault.message): \(fault.hint)"
        } catch {
            task.error = (error as? Invalid)?.reason ?? "\(error)"
        }
        if task.order == nil {
            task.claimedAccount = task.envelope?.account ?? Self.account(in: message.record.value)
        }
        task.envelope?.payload = .inline([])
        return task
    }

    /// The account that a message names. Empty if it has none or cannot be parsed.
    static func account(in bytes: [UInt8]) -> String {
        guard bytes.count <= bytesMax,
            let json = EnvelopeCodec(of: bytes.span) == .messagePack ? try? json(from: bytes) : bytes,
            let root = (try? JSONDocument(String(decoding: json, as: UTF8.self)))?.root
        else { return "" }
        return root["account"]?.text ?? ""
    }

    private func order(in bytes: [UInt8], _ envelope: inout Envelope?) throws -> RunOrder {
        guard bytes.count <= Self.bytesMax else {
            throw Invalid(reason: "the task is over the limit of \(Self.bytesMax) bytes: split its seeds")
        }
        switch EnvelopeCodec(of: bytes.span) {
        case nil: throw Invalid(reason: "not a task: expected a JSON object or a MessagePack map")
        case .messagePack? where Self.hasTextKeys(bytes): return try Self.order(json: Self.json(from: bytes))
        case .json?, .messagePack?: break
        }
        let read: Envelope
        do throws(EnvelopeError) {
            read = try Envelope(bytes.span)
        } catch {
            switch error {
            case .missing("version") where EnvelopeCodec(of: bytes.span) == .json:
                return try Self.order(json: bytes)
            case .missing(let field) where EnvelopeCodec(of: bytes.span) == .json:
                throw Invalid(reason: "the task has a version, so it is an envelope, but it lacks \(field)")
            case .json(let fault, let offset):
                throw Invalid(
                    reason: "the task has invalid JSON at byte \(offset), or a wrong type: \(fault)")
            default: throw error
            }
        }
        envelope = read
        if EnvelopeCodec(of: bytes.span) == .json { try Self.refuseMisplacedFields(in: bytes) }
        return try order(in: read)
    }

    /// Envelopes skip unknown fields, and a task without its seeds would crawl the module's whole site.
    private static func refuseMisplacedFields(in json: [UInt8]) throws {
        guard let root = (try? JSONDocument(String(decoding: json, as: UTF8.self)))?.root else { return }
        if let name = ["seeds", "input"].first(where: { root[$0] != nil }) {
            throw Invalid(reason: "in an envelope, \(name) belongs inside message")
        }
        if root["step"] != nil { throw Invalid(reason: "in an envelope, the field for the step is node") }
    }

    private func order(in envelope: Envelope) throws -> RunOrder {
        guard envelope.namespace.isEmpty || envelope.namespace == namespace else {
            let found = String(envelope.namespace.prefix(63)).debugDescription
            throw Invalid(reason: "the envelope's namespace is \(found), but this node's is \"\(namespace)\"")
        }
        if case .blob = envelope.payload {
            throw Invalid(reason: "a task cannot refer to a blob: put its payload into the envelope")
        }
        let hasMessage = envelope.kind != .task || envelope.payloadByteCount > 0
        let limits = EnvelopeLimits(payloadBytesMax: Self.bytesMax)
        let message = hasMessage ? try envelope.message(as: TaskMessage.self, limits: limits) : TaskMessage()
        // An empty map has at most two bytes in either codec.
        guard message != TaskMessage() || envelope.payloadByteCount <= 2 else {
            throw Invalid(
                reason: "the envelope's message has no seeds or input: check its fields, or omit it")
        }
        var writer = JSONWriter()
        writer.beginObject()
        let texts = [
            ("module", envelope.module), ("step", envelope.node), ("account", envelope.account),
            ("platform", envelope.platform), ("idempotency_key", message.idempotencyKey),
        ]
        for (name, text) in texts where !text.isEmpty { writer.field(name, text) }
        writer.field("priority", Int(envelope.priority))
        if !message.seeds.isEmpty { writer.field("seeds", message.seeds) }
        if !message.input.isEmpty {
            // Parsed by itself first, since it could otherwise add fields to the body.
            let wrapped = Array("{\"input\":".utf8) + message.input + Array("}".utf8)
            guard (try? APIBody(wrapped, known: ["input"])) != nil else {
                throw Invalid(reason: "the task's input is not one JSON value")
            }
            writer.key("input")
            writer.raw(message.input.span)
        }
        writer.endObject()
        return try Self.order(json: writer.bytes)
    }

    private static func order(json: [UInt8]) throws(APIError) -> RunOrder {
        try RunOrder(APIBody(json, known: RunOrder.fields))
    }

    /// The id of the task's run, which is the same on every node and in every delivery.
    private func runID(of message: BrokerMessage, _ envelope: Envelope?) -> UUIDv7 {
        if let id = message.record.headers[Self.runHeader].flatMap({ UUIDv7($0) }), id.isVersion7 {
            return id
        }
        let stored = UInt64(clamping: message.timestampMs)
        guard let envelope else {
            let (position, body) = (message.position, ContentHash(of: message.record.value.span))
            return UUIDv7(
                hashing: "\(namespace) \(position.partition) \(position.offset) \(stored) \(body)",
                milliseconds: stored)
        }
        if envelope.id.isVersion7 { return envelope.id }
        // A `created` before 2001 is probably in seconds.
        let isPlausible = 1_000_000_000_000..<(1 << 48) ~= envelope.created
        return UUIDv7(
            hashing: "\(namespace) \(envelope.id)", milliseconds: isPlausible ? envelope.created : stored)
    }

    // MARK: Plain tasks in MessagePack

    /// An envelope's keys are integers.
    private static func hasTextKeys(_ bytes: [UInt8]) -> Bool {
        var reader = MessagePackReader(bytes.span)
        do throws(MessagePackError) {
            guard try reader.readMapHeader() > 0 else { return false }
            return try reader.peek() == .string
        } catch {
            return false
        }
    }

    static func json(from bytes: [UInt8]) throws -> [UInt8] {
        var reader = MessagePackReader(bytes.span)
        var writer = JSONWriter()
        do {
            try transcode(&reader, to: &writer, depth: 1)
            try reader.finish()
        } catch let error as MessagePackError {
            throw Invalid(reason: "the task has invalid MessagePack: \(error)")
        }
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    private static func transcode(
        _ reader: inout MessagePackReader, to writer: inout JSONWriter, depth: Int
    ) throws {
        let (offset, kind) = (reader.offset, try reader.peek())
        if kind == .array || kind == .map, depth > depthMax {
            throw Invalid(reason: "the task is nested more than \(depthMax) levels deep")
        }
        if kind == .array {
            writer.beginArray()
            for _ in 0..<(try reader.readArrayHeader()) {
                try transcode(&reader, to: &writer, depth: depth + 1)
            }
            return writer.endArray()
        }
        if kind == .map {
            writer.beginObject()
            for _ in 0..<(try reader.readMapHeader()) {
                writer.key(try reader.readString())
                try transcode(&reader, to: &writer, depth: depth + 1)
            }
            return writer.endObject()
        }
        switch try reader.readValue() {
        case .nil: writer.null()
        case .boolean(let value): writer.bool(value)
        case .integer(let value): writer.int(Int(value))
        case .unsigned(let value): writer.uint(value)
        case .float(let value) where value.isFinite: writer.double(Double(value))
        case .double(let value) where value.isFinite: writer.double(value)
        case .string(let value): writer.string(value)
        default: throw Invalid(reason: "the task's value at byte \(offset) has no JSON equivalent")
        }
    }
}

extension UUIDv7 {
    /// A version 7 id whose random bits are a hash of `text`.
    init(hashing text: String, milliseconds: UInt64) {
        let bytes = Array(text.utf8)
        let hash = ContentHash(of: bytes.span).bytes
        func word(_ start: Int) -> UInt64 { hash[start..<start + 8].reduce(0) { $0 << 8 | UInt64($1) } }
        self.init(high: milliseconds << 16 | 0x7000 | word(0) & 0xfff, low: 1 << 63 | word(8) >> 2)
    }

    fileprivate var isVersion7: Bool { version == 7 && low >> 62 == 2 }
}

import MocraBrokers
import MocraEngine
import MocraFastPath

/// A message of the stream topic: one task or a batch, with its module and account, in JSON or MessagePack.
struct StreamMessage: Sendable {
    /// Marks a batch of one host's tasks that a node has deferred. Its value is when the first was sent, in
    /// milliseconds since 1970.
    static let deferredHeader: String = "Mocra-Deferred"

    private static let envelopeFields: [String] = ["module", "account"]
    private static let taskFields: [String] = envelopeFields + StreamTaskReader.fields

    let stream: NodeStreams.Name
    let message: BrokerMessage
    let isBatch: Bool
    /// The tasks, each with a message that holds it alone, for its dead letter. That source is nil for a
    /// valid task of a batch. An invalid task has a `problem`.
    private(set) var tasks: [(task: StreamTask, source: [UInt8]?)] = []

    var isDeferred: Bool { isBatch && message.record.headers[Self.deferredHeader] != nil }
    var sentAtMs: Int64 {
        message.record.headers[Self.deferredHeader].flatMap { Int64($0) } ?? message.timestampMs
    }

    init(_ message: BrokerMessage) throws(StreamTaskReader.Invalid) {
        let root = try StreamTaskReader.object(try Self.json(of: message), known: nil)
        guard let module = try StreamTaskReader.text("module", in: root) else {
            try StreamTaskReader.check(root, known: Self.taskFields)
            throw .init(reason: "module is required")
        }
        let account = try StreamTaskReader.text("account", in: root) ?? ""
        guard account.unicodeScalars.count <= APIBody.textMax else {
            throw .init(reason: "account: accepted: at most \(APIBody.textMax) characters")
        }
        (stream, self.message) = (NodeStreams.Name(module: module, account: account), message)
        // The id of a task that has none. The timestamp keeps it unique if the topic is recreated.
        let place = { "\(message.position.partition)-\(message.position.offset)-\(message.timestampMs)" }
        guard let batch = root["tasks"] else {
            isBatch = false
            let task = Self.task(root, known: Self.taskFields, id: place)
            // Without an id, the producer could not tell what a result is about.
            if let problem = task.problem, StreamTaskReader.id(in: root) == nil {
                throw .init(reason: problem)
            }
            tasks = [(task, message.record.value)]
            return
        }
        isBatch = true
        guard batch.kind == .array, batch.count > 0 else {
            throw .init(reason: "tasks must be an array of tasks")
        }
        var problem: String?
        do {
            try StreamTaskReader.check(root, known: Self.envelopeFields + ["tasks"])
        } catch {
            problem = "its batch has an \(error.reason)"
        }
        for (index, element) in batch.elements.enumerated() {
            var task = Self.task(element, known: StreamTaskReader.fields) { "\(place())-\(index)" }
            task.problem = problem ?? task.problem
            tasks.append((task, task.problem == nil ? nil : Self.batch(of: stream) { $0.value(element) }))
        }
    }

    /// A message with these tasks.
    static func encode(_ tasks: some Sequence<StreamTask>, of stream: NodeStreams.Name) -> [UInt8] {
        batch(of: stream) { writer in
            for task in tasks {
                writer.beginObject()
                writer.field("id", task.id)
                writer.field("url", task.url)
                if !task.metaJSON.isEmpty {
                    let meta = Array(task.metaJSON.utf8)
                    writer.key("meta")
                    writer.raw(meta.span)
                }
                if task.priority != 0 { writer.field("priority", task.priority) }
                if let start = task.notBefore { writer.field("not_before", start.description) }
                writer.endObject()
            }
        }
    }

    private static func batch(of stream: NodeStreams.Name, _ elements: (inout JSONWriter) -> Void) -> [UInt8]
    {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("module", stream.module)
        if !stream.account.isEmpty { writer.field("account", stream.account) }
        writer.key("tasks")
        writer.beginArray()
        elements(&writer)
        writer.endArray()
        writer.endObject()
        return writer.bytes
    }

    private static func json(of message: BrokerMessage) throws(StreamTaskReader.Invalid) -> [UInt8] {
        let bytes = message.record.value
        guard bytes.count <= TaskDecoder.bytesMax else {
            throw .init(reason: "the message is over the limit of \(TaskDecoder.bytesMax) bytes")
        }
        guard EnvelopeCodec(of: bytes.span) == .messagePack else { return bytes }
        do {
            return try TaskDecoder.json(from: bytes)
        } catch {
            throw .init(reason: (error as? TaskDecoder.Invalid)?.reason ?? "\(error)")
        }
    }

    private static func task(_ node: JSONNode, known: [String], id: () -> String) -> StreamTask {
        do throws(StreamTaskReader.Invalid) {
            try StreamTaskReader.check(node, known: known)
            return try StreamTaskReader.task(node, id: id)
        } catch {
            var task = StreamTask(id: StreamTaskReader.id(in: node) ?? id(), url: "", metaJSON: "")
            task.problem = error.reason
            return task
        }
    }
}

import MocraBrokers
import MocraEngine
import MocraFastPath

/// A message of the stream topic: one task with its module and account, in JSON or MessagePack.
struct StreamMessage: Sendable {
    let stream: NodeStreams.Name
    let task: StreamTask
    let message: BrokerMessage

    init(_ message: BrokerMessage) throws(StreamTaskReader.Invalid) {
        var bytes = message.record.value
        guard bytes.count <= TaskDecoder.bytesMax else {
            throw .init(reason: "the message is over the limit of \(TaskDecoder.bytesMax) bytes")
        }
        if EnvelopeCodec(of: bytes.span) == .messagePack {
            do {
                bytes = try TaskDecoder.json(from: bytes)
            } catch {
                throw .init(reason: (error as? TaskDecoder.Invalid)?.reason ?? "\(error)")
            }
        }
        let root = try StreamTaskReader.object(bytes, known: ["module", "account"] + StreamTaskReader.fields)
        guard let module = try StreamTaskReader.text("module", in: root) else {
            throw .init(reason: "module is required")
        }
        let account = try StreamTaskReader.text("account", in: root) ?? ""
        guard account.unicodeScalars.count <= APIBody.textMax else {
            throw .init(reason: "account: accepted: at most \(APIBody.textMax) characters")
        }
        stream = NodeStreams.Name(module: module, account: account)
        // The time tells apart the messages at one position of a topic that was created again.
        task = try StreamTaskReader.task(root) {
            "\(message.position.partition)-\(message.position.offset)-\(message.timestampMs)"
        }
        self.message = message
    }
}

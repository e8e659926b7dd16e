import MocraBrokers
import MocraEngine
import MocraFastPath

/// One delivery of a task, with the failure history for its dead letter.
struct TaskDelivery: Sendable {
    /// In Unicode scalars. These limits keep a dead letter within the broker's record size.
    static let textMax = 512
    private static let historyMax = 16

    let message: BrokerMessage
    let task: DecodedTask
    /// The run that the last attempt started or found.
    var run: RunRecord?
    /// The last error, until the retry that follows it is counted.
    var unretriedError: ErrorKind?
    /// Whether its account belongs to another region.
    var isForeign = false
    private(set) var attempts = 0
    private var history: [FailedAttempt] = []
    private var firstFailedMs: UInt64?

    init(_ message: BrokerMessage, _ decoder: TaskDecoder) {
        self.init(message, decoder.decode(message))
    }

    /// A message of the stream topic that is about to be dead-lettered.
    init(_ message: BrokerMessage, invalidBecause reason: String) {
        self.init(
            message, DecodedTask(error: reason, claimedAccount: TaskDecoder.account(in: message.record.value))
        )
    }

    private init(_ message: BrokerMessage, _ task: DecodedTask) {
        var message = message
        self.task = task
        // Truncates to one byte over the limit, so that a requeued copy is rejected for the same reason.
        if message.record.value.count > TaskDecoder.bytesMax {
            message.record.value = Array(message.record.value.prefix(TaskDecoder.bytesMax + 1))
        }
        message.record.headers = [:]
        self.message = message
    }

    var module: String { task.order?.modules.joined(separator: "+") ?? task.envelope?.module ?? "" }

    var place: String { "partition \(message.position.partition), offset \(message.position.offset)" }

    /// How the first cause of a dead letter begins.
    static func origin(_ topic: String) -> String { "received from \(topic), " }

    static func clipped(_ text: String) -> String { String(text.unicodeScalars.prefix(textMax)) }

    mutating func fail(_ kind: ErrorKind, _ text: String, atMs nowMs: UInt64) {
        attempts += 1
        unretriedError = kind
        firstFailedMs = firstFailedMs ?? nowMs
        history.append(FailedAttempt(time: nowMs, error: kind.rawValue, text: Self.clipped(text)))
        history = history.suffix(Self.historyMax)
    }

    func deadLetter(id: UUIDv7, namespace: String, topic: String, nodeID: String) -> DeadLetter {
        let envelope = task.envelope
        var carrier = Envelope(
            .deadLetter, namespace: namespace, module: Self.clipped(module),
            node: Self.clipped(task.order?.task?.step ?? envelope?.node ?? ""), id: id,
            created: id.milliseconds)
        carrier.account = task.order?.account ?? Self.clipped(task.claimedAccount)
        carrier.platform = task.order?.platform ?? ""
        carrier.run = run.flatMap { UUIDv7($0.id) } ?? task.order?.id
        carrier.moduleVersion = envelope?.moduleVersion ?? 0
        carrier.profileVersion = version(of: "profiles") ?? envelope?.profileVersion ?? 0
        carrier.configurationVersion = version(of: "modules") ?? envelope?.configurationVersion ?? 0
        carrier.attempt = UInt32(clamping: attempts)
        var letter = DeadLetterMessage()
        letter.reason = task.order == nil ? "invalid" : isForeign ? "region" : "attempts"
        letter.error = history.last?.error ?? ""
        letter.blame = ErrorKind(rawValue: letter.error)?.blame
        letter.text = history.last?.text ?? ""
        letter.attempts = carrier.attempt
        letter.firstFailed = firstFailedMs ?? id.milliseconds
        letter.lastFailed = history.last?.time ?? id.milliseconds
        // The field cannot be empty.
        letter.envelope = message.record.value.isEmpty ? Array(" ".utf8) : message.record.value
        letter.nodeID = nodeID
        letter.history = history
        letter.causes = [Self.origin(topic) + place]
        return DeadLetter(carrier: carrier, message: letter)
    }

    /// The version of the run's highest-precedence `/config/KIND` entry, from `KIND/NAME@VERSION`.
    private func version(of kind: String) -> UInt32? {
        let entry = run?.settings?.last { $0.hasPrefix(kind + "/") }
        return entry?.split(separator: "@").last.flatMap { UInt32($0) }
    }
}

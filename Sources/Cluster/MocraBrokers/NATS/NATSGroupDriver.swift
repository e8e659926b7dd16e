import CNats
import MocraFastPath

/// A member of a durable JetStream pull consumer.
///
/// The driver pulls only what the receiver asks for, so the backlog stays in the stream for other members.
/// It reports its messages as in progress three times per `ack_wait`, so the server does not redeliver them.
final class NATSGroupDriver: GroupDriver {
    private struct Held {
        var replySubject: String
        var timestampMs: Int64
    }

    private struct Pull {
        var number: Int
        var remaining: Int
        /// The server ends every pull with a status. Silence beyond this time means the consumer is gone.
        var deadline: LoopInstant
    }

    private static let pullExpiresMs = 1_000
    private static let waitMs = 50
    private static let retryMs = 500
    private static let sentMax: Int = 2_048

    private let connector: NATSConnector
    private let topic: String
    private let options: GroupOptions
    private var inbox: NATSInbox?
    private var consumer: NATSConsumer?
    private var held: [Int64: Held] = [:]
    /// The reply subjects of acknowledgements that wait for a connection.
    private var unsent: [String] = []
    /// The latest acknowledgements. The server does not confirm them, and loses some in an election.
    private var sent: [(replySubject: String, at: LoopInstant)] = []
    private var pull: Pull?
    private var pulls = 0
    /// Whether the last pull found the stream empty.
    private var isIdle = false
    private var nextCheckAt = LoopInstant.now()
    private var events: [GroupEvent] = []

    init(_ connector: NATSConnector, topic: String, options: GroupOptions) {
        self.connector = connector
        self.topic = topic
        self.options = options
    }

    var isBusy: Bool { pull != nil }

    var saturatedPartitions: Int { held.count >= options.inFlightPerPartitionMax ? 1 : 0 }

    func acknowledge(_ positions: [BrokerPosition]) {
        for position in positions where position.partition == 0 {
            if let message = held.removeValue(forKey: position.offset) { unsent.append(message.replySubject) }
        }
        guard inbox != nil, !unsent.isEmpty else { return }
        let now = LoopInstant.now()
        for subject in exchange(&unsent, with: []) {
            if send("+ACK", to: subject) { sent.append((subject, now)) } else { unsent.append(subject) }
        }
        if sent.count > 2 * Self.sentMax { sent.removeFirst(sent.count - Self.sentMax) }
    }

    /// If the request is lost, the server delivers the message again after `ack_wait`.
    func postpone(_ position: BrokerPosition, byMs delayMs: Int) {
        guard let message = held.removeValue(forKey: position.offset) else { return }
        send("-NAK {\"delay\":\(delayMs * 1_000_000)}", to: message.replySubject)
    }

    /// NATS moves no messages between members.
    func handOver() {}

    func poll(limit: Int) -> [GroupEvent] {
        if inbox?.connection.isClosed == true { detach(retryInMs: 0) }
        if nextCheckAt <= .now() { check() }
        if let inbox, let consumer {
            let wanted = min(limit, consumer.batchMax, options.inFlightPerPartitionMax - held.count)
            if pull == nil, wanted > 0 { request(wanted, from: consumer, inbox) }
            collect(wanted, from: inbox)
            // A pull that ended empty is followed by one that waits, without a pause in between.
            if pull == nil, events.isEmpty, wanted > 0, self.inbox != nil {
                request(wanted, from: consumer, inbox)
            }
        }
        defer { events = [] }
        return events
    }

    func leave() {
        if consumer != nil, inbox?.connection.isClosed ?? true { check() }
        guard let connection = inbox?.connection else { return }
        // The subscription goes first, or a pull in progress would get the returned messages.
        inbox = nil
        for message in held.values {
            unsafe natsConnection_PublishString(connection.handle, message.replySubject, "-NAK")
        }
        unsafe natsConnection_FlushTimeout(connection.handle, 3_000)
    }

    // MARK: The consumer

    /// Connects, makes sure that the consumer exists, and reports the held messages as in progress.
    private func check() {
        do throws(BrokerError) {
            let connection = try connector.connection()
            // A denied pull or acknowledgement gets no error response, so check the connection's last error.
            if let denial = connection.denial, denial.contains("$JS.ACK.") || denial.contains(".MSG.NEXT.") {
                throw connection.error(NATS_TIMEOUT, topic: topic)
            }
            let found = try NATSConsumer(connection, topic: topic, options: options)
            if let consumer, !found.continues(consumer) { forgetMessages() }
            if consumer == nil { events.append(.assigned([0])) }
            if inbox?.connection !== connection || consumer?.leader != found.leader {
                // A new connection or leader may have lost acknowledgements, so resend the recent ones. After
                // `ack_wait`, the server has already redelivered the message.
                let recent = sent.filter { $0.at.milliseconds(to: .now()) < found.ackWaitMs }
                (unsent, sent) = (recent.map { $0.replySubject } + unsent, [])
            }
            consumer = found
            if inbox?.connection !== connection {
                pull = nil
                inbox = try NATSInbox(connection)
            }
            acknowledge([])
            for message in held.values { send("+WPI", to: message.replySubject) }
            nextCheckAt = LoopInstant.now().advanced(byMs: found.ackWaitMs / 3)
        } catch {
            events.append(.failure(error))
            detach(retryInMs: Self.retryMs)
        }
    }

    private func detach(retryInMs: Int) {
        inbox = nil
        pull = nil
        nextCheckAt = LoopInstant.now().advanced(byMs: retryInMs)
    }

    /// After the stream or the consumer was recreated, an old acknowledgement could hit another message.
    private func forgetMessages() {
        held = [:]
        (unsent, sent) = ([], [])
        events += [.revoked([0]), .assigned([0])]
    }

    // MARK: Pulling

    /// Asks for what is there now. On an empty stream it waits for a single message, because a larger request
    /// would still collect messages after the receiver has stopped asking.
    private func request(_ wanted: Int, from consumer: NATSConsumer, _ inbox: NATSInbox) {
        pulls += 1
        let body =
            isIdle
            ? "{\"batch\":1,\"expires\":\(min(Self.pullExpiresMs, consumer.expiresMsMax) * 1_000_000)}"
            : "{\"batch\":\(wanted),\"no_wait\":true}"
        unsafe natsConnection_PublishRequestString(
            inbox.connection.handle, consumer.pullSubject, inbox.subject(pulls), body)
        pull = Pull(
            number: pulls, remaining: isIdle ? 1 : wanted,
            deadline: LoopInstant.now().advanced(byMs: 3 * Self.pullExpiresMs))
    }

    private func collect(_ wanted: Int, from inbox: NATSInbox) {
        var messages: [BrokerMessage] = []
        while pull != nil || inbox.hasMessages {
            var next: OpaquePointer?
            let status = unsafe inbox.next(&next, waitMs: Self.waitMs)
            guard status == NATS_OK, let next = unsafe next else {
                if status != NATS_TIMEOUT || pull.map({ $0.deadline < .now() }) == true {
                    detach(retryInMs: Self.retryMs)
                }
                break
            }
            defer { unsafe natsMsg_Destroy(next) }
            guard let reply = unsafe natsMsg_GetReply(next), unsafe reply.pointee != 0 else {
                if unsafe inbox.number(of: next) == pull?.number {
                    unsafe end(with: BrokerRecord(nats: next).headers)
                }
                continue
            }
            isIdle = false
            pull?.remaining -= 1
            if pull?.remaining == 0 { pull = nil }
            unsafe accept(
                next, replySubject: String(cString: reply), isWanted: messages.count < wanted, into: &messages
            )
        }
        if !messages.isEmpty { events.append(.messages(messages)) }
    }

    /// Ends the pull. The statuses 404 and 408 only mean that there are no more messages.
    private func end(with status: [String: String]) {
        pull = nil
        isIdle = true
        guard status["Status"] != "404", status["Status"] != "408" else { return }
        let reason = status["Description"] ?? "status \(status["Status"] ?? "unknown")"
        let text = "\(connector.place), subject \(topic): the pull failed: \(reason)"
        if reason != "Leadership Change" {
            // 409 is a conflict with the consumer's present state or limits, which the next check reads anew.
            let isTransient = ["409", "429", "503"].contains(status["Status"])
            events.append(.failure(isTransient ? .unavailable(text) : .refused(text)))
        }
        detach(retryInMs: Self.retryMs)
    }

    private func accept(
        _ message: OpaquePointer, replySubject: String, isWanted: Bool, into messages: inout [BrokerMessage]
    ) {
        var metadata: UnsafeMutablePointer<jsMsgMetaData>?
        guard unsafe natsMsg_GetMetaData(&metadata, message) == NATS_OK, let metadata = unsafe metadata else {
            return
        }
        defer { unsafe jsMsgMetaData_Destroy(metadata) }
        let offset = unsafe Int64(clamping: metadata.pointee.Sequence.Stream)
        let delivery = unsafe Held(
            replySubject: replySubject, timestampMs: metadata.pointee.Timestamp / 1_000_000)
        if let earlier = held[offset] {
            // The server redelivers after a restart or a long disconnection.
            if earlier.timestampMs == delivery.timestampMs {
                held[offset] = delivery
                return
            }
            // The stream was recreated. This pull's earlier messages are from the new one.
            let fresh = messages.map { ($0.position.offset, held[$0.position.offset]) }
            forgetMessages()
            for (offset, message) in fresh { held[offset] = message }
        }
        guard isWanted else {
            send("-NAK", to: replySubject)
            return
        }
        held[offset] = delivery
        unsafe messages.append(
            BrokerMessage(
                BrokerRecord(nats: message), position: BrokerPosition(partition: 0, offset: offset),
                timestampMs: delivery.timestampMs, isRedelivered: metadata.pointee.NumDelivered > 1))
    }

    @discardableResult
    private func send(_ verb: String, to replySubject: String) -> Bool {
        guard let inbox else { return false }
        return unsafe natsConnection_PublishString(inbox.connection.handle, replySubject, verb) == NATS_OK
    }
}

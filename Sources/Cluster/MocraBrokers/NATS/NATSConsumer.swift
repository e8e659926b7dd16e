import CNats
import Glibc

/// What the server says about a group's durable pull consumer.
struct NATSConsumer {
    let pullSubject: String
    let ackWaitMs: Int
    /// The most that one pull may ask for, and the longest that it may wait.
    let batchMax: Int
    let expiresMsMax: Int
    /// The server that leads a replicated consumer.
    let leader: String?
    /// The messages that are waiting or unacknowledged.
    let lag: Int64
    private let createdMs: Int64
    private let isNew: Bool

    /// Looks the consumer up, and creates it if it is missing. Blocks.
    init(_ connection: NATSConnection, topic: String, options: GroupOptions) throws(BrokerError) {
        let stream = try NATSStreams(connection: connection).stream(of: topic).name
        let name = NATSStreams.name(for: options.group)
        var info: UnsafeMutablePointer<jsConsumerInfo>?
        defer { unsafe jsConsumerInfo_Destroy(info) }
        var code = jsErrCode(0)
        var status = unsafe js_GetConsumerInfo(&info, connection.jetStream, stream, name, nil, &code)
        isNew = code == JSConsumerNotFoundErr
        if isNew {
            let (durable, subject) = unsafe (strdup(name), strdup(topic))
            defer {
                unsafe free(durable)
                unsafe free(subject)
            }
            var settings = unsafe jsConsumerConfig()
            unsafe jsConsumerConfig_Init(&settings)
            unsafe settings.Durable = unsafe UnsafePointer(durable)
            unsafe settings.FilterSubject = unsafe UnsafePointer(subject)
            unsafe settings.DeliverPolicy = js_DeliverAll
            unsafe settings.AckPolicy = js_AckExplicit
            unsafe settings.AckWait = Int64(options.sessionTimeoutMs) * 1_000_000
            // Each member has its own limit. The server's default of 1,000 would apply to the whole group,
            // and libnats does not send -1.
            unsafe settings.MaxAckPending = 1_000_000
            status = unsafe js_AddConsumer(&info, connection.jetStream, stream, &settings, nil, &code)
            // The server and the account can each have a lower limit, which only the error reveals.
            while code == JSConsumerMaxPendingAckExcessErr,
                let limit = NATSErrors.lastError(status).split(separator: " ").last.flatMap({ Int64($0) }),
                unsafe 1..<settings.MaxAckPending ~= limit
            {
                unsafe settings.MaxAckPending = limit
                code = jsErrCode(0)
                status = unsafe js_AddConsumer(&info, connection.jetStream, stream, &settings, nil, &code)
            }
        }
        guard status == NATS_OK, let found = unsafe info?.pointee else {
            throw connection.error(status, code: code, topic: topic)
        }
        let settings = unsafe found.Config.pointee
        guard unsafe settings.AckPolicy == js_AckExplicit, unsafe settings.DeliverSubject == nil,
            unsafe settings.MaxDeliver <= 0
        else {
            throw .refused(
                "\(connection.place): the consumer \(name) of the stream \(stream) could lose messages;"
                    + " make it a pull consumer with explicit acknowledgements and unlimited deliveries, or"
                    + " delete it"
            )
        }
        batchMax = unsafe settings.MaxRequestBatch > 0 ? Int(settings.MaxRequestBatch) : .max
        expiresMsMax =
            unsafe settings.MaxRequestExpires > 0 ? Int(settings.MaxRequestExpires / 1_000_000) : .max
        leader = unsafe found.Cluster?.pointee.Leader.map { unsafe String(cString: $0) }
        pullSubject = "$JS.API.CONSUMER.MSG.NEXT.\(stream).\(name)"
        ackWaitMs = unsafe max(300, Int(settings.AckWait / 1_000_000))
        lag = unsafe Int64(clamping: found.NumPending) + found.NumAckPending
        createdMs = unsafe found.Created / 1_000_000
    }

    /// Whether this is still the same consumer. A server restart moves the creation time slightly.
    func continues(_ earlier: NATSConsumer) -> Bool { !isNew && abs(createdMs - earlier.createdMs) < 1_000 }
}

import CNats
import MocraConfiguration

/// Shard journals on NATS: one stream for each, with the subject `TOPIC.SHARD`.
struct NATSJournals: JournalTopics {
    private let connector: NATSConnector
    private let topic: String
    private let replication: Int?

    init(_ configuration: NATSConfiguration, topic: String, timeoutMs: Int) {
        connector = NATSConnector(configuration, timeoutMs: timeoutMs)
        (self.topic, replication) = (topic, configuration.replication)
    }

    func open(shard: Int, creates: Bool) throws(BrokerError) -> (log: any JournalLog, warnings: [String]) {
        let subject = "\(topic).\(shard)"
        let warnings = try connector.retrying { connection throws(BrokerError) -> [String] in
            let streams = NATSStreams(connection: connection)
            if !creates { _ = try streams.stream(of: subject) }
            return try streams.prepare(.init(subject, purpose: .journal), replication: replication)
        }
        return (NATSJournalLog(connector: connector, subject: subject), warnings)
    }

    func close() { connector.close() }
}

/// A stream's sequence numbers start at 1, so each is its offset plus 1.
private struct NATSJournalLog: JournalLog {
    let connector: NATSConnector
    let subject: String

    func offsets() throws(JournalError) -> Range<Int64> {
        try withStreams { streams throws(BrokerError) in Self.offsets(of: try streams.stream(of: subject)) }
    }

    func append(_ record: [UInt8]) throws(JournalError) -> Int64 {
        do throws(BrokerError) {
            let retries = BrokerRetries(timeoutMs: connector.timeoutMs)
            while true {
                if let offset = try publish(record) { return offset }
                try retries.pause(
                    after: .unavailable(
                        "\(connector.place), subject \(subject): the stream has no leader, or was deleted"))
            }
        } catch {
            throw .unavailable("\(error)")
        }
    }

    /// Nil if no server took the record, as during an election. Only then is it safe to send it again.
    private func publish(_ record: [UInt8]) throws(BrokerError) -> Int64? {
        let connection = try connector.connection()
        var acknowledgement: UnsafeMutablePointer<jsPubAck>?
        defer { unsafe jsPubAck_Destroy(acknowledgement) }
        var code = jsErrCode(0)
        let status = unsafe js_Publish(
            &acknowledgement, connection.jetStream, subject, record, Int32(record.count), nil, &code)
        if status == NATS_NO_RESPONDERS { return nil }
        guard status == NATS_OK else { throw connection.error(status, code: code, topic: subject) }
        // Any subscriber of the subject can reply.
        guard let sequence = unsafe acknowledgement?.pointee.Sequence, sequence > 0 else {
            throw connection.error(NATS_ERR, topic: subject, detail: "an acknowledgement without a sequence")
        }
        return Int64(clamping: sequence) - 1
    }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        func stream(_ streams: NATSStreams) throws(BrokerError) -> NATSStream {
            let stream = try streams.stream(of: subject)
            try Brokers.check(offset, in: Self.offsets(of: stream), of: subject, place: connector.place)
            return stream
        }
        let (first, stored) = (offset + 1, try withStreams(stream))
        guard first < stored.offsets.upperBound else { return [] }
        let records = try withStreams { streams throws(BrokerError) in
            try NATSJournalRead(streams.connection, stream: stored.name, topic: subject)
                .run(first..<stored.offsets.upperBound)
        }
        guard records.isEmpty else { return records }
        // Check the range again: if the owner has just trimmed the record, the journal is not damaged.
        _ = try withStreams(stream)
        throw .damaged("the journal lacks the record at offset \(offset)")
    }

    func trim(before offset: Int64) throws(JournalError) {
        try withStreams { streams throws(BrokerError) in try streams.trim(subject, before: offset + 1) }
    }

    private func withStreams<Value>(_ body: (NATSStreams) throws(BrokerError) -> Value) throws(JournalError)
        -> Value
    {
        try JournalError.translating { () throws(BrokerError) in
            try connector.retrying { connection throws(BrokerError) in
                try body(NATSStreams(connection: connection))
            }
        }
    }

    private static func offsets(of stream: NATSStream) -> Range<Int64> {
        (stream.offsets.lowerBound - 1)..<(stream.offsets.upperBound - 1)
    }
}

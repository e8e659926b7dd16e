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
        let streams = NATSStreams(connection: try connector.connection())
        if !creates { _ = try streams.stream(of: subject) }
        let warnings = try streams.prepare(.init(subject, purpose: .journal), replication: replication)
        return (NATSJournalLog(connector: connector, subject: subject), warnings)
    }

    func close() { connector.close() }
}

/// A stream's sequence numbers start at 1, so each is its offset plus 1.
private struct NATSJournalLog: JournalLog {
    let connector: NATSConnector
    let subject: String

    func offsets() throws(JournalError) -> Range<Int64> {
        let stored = try withStreams { streams throws(BrokerError) in try streams.stream(of: subject).offsets
        }
        return (stored.lowerBound - 1)..<(stored.upperBound - 1)
    }

    func append(_ record: [UInt8]) throws(JournalError) -> Int64 {
        do throws(BrokerError) {
            let connection = try connector.connection()
            var acknowledgement: UnsafeMutablePointer<jsPubAck>?
            defer { unsafe jsPubAck_Destroy(acknowledgement) }
            try unsafe connection.request(topic: subject) { code in
                unsafe js_Publish(
                    &acknowledgement, connection.jetStream, subject, record, Int32(record.count), nil, code)
            }
            return unsafe Int64(clamping: acknowledgement?.pointee.Sequence ?? 0) - 1
        } catch {
            throw .unavailable("\(error)")
        }
    }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        let first = offset + 1
        func stream(_ streams: NATSStreams) throws(BrokerError) -> NATSStreams.Stream {
            let stream = try streams.stream(of: subject)
            try Brokers.check(first, in: stream.offsets, of: subject, place: streams.connection.place)
            return stream
        }
        let stored = try withStreams(stream)
        guard first < stored.offsets.upperBound else { return [] }
        let records = try withStreams { streams throws(BrokerError) in
            try NATSJournalRead(streams.connection, stream: stored.name, topic: subject)
                .run(first..<stored.offsets.upperBound)
        }
        guard records.isEmpty else { return records }
        // A record that the owner has just trimmed is no sign of damage.
        _ = try withStreams(stream)
        throw .damaged("the journal lacks the record at offset \(first)")
    }

    func trim(before offset: Int64) throws(JournalError) {
        try withStreams { streams throws(BrokerError) in try streams.trim(subject, before: offset + 1) }
    }

    private func withStreams<Value>(_ body: (NATSStreams) throws(BrokerError) -> Value) throws(JournalError)
        -> Value
    {
        try JournalError.translating { () throws(BrokerError) in
            try body(NATSStreams(connection: try connector.connection()))
        }
    }
}

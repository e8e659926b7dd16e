import CRdKafka
import MocraConfiguration
import Synchronization

/// Shard journals on Kafka: one topic, with a partition for each shard.
final class KafkaJournals: JournalTopics {
    fileprivate let topic: String
    fileprivate let errors: KafkaErrors
    private let shards: Int
    private let settings: KafkaSettings
    /// Both are nil once closed. Shards take turns with the reader.
    private let producer: Mutex<KafkaClient?>
    private let reader: Mutex<KafkaClient?>
    private let isPrepared: Mutex<Bool> = Mutex(false)

    init(_ configuration: KafkaConfiguration, topic: String, shards: Int, timeoutMs: Int) throws(BrokerError)
    {
        let settings = try KafkaSettings(configuration, timeoutMs: timeoutMs)
        let errors = settings.makeErrors()
        self.topic = topic
        self.shards = shards
        self.settings = settings
        self.errors = errors
        producer = Mutex(try KafkaClient(.producer, properties: settings.journalProducer, errors: errors))
        reader = Mutex(try KafkaClient(.reader, properties: settings.reader, errors: errors))
    }

    func open(shard: Int, creates: Bool) throws(BrokerError) -> (log: any JournalLog, warnings: [String]) {
        let topics = try topics()
        if !creates { _ = try topics.layout(of: topic) }
        let warnings = try isPrepared.withLock { isPrepared throws(BrokerError) -> [String] in
            // The topic may have been deleted since. If it cannot be looked up, `prepare` says why.
            if isPrepared, !creates || (try? topics.layout(of: topic, isExpected: false)) != nil { return [] }
            let warnings = try topics.prepare(
                .init(topic, purpose: .journal), partitions: shards,
                replication: settings.configuration.replication)
            isPrepared = true
            return warnings
        }
        return (KafkaJournalLog(journals: self, partition: Int32(shard), wakeup: try Wakeup()), warnings)
    }

    func close() {
        _ = producer.withLock { $0.take() }
        _ = reader.withLock { $0.take() }
    }

    fileprivate func topics() throws(BrokerError) -> KafkaTopics {
        guard let client = producer.withLock({ $0 }) else { throw errors.closed }
        return KafkaTopics(client: client, timeoutMs: Int32(settings.timeoutMs))
    }

    fileprivate func read(_ partition: Int32, _ offsets: Range<Int64>) throws(BrokerError) -> [BrokerMessage]
    {
        try reader.withLock { reader throws(BrokerError) in
            guard let reader else { throw errors.closed }
            return try KafkaTopics(client: reader, timeoutMs: Int32(settings.timeoutMs))
                .read(topic, partition: partition, offsets: offsets, limit: 10_000)
        }
    }
}

private struct KafkaJournalLog: JournalLog {
    private final class Report: Sendable {
        let delivery: Mutex<(code: rd_kafka_resp_err_t, offset: Int64)?> = Mutex(nil)
    }

    let journals: KafkaJournals
    let partition: Int32
    let wakeup: Wakeup

    func offsets() throws(JournalError) -> Range<Int64> {
        try JournalError.translating(storedOffsets)
    }

    func append(_ record: [UInt8]) throws(JournalError) -> Int64 {
        let (report, wakeup) = (Report(), wakeup)
        let client = try JournalError.translating(journals.topics).client
        _ = KafkaAppend(
            [BrokerRecord(value: record, partition: partition)], topic: journals.topic, client: client
        ) {
            code, offset in
            report.delivery.withLock { $0 = (code, offset) }
            wakeup.signal()
        }
        // librdkafka reports every record within message.timeout.ms.
        while true {
            wakeup.wait(limitMs: 1_000)
            guard let (code, offset) = report.delivery.withLock({ $0 }) else { continue }
            if code == RD_KAFKA_RESP_ERR_NO_ERROR, offset >= 0 { return offset }
            let unknown = code == RD_KAFKA_RESP_ERR_NO_ERROR ? RD_KAFKA_RESP_ERR__TIMED_OUT : code
            throw .unavailable("\(journals.errors.error(unknown, topic: journals.topic, needs: .write))")
        }
    }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        try JournalError.translating { () throws(BrokerError) -> [BrokerMessage] in
            let stored = try storedOffsets()
            try Brokers.check(offset, in: stored, of: journals.topic, place: journals.errors.place)
            guard offset < stored.upperBound else { return [] }
            let messages = try journals.read(partition, offset..<stored.upperBound)
            // No records would mean the end. The partition was truncated, or a lagging replica has responded.
            guard !messages.isEmpty else {
                throw .unavailable(
                    "\(journals.errors.place), topic \(journals.topic): partition \(partition) ended"
                        + " at offset \(offset) instead of \(stored.upperBound)")
            }
            return messages
        }.journalRecords(from: offset)
    }

    func trim(before offset: Int64) throws(JournalError) {
        try JournalError.translating { () throws(BrokerError) in
            try journals.topics().trim(journals.topic, partition: partition, before: offset)
        }
    }

    private func storedOffsets() throws(BrokerError) -> Range<Int64> {
        guard let stored = try journals.topics().offsets(of: journals.topic, [partition])[partition] else {
            throw journals.errors.error(RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, topic: journals.topic)
        }
        return stored
    }
}

extension [BrokerMessage] {
    /// The values of messages that were read from `offset` on.
    fileprivate func journalRecords(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        for (index, message) in enumerated() where message.position.offset != offset + Int64(index) {
            throw .damaged("the journal lacks the record at offset \(offset + Int64(index))")
        }
        return map(\.record.value)
    }
}

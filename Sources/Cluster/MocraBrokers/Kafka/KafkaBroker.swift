import MocraConfiguration
import Synchronization

/// Apache Kafka through librdkafka.
final class KafkaBroker: Broker {
    private let settings: KafkaSettings
    private let errors: KafkaErrors
    /// Nil once closed.
    private let producer: Mutex<KafkaClient?>
    /// Made for the first read. librdkafka allows one reader of a partition at a time, hence the lock.
    private let reader = Mutex<KafkaClient?>(nil)

    init(_ configuration: KafkaConfiguration, timeoutMs: Int) throws(BrokerError) {
        settings = try KafkaSettings(configuration, timeoutMs: timeoutMs)
        errors = settings.makeErrors()
        producer = Mutex(try KafkaClient(.producer, properties: settings.producer, errors: errors))
    }

    func prepare(_ topic: TopicSpecification) async throws(BrokerError) -> [String] {
        try await call { [configuration = settings.configuration] topics throws(BrokerError) in
            try topics.prepare(
                topic, partitions: configuration.partitions, replication: configuration.replication)
        }
    }

    func append(_ records: [BrokerRecord], to topic: String) async -> [Int: BrokerError] {
        guard !records.isEmpty else { return [:] }
        let append = producer.withLock { producer in
            replaceIfFailed(&producer)
            return producer.map { KafkaAppend(records, topic: topic, client: $0) }
        }
        guard let codes = await append?.outcome.value() else {
            let error = append == nil ? errors.closed : errors.timedOut
            return Dictionary(uniqueKeysWithValues: records.indices.map { ($0, error) })
        }
        if codes.count < records.count { errors.clear() }
        return codes.mapValues { errors.error($0, topic: topic, needs: .write) }
    }

    func read(
        _ topic: String, partition: Int32, from offset: Int64, limit: Int
    ) async throws(BrokerError) -> [BrokerMessage] {
        try await call { [self] topics throws(BrokerError) in
            guard let stored = try topics.offsets(of: topic)[partition] else {
                throw .missingTopic("\(errors.place), topic \(topic): there is no partition \(partition)")
            }
            try Brokers.check(offset, in: stored, of: topic, place: errors.place)
            guard offset < stored.upperBound, limit > 0 else { return [] }
            return try reader.withLock { reader throws(BrokerError) in
                let client =
                    if let reader { reader } else {
                        try KafkaClient(.reader, properties: settings.reader, errors: errors)
                    }
                reader = client
                return try KafkaTopics(client: client, timeoutMs: topics.timeoutMs)
                    .read(topic, partition: partition, offsets: offset..<stored.upperBound, limit: limit)
            }
        }
    }

    func offsets(of topic: String) async throws(BrokerError) -> [Int32: Range<Int64>] {
        try await call { topics throws(BrokerError) in try topics.offsets(of: topic) }
    }

    func trim(_ topic: String, partition: Int32, before offset: Int64) async throws(BrokerError) {
        try await call { topics throws(BrokerError) in
            try topics.trim(topic, partition: partition, before: offset)
        }
    }

    func join(_ topic: String, options: GroupOptions) async throws(BrokerError) -> any GroupConsumer {
        let wakeup = try Wakeup()
        let (properties, groupErrors) = (settings.member(options), settings.makeErrors(group: options.group))
        let timeoutMs = Int32(settings.timeoutMs)
        // Only the driver keeps the clients, so that the member's thread is the one to release them.
        let member = Handover(try KafkaClient(.member, properties: properties, errors: groupErrors))
        // The member's own requests would wait behind its JoinGroup request for a whole rebalance.
        let observer = Handover(try KafkaClient(.reader, properties: properties, errors: groupErrors))
        return GroupMember(
            wakeup: wakeup, canPostpone: false,
            driver: {
                KafkaGroupDriver(
                    KafkaTopics(client: member.take(), timeoutMs: timeoutMs),
                    observer: KafkaTopics(client: observer.take(), timeoutMs: timeoutMs), topic: topic,
                    inFlightMax: options.inFlightPerPartitionMax, wakeup: wakeup)
            },
            lag: { () async throws(BrokerError) in
                try await self.call { topics throws(BrokerError) in
                    let stored = try topics.offsets(of: topic)
                    guard let client = observer.borrow() else { throw topics.client.errors.closed }
                    let checkpoints = try KafkaTopics(client: client, timeoutMs: timeoutMs)
                        .checkpoints(of: topic, Array(stored.keys))
                    return Dictionary(
                        uniqueKeysWithValues: stored.map {
                            ($0, checkpoints[$0]?.lag(in: $1) ?? Int64($1.count))
                        })
                }
            })
    }

    func checkHealth() async throws(BrokerError) {
        _ = try await call { topics throws(BrokerError) in try topics.brokerCount() }
    }

    func close() async {
        let closed = Outcome<Void>()
        BlockingCall.detach { [self] in
            _ = producer.withLock { $0.take() }
            _ = reader.withLock { $0.take() }
            closed.set(())
        }
        await closed.wait(limitMs: 5_000)
    }

    private func call<Value: Sendable>(
        _ body: @escaping @Sendable (KafkaTopics) throws(BrokerError) -> Value
    ) async throws(BrokerError) -> Value {
        try await BlockingCall.run(
            { [self] () throws(BrokerError) in
                guard let client = producer.withLock({ $0 }) else { throw errors.closed }
                return try body(KafkaTopics(client: client, timeoutMs: Int32(settings.timeoutMs)))
            }, abandoned: { errors.timedOut })
    }

    private func replaceIfFailed(_ producer: inout KafkaClient?) {
        guard producer?.hasFailed == true,
            let fresh = try? KafkaClient(.producer, properties: settings.producer, errors: errors)
        else { return }
        let handover = producer.map(Handover.init)
        producer = fresh
        BlockingCall.detach { _ = handover?.take() }
    }
}

/// Passes the last reference to a client to another thread, and lends the client out while it lives.
private final class Handover: Sendable {
    private struct State {
        var owned: KafkaClient?
        weak var lent: KafkaClient?
    }

    private let state: Mutex<State>

    init(_ client: KafkaClient) { state = Mutex(State(owned: client, lent: client)) }

    func take() -> KafkaClient {
        guard let client = state.withLock({ $0.owned.take() }) else { preconditionFailure("taken twice") }
        return client
    }

    func borrow() -> KafkaClient? { state.withLock { $0.lent } }
}

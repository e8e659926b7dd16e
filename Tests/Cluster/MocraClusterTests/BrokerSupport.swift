import Foundation
import MocraEngine
import TestSupport
import Testing

@testable import MocraBrokers

/// The brokers that the contract suite runs against.
enum BrokerUnderTest: Sendable, CaseIterable {
    case nats, kafkaMock, kafka

    static let realKafka = ProcessInfo.processInfo.environment["MOCRA_TEST_KAFKA"]
    /// The brokers that a test starts, and so may stop.
    static let owned: [Self] = [.nats, .kafkaMock]
    static let all = allCases.filter { $0 != .kafka || realKafka != nil }
    /// The mock has no topic administration and no trimming.
    static let real = all.filter { $0 != .kafkaMock }
}

/// A server, a client of it, and a topic name that no other test uses.
final class BrokerFixture: Sendable {
    let broker: any Broker
    let topic = "test\(UInt64.random(in: 0...UInt64.max)).task"
    let nats: NATSServer?
    let mock: KafkaMock?

    private init(_ kind: BrokerUnderTest, timeoutMs: Int, properties: [String: String]) async throws {
        nats = kind == .nats ? try await onThread { try NATSServer() } : nil
        mock = kind == .kafkaMock ? try await onThread { try KafkaMock() } : nil
        if let nats {
            broker = try Brokers.open(NATSConfiguration(nats.url), timeoutMs: timeoutMs)
        } else {
            var kafka = KafkaConfiguration(try #require(mock?.address ?? BrokerUnderTest.realKafka))
            kafka.properties = properties
            broker = try Brokers.open(kafka, timeoutMs: timeoutMs)
        }
    }

    /// Runs `body` with the topic prepared, unless `purpose` is nil, and then closes the client.
    static func with(
        _ kind: BrokerUnderTest, _ purpose: TopicSpecification.Purpose?, timeoutMs: Int = 30_000,
        properties: [String: String] = [:], _ body: (BrokerFixture) async throws -> Void
    ) async throws {
        let fixture = try await BrokerFixture(kind, timeoutMs: timeoutMs, properties: properties)
        if let purpose {
            let topic = TopicSpecification(fixture.topic, purpose: purpose)
            try #require(try await eventually { (try? await fixture.broker.prepare(topic)) != nil })
        }
        try await body(fixture)
        await fixture.broker.close()
    }

    func setDown(_ isDown: Bool) async throws {
        try await onThread { [self] in
            mock?.setDown(isDown)
            if isDown { nats?.stop() } else { try nats?.start() }
        }
    }

    /// Appends the numbers as text. Equal keys put them into one partition.
    func append(_ numbers: Range<Int>, key: String? = nil) async throws {
        let records = numbers.map { BrokerRecord(key: key, value: Array("\($0)".utf8)) }
        try #require(await broker.append(records, to: topic) == [:])
    }

    /// The partition that holds messages, where only one does.
    func filledPartition() async throws -> (number: Int32, offsets: Range<Int64>) {
        let found = try #require(try await broker.offsets(of: topic).first { !$0.value.isEmpty })
        return (found.key, found.value)
    }

    func join(inFlightMax: Int = 50) async throws -> any GroupConsumer {
        // 6 s is the shortest session that Kafka accepts by default.
        let options = GroupOptions(
            group: topic, inFlightPerPartitionMax: inFlightMax, sessionTimeoutMs: 6_000)
        return try await broker.join(topic, options: options)
    }
}

/// Receives a member's events in the background, as a node does.
final class EventLog: Sendable {
    let consumer: any GroupConsumer
    private let log = Locked<[GroupEvent]>([])

    init(_ consumer: any GroupConsumer, limit: Int = 7, isAcknowledging: Bool = false) {
        self.consumer = consumer
        Task { [log] in
            while let event = await consumer.receive(limit: limit) {
                log.update { $0.append(event) }
                guard case .messages(let messages) = event else { continue }
                #expect((1...limit).contains(messages.count))
                if isAcknowledging { for message in messages { consumer.acknowledge(message.position) } }
            }
        }
    }

    var events: [GroupEvent] { log.value }
    var messages: [BrokerMessage] {
        events.flatMap { event -> [BrokerMessage] in
            if case .messages(let batch) = event { batch } else { [] }
        }
    }
    var failures: [BrokerError] {
        events.compactMap { if case .failure(let error) = $0 { error } else { nil } }
    }
    var numbers: [Int] { messages.map(\.number) }
    var isAssigned: Bool { events.contains { if case .assigned = $0 { true } else { false } } }

    func waitFor(_ count: Int, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let hasArrived = try await eventually { self.messages.count >= count }
        try #require(hasArrived, "\(numbers) \(failures)", sourceLocation: sourceLocation)
    }

    func waitForLag(_ lag: Int64, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let isReached = try await eventually { (try? await self.consumer.lag())?.values.reduce(0, +) == lag }
        try #require(isReached, "\(numbers) \(failures)", sourceLocation: sourceLocation)
    }
}

extension BrokerMessage {
    var number: Int { Int(String(decoding: record.value, as: UTF8.self)) ?? -1 }
}

extension KafkaConfiguration {
    init(_ address: String) {
        self.init()
        brokers = [address]
        partitions = 4
    }
}

extension NATSConfiguration {
    init(_ url: String) {
        self.init()
        self.url = url
    }
}

extension BrokerError {
    /// The name of the case.
    var kind: String? { Mirror(reflecting: self).children.first?.label }

    /// What `body` throws, or nil.
    static func of(_ body: () async throws -> some Any) async -> BrokerError? {
        do {
            _ = try await body()
            return nil
        } catch {
            return error as? BrokerError ?? .configuration("not a broker error: \(error)")
        }
    }
}

import TestSupport
import Testing

@testable import MocraBrokers

/// What every adapter promises about the log. `MOCRA_TEST_KAFKA=HOST:PORT` adds a real Kafka broker.
struct BrokerContractTests {
    @Test(
        "records written to a broker are read back with the same key, headers and value",
        arguments: BrokerUnderTest.all)
    func brokerRecordsAreReadBackUnchanged(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .deadLetters) { fixture in
            let (broker, topic) = (fixture.broker, fixture.topic)
            let records = [
                BrokerRecord(key: "kü", headers: ["a": "1", "B-b": "x: y"], value: Array(0...255)),
                BrokerRecord(key: "kü", value: []),
                BrokerRecord(key: "kü", value: Array(repeating: 7, count: BrokerLimits.recordBytes - 3)),
            ]
            try await broker.checkHealth()
            for record in records { try await broker.append(record, to: topic) }
            let (partition, offsets) = try await fixture.filledPartition()
            #expect(offsets.count == 3)
            let all = try await broker.read(topic, partition: partition, from: offsets.lowerBound, limit: 9)
            #expect(all.map(\.record).elementsEqual(records))
            #expect(all.map(\.position.offset) == Array(offsets))
            #expect(all.allSatisfy { $0.timestampMs > 1_600_000_000_000 })
            #expect(
                try await broker.read(topic, partition: partition, from: offsets.lowerBound + 1, limit: 1)
                    == [all[1]])
            #expect(
                try await broker.read(topic, partition: partition, from: offsets.upperBound, limit: 1) == [])
            let beyond = await BrokerError.of {
                try await broker.read(topic, partition: partition, from: offsets.upperBound + 1, limit: 1)
            }
            #expect(beyond?.kind == "offsetOutOfRange")
        }
    }

    @Test(arguments: BrokerUnderTest.all)
    func aBrokerRejectsOnlyTheOversizedRecordOfABatch(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .items) { fixture in
            let records = [1, 2 << 20, 1].map {
                BrokerRecord(key: "k", value: Array(repeating: 1, count: $0))
            }
            let failures = await fixture.broker.append(records, to: fixture.topic)
            #expect(failures.mapValues(\.kind) == [1: "recordRejected"])
            let stored = try await fixture.filledPartition().offsets
            #expect(stored.count == 2)
        }
    }

    @Test(
        "trimming a broker topic deletes only the records before the given offset",
        arguments: BrokerUnderTest.real)
    func trimmingATopicDeletesOnlyRecordsBeforeTheOffset(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .deadLetters) { fixture in
            let (broker, topic) = (fixture.broker, fixture.topic)
            try await fixture.append(0..<5)
            let first = try await fixture.filledPartition().offsets.lowerBound
            for offset in [-1, 0, first] { try await broker.trim(topic, partition: 0, before: offset) }
            #expect(try await broker.offsets(of: topic) == [0: first..<first + 5])
            try await broker.trim(topic, partition: 0, before: first + 2)
            #expect(
                try await broker.read(topic, partition: 0, from: first + 2, limit: 9).map(\.number) == [
                    2, 3, 4,
                ])
            let trimmed = await BrokerError.of {
                try await broker.read(topic, partition: 0, from: first, limit: 9)
            }
            let beyond = await BrokerError.of {
                try await broker.trim(topic, partition: 0, before: first + 6)
            }
            #expect([trimmed?.kind, beyond?.kind] == ["offsetOutOfRange", "offsetOutOfRange"])
            try await broker.trim(topic, partition: 0, before: first + 5)
            #expect(try await broker.offsets(of: topic) == [0: first + 5..<first + 5])
        }
    }

    @Test(
        "two concurrent attempts to create a missing broker topic both succeed",
        arguments: BrokerUnderTest.real)
    func nodesRaceToCreateAMissingTopic(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, nil, timeoutMs: 12_000) { fixture in
            let (broker, topic) = (fixture.broker, TopicSpecification(fixture.topic, purpose: .tasks))
            #expect(await BrokerError.of { try await broker.offsets(of: topic.name) }?.kind == "missingTopic")
            #expect(
                await broker.append([BrokerRecord(value: [1])], to: topic.name)[0]?.kind == "missingTopic")
            async let (one, other) = (broker.prepare(topic), broker.prepare(topic))
            #expect(try await one + other == [])
            #expect(try await broker.offsets(of: topic.name).count == (kind == .nats ? 1 : 4))
            try await fixture.append(0..<1)
            #expect(
                await BrokerError.of { try await broker.prepare(.init("a b", purpose: .items)) }?.kind
                    == "configuration")
        }
    }

    @Test func aBrokerWithoutAnAdminAPIWarnsAtTopicSetupButAcceptsRecords() async throws {
        try await BrokerFixture.with(.kafkaMock, nil) { fixture in
            let warnings = try await fixture.broker.prepare(.init(fixture.topic, purpose: .deadLetters))
            #expect(
                warnings.count == 1 && warnings[0].contains("it needs cleanup.policy=delete, retention.ms=-1")
            )
            let records = (0..<9).map { BrokerRecord(key: "\($0)", value: [], partition: 2) }
            #expect(await fixture.broker.append(records, to: fixture.topic) == [:])
            let (partition, offsets) = try await fixture.filledPartition()
            #expect(partition == 2 && offsets == 0..<9)
            let error = await BrokerError.of {
                try await fixture.broker.trim(fixture.topic, partition: partition, before: 1)
            }
            #expect(error?.kind == "refused")
        }
    }

    @Test(
        "an existing Kafka topic with unsuitable retention for dead letters gives a warning",
        .enabled(if: BrokerUnderTest.realKafka != nil, "needs a real broker in MOCRA_TEST_KAFKA"))
    func anExistingKafkaTopicIsValidated() async throws {
        try await BrokerFixture.with(.kafka, .tasks) { fixture in
            let warnings = try await fixture.broker.prepare(.init(fixture.topic, purpose: .deadLetters))
            #expect(warnings.count == 1 && warnings[0].hasSuffix("set retention.ms=-1"))
        }
    }

    @Test("broker calls fail during an outage, and succeed again after it", arguments: BrokerUnderTest.owned)
    func anOutageFailsCallsAndThenPasses(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .items, timeoutMs: 1_500) { fixture in
            let (broker, record) = (fixture.broker, BrokerRecord(value: [1]))
            try await fixture.setDown(true)
            async let health = BrokerError.of { try await broker.checkHealth() }
            let errors = [await broker.append([record], to: fixture.topic)[0], await health]
            #expect(
                errors.allSatisfy {
                    $0?.kind == "unavailable" && $0?.description.contains("127.0.0.1") == true
                })
            try await fixture.setDown(false)
            #expect(try await eventually { await broker.append([record], to: fixture.topic).isEmpty })
            await broker.close()
            #expect(
                await broker.append([record], to: fixture.topic)[0]?.description.hasSuffix("closed") == true)
        }
    }
}

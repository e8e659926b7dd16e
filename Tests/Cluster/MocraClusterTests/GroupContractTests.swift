import MocraBrokers
import TestSupport
import Testing

/// What every adapter promises about consumer groups.
struct GroupContractTests {
    @Test(
        "a group's next consumer receives only the messages that the previous one did not acknowledge",
        arguments: BrokerUnderTest.all)
    func onlyUnacknowledgedMessagesReachTheNextConsumer(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .tasks) { fixture in
            try await fixture.append(0..<20, key: "k")
            let first = EventLog(try await fixture.join())
            try await first.waitFor(20)
            try await first.waitForLag(20)
            let unfinished = first.messages.filter { [0, 7].contains($0.number) }
            for message in first.messages.reversed() where !unfinished.contains(message) {
                first.consumer.acknowledge(message.position)
            }
            await first.consumer.close()
            #expect(await first.consumer.receive(limit: 1) == nil)

            try await fixture.append(20..<21, key: "k")
            let second = EventLog(try await fixture.join(), isAcknowledging: true)
            try await second.waitFor(3)
            try await second.waitForLag(0)
            #expect(Set(second.numbers) == [0, 7, 20])
            let again = second.messages.filter(\.isRedelivered)
            #expect(Set(again.map(\.position)) == Set(unfinished.map(\.position)))
            #expect(Set(again.map(\.timestampMs)) == Set(unfinished.map(\.timestampMs)))
            await second.consumer.close()
        }
    }

    @Test(
        "a broker consumer at its in-flight limit keeps its partitions beyond the session timeout",
        arguments: BrokerUnderTest.all)
    func aBusyConsumerKeepsItsMessagesBeyondTheSessionTimeout(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .tasks, properties: ["max.poll.interval.ms": "6000"]) { fixture in
            try await fixture.append(0..<500, key: "k")
            let member = EventLog(try await fixture.join(inFlightMax: 3))
            try await member.waitFor(3)
            // tidy: allow sleep because the test is that nothing happens when the session timeout passes.
            try await Task.sleep(for: .milliseconds(7_500))
            #expect(member.numbers == [0, 1, 2])
            #expect(member.consumer.saturatedPartitions == 1)
            member.consumer.acknowledge(member.messages[1].position)
            try await member.waitFor(4)
            try await member.waitForLag(499)
            #expect(member.numbers == [0, 1, 2, 3])
            #expect(!member.events.contains { if case .revoked = $0 { true } else { false } })
            await member.consumer.close()
        }
    }

    @Test(
        "the consumers of a group share a topic's messages, and a paused consumer receives none",
        arguments: BrokerUnderTest.all)
    func consumersShareATopicAndAPausedOneGetsNothing(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .tasks) { fixture in
            let consumers = [try await fixture.join(), try await fixture.join()]
            consumers[1].setPaused(true)
            let (one, other) = (
                EventLog(consumers[0], isAcknowledging: true), EventLog(consumers[1], isAcknowledging: true)
            )
            try #require(try await eventually { one.isAssigned && other.isAssigned })
            try await fixture.append(0..<200)
            try await one.waitFor(1)
            #expect(other.numbers == [])
            one.consumer.setPaused(true)
            other.consumer.setPaused(false)
            try await fixture.append(200..<400)
            try await other.waitFor(1)
            one.consumer.setPaused(false)
            try await one.waitForLag(0)
            #expect(Set(one.numbers + other.numbers) == Set(0..<400))
            for consumer in consumers { await consumer.close() }
        }
    }

    @Test(arguments: BrokerUnderTest.owned)
    func aConsumerGetsEveryMessageDespiteBrokerOutages(_ kind: BrokerUnderTest) async throws {
        try await BrokerFixture.with(kind, .tasks) { fixture in
            try await fixture.append(0..<10)
            try await fixture.setDown(true)
            let member = EventLog(try await fixture.join(), isAcknowledging: true)
            try #require(try await eventually { member.failures.first?.kind == "unavailable" })
            try await fixture.setDown(false)
            try await member.waitFor(10)
            try await fixture.setDown(true)
            try await fixture.setDown(false)
            try #require(
                try await eventually { (try? await fixture.broker.offsets(of: fixture.topic)) != nil })
            try await fixture.append(10..<20)
            try await member.waitForLag(0)
            #expect(Set(member.numbers) == Set(0..<20))
            await member.consumer.close()
        }
    }

    @Test func cancellingAConsumersReceiveLosesNoMessage() async throws {
        try await BrokerFixture.with(.nats, .tasks) { fixture in
            let consumer = try await fixture.join()
            #expect(await consumer.receive(limit: 1) == .assigned([0]))
            let waiting = Task { await consumer.receive(limit: 5) }
            waiting.cancel()
            #expect(await waiting.value == nil)
            try await fixture.append(0..<3)
            let member = EventLog(consumer)
            try await member.waitFor(3)
            #expect(member.numbers.sorted() == [0, 1, 2])
            await consumer.close()
        }
    }

    @Test("a consumer reports a missing topic and resumes on the new one after NATS loses its data")
    func aConsumersPartitionIsRevokedWhenTheNATSServerLosesItsData() async throws {
        try await BrokerFixture.with(.nats, .tasks) { fixture in
            try await fixture.append(0..<1)
            let member = EventLog(try await fixture.join())
            try await member.waitFor(1)
            try await onThread {
                fixture.nats?.stop(wiping: true)
                try fixture.nats?.start()
            }
            try #require(try await eventually { member.failures.contains { $0.kind == "missingTopic" } })
            #expect(try await fixture.broker.prepare(.init(fixture.topic, purpose: .tasks)) == [])
            try await fixture.append(1..<2)
            try await member.waitFor(2)
            #expect(member.numbers == [0, 1] && member.events.contains(.revoked([0])))
            await member.consumer.close()
        }
    }

    @Test(
        "a Kafka consumer reports offsets that were deleted unread, and reads the remaining ones",
        .enabled(if: BrokerUnderTest.realKafka != nil, "needs a real broker in MOCRA_TEST_KAFKA"))
    func aDeletedKafkaOffsetIsReportedAndTheRestIsRead() async throws {
        try await BrokerFixture.with(.kafka, .deadLetters) { fixture in
            try await fixture.append(0..<6)
            let first = EventLog(try await fixture.join(inFlightMax: 1))
            try await first.waitFor(1)
            await first.consumer.close()
            try await fixture.broker.trim(fixture.topic, partition: 0, before: 4)
            let second = EventLog(try await fixture.join())
            try await second.waitFor(2)
            #expect(second.numbers == [4, 5])
            #expect(second.failures.contains { $0.description.contains("offsets 0 to 3 were deleted") })
            await second.consumer.close()
        }
    }
}

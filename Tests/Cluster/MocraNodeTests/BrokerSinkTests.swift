import MocraEngine
import TestSupport
import Testing

@testable import MocraBrokers

struct BrokerSinkTests {
    private func items(in topic: String, of broker: any Broker) async throws -> [BrokerRecord] {
        var records: [BrokerRecord] = []
        for (partition, offsets) in try await broker.offsets(of: topic) {
            records += try await broker.read(topic, partition: partition, from: offsets.lowerBound, limit: 99)
                .map(\.record)
        }
        return records
    }

    @Test("Kafka and NATS sinks each get every item, keyed by the item's ID", .timeLimit(.minutes(5)))
    func everySinkGetsEachItemUnderItsID() async throws {
        let (server, mock) = try await onThread { (try NATSServer(), try KafkaMock()) }
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1><a href=/a></a><a href=/b></a>") }
        let node = try await TestNode(
            """
            [[sinks]]
            type = "kafka"
            brokers = ["\(mock.address)"]
            topic = "lab.items"
            [[sinks]]
            type = "nats"
            url = "\(server.url)"
            topic = "lab.items"

            """ + TestNode.titles(origin.url()), in: TemporaryDirectory())
        _ = try await node.crawl()
        // The second run finds the NATS stream gone, and creates it again.
        try await onThread {
            server.stop(wiping: true)
            try server.start()
        }
        _ = try await node.crawl()
        #expect(try await node.ask("/metrics").text.contains("sink=\"nats-1\""))
        try await node.stop()

        var (kafka, nats) = (KafkaConfiguration(), NATSConfiguration())
        (kafka.brokers, nats.url) = ([mock.address], server.url)
        for (broker, count) in [(try Brokers.open(kafka), 6), (try Brokers.open(nats), 3)] {
            let records = try await items(in: "lab.items", of: broker)
            await broker.close()
            #expect(Set(records.map(\.key)).count == count)
            for record in records {
                let text = String(decoding: record.value, as: UTF8.self)
                #expect(text.hasSuffix("\"title\":\"Page\",\"_mocra_id\":\"\(record.key ?? "")\"}"))
            }
        }
        withExtendedLifetime((server, mock)) {}
    }
}

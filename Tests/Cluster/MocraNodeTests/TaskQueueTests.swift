import MocraEngine
import MocraNode
import TestSupport
import Testing

@testable import MocraBrokers

/// Tests/Process/Queues has the tests that need only the binary.
@Suite("Tasks for a Swift module")
struct TaskQueueTests {
    private struct Page: Node {
        static let key: NodeKey = "page"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { [] }
        func parse(_ page: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            NodeOutput()
        }
    }

    private struct Flaky: Module {
        struct NotYet: Error {}
        static let name = "flaky"
        let failuresLeft: Locked<Int>
        var workflow: Workflow { Workflow { Page() } }

        func preProcess(_ context: ModuleContext) async throws {
            guard failuresLeft.value > 0 else { return }
            failuresLeft.update { $0 -= 1 }
            throw NotYet()
        }
    }

    private struct Letters: Decodable {
        struct Letter: Decodable {
            var id, run, module, kind, text: String
            var attempts: Int
        }

        var messages: [Letter]
    }

    private func publish(_ task: String, to node: TestNode) async throws {
        var layers = ConfigurationLayers()
        layers.read(file: node.file)
        let broker = try #require(try Brokers.open(layers.finish()))
        try await broker.append(BrokerRecord(value: Array(task.utf8)), to: "lab.task")
        await broker.close()
    }

    private func firstRun(of node: TestNode) async throws -> String {
        _ = try await eventually { try await !node.ask("/runs").value(TestNode.Runs.self).runs.isEmpty }
        return try #require(try await node.ask("/runs").value(TestNode.Runs.self).runs.first).id
    }

    @Test("a broker task's failed run is retried, then dead-lettered, and completes when requeued")
    func retries() async throws {
        let server = try await onThread { try NATSServer() }
        defer { withExtendedLifetime(server) {} }
        let failuresLeft = Locked(3)
        let node = try await TestNode(
            """
            [channel_config]
            nack_max_retries = 1
            nack_backoff_ms = 10
            queue_codec = "json"
            nats = { url = "\(server.url)" }

            """ + TestNode.titles(), in: TemporaryDirectory(),
            linked: [NodeModule(Flaky(failuresLeft: failuresLeft))])
        try await publish("{\"module\": \"flaky\"}", to: node)
        let id = try await firstRun(of: node)
        _ = try await eventually { try await !node.ask("/dlq/messages").value(Letters.self).messages.isEmpty }
        let letter = try #require(
            try await node.ask("/dlq/messages?run=\(id)").value(Letters.self).messages.first)
        #expect(letter.run == id && letter.module == "flaky" && letter.kind == "internal")
        #expect(letter.attempts == 2 && letter.text.contains("NotYet") && failuresLeft.value == 1)

        #expect(try await node.ask("/dlq/messages/\(letter.id)/requeue", method: "POST").status == 200)
        #expect(try await node.run(id, reaches: .completed).starts == 4)
        #expect(try await node.ask("/runs").value(TestNode.Runs.self).runs.count == 1)
        #expect(try await node.ask("/dlq/messages").value(Letters.self).messages.isEmpty)
        try await node.stop()
    }

    @Test("an embedded node runs with Kafka, Raft and the API together")
    func kafkaWithRaft() async throws {
        let kafka = try await onThread { try KafkaMock() }
        defer { withExtendedLifetime(kafka) {} }
        let origin = try ScriptedOrigin { _ in .html("") }
        let node = try await TestNode(
            """
            [raft]
            addr = "127.0.0.1:\(try FreePort.next())"
            [channel_config.kafka]
            brokers = ["\(kafka.address)"]

            """ + TestNode.titles(), in: TemporaryDirectory(),
            linked: [NodeModule(Flaky(failuresLeft: Locked(0)))])
        try await publish("{\"module\": \"flaky\", \"seeds\": [\"\(origin.url())\"]}", to: node)
        #expect(try await node.run(firstRun(of: node), reaches: .completed).figures.pages == 1)
        #expect(try await eventually { try await node.ask("/status").text.contains("\"lag\":0") })
        #expect(try await node.ask("/ready").status == 200)
        try await node.stop()
    }
}

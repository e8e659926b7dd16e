import Foundation
import TestSupport
import Testing

/// `mocra-bench queue --backend kafka|nats` as its users run it. Speed is not judged here.
@Suite(.sharesMachine, .timeLimit(.minutes(5)))
struct BrokerBenchTests {
    private struct Figures: Decodable {
        struct Row: Decodable {
            var phase: String
            var ratio: Double
        }

        var backend: String
        var rows: [Row]
    }

    @Test(
        "the broker benchmark reports ratios for publishing, consuming and both",
        arguments: ["kafka", "nats"])
    func bothSidesAreMeasured(backend: String) async throws {
        let (server, mock) = try await onThread { (try NATSServer(), try KafkaMock()) }
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        let arguments = [
            "queue", "--backend", backend, "--broker", backend == "nats" ? server.url : mock.address,
        ]
        let result = try await TestSupport.run(
            program, arguments + ["--messages", "1000", "--batch", "100", "--rounds", "1", "--json"],
            withinMs: 240_000)
        expectEnded(result, ExitCode.done)
        let figures = try JSONDecoder().decode(Figures.self, from: Data(result.standardOutput.utf8))
        #expect(figures.backend == backend && figures.rows.map(\.phase) == ["publish", "consume", "both"])
        #expect(figures.rows.allSatisfy { $0.ratio > 0 })
        withExtendedLifetime((server, mock)) {}
    }
}

// Tests `mocra-bench queue` from the command line. Allocations are checked but times are not, because only
// times depend on the machine's load.
import Foundation
import TestSupport
import Testing

/// What `mocra-bench queue --json` prints.
private struct QueueFigures: Decodable {
    struct Row: Decodable {
        var form: String
        var batch: Int
        var nsPerMessage: Double
        var nsLow: Double
        var nsHigh: Double
        var cpuNsPerMessage: Double
        var allocationsPerMessageMax: Double?
        var waits: Int
    }

    var messageBytes: Int
    var messages: Int
    var capacity: Int
    var rounds: Int
    var rows: [Row]
}

@Suite("mocra-bench queue", .sharesMachine, .timeLimit(.minutes(5)))
struct QueueBenchTests {
    private func bench(_ arguments: [String]) async throws -> ProcessResult {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        return try await TestSupport.run(program, ["queue"] + arguments, withinMs: 240_000)
    }

    @Test("The queue benchmark runs each variant and batch size without allocating per message")
    func measuresAll() async throws {
        let result = try await bench([
            "--messages", "50000", "--rounds", "2", "--batch", "1,64", "--capacity", "100", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let found = try decoder.decode(QueueFigures.self, from: Data(result.standardOutput.utf8))
        #expect(found.messageBytes == 500 && found.messages == 50_000)
        #expect(found.capacity == 100 && found.rounds == 2)
        let names = found.rows.map { "\($0.form) \($0.batch)" }
        #expect(names == ["local 1", "local 64", "bounded 1", "bounded 64", "across 1", "across 64"])
        for row in found.rows {
            #expect(row.nsLow > 0 && row.nsLow <= row.nsPerMessage && row.nsPerMessage <= row.nsHigh)
            #expect(row.cpuNsPerMessage > 0, "\(row)")
            // A round's setup allocations are averaged over its messages, so the value is near 0.
            if let allocations = row.allocationsPerMessageMax { #expect(allocations < 0.01, "\(row)") }
        }
        // Within 50,000 messages the queue of 100 becomes full or empty, so some calls must wait.
        #expect(found.rows.filter { $0.form == "across" }.allSatisfy { $0.waits > 0 })
    }

    @Test("The queue benchmark's text output has one line per case")
    func printsText() async throws {
        let result = try await bench(["--messages", "1000", "--rounds", "1", "--batch", "8"])
        expectEnded(result, ExitCode.done)
        let lines = result.standardOutput.split(separator: "\n")
        #expect(lines.count == 4)
        #expect(lines.dropLast().allSatisfy { $0.contains(", batch 8 ") && $0.contains("ns per message") })
        #expect(lines.last?.contains("1000 messages of 500 bytes") == true)
    }

    @Test("The queue benchmark's help has examples and exits with 0")
    func helpHasExamples() async throws {
        let result = try await bench(["--help"])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput.contains("mocra-bench queue --batch"))
        for option in ["--messages", "--batch", "--capacity", "--rounds", "--json"] {
            #expect(result.standardOutput.contains(option))
        }
    }

    @Test(
        "Invalid queue benchmark arguments exit with 2 and a clear error",
        arguments: [
            (["--messages", "999"], "--messages is 999"),
            (["--capacity", "0"], "--capacity is 0"),
            (["--rounds", "0"], "--rounds is 0"),
            (["--batch", "1,,64"], "--batch"),
            (["--batch", "0"], "--batch \"0\""),
            (["--batch", "many"], "many"),
            (["--url", "http://127.0.0.1/"], "--url"),
        ])
    func isRefused(arguments: [String], mention: String) async throws {
        let result = try await bench(arguments)
        expectEnded(result, ExitCode.wrongUse)
        #expect(result.standardOutput == "")
        expectOneClearLine(result, mentions: [mention])
    }
}

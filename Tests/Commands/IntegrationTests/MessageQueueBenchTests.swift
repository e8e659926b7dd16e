// `mocra-bench queue --backend …` as its users run it. Speed is not judged here.
import Foundation
import TestSupport
import Testing

/// What `mocra-bench queue --backend rocksdb --json` prints.
private struct MessageQueueFigures: Decodable {
    struct Row: Decodable {
        var inFlight: Int
        var batch: Int
        var messages: Int
        var seconds: Double
        var messagesPerSecond: Double
        var cpuUsPerMessage: Double
    }

    var messageBytes: Int
    var backend: String
    var syncMode: String
    var rows: [Row]
}

@Suite("mocra-bench queue --backend", .sharesMachine, .timeLimit(.minutes(5)))
struct MessageQueueBenchTests {
    private func bench(_ arguments: [String]) async throws -> ProcessResult {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        return try await TestSupport.run(program, ["queue"] + arguments, withinMs: 240_000)
    }

    @Test(
        "The message queue benchmark measures each case, and leaves no files",
        arguments: ["rocksdb", "memory-queue"])
    func measures(backend: String) async throws {
        let folder = try TemporaryDirectory()
        let result = try await bench([
            "--backend", backend, "--seconds", "0.3", "--in-flight", "1,8", "--batch", "1,4", "--directory",
            folder.path, "--json",
        ])
        expectEnded(result, ExitCode.done)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let found = try decoder.decode(MessageQueueFigures.self, from: Data(result.standardOutput.utf8))
        #expect(found.messageBytes == 500 && found.backend == backend && found.syncMode == "fsync")
        #expect(found.rows.map { "\($0.inFlight) \($0.batch)" } == ["1 1", "8 1", "8 4"])
        for row in found.rows {
            #expect(row.messages > 0 && row.seconds >= 0.3 && row.cpuUsPerMessage > 0, "\(row)")
            #expect(row.messages % row.batch == 0)
            #expect(abs(row.messagesPerSecond * row.seconds / Double(row.messages) - 1) < 0.01, "\(row)")
        }
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }

    @Test("The message queue benchmark prints one line per case, and its settings")
    func printsText() async throws {
        let result = try await bench([
            "--backend", "rocksdb", "--seconds", "0.1", "--in-flight", "4", "--batch", "2", "--sync-mode",
            "async",
        ])
        expectEnded(result, ExitCode.done)
        let lines = result.standardOutput.split(separator: "\n")
        #expect(lines.count == 2)
        #expect(lines.first?.contains("4 in flight, batch 2") == true)
        #expect(lines.last?.contains("rocksdb, async") == true)
    }

    @Test(
        "Invalid message queue benchmark arguments exit with 2 and a clear error",
        arguments: [
            (["--backend", "kafka"], "kafka"),
            (["--backend", "rocksdb", "--seconds", "0"], "--seconds is 0"),
            (["--backend", "rocksdb", "--in-flight", "0"], "--in-flight \"0\""),
            (["--backend", "rocksdb", "--sync-mode", "never"], "never"),
            (["--backend", "rocksdb", "--in-flight", "2", "--batch", "3"], "--batch"),
        ])
    func isRefused(arguments: [String], mention: String) async throws {
        let result = try await bench(arguments)
        expectEnded(result, ExitCode.wrongUse)
        #expect(result.standardOutput == "")
        expectOneClearLine(result, mentions: [mention])
    }

    @Test("The message queue benchmark reports a missing directory")
    func namesDirectory() async throws {
        let result = try await bench(["--backend", "rocksdb", "--directory", "/nowhere/at/all"])
        #expect(result.exitCode == 1)
        expectOneClearLine(result, mentions: ["/nowhere/at/all"])
    }
}

import Foundation
import TestSupport
import Testing

@Suite("The summary of mocra crawl", .sharesMachine)
struct SummaryOutputTests {
    @Test("a long JSON summary stays on one line when both streams share a pipe")
    func longSummary() async throws {
        let origin = try ScriptedOrigin { _ in .html("") }
        // Without --allow-private, each seed yields a notice that quotes its URL.
        let seeds = (0..<10).map { origin.url("/\($0)" + String(repeating: "a", count: 1_500)) }
        let crawl = [
            "crawl", "--no-state", "--json", "-o", "/dev/null", "--robots", "ignore", "--delay", "0",
        ]
        let result = try await TestSupport.run(
            "/bin/sh", ["-c", "exec \"$@\" 2>&1", "sh", try Mocra.binary()] + crawl + seeds)
        let lines = result.standardOutput.split(separator: "\n").drop { !$0.hasPrefix("{") }
        let line = try #require(lines.first, "\(result.standardOutput)")
        #expect(line.utf8.count > 8_192, "the summary must exceed the buffer of standard output")
        let summary = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
        #expect(summary?["ledger"] != nil)
        #expect(lines.dropFirst().contains { $0.hasPrefix("ledger ") })
    }
}

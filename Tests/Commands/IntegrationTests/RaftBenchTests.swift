import Foundation
import TestSupport
import Testing

/// `mocra-bench raft` from the command line. Speed is not judged here.
@Suite("mocra-bench raft", .sharesMachine, .timeLimit(.minutes(5)))
struct RaftBenchTests {
    private struct Figures: Decodable {
        struct Load: Decodable {
            var perSecond: Double
        }

        struct Row: Decodable {
            var operation: String
            var inFlight: Int
            var mocra: Load
            var etcd: Load?
            var ratio: Double?
        }

        var rows: [Row]
        var failover: [String: Double]
    }

    private func bench(_ arguments: [String]) async throws -> ProcessResult {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        let common = ["raft", "--peer-folder", TestData.packageRoot + "/perf/peers"]
        return try await TestSupport.run(program, common + arguments, withinMs: 240_000)
    }

    @Test("The Raft benchmark measures each workload, and etcd if installed, and leaves no data")
    func measures() async throws {
        let folder = try TemporaryDirectory()
        let hasEtcd = FileManager.default.isExecutableFile(atPath: "/usr/bin/etcd")
        let arguments = ["--seconds", "0.1", "--rounds", "1", "--election-timeout", "2000", "--json"]
        let result = try await bench(
            arguments + ["--directory", folder.path] + (hasEtcd ? [] : ["--skip-etcd"]))
        expectEnded(result, ExitCode.done)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let found = try decoder.decode(Figures.self, from: Data(result.standardOutput.utf8))
        #expect(found.rows.map { "\($0.operation) \($0.inFlight)" } == ["write 1", "write 64", "read 64"])
        for row in found.rows {
            #expect(row.mocra.perSecond > 0 && (row.etcd != nil) == hasEtcd && (row.ratio != nil) == hasEtcd)
        }
        #expect(found.failover["mocra_ms", default: 0] > 0)
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }

    @Test(
        "The Raft benchmark names an option that is out of range",
        arguments: ["--seconds", "--rounds", "--election-timeout"])
    func refusesZero(option: String) async throws {
        let result = try await bench([option, "0"])
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: ["\(option) is 0"])
    }
}

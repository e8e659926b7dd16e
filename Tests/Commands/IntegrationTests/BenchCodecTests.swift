// Tests the arguments and output of `mocra-bench codec`. Speed is not judged here.
import Foundation
import TestSupport
import Testing

/// What `mocra-bench codec --json` prints.
private struct CodecFigures: Decodable {
    struct Row: Decodable {
        var row: String
        var ns: Double
        var nsLow: Double
        var nsHigh: Double
        var targetNs: Double?
        var ratio: Double?
    }

    var bytes: Int
    var fields: Int
    var rounds: Int
    var rows: [Row]
    var types: [Row]
    var msgpackCDecodeNs: Double?
}

@Suite("mocra-bench codec", .sharesMachine, .timeLimit(.minutes(5)))
struct BenchCodecTests {
    private func bench(
        _ arguments: [String], environment: [String: String?] = [:]
    ) async throws -> ProcessResult {
        let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
        return try await TestSupport.run(
            program, ["codec"] + arguments, environment: environment, withinMs: 120_000)
    }

    @Test("The codec benchmark times each operation, and compares with msgpack-c")
    func measures() async throws {
        let result = try await bench([
            "--turns", "300", "--rounds", "3", "--json", "--against", "msgpack-c", "--peer-folder",
            TestData.packageRoot + "/perf/peers", "--against", "msgspec", "--python",
            TestData.packageRoot + "/.build/python/bin/python3",
        ])
        expectEnded(result, ExitCode.done)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let found = try decoder.decode(CodecFigures.self, from: Data(result.standardOutput.utf8))
        #expect(found.bytes == 524 && found.fields == 12 && found.rounds == 3)
        #expect(
            found.rows.map(\.row) == ["encode", "view", "owned", "route", "json_encode", "json_decode"])
        for row in found.rows {
            #expect(row.ns > 0 && row.nsLow <= row.ns && row.ns <= row.nsHigh, "\(row)")
            #expect((row.ratio != nil) == ["encode", "view", "owned"].contains(row.row), "\(row)")
        }
        #expect(try #require(found.msgpackCDecodeNs) > 0)
        for route in ["Codable", "macro", "msgspec"] {
            #expect(found.types.count { $0.row.hasSuffix(route) } == 6)
        }
    }

    @Test("The codec benchmark's text output lists the operations and rounds")
    func printsText() async throws {
        let result = try await bench(["--turns", "100", "--rounds", "2"])
        expectEnded(result, ExitCode.done)
        for words in ["encode ", "decode, borrowed", "JSON decode", "2 rounds of 100"] {
            #expect(result.standardOutput.contains(words), "\(result.standardOutput)")
        }
    }

    @Test(
        "Invalid codec benchmark arguments exit with 2 and a clear error",
        arguments: [
            (["--turns", "0"], "--turns"), (["--rounds", "1001"], "--rounds"),
            (["--against", "x"], "msgpack-c"),
        ])
    func refuses(arguments: [String], word: String) async throws {
        let result = try await bench(arguments)
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: [word])
    }

    @Test("the codec benchmark names the missing compiler when it cannot build msgpack-c's benchmark")
    func namesMissingCompiler() async throws {
        let folder = TestData.packageRoot + "/perf/peers"
        let result = try await bench(
            ["--against", "msgpack-c", "--peer-folder", folder], environment: ["PATH": "/nonexistent"])
        expectEnded(result, ExitCode.failed)
        expectOneClearLine(result, mentions: ["msgpack_codec.c", "gcc"])
    }
}

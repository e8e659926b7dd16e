// Runs examples/embed-fast-path against nginx and reads its envelopes with Python.
import Foundation
import Glibc
import TestSupport
import Testing

private enum EmbedExample {
    private static let python = TestData.packageRoot + "/.build/python/bin/python3"

    static let program = Bundle.main.bundlePath + "/EmbedExample"

    /// One record of the example's output file.
    struct Value: Decodable, Sendable {
        var url: String
        var status: Int?
        var type: String?
        var us: Int?
        var body: String?
        var error: String?
        var message: String?
    }

    static func values(_ path: String) async throws -> [Value] {
        // The file must be a sequence of complete values, with no partial one at the end.
        let script = """
            import json, sys, msgpack
            data = open(sys.argv[1], "rb").read()
            reader = msgpack.Unpacker(raw=False, strict_map_key=False)
            reader.feed(data)
            for envelope in reader:
                # The numbers are those of the envelope's fields and of the messages'.
                assert envelope[0] == 1 and envelope[5] == "embed-fast-path" and len(envelope[9]) == 16
                message = msgpack.unpackb(envelope[18], raw=False, strict_map_key=False)
                if envelope[1] == 3:
                    types = [v for k, v in message[3] if k.lower() == "content-type"]
                    print(json.dumps({"url": message[1], "status": message[2], "type": types[0],
                                      "body": message[4].decode(), "us": message[8][5]}))
                else:
                    assert envelope[1] == 5
                    print(json.dumps({"url": message[4], "error": message[1], "message": message[3]}))
            sys.exit(0 if reader.tell() == len(data) else "the last value is cut off")
            """
        let result = try await TestSupport.run(python, ["-c", script, path])
        guard result.ending == .exited(0) else { throw TestSupportError(result.standardError) }
        let decoder = JSONDecoder()
        return try result.standardOutput.split(separator: "\n").map {
            try decoder.decode(Value.self, from: Data($0.utf8))
        }
    }
}

@Suite("The example that embeds the fast path", .sharesMachine, .timeLimit(.minutes(5)))
struct EmbedExampleTests {
    private func nginx() async throws -> NginxServer {
        try await onThread {
            try NginxServer([
                NginxSite(
                    .directives(
                        """
                        default_type text/plain;
                        location / { return 200 "page $request_uri"; }
                        location /missing { return 404 "nothing"; }
                        """))
            ])
        }
    }

    @Test("the embedding example obeys its rate limit, and writes one MessagePack result per URL")
    func list() async throws {
        let program = EmbedExample.program
        let nginx = try await nginx()
        let directory = try TemporaryDirectory()
        let refused = try RefusedPort()
        let pages = (0..<20).map { nginx.url() + "/\($0)" }
        let list = try directory.write("urls.txt", pages.joined(separator: "\n") + "\n\n")
        let other = ["\(nginx.url())/missing", "http://127.0.0.1:\(refused.port)/", "mailto:nobody"]
        let output = directory.file("results.msgpack")
        let started = Date().timeIntervalSince1970
        let result = try await run(
            program, ["--output", output, "--from", list, "--rate", "20", "--allow-private"] + other)
        expectEnded(result, 0)
        #expect(result.standardOutput == "21 responses, 2 failures, 0 not requested\n")
        let values = try await EmbedExample.values(output)
        #expect(Set(values.map(\.url)) == Set(pages + other) && values.count == 23)
        for value in values where pages.contains(value.url) {
            let path = value.url.dropFirst(nginx.url().count)
            #expect(value.status == 200 && value.body == "page \(path)" && value.type == "text/plain")
            #expect((value.us ?? 0) > 0)
        }
        #expect(values.first { $0.url == other[0] }?.status == 404)
        #expect(values.first { $0.url == other[1] }?.error == "connect")
        #expect(values.first { $0.url == other[2] }?.error == "config")
        let log = try await settled(21) { try nginx.accessLog() }
        #expect(log.count == 21)
        #expect(log.allSatisfy { $0.userAgent == "embed-fast-path/1.0" })
        // 21 of the 22 requests go to this host. At 20 per second they take at least a second. That counts
        // from the start, since a busy machine can deliver the first one late.
        let seconds = (log.map(\.msec).max() ?? 0) - started
        #expect(seconds > 0.95, "21 requests came within \(seconds) s")
    }

    @Test(
        "a signal stops the embedding example at once, and its results so far are saved",
        arguments: [SIGINT, SIGTERM])
    func stopped(signal: Int32) async throws {
        let program = EmbedExample.program
        let nginx = try await nginx()
        let directory = try TemporaryDirectory()
        let output = directory.file("results.msgpack")
        let urls = (0..<50).map { nginx.url() + "/\($0)" }
        // The second request would come after the deadline of this test.
        let process = try RunningProcess(
            program, ["--output", output, "--rate", "0.001", "--allow-private"] + urls)
        let isThere = { @Sendable in FileManager.default.fileExists(atPath: output) }
        #expect(try await eventually { try isThere() && readBytes(output).count > 0 })
        process.kill(signal)
        let ending = try await process.ended(withinMs: 30_000)
        #expect(ending == .exited(1), "\(process.standardError)")
        #expect(process.standardOutput == "1 responses, 0 failures, 49 not requested\n")
        #expect(try await EmbedExample.values(output).count == 1)
    }

    @Test("the embedding example reports bad arguments, URL lists and output files")
    func wrongUse() async throws {
        let program = EmbedExample.program
        for (arguments, code, mention) in [
            ([], 2, "--output is missing"), (["--output"], 2, "--output needs a value"),
            (["--output", "x"], 2, "no URL"), (["--what"], 2, "--what is not known"),
            (["--output", "x", "--rate", "0", "http://a/"], 2, "--rate is a number"),
            (["--output", "x", "--from", "/nowhere/urls.txt"], 1, "urls.txt"),
            (["--output", "/nowhere/results", "http://a/"], 1, "results"),
        ] as [([String], Int32, String)] {
            let result = try await run(program, arguments)
            expectEnded(result, code)
            #expect(result.standardError.contains(mention), "\(arguments): \(result.standardError)")
        }
        // An unwritable output is reported, and stops the program.
        let nginx = try await nginx()
        let full = try await run(
            program, ["--output", "/dev/full", "--allow-private", "--rate", "1000", nginx.url() + "/"])
        expectEnded(full, 1)
        #expect(!full.standardError.isEmpty)
    }
}

// Tests `-o URL` and `-o postgres:TABLE` on crawls that are killed. Every item must arrive, with no duplicate
// keys.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("Items that go to a server", .sharesMachine)
struct NetworkSinkTests {
    private static let pages = 300

    /// Starts the crawl and kills it at a random moment, up to six times, and then runs it to completion.
    private func crawlWithKills(_ arguments: [String], state: String, seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        for _ in 0..<6 {
            let process = try Mocra.start(arguments + ["--resume", state])
            let pause = Int.random(in: 100...900, using: &random)
            if try await process.ended(withinMs: pause) != nil { break }
            process.kill(SIGKILL)
            _ = try await process.ended(withinMs: 60_000)
        }
        let last = try await Mocra.run(arguments + ["--resume", state], withinMs: 120_000)
        expectEnded(last, ExitCode.done)
    }

    private func arguments(_ origin: ScriptedOrigin, _ output: [String]) -> [String] {
        ["crawl", origin.url(), "--allow-private", "--delay", "2", "--concurrency", "4", "--quiet"] + output
    }

    @Test(
        "a flaky webhook gets each item once, if it deduplicates by Idempotency-Key",
        arguments: TestSize.first(1, of: [1, 2] as [UInt64]))
    func webhook(seed: UInt64) async throws {
        let origin = try linkedPages(Self.pages)
        let random = Locked(SeededRandom(seed: seed))
        let hook = try ScriptedOrigin { _ in
            var chance = 0
            random.update { chance = Int.random(in: 0..<4, using: &$0) }
            return switch chance {
            case 0: .response(503, headers: [("Retry-After", "0")])
            case 1: [.reset]
            default: .response(200)
            }
        }
        let folder = try TemporaryDirectory()
        try await crawlWithKills(
            arguments(origin, ["-o", hook.url("/items")]), state: folder.file("state"), seed: seed)
        var batches: [String: [UInt8]] = [:]
        for request in hook.requests {
            let key = try #require(request.header("idempotency-key"))
            if let earlier = batches[key] { #expect(earlier == request.body, "\(key) came with other items") }
            batches[key] = request.body
        }
        let urls = try batches.values.flatMap {
            try Mocra.items(String(decoding: $0, as: UTF8.self)).map(\.url)
        }
        expectSame(Set(urls), linkedURLs(origin, Self.pages), "URLs")
        #expect(urls.count == Self.pages + 1, "an item came twice")
        #expect(hook.requests.count > batches.count)
    }

    @Test("a repeatedly killed crawl writes each item to Postgres once")
    func postgres() async throws {
        let origin = try linkedPages(Self.pages)
        let server = try await onThread { try PostgresServer() }
        let folder = try TemporaryDirectory()
        let output = ["-o", "postgres:items", "--output-secret", try folder.write("dsn", server.dsn)]
        try await crawlWithKills(arguments(origin, output), state: folder.file("state"), seed: 3)
        let urls = try server.query("SELECT item->>'url' FROM items").split(separator: "\n").map {
            String($0)
        }
        expectSame(Set(urls), linkedURLs(origin, Self.pages), "URLs")
        #expect(urls.count == Self.pages + 1, "an item is there twice")
    }

    @Test("a repeatedly killed crawl delivers each item to Kafka at least once, keyed by its ID")
    func kafka() async throws {
        let origin = try linkedPages(Self.pages)
        let mock = try await onThread { try KafkaMock() }
        let folder = try TemporaryDirectory()
        try await crawlWithKills(
            arguments(origin, ["-o", "kafka://\(mock.address)/items"]), state: folder.file("state"), seed: 4)
        let records = try await TestSupport.run(
            "/usr/bin/kcat", ["-C", "-b", mock.address, "-t", "items", "-e", "-q", "-f", "%k %s\\n"])
        var items: [Substring: Substring] = [:]
        for line in records.standardOutput.split(separator: "\n") {
            let key = line.prefix { $0 != " " }
            #expect(line.hasSuffix("\"_mocra_id\":\"\(key)\"}"))
            items[key] = line.dropFirst(key.count + 1)
        }
        let urls = try Mocra.items(items.values.map { $0 + "\n" }.joined()).map(\.url)
        expectSame(Set(urls), linkedURLs(origin, Self.pages), "URLs")
        #expect(urls.count == Self.pages + 1, "an item has two ids")
        withExtendedLifetime(mock) {}
    }

    @Test("NATS output logs in with a password, and saves an item over max_payload to a file")
    func nats() async throws {
        let origin = try ScriptedOrigin { request in
            .html(
                request.target == "/big"
                    ? "<h1>\(String(repeating: "x", count: 9_000))</h1>" : "<a href=/big></a>")
        }
        let server = try await onThread {
            try NATSServer(
                configuration: "max_payload: 8000\nauthorization { user: ann, password: pw, timeout: 30 }")
        }
        let folder = try TemporaryDirectory()
        let secret = try folder.write("secret", "ann:wrong\n")
        let command = arguments(
            origin,
            [
                "-o", server.url + "/items", "--output-secret", secret, "--select", "h=css:h1", "--resume",
                folder.file("state"),
            ])
        let refused = try await Mocra.run(command)
        expectEnded(refused, ExitCode.failed)
        #expect(refused.standardError.contains("password"))
        _ = try folder.write("secret", "ann:pw\n")
        #expect(try await Mocra.run(command).exitCode == 3)
        #expect(
            try Mocra.items(readText(folder.file("state/refused-0.jsonl"))).map(\.url) == [origin.url("/big")]
        )
        withExtendedLifetime(server) {}
    }

    @Test("a webhook's 401 and an invalid output URL each give a one-line error")
    func refuses() async throws {
        let origin = try linkedPages(1)
        let hook = try ScriptedOrigin { _ in .response(401) }
        let refused = try await Mocra.run(arguments(origin, ["-o", hook.url()]))
        expectEnded(refused, ExitCode.failed)
        expectOneClearLine(
            refused, mentions: [hook.url().dropLast().description, "401", "secret", "--resume"])
        for (output, word) in [
            ("https://", "-o"), ("postgres:", "postgres:items"), ("postgresql://u:p@h/d", "--output-secret"),
            ("kafka://127.0.0.1", "TOPIC"), ("nats://u:p@127.0.0.1/a", "--output-secret"),
        ] {
            let result = try await Mocra.run(arguments(origin, ["-o", output]))
            expectEnded(result, ExitCode.wrongUse)
            expectOneClearLine(result, mentions: [word])
        }
    }
}

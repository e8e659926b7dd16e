// Runs the commands of the scheduling and network sink guides in a temporary folder. The tests replace only
// the hosts and the schedules, which fire every second.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("Commands of the guides", .sharesMachine)
struct GuideCommandTests {
    /// A guide's fenced code blocks in one language.
    static func blocks(_ guide: String, _ language: String) throws -> [String] {
        let text = try readText(TestData.packageRoot + "/docs/guides/\(guide).md")
        return text.components(separatedBy: "\n```\(language)\n").dropFirst().map {
            $0.components(separatedBy: "\n```")[0]
        }
    }

    /// Starts a code block in a shell that execs the last command.
    private func start(
        _ block: String, in folder: TemporaryDirectory, _ changes: [(String, String)]
    ) throws -> RunningProcess {
        var text = block
        for (old, new) in changes { text = text.replacing(old, with: new) }
        var lines = text.split(separator: "\n").map { String($0) }
        let last = lines.removeLast()
        #expect(last.hasPrefix("mocra crawl "))
        let options = "--allow-private --delay 0 --state state"
        lines.append("exec \(try Mocra.binary()) \(last.dropFirst("mocra ".count)) \(options)")
        return try RunningProcess("/bin/sh", ["-ec", "cd \(folder.path)\n" + lines.joined(separator: "\n")])
    }

    @Test("the scheduling guide's commands run scheduled crawls", arguments: 0..<2)
    func scheduling(_ number: Int) async throws {
        let origin = try linkedPages(3)
        let folder = try TemporaryDirectory()
        let blocks = try Self.blocks("scheduling", "sh")
        try #require(blocks.count == 2)
        let process = try start(
            blocks[number], in: folder,
            [
                ("https://docs.example.org/", origin.url()), ("0 3 * * *", "* * * * * *"),
                ("@every 6h", "@every 1s"),
            ])
        let files = { @Sendable in
            try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.hasSuffix(".jsonl") }
        }
        #expect(
            try await eventually(withinMs: 60_000) {
                try files().contains { try readText(folder.file($0)).split(separator: "\n").count >= 4 }
            }, "\(process.standardError)")
        process.kill(SIGTERM)
        #expect(try await process.ended(withinMs: 40_000) != nil)
    }

    @Test("the guide's webhook command delivers items")
    func webhook() async throws {
        let origin = try linkedPages(3)
        let hook = try ScriptedOrigin { _ in .response(200) }
        let folder = try TemporaryDirectory()
        let process = try start(
            try Self.blocks("network-sinks", "sh")[0], in: folder,
            [("https://docs.example.org/", origin.url()), ("https://hooks.example.org/", hook.url())])
        #expect(
            try await process.ended(withinMs: 60_000) == .exited(ExitCode.done), "\(process.standardError)")
        #expect(
            hook.requests.allSatisfy { $0.header("authorization") == "Bearer 7e1f" && $0.target == "/items" })
        let items = try hook.requests.flatMap { try Mocra.items(String(decoding: $0.body, as: UTF8.self)) }
        #expect(items.count == 4)
    }

    @Test("the guide's Postgres command delivers items")
    func postgres() async throws {
        let origin = try linkedPages(3)
        let server = try await onThread { try PostgresServer() }
        let folder = try TemporaryDirectory()
        let process = try start(
            try Self.blocks("network-sinks", "sh")[1], in: folder,
            [
                ("https://docs.example.org/", origin.url()),
                ("postgresql://crawler:secret@db.example.org/crawl", server.dsn),
            ])
        #expect(
            try await process.ended(withinMs: 60_000) == .exited(ExitCode.done), "\(process.standardError)")
        let view = try #require(try Self.blocks("network-sinks", "sql").last)
        #expect(try server.query(view) == "")
        #expect(try server.query("SELECT count(*) FROM pages WHERE status = 200") == "4")
    }
}

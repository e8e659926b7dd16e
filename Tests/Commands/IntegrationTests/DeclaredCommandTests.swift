// Tests the commands for declared modules: check, crawl --module, parse, replay and shell.
import Foundation
import TestSupport
import Testing

@Suite("Declared modules on the command line", .sharesMachine)
struct DeclaredCommandTests {
    /// A shop of twenty pages.
    private static func shop() throws -> ScriptedOrigin {
        try ScriptedOrigin { request in
            if request.target == "/robots.txt" { return .html("User-agent: *\nDisallow: /no") }
            guard request.target == "/" else {
                return .html(
                    "<h1>Thing \(request.target.dropFirst())</h1><p class=p>\(request.target.count) €</p>")
            }
            return .html((1...20).map { "<a class=thing href=/\($0)>x</a>" }.joined())
        }
    }

    private static func module(_ origin: ScriptedOrigin, _ directory: TemporaryDirectory) throws -> String {
        try directory.write(
            "shop.toml",
            """
            [[modules]]
            name = "shop"
            start = "\(origin.url("/"))"
            [[modules.nodes]]
            key = "list"
            follow = [{ css = "a.thing", to = "thing" }]
            [[modules.nodes]]
            key = "thing"
            [modules.nodes.fields]
            name = { css = "h1", required = true }
            price = { css = ".p", type = "int", match = "[0-9]+" }
            """)
    }

    @Test("Checking a module file prints its workflow, or each error with its location")
    func check() async throws {
        let (origin, directory) = (try Self.shop(), try TemporaryDirectory())
        let path = try Self.module(origin, directory)
        let right = try await Mocra.run(["check", path])
        expectEnded(right, ExitCode.done)
        #expect(
            right.standardOutput == """
                shop, version 1: seeds 1
                  list: → thing
                  thing: items name!, price

                """)
        let wrong = try directory.write(
            "wrong.toml", try readText(path).replacing("css = \"h1\"", with: "cs = 1"))
        let result = try await Mocra.run(["check", path, wrong])
        expectEnded(result, ExitCode.wrongUse)
        let lines = result.standardError.split(separator: "\n")
        #expect(
            lines.count == 2
                && lines.allSatisfy { $0.hasPrefix("\(wrong):10: modules[0].nodes[1].fields.name") })
    }

    @Test("Suspended inputs can be listed and decided, and approved ones run on resume")
    func suspensions() async throws {
        let (origin, directory) = (try Self.shop(), try TemporaryDirectory())
        let path = try directory.write(
            "shop.toml",
            """
            [[modules]]
            name = "shop"
            start = "\(origin.url("/"))"
            [[modules.nodes]]
            key = "list"
            each = { css = "a.thing" }
            fields = { id = { css = "a::attr(href)", match = "[0-9]+" } }
            emit = false
            [[modules.nodes]]
            key = "thing"
            request = { url = "\(origin.url(""))/{{input.id}}" }
            fields = { name = "css:h1" }
            wait = { reason = "Fetch {{input.id}}?" }
            [[modules.edges]]
            from = "list"
            to = "thing"
            when = { field = "id", op = "matches", value = "^1" }
            """)
        let state = directory.file("state")
        let flags = ["--allow-private", "--delay", "0"]
        let first = try await Mocra.run(
            ["crawl", "--module", path, "--state", state, "-o", directory.file("items.jsonl")] + flags)
        expectEnded(first, ExitCode.limited)
        #expect(first.standardError.contains("waiting  11 for approval"))
        #expect(first.standardError.contains("mocra suspensions --state \(state)"))

        let listed = try await Mocra.run(["suspensions", "--state", state, "--json"])
        expectEnded(listed, ExitCode.done)
        let lines = listed.standardOutput.split(separator: "\n")
        #expect(
            lines.count == 11 && lines[0].hasPrefix(#"{"id":1,"reason":"Fetch 1?","facts":{"id":"1"},"#))
        expectEnded(
            try await Mocra.run(["suspensions", "approve", "1", "3", "--state", state]), ExitCode.done)
        let gone = try await Mocra.run(["suspensions", "approve", "1", "--state", state])
        expectEnded(gone, ExitCode.failed)
        #expect(gone.standardError.contains("suspensions not found: 1"))
        expectEnded(try await Mocra.run(["suspensions", "escalate", "2", "--state", state]), ExitCode.done)
        let text = try await Mocra.run(["suspensions", "--state", state])
        #expect(text.standardOutput.hasPrefix("2  Fetch 10?  (escalated)\n   id: 10\n"))

        let second = try await Mocra.run(["crawl", "--resume", state] + flags)
        expectEnded(second, ExitCode.limited)
        expectEnded(try await Mocra.run(["suspensions", "reject", "--all", "--state", state]), ExitCode.done)
        let third = try await Mocra.run(["crawl", "--resume", state] + flags)
        expectEnded(third, ExitCode.done)
        #expect(third.standardError.contains("rejected 9"))
        #expect(
            try readText(directory.file("items.jsonl")).split(separator: "\n").sorted()
                == [#"{"name":"Thing 1"}"#, #"{"name":"Thing 11"}"#])
    }

    @Test("A declared module gives the same items in a resumed crawl, a replay and mocra parse")
    func crawl() async throws {
        let (origin, directory) = (try Self.shop(), try TemporaryDirectory())
        let path = try Self.module(origin, directory)
        let state = directory.file("state")
        let (items, archive) = (directory.file("items.jsonl"), directory.file("pages.warc.gz"))
        let flags = ["--allow-private", "--delay", "0", "--quiet"]
        let first = try await Mocra.run(
            ["crawl", "--module", path, "--state", state, "-o", items, "-o", archive, "--max-pages", "8"]
                + flags)
        expectEnded(first, ExitCode.limited)
        expectEnded(
            try await Mocra.run(["crawl", "--resume", state, "--max-pages", "100"] + flags), ExitCode.done)
        let lines = try readText(items).split(separator: "\n").sorted()
        #expect(lines.count == 20 && lines.contains(#"{"name":"Thing 12","price":3}"#))

        let again = try await Mocra.run(["replay", "--module", path, "--warc", archive, "--quiet"])
        expectEnded(again, ExitCode.done)
        #expect(again.standardOutput.split(separator: "\n").sorted() == lines)

        let one = try await Mocra.run(
            ["parse", origin.url("/7"), "--module", path, "--node", "thing", "--allow-private"])
        expectEnded(one, ExitCode.done)
        #expect(one.standardOutput == #"{"name":"Thing 7","price":2}"# + "\n")

        let both = try await Mocra.run(["crawl", "--select", "a=css:a", "--module", path])
        expectEnded(both, ExitCode.wrongUse)
        expectOneClearLine(both, mentions: ["--module", "omit --select"])
    }

    @Test("mocra shell runs selector, fetch and robots commands from standard input")
    func shell() async throws {
        let origin = try Self.shop()
        let script = """
            css a::attr(href)
            fetch 7
            xpath string(//h1)
            regex ([0-9]+) €
            title
            robots
            robots /no/way
            """
        let result = try await Mocra.run(["shell", origin.url("/"), "--allow-private"], input: .text(script))
        expectEnded(result, ExitCode.done)
        let lines = result.standardOutput.split(separator: "\n", omittingEmptySubsequences: false)
        #expect(lines.prefix(20).last == "/20")
        #expect(
            lines.dropFirst(20) == [
                "Thing 7", "2", "", "\(origin.url("/7")): allowed", "\(origin.url("/no/way")): disallowed",
                "",
            ], "\(lines)")
        let wrong = try await Mocra.run(
            ["shell", origin.url("/"), "--allow-private"], input: .text("css a["))
        expectEnded(wrong, ExitCode.failed)
        #expect(wrong.standardError.contains("character 3"))
    }

    @Test("mocra new writes a package whose code matches the code compiled in these tests")
    func new() async throws {
        let directory = try TemporaryDirectory(prefix: "mocra-new")
        let command = "cd \"$1\" && exec \"$2\" new titles"
        let arguments = ["-c", command, "new", directory.path, try Mocra.binary()]
        expectEnded(try await run("/bin/sh", arguments, withinMs: 60_000), ExitCode.done)
        let compiled = try readText(
            TestData.packageRoot + "/Tests/MocraEngineTests/Guides/NewPackageTests.swift")
        for file in [
            "Sources/titles/Spider.swift", "Sources/titles/Main.swift", "Tests/titlesTests/SpiderTests.swift",
        ] {
            let text = try readText(directory.file("titles/" + file))
            // The comparison ignores imports and `@main`.
            let code = text.split(separator: "\n", omittingEmptySubsequences: false).filter { line in
                !line.hasPrefix("import ") && !line.hasPrefix("@testable") && line != "@main"
            }
            let body = code.joined(separator: "\n").trimmingCharacters(in: .newlines)
            #expect(!body.isEmpty && compiled.contains(body), "\(file)")
        }
        // Existing files are not overwritten.
        expectEnded(try await run("/bin/sh", arguments, withinMs: 60_000), ExitCode.wrongUse)
    }
}

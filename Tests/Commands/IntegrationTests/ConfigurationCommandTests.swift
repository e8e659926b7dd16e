// Tests `mocra config`, and a crawl that takes its settings and modules from a file.
import Foundation
import TestSupport
import Testing

@Suite("Configuration files on the command line")
struct ConfigurationCommandTests {
    @Test("a configuration file can be validated, shown with each value's origin, and used by a crawl")
    func file() async throws {
        let origin = try ScriptedOrigin { request in
            request.target == "/"
                ? .html("<h1>One</h1>" + (0..<9).map { "<a href=/\($0)>x</a>" }.joined())
                : .html("<h1>Page</h1>")
        }
        let folder = try TemporaryDirectory(prefix: "mocra-config")
        let file = try folder.write(
            "mocra.toml",
            """
            name = "docs"
            [frontier]
            max_pages = 3
            [politeness]
            delay_ms = 0
            robots = "ignore"
            [download_config]
            address_policy = "any"
            [[modules]]
            name = "titles"
            start = ["\(origin.url())"]
            [[modules.nodes]]
            key = "page"
            fields = { title = "css:h1" }
            follow = ["css:a"]
            """)
        let checked = try await Mocra.run(["config", "check", file])
        expectEnded(checked, ExitCode.done)
        #expect(checked.standardOutput.contains("keys set: 4, modules: 1"))
        let shown = try await Mocra.run(
            ["config", "show", file, "--changed", "--set", "frontier.max_depth=1"],
            environment: ["MOCRA_FRONTIER__MAX_PAGES": "5"])
        #expect(shown.standardOutput.contains("frontier.max_pages = 5  # MOCRA_FRONTIER__MAX_PAGES\n"))
        #expect(shown.standardOutput.contains("frontier.max_depth = 1  # --set\n"))

        let items = folder.file("items.jsonl")
        let state = ["--resume", folder.file("state"), "--quiet"]
        let crawled = try await Mocra.run(["crawl", "--config", file, "-o", items] + state)
        expectEnded(crawled, ExitCode.limited)
        #expect(try readText(items).split(separator: "\n").count == 3)
        // The flag overrides the file, which the resumed crawl remembers.
        let more = try await Mocra.run(["crawl", "--max-pages", "6"] + state)
        expectEnded(more, ExitCode.limited)
        #expect(try readText(items).split(separator: "\n").count == 6)

        let wrong = try folder.write("wrong.toml", "[politeness]\ndelay = 1\nrobots = 5\n")
        let refused = try await Mocra.run(["crawl", origin.url(), "--config", wrong])
        expectEnded(refused, ExitCode.wrongUse)
        #expect(refused.standardError.contains("wrong.toml:2: politeness.delay: no such key; did you mean"))
        #expect(refused.standardError.contains("wrong.toml:3: politeness.robots: found 5"))
    }
}

// Schemathesis generates valid and invalid requests from the OpenAPI document, and checks each response
// against it.
import Foundation
import MocraEngine
import TestSupport
import Testing

@Suite("The API against its OpenAPI document")
struct APIContractTests {
    private static let python = TestData.packageRoot + "/.build/python/bin/"
    private static let effort = TestSize.pick(
        ["--phases", "fuzzing", "--max-examples", "5", "--seed", "1"],
        full: ["--phases", "coverage,fuzzing", "--max-examples", "30"])

    @Test("generated requests get only documented responses, and no server error")
    func contract() async throws {
        // Nothing listens at the seed URL, so the runs that Schemathesis starts end by themselves.
        let node = try await TestNode(
            """
            [[modules]]
            name = "titles"
            start = ["http://127.0.0.1:1/"]
            [[modules.nodes]]
            key = "page"
            fields = { title = "css:h1" }

            """, in: TemporaryDirectory())
        // Schemathesis writes files into its working directory.
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        let result = try await run(
            "/usr/bin/env",
            [
                "-C", folder.path, Self.python + "schemathesis",
                "--config-file", TestData.packageRoot + "/Tests/MocraNodeTests/support/schemathesis.toml",
                "run", node.base + "/openapi.json", "--header", "Authorization: Bearer \(TestNode.key)",
                // The event stream never ends.
                "--exclude-path", "/events", "--warnings", "off", "--continue-on-failure",
                "--request-timeout", "30",
            ] + Self.effort, withinMs: 600_000)
        #expect(result.ending == .exited(0), "\(result.standardOutput.suffix(6_000))")
        #expect(result.standardOutput.contains("No issues found"))
        #expect(try await node.ask("/live", key: nil).status == 200)
        try await node.stop()
    }
}

// A node whose API is flooded while it crawls as fast as it can.
import Foundation
import TestSupport
import Testing

@Suite("A flooded node", .needsMachineAlone)
struct SaturationTests {
    /// Fails unless every probe succeeds. perf/compare_saturation.py measures their latency.
    private static let probe = """
        import http.client, sys, time
        connection = http.client.HTTPConnection(sys.argv[1])
        for _ in range(400):
            connection.request("GET", "/live")
            answer = connection.getresponse()
            answer.read()
            assert answer.status == 200, answer.status
            time.sleep(0.01)
        """

    @Test("a flooded node refuses excess requests, responds to /live and keeps crawling")
    func flood() async throws {
        let origin = try ScriptedOrigin { request in
            let links = (1...9).map { "<a href=\(request.target == "/" ? "" : request.target)/\($0)>x</a>" }
            return .html("<h1>Page</h1>" + links.joined())
        }
        let folder = try TemporaryDirectory(prefix: "mocra-flood")
        let file = try folder.write(
            "mocra.toml",
            NodeProcess.file(
                data: folder.file("data"), api: "rate_limit = 50", NodeProcess.module(origin.url())))
        let node = try await NodeProcess(
            file, key: folder.write("key", "lab-key\n"),
            environment: ["MOCRA_POLITENESS__PER_HOST_CONCURRENCY": "8", "MOCRA_NODE__IO_THREADS": "1"])
        _ = try await node.dispatch("titles")
        #expect(try await eventually { origin.requests.count > 200 })
        let before = try await pages(node)

        async let flood = run(
            "/usr/bin/h2load",
            [
                "--h1", "--clients=32", "--duration=6", "--header=Authorization: Bearer lab-key",
                node.api + "/runs",
            ])
        let address = node.api.replacing("http://", with: "")
        let probe = try await run("/usr/bin/python3", ["-c", Self.probe, address])
        let flooded = try await flood
        let after = try await pages(node)

        expectEnded(probe, 0)
        let refused = flooded.standardOutput.firstMatch(of: /(\d+) 4xx/).flatMap { Int($0.1) } ?? 0
        let served = flooded.standardOutput.firstMatch(of: /(\d+) 2xx/).flatMap { Int($0.1) } ?? 0
        #expect(refused > 0 && served > 50 && served < 500, "\(flooded.standardOutput)")
        #expect(after > before + 100, "the crawl stands still")

        try await node.stop()
    }

    @Test("the API serves valid requests despite many wrong keys and thousands of idle connections")
    func connections() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-flood")
        let text = NodeProcess.file(
            data: folder.file("data"), api: "rate_limit = 1", NodeProcess.module("http://127.0.0.1:1/"))
        let node = try await NodeProcess(
            folder.write("mocra.toml", text), key: folder.write("key", "lab-key\n"))
        let script = TestData.packageRoot + "/Tests/Commands/IntegrationTests/support/api_connections.py"
        let port = try #require(node.api.split(separator: ":").last)
        let peer = try await run("/usr/bin/python3", [script, String(port), "lab-key"], withinMs: 240_000)
        #expect(
            peer.standardOutput == """
                http-1.0 200
                in-order True
                right-key-after-forged 200 200
                beside-idle 200
                beside-idle 200

                """, "\(peer.standardError)")
        let metrics = try await Mocra.run(["fetch", "--allow-private", node.api + "/metrics"]).standardOutput
        #expect(metrics.contains("mocra_api_auth_total{method=\"x-api-key\",result=\"wrong\"} 101\n"))
        // Commands wait out the rate limit.
        for _ in 0..<3 { expectEnded(try await node.mocra("status"), ExitCode.done) }
        try await node.stop()
    }

    private func pages(_ node: NodeProcess) async throws -> Int {
        let view = try await node.mocra("top", "--once", "--json").standardOutput
        let facts = try JSONSerialization.jsonObject(with: Data(view.utf8)) as? [String: Any]
        return try #require(facts?["pages"] as? Int, "\(view)")
    }
}

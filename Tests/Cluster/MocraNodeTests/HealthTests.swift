// Tests a node's warm-up and health report while the servers that it needs are unavailable.
import Foundation
import MocraEngine
import TestSupport
import Testing

@testable import MocraNode

@Suite("The health of a node")
struct HealthTests {
    private func status(of part: String, _ node: TestNode) async throws -> String? {
        try await node.ask("/health", key: nil).value(NodeHealth.Report.self).components[part]?.status
    }

    private func readiness(_ node: TestNode) async throws -> NodeHealth.Readiness {
        try await node.ask("/ready", key: nil).value(NodeHealth.Readiness.self)
    }

    @Test("a node refuses runs during warm-up, until its Postgres sink is reachable")
    func warmup() async throws {
        let folder = try TemporaryDirectory()
        let server = try await onThread { try PostgresServer() }
        try await onThread { server.stop() }
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let node = try await TestNode(
            """
            [warmup]
            attempts = 1000
            backoff_ms = 20
            [[sinks]]
            type = "postgres"
            table = "items"
            dsn_file = "\(try folder.write("dsn", server.dsn))"

            """ + TestNode.titles(origin.url()), in: folder, waitsForWarmup: false)
        #expect(try await eventually { try await readiness(node).checks["warmup"]?.attempts ?? 0 > 1 })
        #expect(try await readiness(node).status == "warming_up")
        let early = try await node.ask("/tasks/dispatch", method: "POST", body: "{\"module\": \"titles\"}")
        #expect(early.status == 503 && early.headers["retry-after"] != nil)
        try await onThread { try server.start() }
        #expect(try await eventually(withinMs: 60_000) { try await readiness(node).status == "ready" })
        _ = try await node.crawl()
        #expect(try await onThread { try server.query("SELECT count(*) FROM items") }.hasPrefix("1"))
        try await node.stop()
    }

    @Test("a node whose webhook is unresponsive starts as degraded, and is healthy once it responds")
    func degraded() async throws {
        let isSilent = Locked(true)
        let hook = try ScriptedOrigin { _ in isSilent.value ? Script([.pause(ms: 5_000)]) : .html("") }
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1><a href=/a></a><a href=/b></a>") }
        let node = try await TestNode(
            """
            [warmup]
            attempts = 2
            timeout_ms = 500
            backoff_ms = 20
            [[sinks]]
            type = "http"
            url = "\(hook.url())"
            batch = 1

            """ + TestNode.titles(origin.url()), in: TemporaryDirectory())
        #expect(try await status(of: "sinks", node) == "degraded")
        #expect(node.log.value.contains { $0.contains("http-0, attempt 2 of 2") })
        isSilent.update { $0 = false }
        #expect(try await eventually(withinMs: 60_000) { try await status(of: "sinks", node) == "up" })
        _ = try await node.crawl()
        #expect(hook.requests.count { $0.method == "POST" } == 3)
        try await node.stop()
    }

    @Test("a node can be stopped during warm-up", .timeLimit(.minutes(3)))
    func stops() async throws {
        let hook = try ScriptedOrigin { _ in Script([.pause(ms: 300_000)]) }
        let text = "[warmup]\ntimeout_ms = 300000\n[[sinks]]\ntype = \"http\"\nurl = \"\(hook.url())\"\n"
        let node = try await TestNode(
            text + TestNode.titles(), in: TemporaryDirectory(), waitsForWarmup: false)
        #expect(try await eventually { !hook.requests.isEmpty })
        try await node.stop()
        #expect(!node.log.value.contains { $0.contains("is ready") })
    }

    @Test("/health reports DNS as degraded when the configured name servers fail")
    func names() async throws {
        let servers = try ScriptedDNS { _ in .code(2) }
        let retries = "[[policy.overrides]]\nkind = \"dns\"\nretryable = true\nbackoff = \"none\"\n"
        let node = try await TestNode(
            retries + TestNode.titles("http://site.test/"), in: TemporaryDirectory(),
            environment: ["MOCRA_DOWNLOAD_CONFIG__DNS_SERVERS": servers.address])
        #expect(try await status(of: "dns", node) == "up")
        #expect(try await status(of: "raft", node) == "not_configured")
        _ = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually(withinMs: 30_000) { try await status(of: "dns", node) == "degraded" })
        #expect(servers.count("site.test") > 0)
        try await node.stop()
    }

    @Test("a port in use or an unusable file stops a node's start-up with a clear error")
    func refusals() async throws {
        let other = try ScriptedOrigin { _ in .html("") }
        let folder = try TemporaryDirectory()
        for (text, words) in [
            ("port = \(other.port)", "choose another api.bind or api.port"),
            ("port = 0\napi_key_file = \"\(folder.file("none"))\"", "cannot be read"),
            ("port = 0\n[[logger.outputs]]\ntype = \"file\"\npath = \"\(folder.path)\"", "logger.outputs"),
        ] {
            let file = try folder.write(
                "mocra.toml",
                "name = \"lab\"\nnode.data_dir = \"\(folder.file("data"))\"\n[api]\n\(text)\n"
                    + TestNode.titles())
            var layers = ConfigurationLayers()
            layers.read(file: file)
            let node = try NodeService(
                layers, modules: DeclaredModule.read(path: file).map { NodeModule($0) })
            // If the node wrongly starts, this makes the test fail instead of hang.
            node.stop()
            let error = await #expect(throws: NodeError.self) { try await node.run() }
            #expect(error?.description.contains(words) == true, "\(String(describing: error))")
        }
    }
}

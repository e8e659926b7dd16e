// Tests the API's errors, authentication, rate limit and event stream.
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("The API of a node")
struct APITests {
    private static let module = """
        [[modules]]
        name = "titles"
        start = ["http://127.0.0.1:1/"]
        [[modules.nodes]]
        key = "page"
        fields = { title = "css:h1" }

        """

    private static let refused: [(method: String, path: String, body: String?, status: Int, code: String)] = [
        ("GET", "/nowhere", nil, 404, "no_route"), ("DELETE", "/runs", nil, 405, "method"),
        ("GET", "/runs/1", nil, 404, "no_run"), ("GET", "/runs?stat=failed", nil, 400, "unknown_parameter"),
        ("GET", "/runs?state=odd", nil, 400, "state"), ("GET", "/runs?limit=0", nil, 400, "limit"),
        ("POST", "/tasks/dispatch", "{", 400, "json"), ("POST", "/tasks/dispatch", "[1]", 400, "json"),
        ("POST", "/tasks/dispatch", "{\"modul\": \"titles\"}", 400, "unknown_field"),
        ("POST", "/tasks/dispatch", "{\"module\": 5}", 400, "field"),
        ("POST", "/tasks/dispatch", "{\"module\": \"titles\", \"priority\": 1.5}", 400, "field"),
        ("POST", "/tasks/dispatch", "{\"module\": \"tiles\"}", 404, "no_module"),
        ("POST", "/tasks/dispatch", String(repeating: "[", count: 100_000), 400, "json"),
        ("POST", "/tasks/dispatch", "\"" + String(repeating: "x", count: 1 << 20) + "\"", 413, "body_size"),
        ("POST", "/tasks/dispatch", "{\"module\": \"titles\", \"meta\": null}", 400, "field"),
        ("POST", "/tasks/dispatch", "{\"module\": [\"titles\", \"titles\"]}", 409, "state"),
        ("POST", "/control/pause", "{\"scope\": \"all\"}", 400, "scope"),
        ("POST", "/control/pause", nil, 400, "scope"),
        ("POST", "/control/pause", "{\"scope\": \"module:\u{301}\"}", 404, "no_module"),
        ("GET", "/runs?limit=1&limit=2", nil, 400, "repeated_parameter"),
        ("GET", "/runs/1/logs?failed=yes", nil, 400, "failed"),
        ("GET", "/why", nil, 400, "missing_parameter"),
        ("POST", "/dlq/requeue", "{\"kind\": \"pars\"}", 400, "kind"),
        ("GET", "/dlq/messages?cursor=x", nil, 400, "cursor"),
        ("GET", "/dlq/messages/x", nil, 404, "no_letter"),
        ("GET", "/why?url=nothing", nil, 404, "unknown_url"),
        ("DELETE", "/dlq/messages/x", nil, 409, "gone"),
        ("POST", "/suspensions/x/resume", "{\"decision\": \"approve\"}", 404, "no_suspension"),
    ]

    @Test("an invalid API request gets its status and error code, and starts no run")
    func refusals() async throws {
        let node = try await TestNode(Self.module, in: TemporaryDirectory())
        for row in Self.refused {
            let answer = try await node.ask(row.path, method: row.method, body: row.body)
            #expect(
                answer.status == row.status && answer.code == row.code,
                "\(row.method) \(row.path): \(answer.status) \(answer.text.prefix(300))")
        }
        let typed = try await node.ask(
            "/tasks/dispatch", method: "POST", body: "{}",
            headers: [HeaderField("Content-Type", "text/plain")])
        #expect(typed.status == 415)
        #expect(try await node.ask("/runs").value(TestNode.Runs.self).runs.isEmpty)
        #expect(try await node.ask("/live", key: nil).status == 200)
        try await node.stop()
    }

    @Test("the API accepts chunked and 100-continue bodies, and refuses endless or stalled ones")
    func bodies() async throws {
        let node = try await TestNode(Self.module, in: TemporaryDirectory())
        let script = TestData.packageRoot + "/Tests/Cluster/MocraNodeTests/support/api_bodies.py"
        let port = try #require(node.base.split(separator: ":").last)
        let peer = try await run("/usr/bin/python3", [script, String(port), TestNode.key], withinMs: 60_000)
        #expect(
            peer.standardOutput == """
                waits 100 202
                waits-with-too-much 413
                pieces 202
                pieces-without-end 413
                no-key 401
                never-sent 408

                """, "\(peer.standardError)")
        try await node.stop()
    }

    @Test("an API key allows only what its role permits, and changes are audited")
    func keys() async throws {
        let folder = try TemporaryDirectory()
        let node = try await TestNode(Self.module, in: folder)
        for (key, path, method, status) in [
            (nil, "/runs", "GET", 401), ("wrong", "/runs", "GET", 401),
            (TestNode.readKey, "/runs", "GET", 200),
            (TestNode.readKey, "/control/pause", "POST", 403), (TestNode.key, "/control/pause", "POST", 200),
            (nil, "/health", "GET", 200), (nil, "/ready", "GET", 503), (nil, "/", "GET", 200),
        ] as [(String?, String, String, Int)] {
            let body = method == "POST" ? "{\"scope\": \"node\"}" : nil
            let answer = try await node.ask(path, method: method, body: body, key: key)
            #expect(
                answer.status == status,
                "\(method) \(path) with \(key ?? "no key"): \(answer.text.prefix(200))")
        }
        let audit = try readText(folder.file("data/audit.jsonl"))
        #expect(audit.split(separator: "\n").count == 1 && audit.contains("\"path\":\"/control/pause\""))
        #expect(!audit.contains(TestNode.key) && !node.log.value.joined().contains(TestNode.key))
        // The test's key file is world-readable, so the node warns about it.
        #expect(node.log.value.contains { $0.contains("chmod 600") })
        try await node.stop()
    }

    @Test("requests over the API's rate limit get 429, except for /live")
    func rate() async throws {
        let node = try await TestNode(
            Self.module, in: TemporaryDirectory(), environment: ["MOCRA_API__RATE_LIMIT": "5"])
        var refused: [TestNode.Answer] = []
        // The slower the machine, the more requests pass between two refusals.
        for _ in 0..<1_000 where refused.count <= 20 {
            let answer = try await node.ask("/runs")
            if answer.status == 429 { refused.append(answer) }
        }
        #expect(refused.count > 20)
        #expect(refused.allSatisfy { $0.headers["retry-after"] == "1" && $0.code == "rate" })
        for _ in 0..<40 { #expect(try await node.ask("/live", key: nil).status == 200) }
        try await node.stop()
    }

    @Test("without an API key, each route responds as the OpenAPI document says")
    func description() async throws {
        let node = try await TestNode(Self.module, in: TemporaryDirectory())
        let answer = try await node.ask("/openapi.json", key: nil)
        let description = try #require(
            try JSONSerialization.jsonObject(with: Data(answer.bytes)) as? [String: Any])
        let paths = try #require(description["paths"] as? [String: [String: [String: Any]]])
        #expect(paths.count > 20)
        for (path, methods) in paths {
            for (method, route) in methods {
                // Exactly the routes that declare security must respond with 401.
                let asked = path.replacing("{id}", with: "x")
                let answer = try await node.ask(asked, method: method.uppercased(), key: nil)
                let known = try #require(route["responses"] as? [String: Any])
                #expect(known["\(answer.status)"] != nil, "\(method) \(path): \(answer.status)")
                #expect((route["security"] != nil) == (answer.status == 401), "\(method) \(path)")
            }
        }
        try await node.stop()
    }

    @Test("/events streams live events, and ends when the node stops")
    func events() async throws {
        let node = try await TestNode(Self.module, in: TemporaryDirectory())
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        let fetcher = try Fetcher(configuration)
        let request = FetchRequest(
            try WebURL(node.base + "/events"), headers: [HeaderField("X-API-Key", TestNode.readKey)])
        var stream = try await fetcher.stream(request)
        var text = ""
        while !text.contains("event: engine\n") || !text.contains("event: log\n"),
            let piece = try await stream.next()
        {
            text += String(decoding: piece.copy(), as: UTF8.self)
            if !text.contains("event: log\n") {
                _ = try await node.ask("/control/resume", method: "POST", body: "{\"scope\": \"node\"}")
            }
        }
        #expect(text.contains("\"name\":\"lab\""), "\(text)")
        async let stopped: Void = node.stop()
        while let _ = try await stream.next() {}
        try await stopped
        await fetcher.shutdown()
    }
}

// Tests changes to a running node: host overrides, per-run settings, readiness and reloads.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("Operating a node")
struct OperationTests {
    private static func site(_ count: Int) throws -> ScriptedOrigin {
        try ScriptedOrigin { request in
            request.target == "/"
                ? .html("<h1>Start</h1>" + (1...count).map { "<a href=/\($0)>x</a>" }.joined())
                : .html("<h1>Page</h1>")
        }
    }

    private struct Host: Decodable {
        struct Order: Decodable {
            var delayMs: Int?
            var droppedFor: String?
        }

        var host: String
        var runs: [String]
        var queued: Int
        var delayMs: Int
        var order: Order?
    }

    @Test("the API can set a host's delay across a restart, drop its queued URLs and reset it")
    func hosts() async throws {
        let origin = try Self.site(50)
        let folder = try TemporaryDirectory()
        let slow = ["MOCRA_POLITENESS__DELAY_MS": "60000"]
        let first = try await TestNode(TestNode.titles(origin.url()), in: folder, environment: slow)
        let id = try await first.dispatch("{\"module\": \"titles\"}")
        #expect(
            try await eventually {
                try await first.ask("/frontier").value([String: [Host]].self)["hosts"]?.first?.queued == 50
            })
        let host = try await first.ask("/frontier/127.0.0.1").value(Host.self)
        #expect(host.host == "127.0.0.1" && host.runs == [id] && host.delayMs == 60_000)

        let added = try await first.ask(
            "/frontier/urls", method: "POST",
            body: "{\"run\": \"\(id)\", \"urls\": [\"\(origin.url("/new"))\", \"\(origin.url("/1"))\", "
                + "\"http://elsewhere.test/\", \"nothing\"]}")
        #expect(
            added.text == "{\"known\":1,\"queued\":1,\"refused\":[{\"reason\":\"url\",\"url\":\"nothing\"},"
                + "{\"reason\":\"scope\",\"url\":\"http://elsewhere.test/\"}]}")

        // A URL that is already queued is not queued twice, even with `again`.
        let again =
            "{\"run\": \"\(id)\", \"again\": true, \"urls\": [\"\(origin.url())\", \"\(origin.url())\"]}"
        for answer in [
            "{\"known\":1,\"queued\":1,\"refused\":[]}", "{\"known\":2,\"queued\":0,\"refused\":[]}",
        ] {
            #expect(try await first.ask("/frontier/urls", method: "POST", body: again).text == answer)
        }

        // The shorter delay applies at once, without waiting out the old one.
        let before = origin.requests.count
        let paced = try await first.ask("/frontier/127.0.0.1", method: "PATCH", body: "{\"delay_ms\": 500}")
        #expect(try paced.value(Host.self).order?.delayMs == 500, "\(paced.text)")
        #expect(try await eventually { origin.requests.count > before })
        try await first.stop()

        let node = try await TestNode(TestNode.titles(origin.url()), in: folder, environment: slow)
        #expect(try await node.ask("/frontier/127.0.0.1").value(Host.self).order?.delayMs == 500)
        let dropped = try await node.ask("/frontier/127.0.0.1?reason=it%20complained", method: "DELETE")
        #expect(try dropped.value(Host.self).order?.droppedFor == "it complained")
        let run = try await node.run(id, reaches: .completed)
        #expect(run.figures.skipped["withdrawn"] ?? 0 > 40 && run.figures.ledger.queued == 0, "\(run)")
        #expect(try await node.ask("/why?url=\(origin.url("/50"))").text.contains("withdrawn"))
        let back = try await node.ask("/frontier/127.0.0.1", method: "PATCH", body: "{\"reset\": true}")
        #expect(back.status == 200)
        #expect(try await node.ask("/frontier/127.0.0.1").status == 404)
        try await node.stop()
    }

    @Test("an account's settings apply only to its runs, and updates need the current ETag")
    func settings() async throws {
        let origin = try Self.site(30)
        let node = try await TestNode(TestNode.titles(origin.url()), in: TemporaryDirectory())
        let path = "/config/accounts/acme"
        let body = "{\"settings\": {\"frontier.max_pages\": 5}}"
        func put(_ body: String, _ version: String? = nil) async throws -> TestNode.Answer {
            try await node.ask(
                path, method: "PUT", body: body,
                headers: [HeaderField("Content-Type", "application/json")]
                    + (version.map { [HeaderField("If-Match", $0)] } ?? []))
        }
        #expect(try await put("{\"settings\": {\"frontier.max_page\": 5}}").status == 400)
        #expect(try await put("{\"settings\": {\"node.data_dir\": \"/\"}}").status == 400)
        #expect(try await put("{\"settings\": {\"download_config.address_policy\": \"any\"}}").status == 400)
        #expect(try await put(body).headers["etag"] == "\"1\"")
        #expect(try await put(body).code == "if_match")
        #expect(try await put(body, "\"7\"").status == 412)
        #expect(try await put(body, "\"1\"").headers["etag"] == "\"2\"")

        let id = try await node.dispatch("{\"module\": \"titles\", \"account\": \"acme\"}")
        let run = try await node.run(id, reaches: .limited)
        #expect(run.figures.pages == 5 && run.settings == ["accounts/acme@2"])
        let other = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await node.run(other, reaches: .completed).figures.pages == 31)
        let shown = try await node.ask("/debug/config/acme/-/titles").text
        #expect(shown.contains("\"frontier.max_pages\":{\"source\":\"accounts/acme@2\",\"value\":\"5\"}"))
        #expect(shown.contains("\"api.api_key\":{\"source\":\"default\",\"value\":\"-\"}"))

        #expect(try await put("{\"enabled\": false}", "2").status == 200)
        let refused = try await node.ask(
            "/tasks/dispatch", method: "POST", body: "{\"module\": \"titles\", \"account\": \"acme\"}")
        #expect(refused.status == 409 && refused.text.contains("accounts/acme"), "\(refused.text)")
        #expect(try await node.ask(path, method: "DELETE").status == 428)
        #expect(
            try await node.ask(path, method: "DELETE", headers: [HeaderField("If-Match", "\"3\"")]).status
                == 200)
        #expect(try await node.ask(path).status == 404)
        try await node.stop()
    }

    @Test("when several settings profiles match a run, the most specific one wins")
    func profiles() throws {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        let settings = try NodeSettings(NodeFiles(path: folder.path))
        func put(_ kind: NodeSettings.Kind, _ name: String, _ delay: String, _ module: String? = nil) throws {
            var entry = NodeSettings.Entry()
            entry.settings = ["politeness.delay_ms": delay]
            entry.module = module
            _ = try settings.change(kind, name, from: 0, to: entry)
        }
        try put(.modules, "books", "1")
        try put(.profiles, "z-all", "2")
        try put(.profiles, "a-books", "3", "books")
        try put(.profiles, "b-others", "4", "others")
        let resolution = settings.resolve(
            EngineConfiguration(), .init(account: "", platform: "", modules: ["books"]))
        #expect(resolution.configuration.politeness.delayMs == 3)
        #expect(resolution.entries == ["modules/books@1", "profiles/z-all@2", "profiles/a-books@3"])
    }

    @Test("a component marked not ready through the API stays so until the mark is cleared or expires")
    func readiness() async throws {
        let origin = try Self.site(1)
        let node = try await TestNode(TestNode.titles(origin.url()), in: TemporaryDirectory())
        let path = "/control/readiness/module:titles"
        #expect(try await node.ask("/control/readiness/wheel", method: "PUT", body: "{}").status == 404)
        let held = try await node.ask(
            path, method: "PUT", body: "{\"state\": \"not_ready\", \"reason\": \"the site moves\"}")
        #expect(held.status == 200, "\(held.text)")
        let refused = try await node.ask("/tasks/dispatch", method: "POST", body: "{\"module\": \"titles\"}")
        #expect(refused.status == 503 && refused.headers["retry-after"] == "10", "\(refused.text)")
        #expect(refused.text.contains("the site moves"))
        #expect(try await node.ask("/ready", key: nil).status == 200)
        _ = try await node.ask(path, method: "PUT", body: "{\"state\": \"auto\"}")
        _ = try await node.run(try await node.dispatch("{\"module\": \"titles\"}"), reaches: .completed)

        let disk = "/control/readiness/disk"
        _ = try await node.ask(disk, method: "PUT", body: "{\"state\": \"not_ready\", \"ttl_secs\": 1}")
        #expect(try await node.ask("/ready", key: nil).status == 503)
        #expect(try await eventually { try await node.ask("/ready", key: nil).status == 200 })
        try await node.stop()
    }

    @Test("a node's reload applies a valid configuration file and refuses an invalid one")
    func reload() async throws {
        let node = try await TestNode(
            TestNode.titles("http://127.0.0.1:1/") + "[limits]\nmax_queue_depth = 7\n",
            in: TemporaryDirectory())
        let text = try readText(node.file)
        try node.folder.write(
            "mocra.toml", text.replacing("max_queue_depth = 7", with: "max_queue_depth = 8"))
        let applied = try await node.ask("/control/reload", method: "POST")
        #expect(applied.text == "{\"applied\":[\"limits.max_queue_depth\"],\"needs_restart\":[]}")
        try node.folder.write("mocra.toml", text.replacing("max_queue_depth = 7", with: "max_queue = 8"))
        let refused = try await node.ask("/control/reload", method: "POST")
        #expect(refused.status == 409 && refused.text.contains("max_queue_depth"), "\(refused.text)")
        try await node.stop()
    }

    @Test("a step that awaits approval continues once it is approved through the API")
    func suspensions() async throws {
        let origin = try ScriptedOrigin { request in
            .html(request.target == "/" ? "<h1 data-id=7>An offer</h1>" : "<p class=stock>3</p>")
        }
        let node = try await TestNode(
            """
            [[modules]]
            name = "bargains"
            start = ["\(origin.url())"]
            [[modules.nodes]]
            key = "offers"
            each = "css:h1"
            fields = { id = "css:::attr(data-id)", title = "css:::text" }
            emit = false
            [[modules.nodes]]
            key = "order"
            request = { url = "\(origin.url("/offers/")){{input.id}}" }
            fields = { stock = "css:.stock::text" }
            wait = { reason = "Order {{input.title}}?", show = ["id"] }
            [[modules.edges]]
            from = "offers"
            to = "order"

            """, in: TemporaryDirectory())
        let id = try await node.dispatch("{\"module\": \"bargains\"}")
        _ = try await node.run(id, reaches: .suspended)
        struct Waiting: Decodable {
            var id: String
            var run: String
            var reason: String
            var facts: [String: String]
        }
        let waiting = try #require(
            try await node.ask("/suspensions").value([String: [Waiting]].self)["suspensions"]?.first)
        #expect(waiting.run == id && waiting.reason == "Order An offer?" && waiting.facts == ["id": "7"])
        let path = "/suspensions/\(waiting.id)/resume"
        #expect(
            try await node.ask(path, method: "POST", body: "{\"decision\": \"approve\"}").status == 200)
        _ = try await node.run(id, reaches: .completed)
        #expect(try node.items(id).count == 1)
        #expect(
            try await node.ask(path, method: "POST", body: "{\"decision\": \"approve\"}").status == 409)
        try await node.stop()
    }

    @Test("a queued run waits while its module is disabled or not ready")
    func closed() async throws {
        let origin = try Self.site(1)
        let node = try await TestNode(TestNode.titles(origin.url()), in: TemporaryDirectory())
        _ = try await node.ask("/control/pause", method: "POST", body: "{\"scope\": \"node\"}")
        let body = "{\"module\": \"titles\", \"idempotency_key\": \"one\"}"
        let id = try await node.dispatch(body)
        _ = try await node.ask("/config/modules/titles", method: "PUT", body: "{\"enabled\": false}")
        _ = try await node.ask("/control/resume", method: "POST", body: "{\"scope\": \"node\"}")
        #expect(try await node.dispatch(body) == id)
        #expect(try await node.run(id).state == .queued)
        let path = "/control/readiness/module:titles"
        _ = try await node.ask(path, method: "PUT", body: "{\"state\": \"not_ready\", \"ttl_secs\": 2}")
        _ = try await node.ask(
            "/config/modules/titles", method: "DELETE", headers: [HeaderField("If-Match", "\"1\"")])
        #expect(try await node.run(id).state == .queued)
        // The override's expiry alone must start the run.
        _ = try await node.run(id, reaches: .completed)
        try await node.stop()
    }

    @Test("runs use the configured proxy, with the password from password_file")
    func proxies() async throws {
        // A proxy gets absolute URLs as request targets.
        let proxy = try ScriptedOrigin { request in
            .html(request.target.hasPrefix("http://") ? "<h1>By proxy</h1>" : "no proxy", status: 200)
        }
        let folder = try TemporaryDirectory()
        let password = try folder.write("password", "s3cret\n")
        let node = try await TestNode(
            TestNode.titles("http://127.0.0.9:81/")
                + """
                [proxy]
                trusted = true
                [[proxy.tunnel]]
                endpoint = "127.0.0.1:\(proxy.port)"
                username = "me"
                password_file = "\(password)"
                [proxy.pool_config]
                max_errors = 5

                """, in: folder)
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        _ = try await node.run(id, reaches: .completed)
        #expect(try node.items(id).first?.contains("By proxy") == true)
        let head = proxy.requests.first?.head ?? ""
        #expect(head.contains("Proxy-Authorization: Basic \(Data("me:s3cret".utf8).base64EncodedString())"))
        try await node.stop()
    }

    @Test("only a module with a response cache reuses responses in later runs")
    func answersKept() async throws {
        let origin = try Self.site(3)
        let folder = try TemporaryDirectory()
        let module = TestNode.titles(origin.url())
        let keeping = module.replacing("name = \"titles\"", with: "name = \"kept\"")
            .replacing("[[modules.nodes]]", with: "options = { response_cache = 600 }\n[[modules.nodes]]")
        let node = try await TestNode(module + keeping, in: folder)
        let page =
            "/debug/cache/response/"
            + origin.url("/1").replacing("/", with: "%2F").replacing(":", with: "%3A")
        func pages(of name: String) async throws -> Int {
            let before = origin.requests.count { $0.target != "/robots.txt" }
            let run = try await node.run(
                try await node.dispatch("{\"module\": \"\(name)\"}"), reaches: .completed)
            #expect(run.figures.pages == 4)
            return origin.requests.count { $0.target != "/robots.txt" } - before
        }
        #expect(try await pages(of: "titles") == 4)
        #expect(try await node.ask(page).code == "no_answer")
        #expect(try await pages(of: "kept") == 4)
        #expect(try await pages(of: "kept") == 0)
        #expect(try await pages(of: "titles") == 4)
        #expect(try await node.ask(page).text.contains("\"status\":200"))
        try await node.stop()
        #expect(FileManager.default.fileExists(atPath: folder.file("data/response-cache")))
    }

    @Test("a node stops after crawler.idle_stop_secs without work")
    func idle() async throws {
        let node = try await TestNode(
            TestNode.titles("http://127.0.0.1:1/"), in: TemporaryDirectory(),
            environment: ["MOCRA_CRAWLER__IDLE_STOP_SECS": "1"])
        #expect(try await eventually { node.log.value.contains { $0.contains("idle for 1 s") } })
        try await node.stop()
    }

    @Test("cluster routes on a standalone node respond with not_configured")
    func absent() async throws {
        let node = try await TestNode(TestNode.titles("http://127.0.0.1:1/"), in: TemporaryDirectory())
        for path in ["/cluster/nodes", "/observability/cluster"] {
            #expect(try await node.ask(path).code == "not_configured")
        }
        #expect(try await node.ask("/observability/system").text.contains("\"resident_bytes\":"))
        try await node.stop()
    }
}

// Postgres, webhooks, collectors and users' files, through the command line.
import Foundation
import TestSupport
import Testing

@Suite("External services and saved files", .sharesMachine)
struct ExternalServiceTests {
    private let folder: TemporaryDirectory
    private let site: ScriptedOrigin

    init() throws {
        folder = try TemporaryDirectory()
        site = try ScriptedOrigin([
            "/": .html("<title>Café</title><h1>A</h1>"), "/han": .html("<title>漢</title>"),
            "/one": .html("<title>=1</title><a href=/two></a>"), "/two": .html("<title>=2</title>"),
        ])
    }

    private func crawl(
        _ options: [String], path: String = "/", environment: [String: String?] = [:]
    ) async throws -> ProcessResult {
        try await Mocra.run(
            ["crawl", site.url(path), "--allow-private", "--delay", "0", "--robots", "ignore"] + options,
            environment: environment, withinMs: 30_000)
    }

    /// Writes UTF-16 with a comment and CRLF, as Windows PowerShell does.
    private func windowsFile(_ name: String, _ text: String) throws -> String {
        let units = "\u{FEFF}# saved on Windows\r\n\(text)\r\n".utf16
        return try folder.write(name, units.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] })
    }

    private func node(_ more: String = "", environment: [String: String] = [:]) async throws -> NodeProcess {
        let text = NodeProcess.file(data: folder.file("data"), more + "\n" + NodeProcess.module(site.url()))
        return try await NodeProcess(
            try folder.write("node.toml", text), key: try folder.write("key", "lab-key"),
            environment: environment)
    }

    private func postgres(_ dsn: String, table: String = "items") throws -> [String] {
        ["-o", "postgres:\(table)", "--output-secret", try folder.write("dsn", dsn)]
    }

    @Test("seed, cookie and header files saved on Windows are read correctly")
    func seedCookieAndHeaderFiles() async throws {
        let hook = try ScriptedOrigin { _ in .response(200) }
        let result = try await crawl([
            "--from", try windowsFile("seeds", "rank,domain\r1,127.0.0.1:\(site.port)/two"),
            "--cookie-file", try windowsFile("jar", "127.0.0.1:\(site.port)\tFALSE\t/\tFALSE\t0\tsid\t42"),
            "--cookie-file", try folder.write("empty", ""), "--quiet",
            "-o", hook.url(), "--output-secret", try windowsFile("headers", "X-Key: 7"),
        ])
        expectOneClearLine(result, mentions: ["empty contains no cookies"])
        #expect(site.requests.first { $0.target == "/two" }?.header("cookie") == "sid=42")
        #expect(hook.requests.first?.header("x-key") == "7")
    }

    @Test("API key and proxy password files saved on Windows are read correctly")
    func keyAndProxyPasswordFiles() async throws {
        let proxy = try ScriptedOrigin { _ in .html("<h1>A</h1>") }
        let key = try windowsFile("keys", "second-key write # deploys")
        var node = try await node(
            """
            api_key_file = "\(key)"
            [[proxy.tunnel]]
            endpoint = "127.0.0.1:\(proxy.port)"
            username = "u"
            password_file = "\(try windowsFile("password", "p"))"
            """)
        node.key = key
        #expect(try await node.completes(try await node.dispatch("titles")))
        #expect(proxy.requests.first?.header("proxy-authorization") == "Basic dTpw")
        try await node.stop()
    }

    @Test(
        "the error for a malformed Postgres DSN does not reveal its password",
        arguments: [
            "postgresql://u:hunter2%zz@127.0.0.1:1/d", "postgresql://u:hunter2/x@127.0.0.1:1/d",
            "jdbc:postgresql://u:hunter2@127.0.0.1:1/d", "host=127.0.0.1 port=1 password=a hunter2",
            "host=127.0.0.1 port=1;password=hunter2",
        ])
    func malformedDSNIsNotQuoted(dsn: String) async throws {
        let result = try await crawl(try postgres(dsn))
        expectOneClearLine(result, mentions: ["not a valid Postgres DSN"])
        #expect(!result.standardError.contains("hunter2"))
    }

    @Test("error messages do not reveal secrets from headers, URLs or configuration files")
    func otherSecretsAreNotQuoted() async throws {
        let echo = try ScriptedOrigin { .html("bad \($0.header("authorization") ?? "")", status: 401) }
        let crawl = ["crawl", site.url(), "--allow-private", "--delay", "0"]
        let hook = crawl + ["-o", echo.url(), "--output-secret"]
        let commands: [[String]] = [
            hook + [try folder.write("a", "Authorization: Bearer hunter2")],
            hook + [try folder.write("b", "Bearer hunter2:x")], hook + ["Authorization: Bearer hunter2"],
            crawl + ["-o", "postgres:t", "--output-secret", "postgresql://u:hunter2@127.0.0.1:1/d"],
            crawl + ["-o", "http://127.0.0.1:x/hunter2"], crawl + ["http://u:hunter2/@127.0.0.1/"],
            crawl + ["--header", "Authorization Basic hunter2:x"],
            ["shell", "http://localhost:hunter2/x@127.0.0.1/"],
            ["runs", "--api", "http://u:hunter2@127.0.0.1:1"],
            ["config", "check", try folder.write("c.yaml", "api:\n  api_key: hunter2\n  api_key: hunter2")],
            ["config", "check", try folder.write("d.toml", "sinks = ['http://127.0.0.1/hunter2']")],
            ["config", "migrate", try folder.write("e.toml", "api.api_key = \"hunter2\\n\"")],
        ]
        for command in commands {
            let text = try await Mocra.run(command).standardError
            #expect(!text.isEmpty && !text.contains("hunter2"), "\(text)")
        }
    }

    @Test("Postgres output works with LATIN1, minimal grants and concurrent table creation")
    func postgresEncodingGrantsAndConcurrentCreation() async throws {
        let server = try await onThread { try PostgresServer() }
        _ = try server.query("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0")
        _ = try server.query("CREATE EXTENSION dblink")
        let latin = server.dsn.replacing("/postgres", with: "/latin")
        expectEnded(try await crawl(try postgres(latin)), ExitCode.done)
        let title = "SELECT * FROM dblink('\(latin)', $$SELECT length(item->>'title') FROM items$$) t(n int)"
        #expect(try server.query(title) == "4")
        expectEnded(try await crawl(try postgres(latin), path: "/han"), ExitCode.deadLetters)

        // The other session commits its table only once mocra's CREATE TABLE is blocked by it.
        async let rival = onThread {
            try server.query(
                """
                CREATE TABLE items (id text PRIMARY KEY, item jsonb);
                DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted)
                LOOP PERFORM pg_sleep(0.02); END LOOP; END $$
                """)
        }
        let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        #expect(try await eventually { try server.query(waiting) == "1" })
        expectEnded(try await crawl(try postgres(server.dsn)), ExitCode.done)
        _ = try await rival
        #expect(try server.query("SELECT count(*) FROM items") == "1")

        _ = try server.query("CREATE USER w PASSWORD 'secret'; GRANT INSERT, SELECT (id) ON items TO w")
        expectEnded(try await crawl(try postgres(server.dsn.replacing("tester", with: "w"))), ExitCode.done)
    }

    @Test(
        "Postgres output fails over to a second host, and reports a wrong password",
        arguments: ["secret", "wrong"])
    func postgresFailsOverAndChecksThePassword(password: String)
        async throws
    {
        let server = try await onThread { try PostgresServer() }
        let silent = try ScriptedOrigin(onConnect: { _ in [.hold] }, answer: { _ in [.hold] })
        let dsn =
            "host=127.0.0.1,127.0.0.1 port=\(silent.port),\(server.port) connect_timeout=2"
            + " user=tester dbname=postgres password=\(password)"
        let result = try await crawl(try postgres(dsn))
        expectEnded(result, password == "wrong" ? ExitCode.failed : ExitCode.done)
        #expect(result.standardError.contains("password authentication failed") == (password == "wrong"))
        #expect(silent.counts.accepted > 0)
        try await onThread { server.stop() }
    }

    @Test("the count of items that a webhook refused survives a resume, and --fresh resets it")
    func refusedItemsCountAcrossResumesButNotAcrossRuns() async throws {
        let status = Locked(422)
        let hook = try ScriptedOrigin { _ in .response(status.value) }
        let options = ["-o", hook.url(), "--json", "--resume", folder.file("state")]
        for _ in 0..<2 {
            let result = try await crawl(options, path: "/one")
            expectEnded(result, ExitCode.deadLetters)
            #expect(result.standardOutput.contains("\"items_refused\":2"))
            status.set(200)
        }
        expectEnded(try await crawl(options + ["--fresh"]), ExitCode.done)
    }

    @Test("CSV output has a column for every field that the module declares, even one first seen late")
    func csvHasAColumnForEveryDeclaredField() async throws {
        let rows = String(repeating: "<p>x</p>", count: 150)
        let shop = try ScriptedOrigin { _ in .html(rows + "<a href=/d>9</a>") }
        let module = """
            [[modules]]
            name = "shop"
            start = ["\(shop.url())"]
            [[modules.nodes]]
            key = "list"
            each = "css:p"
            fields = { name = "xpath:." }
            follow = [{ css = "a", to = "detail" }]
            [[modules.nodes]]
            key = "detail"
            fields = { name = "css:p", price = "css:a" }
            """
        let options = ["--module", try folder.write("m.toml", module), "-o", folder.file("cli.csv")]
        let result = try await Mocra.run(
            ["crawl", "--allow-private", "--delay", "0"] + options, environment: ["MOCRA_DEBUG_INFO": "1"])
        expectEnded(result, ExitCode.done)
        let node = try await node("[[sinks]]\ntype = 'csv'\npath = '\(folder.path)/{run}.csv'\n" + module)
        let run = try await node.dispatch("shop")
        #expect(try await node.completes(run))
        try await node.stop()
        for name in ["cli", run] {
            let text = try readText(folder.file(name + ".csv"))
            #expect(text.hasPrefix("name,price,_other\r\n") && text.contains("x,9,\r\n"))
        }
    }

    @Test("webhook output uses the proxy from http_proxy and no_proxy")
    func webhookUsesProxyVariables() async throws {
        let proxy = try ScriptedOrigin { _ in .response(200) }
        let hook = try ScriptedOrigin { _ in .response(200) }
        let environment = ["http_proxy": proxy.url(), "no_proxy": "127.0.0.1:\(site.port)"]
        expectEnded(try await crawl(["-o", hook.url()], environment: environment), ExitCode.done)
        #expect(proxy.requests.map(\.target) == [hook.url()])
    }

    @Test(
        "a node's start-up check reports webhook credentials that get a 401", arguments: ["right", "wrong"])
    func warmupChecksWebhookCredentials(key: String) async throws {
        let hook = try ScriptedOrigin { request in
            .response(request.method == "OPTIONS" || request.header("x-key") == "right" ? 200 : 401)
        }
        let node = try await node(
            """
            [warmup]
            attempts = 1
            [[sinks]]
            type = "http"
            url = "\(hook.url())"
            header_file = "\(try folder.write("headers", "X-Key: \(key)"))"
            """)
        #expect(node.process.standardError.contains("status 401") == (key == "wrong"))
        try await node.stop()
    }

    @Test(
        "trace export follows the OTLP environment variables, and retries a failed request",
        arguments: [("ENDPOINT", "/otlp/v1/traces", 429), ("TRACES_ENDPOINT", "/otlp", 503)])
    func otlpVariablesAndRetries(variable: String, path: String, status: Int) async throws {
        let collector = try ScriptedOrigin { .response($0.index == 0 ? status : 200) }
        let node = try await node(environment: [
            "OTEL_EXPORTER_OTLP_\(variable)": collector.url("/otlp"),
            "OTEL_EXPORTER_OTLP_HEADERS": "a=1, Authorization=Basic%20eA==",
            "OTEL_RESOURCE_ATTRIBUTES": "service.name=crawler, cloud.region=eu%2Cwest",
        ])
        #expect(try await node.completes(try await node.dispatch("titles")))
        try await node.stop()
        let requests = collector.requests
        #expect(requests.allSatisfy { $0.target == path && $0.header("authorization") == "Basic eA==" })
        #expect(requests.count > 1 && requests[0].body == requests[1].body)
        let body = String(decoding: requests[0].body, as: UTF8.self)
        #expect(body.contains(#"{"key":"cloud.region","value":{"stringValue":"eu,west"}}"#))
        #expect(body.contains(#"{"key":"service.name","value":{"stringValue":"crawler"}}"#))
    }

    @Test(
        "a resumed crawl keeps its CSV file's original setting for escaping formulas",
        arguments: [true, false])
    func csvEscapingSurvivesAResume(escapes: Bool) async throws {
        let options = ["-o", folder.file("a.csv"), "--fields", "title", "--resume", folder.file("state")]
        let optOut = escapes ? [] : ["--set", "csv.escape_formulas=false"]
        _ = try await crawl(options + optOut + ["--max-pages", "1"], path: "/one")
        let opposite = ["--max-pages", "9", "--set", "csv.escape_formulas=\(!escapes)"]
        expectEnded(try await crawl(options + opposite, path: "/one"), ExitCode.done)
        let mark = escapes ? "'" : ""
        #expect(try readText(folder.file("a.csv")) == "title\r\n\(mark)=1\r\n\(mark)=2\r\n")
    }
}

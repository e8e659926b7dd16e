// Tests the precedence of files, environment variables and flags, and how their errors are reported.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration

@Suite("Configuration from its sources")
struct ConfigurationLayersTests {
    private func layers(
        _ toml: String, _ environment: [String: String] = [:]
    ) throws -> ConfigurationLayers {
        var layers = ConfigurationLayers()
        layers.read(try ConfigurationFile(name: "m.toml", .toml, Array(toml.utf8)))
        layers.read(environment: environment)
        return layers
    }

    private func faults(_ toml: String, _ environment: [String: String] = [:]) throws -> [String] {
        do {
            _ = try layers(toml, environment).finish()
            return []
        } catch let error as FileFaults {
            return error.faults.map(\.description)
        }
    }

    @Test
    func `flags override environment variables, which override files, and each setting records its source`()
        throws
    {
        let toml = """
            name = "shop"
            [politeness]
            delay_ms = "2s"
            adaptive = false
            per_host_concurrency = 2
            [store.retention]
            crawl_log = "7d"
            [[modules]]
            name = "unread here"
            """
        var layers = try layers(
            toml,
            [
                "MOCRA_POLITENESS__DELAY_MS": "250", "MOCRA_STORE__RETENTION__DEAD_LETTERS": "1d",
                "MOCRA_FRONTIER__MAX_PAGES": "-", "MOCRA_RING_DISABLE": "all", "HOME": "/",
                "MOCRA_SERVICE_HOST": "10.0.0.1", "MOCRA_PORT_80_TCP": "tcp://10.0.0.1:80",
                "MOCRA_WEB_SERVICE_HOST": "10.0.0.2", "MOCRA_WEB_SERVICE_PORT": "80",
            ])
        try layers.set("politeness.per_host_concurrency", "3", flag: "--concurrency")
        let found = try layers.finish()
        #expect(found.politeness.delayMs == 250 && !found.politeness.adaptive)
        #expect(found.politeness.perHostConcurrency == 3 && found.store.crawlLogKeptMs == 7 * 86_400_000)
        #expect(found.store.deadLettersKeptMs == 86_400_000 && layers.name == "shop" && layers.hasModules)
        let sources = [
            "politeness.delay_ms", "politeness.adaptive", "politeness.per_host_concurrency",
            "node.io_threads",
        ].map { layers.source(of: $0).description }
        #expect(sources == ["MOCRA_POLITENESS__DELAY_MS", "m.toml:4", "--concurrency", "default"])
    }

    @Test func `all configuration errors are reported with a location and a remedy`() throws {
        let found = try faults(
            """
            name = "A b"
            [politeness]
            delay = 250
            robots = "maybe"
            adaptive = "true"
            [frontier]
            max_depth = "5"
            max_pages = 0
            [sync]
            allow_rollback = true
            [channel_config.redis]
            redis_host = "x"
            [db]
            url = "postgres://"
            [download_conf]
            timeout = 1
            [crawler]
            dedup_ttl_secs = "x"
            """, ["MOCRA_POLITENESS__DELY_MS": "1", "MOCRA_NODE__IO_THREADS": "many", "MOCRA_FOO": "1"])
        let expected = [
            "m.toml:1: name: found \"A b\", accepted: 1 to 63 of a-z, 0-9, _ and -",
            "m.toml:3: politeness.delay: no such key; did you mean politeness.delay_ms?",
            "m.toml:4: politeness.robots: found \"maybe\", accepted: \"obey\" or \"ignore\"",
            "m.toml:5: politeness.adaptive: found \"true\", accepted: true or false; remove the quotes",
            "m.toml:7: frontier.max_depth: found \"5\", accepted: 0 to 1000000, or - for none; remove the"
                + " quotes",
            "m.toml:8: frontier.max_pages: found 0, accepted: 1 to 1000000000000, or - for none",
            "m.toml:9: sync: not available in this version: modules share state through [cache]; set"
                + " cache.backend = \"raft_rocksdb\" in a cluster",
            "m.toml:11: channel_config.redis: Redis is not supported: use [channel_config.kafka] for"
                + " queues, and cache.backend = \"raft_rocksdb\" for shared state",
            "m.toml:13: db: there is no database to configure: declare modules in [[modules]], and send items"
                + " to Postgres with -o postgres:TABLE",
            "m.toml:15: download_conf: no such key; did you mean download_config?",
            "m.toml:18: crawler.dedup_ttl_secs: not available in this version: URLs are deduplicated per"
                + " run; use a module's cron to recrawl",
            "MOCRA_FOO: foo: no such key",
            "MOCRA_NODE__IO_THREADS: node.io_threads: found \"many\", accepted: 0 to 256",
            "MOCRA_POLITENESS__DELY_MS: politeness.dely_ms: no such key; did you mean politeness.delay_ms?",
        ]
        #expect(found == expected, "\(found.joined(separator: "\n"))")
    }

    @Test func `error policy overrides load from a file, and the environment can change them`() throws {
        let toml = """
            [[policy.overrides]]
            domain = "slow.example"
            kind = "timeout_total"
            max_retries = 5
            backoff = { form = "linear", base_ms = 1000, max_ms = 9000 }
            [[policy.overrides]]
            phase = "parse"
            dlq = "never"
            """
        let found = try layers(
            toml,
            [
                "MOCRA_POLICY__OVERRIDES__0__MAX_RETRIES": "7", "MOCRA_POLICY__OVERRIDES__2__ALERT": "true",
                "MOCRA_POLICY__OVERRIDES__0__BACKOFF__MAX_MS": "8000",
            ]
        ).finish().policy.overrides
        try #require(found.count == 3)
        #expect(found[0].maxRetries == 7 && found[0].backoff == .linear(stepMs: 1_000, maxMs: 8_000))
        #expect(found[0].domain == "slow.example" && found[0].kind == .timeoutTotal)
        #expect(found[1].phase == .parse && found[1].deadLetter == .never && found[2].alert == true)
        let wrong = try faults(
            "[[policy.overrides]]\nkind = \"robots\"\nmax_retries = 1\n"
                + "[[policy.overrides]]\ndomian = \"x\"\n",
            ["MOCRA_POLICY__OVERRIDES__9__ALERT": "true"])
        #expect(wrong.count == 3 && wrong.contains { $0.contains("did you mean domain?") }, "\(wrong)")
    }

    @Test func `sinks are configured in a file, and environment variables can change them`() throws {
        let toml = """
            [[sinks]]
            type = "jsonl"
            path = "items/{run}.jsonl"
            rotate_bytes = "100MB"
            """
        let variables = [
            "MOCRA_SINKS__0__ENABLED": "false", "MOCRA_SINKS__1__TYPE": "postgres",
            "MOCRA_SINKS__1__TABLE": "items",
        ]
        let found = try layers(toml, variables)
        _ = try found.finish()
        #expect(
            found.sinks.map(\.kind) == [.jsonl, .postgres] && found.sinks.map(\.isEnabled) == [false, true])
        #expect(found.sinks[0].rotateBytes == 100_000_000 && found.sinks[1].table == "items")
        let wrong = try faults(
            """
            [[sinks]]
            type = "jsonl"
            path = "items.jsonl"
            [[sinks]]
            type = "http"
            [[sinks]]
            type = "csv"
            path = "{run}.csv"
            table = "x"
            [[sinks]]
            path = "x"
            """)
        for part in ["with {run} in it", "an http or https URL", "for a \"csv\" sink", "missing"] {
            #expect(wrong.count { $0.contains(part) } == 1, "\(part): \(wrong)")
        }
    }

    @Test func `a secret setting is masked when shown, and omitted from configuration errors`() throws {
        let found = try layers("[api]\nport = 0\napi_key = \"sesame-open\"")
        let key = try #require(EngineConfiguration.keys.first { $0.name == "api.api_key" })
        #expect(key.shown(in: found.configuration) == "********")
        let wrong = try faults("[api]\napi_key = 12345678", ["MOCRA_API__API_KEY": "se\u{7}ven"])
        #expect(wrong.count == 2 && !wrong.joined().contains("ven") && !wrong.joined().contains("1234"))
    }

    @Test func `a configuration file for the Rust version of mocra migrates to a valid one`() throws {
        let old = """
            name = "Crawler.Prod"
            [api]
            port = 8907
            [db]
            url = "postgres://127.0.0.1/crawler"
            [download_config]
            timeout = 20
            rate_limit = 0
            enable_session = false
            max_response_size = 1048576
            wss_timeout = 30
            [cache.redis]
            redis_host = "127.0.0.1"
            [crawler]
            request_max_retries = 2
            task_max_errors = 100
            module_locker_ttl = 5
            [channel_config]
            minid_time = 12
            capacity = 20000
            [channel_config.redis]
            redis_port = 6379
            """
        let migration = ConfigurationMigration(
            try ConfigurationFile(name: "config.toml", .toml, Array(old.utf8)))
        let expected = """
            name = "crawler-prod"

            [download_config]
            timeout = 20
            max_response_size = 1048576

            [crawler]
            request_max_retries = 2

            [channel_config]
            capacity = 20000

            [api]
            port = 8907

            """
        #expect(migration.text == expected)
        #expect(try faults(migration.text).isEmpty)
        let keys = migration.dropped.map { $0.split(separator: ": ")[1] }
        #expect(
            keys.sorted() == [
                "cache.redis", "channel_config.minid_time", "channel_config.redis",
                "crawler.module_locker_ttl", "db", "download_config.rate_limit",
                "download_config.wss_timeout",
            ], "\(migration.dropped)")
    }

    @Test func `the configuration reference matches the generated text`() throws {
        let page = try readText(TestData.packageRoot + "/docs/configuration.md")
        #expect(
            page.hasSuffix(EngineConfiguration.reference), "mocra config reference prints it as it is now")
    }

    @Test func `the configuration's JSON Schema gives every key a description and a type`() throws {
        let schema = try JSONSerialization.jsonObject(with: Data(EngineConfiguration.schema.utf8))
        let parts = ConfigurationPart.allCases.map { (name: $0.rawValue, doc: $0.doc) }
        for key in EngineConfiguration.keys.map({ (name: $0.name, doc: $0.doc) }) + parts {
            var place = schema as? [String: Any]
            for part in key.name.split(separator: ".") {
                place = (place?["properties"] as? [String: Any])?[String(part)] as? [String: Any]
            }
            let found = try #require(place, "\(key.name)")
            #expect((found["description"] as? String)?.hasPrefix(key.doc) == true)
            #expect(found["type"] != nil || found["enum"] != nil)
        }
    }

    @Test func `flags and environment variables can set keys inside configuration lists`() throws {
        var layers = try layers(
            "[[sinks]]\ntype = \"csv\"\npath = \"{run}.csv\"\n[[limits.accounts]]\nmatch = \"a\"",
            [
                "MOCRA_LIMITS__ACCOUNTS__0__RATE": "0.5",
                "MOCRA_PROXY__DIRECT__0__URL": "http://proxy.test:3128",
            ])
        for (key, value) in [
            ("name", "other"), ("sinks.0.compress", "zstd"), ("logger.outputs.0.type", "file"),
            ("logger.outputs.0.path", "a.log"),
        ] { try layers.set(key, value, flag: "--set") }
        #expect(throws: ConfigurationError.self) { try layers.set("sinks.-1.type", "csv", flag: "--set") }
        let found = try layers.finish()
        #expect(
            layers.name == "other" && layers.sinks.map(\.path) == ["{run}.csv.zst"] && layers.proxy != nil)
        #expect(found.limits.accounts.map(\.rate) == [0.5])
        #expect(found.logger.outputs == [.file(path: "a.log", rotation: .daily, keep: 14)])
    }

    @Test(arguments: [
        ("[frontier]\ncanonicalize = [\"fragments\"]", "any of \"fragment\""),
        ("[download_config]\ndns_servers = [\"dns.test\"]", "ADDRESS:PORT"),
        ("[[logger.outputs]]\ntype = \"file\"", "a file path is required"),
        ("[[sinks]]\ntype = \"csv\"\npath = \"{run}.gz\"\ncompress = \"zstd\"", "ends in .gz"),
        ("[[limits.accounts]]\nmatch = \"a\"\nitem_bytes_max = 0", "1 byte to 1 GiB"),
        ("sinks = 1", "[[sinks]]"),
    ]) func `a configuration error names the invalid list element`(toml: String, words: String) throws {
        #expect(try faults(toml).map { $0.contains(words) } == [true])
    }

    @Test(arguments: [
        "[sync]", "[channel_config.blob_storage]", "[channel_config]\nfederation_request_namespaces = []",
        "[[logger.outputs]]\ntype = \"kafka\"",
    ]) func `a configuration section for an unimplemented feature is refused as not available`(toml: String)
        throws
    {
        #expect(try faults(toml).map { $0.contains("not available in this version") } == [true])
    }
}

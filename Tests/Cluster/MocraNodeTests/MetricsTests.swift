// Tests a node's Prometheus metrics.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("Metrics of a node")
struct MetricsTests {
    @Test("a node's metrics match the monitoring guide and pass promtool")
    func families() async throws {
        let origin = try ScriptedOrigin { request in
            switch request.target {
            case "/": .html("<h1>Start</h1><a href=/a>a</a><a href=/gone>b</a><a href=/broken>c</a>")
            case "/gone": .html("gone", status: 404)
            case "/broken": .html("<p>no heading")
            default: .html("<h1>A</h1>")
            }
        }
        let node = try await TestNode(
            """
            [[modules]]
            name = "titles"
            start = ["\(origin.url())", "http://127.0.0.1:1/"]
            [[modules.nodes]]
            key = "page"
            fields = { title = { css = "h1", required = true } }
            follow = ["css:a"]

            """, in: TemporaryDirectory())
        _ = try await node.dispatch("{\"module\": \"titles\", \"account\": \"acme\"}")
        // The node samples its runs once per second.
        let isCounted = try await eventually {
            let text = try await node.ask("/metrics", key: nil).text
            return text.contains("mocra_module_errors_total{")
                && text.contains("mocra_fetch_requests_total{status_class=\"4xx\"")
        }
        #expect(isCounted)
        let text = try await node.ask("/metrics", key: nil).text
        let families = Set(
            text.split(separator: "\n").filter { $0.hasPrefix("# TYPE ") }.map { $0.split(separator: " ")[2] }
        )
        let guide = try readText(TestData.packageRoot + "/docs/guides/monitoring.md")
        // ClusterNodeTests and Tests/Process/Queues cover the metrics of clusters and brokers.
        let others = ["raft_", "cluster_", "broker_", "queue_lag", "queue_codec", "stream_deferred"].map {
            "mocra_" + $0
        }
        let named = guide.matches(of: /`(mocra_[a-z_]+)[\x7B`*]/).map(\.output.1).filter { name in
            !name.hasSuffix("_") && !others.contains(where: name.hasPrefix)
        }
        #expect(named.count > 30)
        for name in named { #expect(families.contains(name), "the guide has \(name), the node has not") }
        for family in families where !family.hasPrefix("mocra_process_") {
            #expect(named.contains(family), "the node has \(family), the guide has not")
        }
        #expect(
            text.contains(
                "mocra_fetch_requests_total{status_class=\"4xx\",protocol=\"http/1.1\",module=\"titles\"} 1\n"
            ))
        #expect(
            text.contains("mocra_module_errors_total{module=\"titles\",node=\"page\",kind=\"parse\"} 1\n"))
        #expect(text.contains("mocra_parse_duration_seconds_count{module=\"titles\",node=\"page\"} "))
        #expect(text.contains("mocra_accounts_active 1\n") || text.contains("mocra_accounts_active 0\n"))

        let checked = try await run("/usr/bin/promtool", ["check", "metrics"], input: .text(text))
        #expect(checked.ending == .exited(0), "\(checked.standardOutput)\(checked.standardError)")
        try await node.stop()
    }

    /// The value of each series, keyed by its name and labels with the quotes removed.
    private static func values(_ node: TestNode) async throws -> [String: Double] {
        let text = try await node.ask("/metrics", key: nil).text.replacing("\"", with: "")
        let rows = text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { $0.split(separator: " ") }
        return Dictionary(uniqueKeysWithValues: rows.map { (String($0[0]), Double($0[1]) ?? .nan) })
    }

    @Test("metrics count a crawl's work, and omit components that are not configured")
    func counts() async throws {
        let tries = Locked(0)
        let origin = try ScriptedOrigin { request in
            if request.target == "/shaky" { tries.update { $0 += 1 } }
            return switch request.target {
            case "/robots.txt": .html("User-agent: *\nDisallow: /private")
            case "/": .html("<h1>Start</h1><a href=/shaky>a</a><a href=/private>b</a><a href=/bare>c</a>")
            case "/shaky": .html("<h1>A</h1>", status: tries.value == 1 ? 500 : 200)
            default: .html("<p>no heading")
            }
        }
        let module = TestNode.titles(origin.url()).replacing(
            "\"css:h1\"", with: "{ css = \"h1\", required = true }")
        let node = try await TestNode(
            module, in: TemporaryDirectory(), environment: ["MOCRA_POLITENESS__ROBOTS": "obey"])
        _ = try await node.crawl()
        let values = try await Self.values(node)
        for (series, value) in [
            "fetch_requests_total{status_class=2xx,protocol=http/1.1,module=titles}": 3,
            "robots_total{decision=allowed}": 3, "robots_total{decision=disallowed}": 1,
            "retry_attempts_total{module=titles,stage=fetch,kind=http_5xx,blame=target}": 1,
            "items_total{module=titles,sink=jsonl}": 2,
            "dlq_total{queue=titles,kind=parse}": 1, "dlq_messages{queue=titles}": 1,
            "queue_messages_total{queue=frontier,op=publish}": 4,
            "queue_messages_total{queue=frontier,op=ack}": 3,
            "queue_messages_total{queue=frontier,op=nack}": 1,
            "queue_messages_total{queue=frontier,op=redeliver}": 1,
        ] as [String: Double] {
            #expect(values["mocra_" + series] == value, "\(series)")
        }
        #expect(!values.keys.contains { $0.hasPrefix("mocra_raft_") || $0.hasPrefix("mocra_queue_lag") })
        try await node.stop()
    }

    @Test("metrics show the I/O loops and blocked URLs of a running crawl")
    func blocked() async throws {
        let origin = try ScriptedOrigin { _ in .html("", status: 429, headers: [("Retry-After", "600")]) }
        let node = try await TestNode(TestNode.titles(origin.url()), in: TemporaryDirectory())
        _ = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(
            try await eventually(withinMs: 30_000) {
                try await Self.values(node)["mocra_frontier_urls{state=blocked}"] == 1
            })
        let values = try await Self.values(node)
        #expect(values["mocra_frontier_urls{state=queued}"] == 0 && values["mocra_buffers{loop=0}"] == 512)
        #expect(values["mocra_ring_loop_seconds_sum{loop=0}"] ?? 0 > 0)
        // The fetch has at least three completions: connect, send and receive.
        #expect(values["mocra_ring_cqe_batch_sum{loop=0}"] ?? 0 >= 3)
        struct Host: Decodable { var ageMs, blockedMs: Int }
        for rank in ["age", "blocked"] {
            let hosts = try await node.ask("/frontier?sort=\(rank)").value([String: [Host]].self)["hosts"]
            #expect(hosts?.map { $0.ageMs > 0 && $0.blockedMs > 400_000 } == [true])
        }
        try await node.stop()
    }

    @Test("API requests that wait on a full run queue are counted, and do not block a cancel request")
    func backpressure() async throws {
        let node = try await TestNode(
            "[limits]\nmax_queue_depth = 1\n" + TestNode.titles(), in: TemporaryDirectory(),
            environment: ["MOCRA_API__MAX_CONCURRENCY": "2"])
        let body = "{\"module\": \"titles\"}"
        _ = try await node.ask("/control/pause", method: "POST", body: "{\"scope\": \"node\"}")
        let first = try await node.dispatch(body)
        async let second = node.dispatch(body)
        let series = "mocra_backpressure_total{queue=runs,action="
        #expect(try await eventually { try await Self.values(node)[series + "wait}"] == 1 })
        let third = try await node.ask("/tasks/dispatch", method: "POST", body: body)
        #expect(third.code == "full" && third.headers["retry-after"] != nil)
        _ = try await node.ask("/runs/\(first)/cancel", method: "POST")
        #expect(try await second != first)
        #expect(try await Self.values(node)[series + "reject}"] == 1)
        try await node.stop()
    }
}

// Tests trace export, with a scripted origin as the collector.
import Foundation
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

@Suite("Traces of runs")
struct TraceTests {
    private struct Export: Decodable {
        struct Value: Decodable {
            var stringValue: String?
            var intValue: String?
        }
        struct Attribute: Decodable {
            var key: String
            var value: Value
        }
        struct Span: Decodable {
            var traceId: String
            var spanId: String
            var parentSpanId: String?
            var name: String
            var startTimeUnixNano: String
            var endTimeUnixNano: String
            var attributes: [Attribute]

            func attribute(_ key: String) -> String? {
                let value = attributes.first { $0.key == key }?.value
                return value?.stringValue ?? value?.intValue
            }
        }
        struct Scope: Decodable { var spans: [Span] }
        struct Resource: Decodable { var scopeSpans: [Scope] }
        var resourceSpans: [Resource]
    }

    private static func module(_ url: String) -> String {
        """
        [[modules]]
        name = "titles"
        start = ["\(url)"]
        [[modules.nodes]]
        key = "page"
        fields = { title = "css:h1" }
        follow = ["css:a"]

        """
    }

    @Test("the spans of a run and its pages join the caller's trace")
    func spans() async throws {
        let origin = try ScriptedOrigin { request in
            request.target == "/" ? .html("<h1>Start</h1><a href='/a?secret=1'>a</a>") : .html("<h1>A</h1>")
        }
        let collector = try ScriptedOrigin { _ in .response(200, body: Array("{}".utf8)) }
        let node = try await TestNode(
            Self.module(origin.url()), in: TemporaryDirectory(),
            environment: [
                "MOCRA_TELEMETRY__OTLP_ENDPOINT": collector.url(), "MOCRA_TELEMETRY__SAMPLE_RATIO": "1",
            ])
        let (trace, parent) = ("0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331")
        let dispatched = try await node.ask(
            "/tasks/dispatch", method: "POST", body: "{\"module\": \"titles\"}",
            headers: [
                HeaderField("Content-Type", "application/json"),
                HeaderField("traceparent", "00-\(trace)-\(parent)-01"),
            ])
        let id = try #require(try dispatched.value([String: String].self)["run_id"])
        _ = try await node.run(id, reaches: .completed)
        // The node flushes its remaining spans when it stops.
        try await node.stop()
        #expect(collector.requests.allSatisfy { $0.target == "/v1/traces" && $0.method == "POST" })
        let spans = try collector.requests.flatMap { request in
            try JSONDecoder().decode(Export.self, from: Data(request.body)).resourceSpans
                .flatMap(\.scopeSpans).flatMap(\.spans)
        }
        let run = try #require(spans.first { $0.name == "run" })
        #expect(run.traceId == trace && run.parentSpanId == parent && run.attribute("mocra.run") == id)
        #expect(run.attribute("mocra.pages") == "2")
        let pages = spans.filter { $0.name == "fetch" }
        #expect(pages.count == 2 && pages.allSatisfy { $0.parentSpanId == run.spanId && $0.traceId == trace })
        #expect(pages.allSatisfy { $0.attribute("http.response.status_code") == "200" })
        #expect(pages.allSatisfy { $0.attribute("http.request.method") == "GET" })
        #expect(pages.allSatisfy { $0.attribute("server.port") == "\(origin.port)" })
        #expect(pages.contains { $0.attribute("url.full") == origin.url("/a?REDACTED") })
        #expect(spans.allSatisfy { $0.startTimeUnixNano <= $0.endTimeUnixNano })
        #expect(node.log.value.contains { $0.contains("trace=\(trace)") })
        // The trace context is not sent to crawled sites.
        #expect(origin.requests.allSatisfy { !$0.head.lowercased().contains("traceparent") })
    }

    @Test("an unreachable trace collector is logged once and does not fail the run")
    func away() async throws {
        let origin = try ScriptedOrigin { _ in .html("<h1>Start</h1>") }
        let node = try await TestNode(
            Self.module(origin.url()), in: TemporaryDirectory(),
            environment: [
                "MOCRA_TELEMETRY__OTLP_ENDPOINT": "http://127.0.0.1:1/", "MOCRA_TELEMETRY__SAMPLE_RATIO": "1",
            ])
        _ = try await node.run(try await node.dispatch("{\"module\": \"titles\"}"), reaches: .completed)
        try await node.stop()
        #expect(node.log.value.count { $0.contains("traces are lost") } == 1)
    }

    @Test("a node with tracing stops cleanly after a run has failed to start")
    func unbegun() async throws {
        let node = try await TestNode(
            Self.module("http://127.0.0.1:1/"), in: TemporaryDirectory(),
            environment: [
                "MOCRA_TELEMETRY__OTLP_ENDPOINT": "http://127.0.0.1:1/",
                "MOCRA_DOWNLOAD_CONFIG__CA_FILE": "/nowhere/ca.pem",
            ])
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { try await node.run(id).reason?.contains("/nowhere/ca.pem") == true })
        try await node.stop()
    }
}

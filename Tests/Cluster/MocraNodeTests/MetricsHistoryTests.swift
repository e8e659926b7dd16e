// The history behind the dashboard's charts.
import Foundation
import MocraEngine
import TestSupport
import Testing

@testable import MocraNode

@Suite("Metrics history")
struct MetricsHistoryTests {
    private typealias Reading = MetricsHistory.Reading

    @Test("the metrics history turns counters into rates, and keeps each interval's peak queue depth")
    func rates() {
        var history = MetricsHistory(.fiveMinutes)
        history.record(Reading())
        history.record(Reading(uptimeMs: 1_000, pages: 5, queuedURLs: 90))
        history.record(Reading(uptimeMs: 4_000, pages: 40, items: 80, errors: 2, retries: 4, queuedURLs: 7))
        history.record(Reading(uptimeMs: 5_000, pages: 43, items: 80, errors: 2, retries: 4, queuedURLs: 3))
        let samples = history.samples(startMs: 100_000)
        let rates = samples.map {
            [$0.pagesPerSecond, $0.itemsPerSecond, $0.errorsPerSecond, $0.retriesPerSecond]
        }
        let expected: [[Double]] = [[10, 20, 0.5, 1], [3, 0, 0, 0]]
        #expect(rates == expected)
        #expect(samples.map(\.timeMs) == [104_000, 105_000])
        #expect(samples.map(\.queuedUrls) == [90, 3])
    }

    @Test("the metrics history computes latency percentiles from each interval's own fetches")
    func latency() {
        var history = MetricsHistory(.fiveMinutes)
        var reading = Reading()
        // Bucket 6 is 50 to 100 ms, bucket 0 is up to 1 ms, and bucket 14 is over 30 s.
        for (bucket, fetches) in [(6, 100), (0, 20), (0, 0), (14, 1)] {
            reading.uptimeMs += 2_000
            for index in bucket..<reading.latencies.count { reading.latencies[index] += fetches }
            history.record(reading)
        }
        let found = history.samples(startMs: 0).map { [$0.latencyP50Ms, $0.latencyP95Ms] }
        let expected: [[Double?]] = [[75, 97.5], [0.5, 0.95], [nil, nil], [30_000, 30_000]]
        #expect(found == expected)
    }

    @Test(
        "the metrics history drops samples that are older than its time range",
        arguments: MetricsHistory.Range.allCases)
    func bounded(_ range: MetricsHistory.Range) {
        var history = MetricsHistory(range)
        for uptimeMs in stride(from: 0, through: 2 * range.spanMs, by: range.stepMs / 2) {
            history.record(Reading(uptimeMs: uptimeMs))
        }
        let expected = stride(from: range.spanMs + range.stepMs, through: 2 * range.spanMs, by: range.stepMs)
        #expect(history.samples(startMs: 0).map(\.timeMs) == Array(expected))
    }

    @Test("/metrics/history shows a finished crawl in every range, without an API key")
    func route() async throws {
        struct History: Decodable { var samples: [[String: Double]] }
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let node = try await TestNode(TestNode.titles(origin.url()), in: TemporaryDirectory())
        _ = try await node.crawl()
        for query in ["", "?range=1h", "?range=24h"] {
            let isRecorded = try await eventually {
                let history = try await node.ask("/metrics/history" + query, key: nil).value(History.self)
                return ["pages_per_second", "items_per_second", "latency_p95_ms"].allSatisfy { field in
                    history.samples.contains { $0[field, default: 0] > 0 }
                }
            }
            #expect(isRecorded, "\(query)")
        }
        let invalid = try await node.ask("/metrics/history?range=7d", key: nil)
        #expect(invalid.status == 400 && invalid.text.contains("accepted: 5m, 1h, 24h"))
        try await node.stop()
    }

    @Test("/metrics/history is refused when metrics are disabled")
    func disabled() async throws {
        let node = try await TestNode(
            "[telemetry]\nmetrics_enabled = false\n" + TestNode.titles(), in: TemporaryDirectory())
        #expect(try await node.ask("/metrics/history", key: nil).code == "metrics")
        try await node.stop()
    }
}

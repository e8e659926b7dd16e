// The route that serves the history behind the dashboard's charts.

import HTTPTypes
import MocraEngine

extension NodeRoutes {
    private struct History: Encodable {
        var spanMs: Int
        var stepMs: Int
        var samples: [MetricsHistory.Sample]
    }

    private static let rangeNames = MetricsHistory.Range.allCases.map(\.rawValue)
    private static let sample: APISchema = .object([
        .init("time_ms", .integer(nil)), .init("pages_per_second", .number),
        .init("items_per_second", .number), .init("errors_per_second", .number),
        .init("retries_per_second", .number), .init("latency_p50_ms", .number, isRequired: false),
        .init("latency_p95_ms", .number, isRequired: false), .init("queued_urls", .integer(nil)),
    ])
    private static let history: APISchema = .object([
        .init("span_ms", .integer(nil)), .init("step_ms", .integer(nil)), .init("samples", .array(sample)),
    ])

    /// Needs no key, because it reveals nothing beyond `/metrics`.
    var historyRoute: APIRoute {
        APIRoute(
            method: .get, pattern: "/metrics/history", access: .everybody,
            text: "Get recent throughput, errors, latency and peak queue depth, oldest sample first.",
            parameters: [
                .init("range", .choice(Self.rangeNames), "Time range (default 5m). A restart clears history.")
            ], others: [(404, "telemetry.metrics_enabled is false.")], answers: (200, Self.history),
            handle: recentHistory)
    }

    private func recentHistory(_ call: APICall) async throws -> APIAnswer {
        try requireMetrics()
        let name = call.query["range"] ?? MetricsHistory.Range.fiveMinutes.rawValue
        guard let range = MetricsHistory.Range(rawValue: name) else {
            let accepted = Self.rangeNames.joined(separator: ", ")
            throw APIFault(
                400, "range", "range: found \(name.prefix(60).debugDescription), accepted: \(accepted)")
        }
        return try await answers.answer("history \(name)") {
            try .json(History(spanMs: range.spanMs, stepMs: range.stepMs, samples: pulse.history(range)))
        }
    }
}

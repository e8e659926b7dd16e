import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// Prometheus metrics, and the history behind the dashboard's charts.
struct MetricsRoutes: RouteGroup {
    let node: NodeContext

    private struct History: Encodable {
        var spanMs: Int
        var stepMs: Int
        var samples: [MetricsHistory.Sample]
    }

    static let mediaType = MetricsWriter.mediaType
    static let disabled = (404, "telemetry.metrics_enabled is false.")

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

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/metrics", access: .everybody, scope: .shared,
                text: "Get Prometheus metrics.",
                others: [Self.disabled], type: Self.mediaType,
                handle: { _ in
                    try requireMetrics()
                    return .text(await self.metrics().text, type: Self.mediaType)
                }),
            historyRoute,
        ]
    }

    /// Needs no key, because it reveals nothing beyond `/metrics`.
    private var historyRoute: APIRoute {
        APIRoute(
            method: .get, pattern: "/metrics/history", access: .everybody, scope: .shared,
            text: "Get recent throughput, errors, latency and peak queue depth, oldest sample first.",
            parameters: [
                .init("range", .choice(Self.rangeNames), "Time range (default 5m). A restart clears history.")
            ], others: [Self.disabled], answers: (200, Self.history),
            handle: recentHistory)
    }

    private func recentHistory(_ call: APICall) async throws -> APIResponse {
        try requireMetrics()
        let name = call.query["range"] ?? MetricsHistory.Range.fiveMinutes.rawValue
        guard let range = MetricsHistory.Range(rawValue: name) else {
            let accepted = Self.rangeNames.joined(separator: ", ")
            throw APIError(
                400, "range", "range: found \(name.prefix(60).debugDescription), accepted: \(accepted)")
        }
        return try await node.answers.answer("history \(name)") {
            try .json(History(spanMs: range.spanMs, stepMs: range.stepMs, samples: pulse.history(range)))
        }
    }

    func requireMetrics() throws(APIError) {
        guard manager.setup.configuration.telemetry.metricsEnabled else {
            throw APIError(404, "metrics", "telemetry.metrics_enabled is false")
        }
    }

    private func metrics() async -> NodeMetrics {
        let (table, overflow) = (await manager.table, await manager.overflow)
        let runs = await node.runCounts(pulse.last)
        var missed: [String: Int] = cluster?.schedules.missed ?? node.schedules?.missed ?? [:]
        if manager.setup.configuration.jobs.isEnabled {
            missed[NodeJob.moduleName] = pulse.missedPasses.load(ordering: .relaxed)
        }
        return NodeMetrics(
            look: pulse.last, states: runs.states, failedRuns: runs.failures, paused: table.paused,
            deadLetters: runs.deadLetters,
            enforced: overflow.enforced.merging(["shed": table.shedCount], uniquingKeysWith: +),
            waitingRuns: table.waitingCount,
            accounts: runs.accounts.count,
            breakers: table.breakers, missed: missed,
            api: health.meter.reading,
            freeBytes: DiskGuard.freeBytes(of: manager.files.path), startedAt: node.startedAt,
            cluster: cluster?.report, tasks: await health.tasks?.figures(),
            unavailableShards: await shards?.unavailableCount ?? 0,
            certificates: (node.certificate?.expiries ?? []) + (cluster?.raft.certificateExpiries ?? []),
            sinksUp: sinksUp,
            moduleQueues: moduleQueues(table, overflow), backups: node.backups,
            outage: manager.runtime.outage,
            streams: StreamMetrics(manager.setup.modules, table, pulse.last, at: .now()))
    }

    /// The node's own sinks, and the outputs of its running jobs.
    private var sinksUp: [String: Int] {
        var states = health.sinkChecks.mapValues { $0.status == "ok" ? 1 : 0 }
        for run in pulse.last.runs.values where run.modules == NodeJob.moduleName {
            for name in Set(run.sinkNames).union(run.outputErrors.keys) where name != NodePulse.savedFiles {
                states[name] = run.outputErrors[name] == nil ? states[name] ?? 1 : 0
            }
        }
        return states
    }

    private func moduleQueues(_ table: RunTableMachine, _ overflow: QueueOverflow) -> [NodeMetrics
        .ModuleQueue]
    {
        let waiting =
            cluster?.control.waitingByModule
            ?? Dictionary(table.waiting.flatMap(\.modules).map { ($0, 1) }, uniquingKeysWith: +)
        return manager.setup.modules.map { module in
            NodeMetrics.ModuleQueue(
                module: module.name, depth: waiting[module.name] ?? 0,
                enforced: module.traits.maxQueueDepth == nil ? nil : overflow.byModule[module.name] ?? [:])
        }
    }
}

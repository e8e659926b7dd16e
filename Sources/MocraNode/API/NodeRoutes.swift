// All routes of a node. What they answer with is in NodeRoutes+…; docs/guides/api.md tells of them.

import HTTPTypes
import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

/// What routes look at and change.
struct NodeRoutes: Sendable {
    let name: String
    let office: RunOffice
    /// Nil on a standalone node.
    let cluster: ClusterMember?
    /// Nil in a cluster, whose leader fires the schedules.
    let schedules: NodeSchedules?
    let health: NodeHealth
    let log: NodeLog
    let meter: APIMeter
    /// Nil if the API does not use TLS.
    let certificate: APICertificate?
    /// Units: seconds since 1970.
    let startedAt: Double
    private(set) var answers = AnswerMemory()
    let reloadsNode: @Sendable () async throws -> NodeReload

    var shards: ShardHost? { cluster?.shards }
    var letters: NodeLetters { NodeLetters(office: office, shards: shards) }
    var pulse: NodePulse { office.pulse }
    var tasks: TaskQueue? { health.tasks }
    var dispatcher: any RunDispatcher { cluster?.control ?? office }

    /// The routes as they respond for this node alone.
    var local: [APIRoute] {
        publicRoutes + runRoutes + letterRoutes + controlRoutes + frontierRoutes + settingsRoutes
            + clusterRoutes + cacheRoutes + observationRoutes + DashboardPage.routes
            + (office.setup.configuration.api.scrape ? ScrapeRoutes(self).all : [])
    }

    func all() -> [APIRoute] {
        let routes = cluster.map { local.map(ClusterWideRoutes($0, self).widen) } ?? local
        let description = APIDescription.json(routes + [descriptionRoute([])])
        return routes + [descriptionRoute(description)]
    }

    /// What a port for metrics has.
    var probes: [APIRoute] {
        publicRoutes.filter { ["/live", "/health", "/ready", "/metrics"].contains($0.pattern) }
    }

    private func descriptionRoute(_ description: [UInt8]) -> APIRoute {
        APIRoute(
            method: .get, pattern: "/openapi.json", access: .everybody, text: "Get this OpenAPI document.",
            handle: { _ in APIAnswer(content: .bytes(description)) })
    }

    // MARK: What everybody may see

    private static let health: APISchema = .object([
        .init("status", .choice(["up", "degraded", "down"])), .init("version", .string),
        .init("uptime_seconds", .integer(nil)),
        .init(
            "components",
            .map(.object([.init("status", .string), .init("error", .string, isRequired: false)]))),
    ])
    private static let readiness: APISchema = .object([
        .init("status", .choice(["ready", "warming_up", "paused", "stopping", "not_ready"])),
        .init(
            "checks",
            .map(
                .object([
                    .init("status", .string), .init("duration_ms", .number),
                    .init("attempts", .integer(nil), isRequired: false),
                    .init("error", .string, isRequired: false),
                ]))),
    ])

    private var publicRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/live", access: .everybody, text: "Liveness probe.",
                answers: (200, .object([.init("status", .choice(["alive"]))])), isProbe: true,
                handle: { _ in APIAnswer(content: .bytes(Array("{\"status\":\"alive\"}".utf8))) }),
            APIRoute(
                method: .get, pattern: "/health", access: .everybody, text: "Get component health.",
                others: [(503, "A component is down.")], answers: (200, Self.health), isProbe: true,
                handle: { _ in
                    let health = self.health.report()
                    return try .json(health, status: health.status == "down" ? 503 : 200)
                }),
            APIRoute(
                method: .get, pattern: "/ready", access: .everybody, text: "Readiness probe.",
                others: [(503, "The node is not ready; see `checks`.")], answers: (200, Self.readiness),
                isProbe: true,
                handle: { _ in
                    let readiness = await self.health.readiness()
                    return try .json(readiness, status: readiness.status == "ready" ? 200 : 503)
                }),
            APIRoute(
                method: .get, pattern: "/metrics", access: .everybody, text: "Get Prometheus metrics.",
                others: [(404, "telemetry.metrics_enabled is false.")],
                type: "text/plain; version=0.0.4; charset=utf-8",
                handle: { _ in
                    try requireMetrics()
                    return .text(await self.metrics().text, type: "text/plain; version=0.0.4; charset=utf-8")
                }),
            historyRoute,
        ]
    }

    func requireMetrics() throws(APIFault) {
        guard office.setup.configuration.telemetry.metricsEnabled else {
            throw APIFault(404, "metrics", "telemetry.metrics_enabled is false")
        }
    }

    func metrics() async -> NodeMetrics {
        let (table, overflow) = (await office.table, await office.overflow)
        let runs = runCounts(table, pulse.last)
        return NodeMetrics(
            look: pulse.last, states: runs.states, failedRuns: runs.failures, paused: table.paused,
            deadLetters: runs.deadLetters,
            enforced: overflow.enforced.merging(["shed": table.shedCount], uniquingKeysWith: +),
            waitingRuns: table.waitingCount,
            accounts: runs.accounts.count,
            breakers: table.breakers, missed: cluster?.schedules.missed ?? schedules?.missed ?? [:],
            api: meter.reading,
            freeBytes: DiskGuard.freeBytes(of: office.files.path), startedAt: startedAt,
            cluster: cluster?.report, tasks: await tasks?.figures(),
            unavailableShards: await shards?.unavailableCount ?? 0,
            certificates: (certificate?.expiries ?? []) + (cluster?.raft.certificateExpiries ?? []),
            sinksUp: health.sinkChecks.mapValues { $0.status == "ok" ? 1 : 0 },
            moduleQueues: moduleQueues(table, overflow))
    }

    private func moduleQueues(_ table: RunTableMachine, _ overflow: QueueOverflow) -> [NodeMetrics
        .ModuleQueue]
    {
        let waiting =
            cluster?.control.waitingByModule
            ?? Dictionary(table.waiting.flatMap(\.modules).map { ($0, 1) }, uniquingKeysWith: +)
        return office.setup.modules.map { module in
            NodeMetrics.ModuleQueue(
                module: module.name, depth: waiting[module.name] ?? 0,
                enforced: module.traits.maxQueueDepth == nil ? nil : overflow.byModule[module.name] ?? [:])
        }
    }

    /// The counts of the node's own runs and of sharded ones together.
    func runCounts(_ table: RunTableMachine, _ look: NodePulse.Look) -> ShardedRunCounts.Reading {
        var counts = shards?.context.runCounts.read() ?? ShardedRunCounts.Reading()
        counts.failures += table.failedCount
        for record in table.runs.values {
            counts.states[record.state, default: 0] += 1
            if record.state == .running { counts.accounts.insert(record.account) }
            counts.deadLetters[record.modules.joined(separator: "+"), default: 0] +=
                look.runs[record.id]?.deadLetters ?? record.deadLetters
        }
        // A count that appears with its first letters is no rise to Prometheus.
        counts.deadLetters.merge(office.setup.modules.map { ($0.name, 0) }, uniquingKeysWith: +)
        return counts
    }

    // MARK: Pages of lists

    /// `limit` of a call, 1 to 1000; 100 where it does not say.
    func limit(_ call: APICall) throws(APIFault) -> Int {
        guard let text = call.query["limit"] else { return 100 }
        guard let limit = Int(text), 1...1_000 ~= limit else {
            throw APIFault(
                400, "limit", "limit: found \(text.prefix(60).debugDescription), accepted: 1 to 1000")
        }
        return limit
    }

    /// Where a page of a list begins; nil: with the newest.
    func cursor(_ call: APICall) throws(APIFault) -> UUIDv7? {
        guard let text = call.query["cursor"] else { return nil }
        guard let cursor = UUIDv7(text) else {
            throw APIFault(400, "cursor", "cursor: accepted: the `next` value of the previous page")
        }
        return cursor
    }

    static let pages = [
        APIRoute.Parameter("limit", .integer(1...1_000), "Maximum number of results (default 100)."),
        APIRoute.Parameter("cursor", .identifier, "The `next` value of the previous page."),
    ]

    static func page(_ element: APISchema, _ name: String) -> APISchema {
        .object([.init(name, .array(element)), .init("next", .string, isRequired: false)])
    }
}

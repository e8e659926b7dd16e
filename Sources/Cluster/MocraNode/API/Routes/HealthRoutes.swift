import HTTPTypes

/// The liveness, health and readiness probes.
struct HealthRoutes: RouteGroup {
    let node: NodeContext

    private static let report: APISchema = .object([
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

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/live", access: .everybody, scope: .shared, text: "Liveness probe.",
                answers: (200, .object([.init("status", .choice(["alive"]))])), isProbe: true,
                handle: { _ in APIResponse(content: .bytes(Array("{\"status\":\"alive\"}".utf8))) }),
            APIRoute(
                method: .get, pattern: "/health", access: .everybody, scope: .shared,
                text: "Get component health.",
                others: [(503, "A component is down.")], answers: (200, Self.report), isProbe: true,
                handle: { _ in
                    let health = self.health.report()
                    return try .json(health, status: health.status == "down" ? 503 : 200)
                }),
            APIRoute(
                method: .get, pattern: "/ready", access: .everybody, scope: .shared, text: "Readiness probe.",
                others: [(503, "The node is not ready; see `checks`.")], answers: (200, Self.readiness),
                isProbe: true,
                handle: { _ in
                    let readiness = await self.health.readiness()
                    return try .json(readiness, status: readiness.status == "ready" ? 200 : 503)
                }),
        ]
    }
}

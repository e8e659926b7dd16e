import HTTPTypes
import MocraEngine
import MocraFastPath

/// Effective settings, event loops, circuit breakers and cached responses.
struct DebugRoutes: RouteGroup {
    let node: NodeContext

    var routes: [APIRoute] { nodeRoutes + [cacheRoute] }

    private struct Value: Encodable {
        var value: String
        var source: String
    }

    private static let subject = "Use - for no account or no platform."

    private struct KeptPage: Encodable {
        var status: Int
        var headers: [[String]]
        var bytes: Int
        var storedAt: String
        var freshUntil: String

        init(_ answer: CachedResponse) {
            status = answer.status
            headers = answer.headers.map { [$0.name, $0.value] }
            bytes = answer.body.count
            storedAt = answer.storedAt.description
            freshUntil = answer.freshUntil.description
        }
    }

    private func keptPage(_ call: APICall) async throws -> APIResponse {
        guard let url = try? WebURL(call.place["key"] ?? "") else {
            throw APIError(404, "no_url", "the last path segment must be a URL, with / encoded as %2F")
        }
        let account = try call.caller.accounts.resolve(call.query["account"]) ?? ""
        guard let answer = await manager.cache.answer(of: url, account: account) else {
            throw APIError(
                404, "no_answer", "no cached response for \(url)",
                hint: "only modules with response_cache cache their responses")
        }
        return try .json(KeptPage(answer))
    }

    private var cacheRoute: APIRoute {
        APIRoute(
            method: .get, pattern: "/debug/cache/response/{key}", access: .read, scope: .accounts,
            text: "Get a cached response's metadata by URL, for modules with response_cache.",
            parameters: [.account], others: [(404, "The URL is not cached.")],
            answers: (
                200,
                .object([
                    .init("status", .integer(100...999)), .init("headers", .array(.array(.string))),
                    .init("bytes", .integer(nil)), .init("stored_at", .string), .init("fresh_until", .string),
                ])
            ), handle: keptPage)
    }

    private var nodeRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/debug/config/{account}/{platform}/{module}", access: .read,
                scope: .node,
                text: "Get a run's effective configuration and the source of each value. " + Self.subject,
                answers: (
                    200,
                    .object([
                        .init("settings", .map(.object([.init("value", .string), .init("source", .string)])))
                    ])
                ), handle: { call in try .json(["settings": values(resolution(call))]) }),
            APIRoute(
                method: .get, pattern: "/debug/profile/{account}/{platform}/{module}", access: .read,
                scope: .node,
                text: "List the entries that apply to a run, highest precedence last. " + Self.subject,
                answers: (200, .object([.init("entries", .array(.string))])),
                handle: { call in try .json(["entries": resolution(call).entries]) }),
            APIRoute(
                method: .get, pattern: "/debug/status/loops", access: .read, scope: .node,
                text: "List the event loops of active runs.",
                answers: (200, .object([.init("loops", .array(Self.loop))])),
                handle: { _ in try .json(["loops": await loops()]) }),
            APIRoute(
                method: .get, pattern: "/debug/status/limits", access: .read, scope: .node,
                text: "List the circuit breakers of modules with failed runs.",
                answers: (
                    200,
                    .object([
                        .init(
                            "breakers",
                            .map(
                                .object([
                                    .init("state", .choice(RunBreakerMachine.State.allCases.map(\.rawValue))),
                                    .init("until", .string, isRequired: false),
                                    .init("probes", .array(.string)),
                                ])))
                    ])
                ), handle: { _ in try .json(["breakers": await breakers()]) }),
        ]
    }

    private func resolution(_ call: APICall) -> NodeSettings.Resolution {
        func name(_ place: String) -> String {
            let name = call.place[place] ?? ""
            return name == "-" ? "" : name
        }
        return manager.settings.resolve(
            manager.setup.configuration,
            .init(account: name("account"), platform: name("platform"), modules: [name("module")]))
    }

    private func values(_ resolution: NodeSettings.Resolution) -> [String: Value] {
        Dictionary(
            uniqueKeysWithValues: EngineConfiguration.keys.map { key in
                let source = resolution.sources[key.name] ?? manager.setup.sources[key.name] ?? "default"
                return (key.name, Value(value: key.shown(in: resolution.configuration), source: source))
            })
    }

    private struct ShownBreaker: Encodable {
        var state: String
        var until: String?
        var probes: [String]
    }

    private func breakers() async -> [String: ShownBreaker] {
        let now = WallClockInstant.now()
        return await manager.table.breakers.mapValues { breaker in
            ShownBreaker(
                state: breaker.state(at: now).rawValue, until: breaker.opensAt(after: now)?.description,
                probes: breaker.probes.keys.sorted())
        }
    }

    private struct ShownLoop: Encodable {
        var run: String
        var driver: String
        var fetches: Int
        var connections: Int
        var connectionsIdle: Int
        var buffers: Int
        var buffersLeased: Int
        var bodyCopies: Int
    }

    private static let loop: APISchema = .object([
        .init("run", .string), .init("driver", .string), .init("fetches", .integer(nil)),
        .init("connections", .integer(nil)), .init("connections_idle", .integer(nil)),
        .init("buffers", .integer(nil)), .init("buffers_leased", .integer(nil)),
        .init("body_copies", .integer(nil)),
    ])

    private func loops() async -> [ShownLoop] {
        var all: [ShownLoop] = []
        for (run, engine) in await manager.engines.sorted(by: { $0.key < $1.key }) {
            all += await engine.loops().map { loop in
                ShownLoop(
                    run: run, driver: loop.driver == .ioUring ? "io_uring" : "epoll", fetches: loop.fetches,
                    connections: loop.connections, connectionsIdle: loop.connectionsIdle,
                    buffers: loop.buffersTotal, buffersLeased: loop.buffersLeased,
                    bodyCopies: loop.bodyCopies)
            }
        }
        return all
    }
}

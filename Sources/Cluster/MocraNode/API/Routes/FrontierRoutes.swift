import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath

/// Lists the hosts of active runs, overrides their politeness, and adds URLs.
struct FrontierRoutes: RouteGroup {
    let node: NodeContext

    struct FrontierHost: Codable {
        var host: String
        /// The runs that have this host.
        var runs: [String] = []
        var queued = 0
        /// Whether `queued` is only a lower bound.
        var hasMore = false
        var active = 0
        var delayMs = 0
        var nextMs = 0
        var blockedMs = 0
        var ageMs = 0
        var resting = false
        var fetches = 0
        var meanMs = 0
        var maxMs = 0
        /// The operator's override.
        var order: ShownOrder?

        init(_ host: String, _ order: HostOrder?) {
            self.host = host
            self.order = order.map(ShownOrder.init)
        }

        mutating func add(_ look: HostSnapshot, run: String) {
            runs.append(run)
            queued += look.queued
            hasMore = hasMore || look.hasMore
            active += look.active
            delayMs = max(delayMs, look.delayMs)
            nextMs = max(nextMs, look.nextMs)
            blockedMs = max(blockedMs, look.blockedMs)
            ageMs = max(ageMs, look.ageMs)
            resting = resting || look.isResting
            let sumMs = meanMs * fetches + look.meanMs * look.fetches
            fetches += look.fetches
            meanMs = sumMs / max(1, fetches)
            maxMs = max(maxMs, look.maxMs)
        }
    }

    struct ShownOrder: Codable {
        var delayMs: Int?
        var blockedUntil: String?
        var droppedFor: String?
        var removesSince: String?
        var maxPages: Int?

        static let schema: APISchema = .object([
            .init("delay_ms", .integer(nil), isRequired: false),
            .init("blocked_until", .string, isRequired: false),
            .init("dropped_for", .string, isRequired: false),
            .init("removes_since", .string, isRequired: false),
            .init("max_pages", .integer(nil), isRequired: false),
        ])

        init(_ order: HostOrder) {
            (delayMs, maxPages) = (order.delayMs, order.maxPages)
            blockedUntil = order.blockedUntilMs.map { WallClockInstant(milliseconds: $0).description }
            droppedFor = order.droppedFor
            removesSince = order.removesSince
        }
    }

    private static let host: APISchema = .object([
        .init("host", .string), .init("runs", .array(.string)), .init("queued", .integer(nil)),
        .init("has_more", .boolean), .init("active", .integer(nil)), .init("delay_ms", .integer(nil)),
        .init("next_ms", .integer(nil)), .init("resting", .boolean), .init("fetches", .integer(nil)),
        .init("blocked_ms", .integer(nil)), .init("age_ms", .integer(nil)),
        .init("mean_ms", .integer(nil)), .init("max_ms", .integer(nil)),
        .init("order", ShownOrder.schema, isRequired: false),
    ])
    private static let added: APISchema = .object([
        .init("queued", .integer(nil)), .init("known", .integer(nil)),
        .init("refused", .array(.object([.init("url", .string), .init("reason", .string)]))),
    ])

    /// A year. Units: seconds.
    private static let blockSMax = 31_536_000
    private static let pagesMax: Int = 2_000_000_000
    private static let unknownHost = (
        404, "The host is not in an active run and has no override."
    )

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/frontier", access: .read, scope: .accounts,
                text: "List hosts that are in active runs or have an operator override.",
                parameters: [
                    .init(
                        "sort", .choice(HostRank.allCases.map(\.rawValue)),
                        "Sort descending by queued URLs (size), latency (slow), time to drain (wait),"
                            + " time since the last response (age) or remaining block time (blocked)."),
                    .limit,
                ], answers: (200, .object([.init("hosts", .array(Self.host))])), handle: hosts),
            APIRoute(
                method: .get, pattern: "/frontier/{host}", access: .read, scope: .accounts,
                text: "Get a host.",
                others: [Self.unknownHost], answers: (200, Self.host),
                handle: { call in try .json(try await oneHost(call)) }),
            APIRoute(
                method: .patch, pattern: "/frontier/{host}", access: .write, scope: .node,
                text: "Override the delay or budget of a host or of `*.DOMAIN` in all runs, block it"
                    + " temporarily, or remove overrides.",
                body: .object([
                    .init("delay_ms", .integer(0...3_600_000), isRequired: false),
                    .init("block_secs", .integer(0...Self.blockSMax), isRequired: false),
                    .init("max_pages", .integer(0...Self.pagesMax), isRequired: false),
                    .init(
                        "unset", .several(.choice(HostOrder.Field.allCases.map(\.rawValue))),
                        isRequired: false),
                    .init("reset", .boolean, isRequired: false),
                ]), others: [(404, "Invalid host name."), (409, "Only a registrable domain has a budget.")],
                answers: (200, Self.host), handle: change),
            APIRoute(
                method: .delete, pattern: "/frontier/{host}", access: .write, scope: .node,
                text:
                    "Skip the queued and new URLs of a host or of `*.DOMAIN`, until a PATCH lifts the block.",
                parameters: [
                    .init("reason", .text(APIBody.textMax), "The reason to record."),
                    .init(
                        "remove", .boolean, "Also write a removal for each of its items that a history has."),
                ],
                others: [(404, "Invalid host name."), (409, "The cluster is being upgraded.")],
                answers: (200, Self.host), handle: drop),
            APIRoute(
                method: .post, pattern: "/frontier/urls", access: .write, scope: .run,
                text: "Add seed URLs to an active run.",
                body: .object([
                    .init("run", .text(APIBody.textMax)), .init("urls", .several(.string)),
                    .init("module", .text(APIBody.textMax), isRequired: false),
                    .init("node", .text(APIBody.textMax), isRequired: false),
                    .init("again", .boolean, isRequired: false),
                ]), others: [(404, "Run not found."), (409, "The run is not active.")],
                answers: (200, Self.added), handle: add),
        ]
    }

    /// The host in the path, normalized as in a URL: lowercase and IDNA-encoded.
    private func hostName(_ call: APICall) throws(APIError) -> String {
        let text = call.place["host"] ?? ""
        guard let name = HostOrder.name(text) else {
            throw APIError(404, "no_host", "\(text.prefix(200).debugDescription) is not a valid host name")
        }
        return name
    }

    private func shown(_ query: HostQuery, to accounts: AccountScope) async -> [FrontierHost] {
        let visible = await node.runIndex.filter(for: accounts)
        let orders = manager.orders.all
        var all: [String: FrontierHost] = [:]
        for (run, engine) in await manager.engines.map({ ($0, $1) }) + (shards?.engines ?? []) {
            guard visible.includes(run) else { continue }
            for look in await engine.hosts(query) {
                all[look.host, default: FrontierHost(look.host, orders[look.host])].add(look, run: run)
            }
        }
        // An override may name a host that only other accounts crawl.
        for (host, order) in orders
        where !accounts.isBound && all[host] == nil && (query.name ?? host) == host {
            all[host] = FrontierHost(host, order)
        }
        return Self.first(of: Array(all.values), query)
    }

    static func first(of hosts: [FrontierHost], _ query: HostQuery) -> [FrontierHost] {
        func rank(_ host: FrontierHost) -> Int {
            switch query.rank {
            case .size: host.queued
            case .age: host.ageMs
            case .blocked: host.blockedMs
            case .slow: host.meanMs
            case .wait: host.queued * host.delayMs
            }
        }
        return Array(hosts.sorted { (rank($0), $1.host) > (rank($1), $0.host) }.prefix(query.limit))
    }

    static func hostQuery(_ call: APICall) throws(APIError) -> HostQuery {
        var query = HostQuery()
        query.limit = try call.limit()
        if let text = call.query["sort"] {
            guard let rank = HostRank(rawValue: text) else {
                let known = HostRank.allCases.map(\.rawValue).joined(separator: ", ")
                throw APIError(400, "sort", "sort: accepted: \(known)")
            }
            query.rank = rank
        }
        return query
    }

    private func hosts(_ call: APICall) async throws -> APIResponse {
        let query = try Self.hostQuery(call)
        let accounts = call.caller.accounts
        return try await node.answers.answer("frontier \(query.rank) \(query.limit) \(accounts.names ?? [])")
        {
            try .json(["hosts": await shown(query, to: accounts)])
        }
    }

    private func oneHost(_ call: APICall) async throws -> FrontierHost {
        var query = HostQuery()
        query.name = try hostName(call)
        guard let host = await shown(query, to: call.caller.accounts).first else {
            throw APIError(
                404, "no_host", "no active run has discovered \(query.name ?? "")",
                hint: "list hosts with GET /frontier")
        }
        return host
    }

    private func change(_ call: APICall) async throws -> APIResponse {
        guard let body = call.body else { preconditionFailure("a route without its body") }
        let name = try hostName(call)
        var order = try body.flag("reset") == true ? HostOrder() : manager.orders.all[name] ?? HostOrder()
        for text in try body.texts("unset") {
            guard let field = HostOrder.Field(rawValue: text) else {
                let known = HostOrder.Field.allCases.map(\.rawValue).joined(separator: ", ")
                throw APIError(400, "unset", "unset: accepted: \(known)")
            }
            order.unset(field)
        }
        if let pages = try body.number("max_pages", 0...Self.pagesMax) {
            if case let domain = HostOrder.budgetName(for: name), domain != name {
                throw APIError(409, "state", "only a registrable domain has a budget", hint: "use \(domain)")
            }
            order.maxPages = pages
        }
        if let ms = try body.number("delay_ms", 0...3_600_000) { order.delayMs = ms }
        if let seconds = try body.number("block_secs", 0...Self.blockSMax) {
            order.blockedUntilMs =
                seconds > 0 ? WallClockInstant.now().milliseconds + Int64(seconds) * 1_000 : nil
        }
        return try await take(order, for: name)
    }

    private func drop(_ call: APICall) async throws -> APIResponse {
        let name = try hostName(call)
        let reason = call.query["reason"] ?? ""
        guard reason.unicodeScalars.count <= APIBody.textMax else {
            throw APIError(400, "reason", "reason: accepted: at most \(APIBody.textMax) characters")
        }
        var order = manager.orders.all[name] ?? HostOrder()
        let removes = try call.flag("remove")
        if removes, let version = cluster?.control.client.replica.read(\.commandVersion),
            version < CommandVersion.recrawls
        {
            throw NodeError.state(
                "remove needs command version \(CommandVersion.recrawls) in the cluster:"
                    + " finish upgrading its nodes"
            )
        }
        order.block(for: reason.isEmpty ? "no reason was given" : reason, removes: removes)
        return try await take(order, for: name)
    }

    private func take(_ order: HostOrder, for name: String) async throws -> APIResponse {
        if let shards {
            try await shards.setOverride(order, for: name)
        } else {
            try await manager.order(order, for: name)
        }
        var query = HostQuery()
        query.name = name
        return try .json(await shown(query, to: .all).first ?? FrontierHost(name, nil))
    }

    struct ShownAddition: Codable {
        struct Refusal: Codable {
            var url: String
            var reason: String
        }

        var queued: Int
        var known: Int
        var refused: [Refusal]
    }

    private func add(_ call: APICall) async throws -> APIResponse {
        guard let body = call.body else { preconditionFailure("a route without its body") }
        guard let run = try body.text("run") else {
            throw APIError(
                400, "field", "run is required", hint: "list active runs with GET /runs?state=running")
        }
        let texts = try body.texts("urls")
        guard !texts.isEmpty else { throw APIError(400, "urls", "urls: at least one URL is required") }
        let urls = texts.compactMap { try? WebURL($0) }.filter { $0.scheme == "http" || $0.scheme == "https" }
        let others = texts.filter { text in
            (try? WebURL(text)).map { $0.scheme != "http" && $0.scheme != "https" } ?? true
        }
        var request = AddedRequest(urls)
        request.module = try body.text("module")
        request.node = try body.text("node")
        request.isAgain = try body.flag("again") ?? false
        let result: AddedURLs?
        if let shards, shards.has(run: run) {
            result = try await shards.add(request, to: run)
        } else {
            guard try await manager.record(run) != nil else { throw NodeError.noRun(run) }
            result = try await manager.engine(of: run)?.add(request)
        }
        guard let added = result else {
            throw APIError(
                409, "state", "run \(run) is not active, or has no such module or step",
                hint: "list active runs with GET /runs?state=running")
        }
        return try .json(
            ShownAddition(
                queued: added.queued, known: added.known,
                refused: (call.isFromPeer && shards?.has(run: run) == true ? [] : others)
                    .map { .init(url: $0, reason: "url") }
                    + added.refused.map { .init(url: $0.url, reason: $0.reason.rawValue) }))
    }
}

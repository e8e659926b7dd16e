import HTTPTypes
import MocraEngine
import MocraFastPath

/// Lists a run's domains, and exports its queue.
struct DomainRoutes: RouteGroup {
    static let domainsPattern: String = "/runs/{id}/domains"
    static let queuePattern: String = "/runs/{id}/queue"

    private struct Domains: Encodable {
        var domains: [DomainSummary]
        var overrides: [String: FrontierRoutes.ShownOrder]?
    }

    private struct Page: Encodable {
        var urls: [WaitingURL]
        var next: String?
    }

    private static let domains: APISchema = .object([
        .init(
            "domains",
            .array(
                .object([
                    .init("domain", .string), .init("weight", .number, isRequired: false),
                    .init("pages", .integer(nil)), .init("queued", .integer(nil)),
                    .init("deferred", .integer(nil)),
                ]))),
        .init("overrides", .map(FrontierRoutes.ShownOrder.schema), isRequired: false),
    ])
    private static let url: APISchema = .object([
        .init("url", .string), .init("depth", .integer(nil)), .init("priority", .integer(nil)),
        .init("reason", .string, isRequired: false), .init("position", .string),
    ])

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: Self.domainsPattern, access: .read, scope: .run,
                text:
                    "List a run's top domains with their weight, pages and queue, and the node's overrides.",
                parameters: [
                    .init("sort", .choice(DomainOrder.allCases.map(\.rawValue)), "Sort descending by this."),
                    .limit,
                ], others: [(404, "Run not found.")], answers: (200, Self.domains), handle: domains),
            APIRoute(
                method: .get, pattern: Self.queuePattern, access: .read, scope: .run,
                text: "List the URLs that a run has queued, by host and in fetch order.",
                parameters: [
                    .init("domain", .string, "Only this host and its subdomains."),
                    .init("deferred", .boolean, "List the URLs that a budget, block or filter holds back."),
                    .init("cursor", .string, "The `next` value of the previous page."), .limit,
                ], others: [(404, "Run not found, or an invalid domain or cursor.")],
                answers: (200, .page(Self.url, "urls")), handle: queue),
        ]
    }

    private func domains(_ call: APICall) async throws -> APIResponse {
        let limit = try call.limit()
        guard let order = DomainOrder(rawValue: call.query["sort"] ?? "pages") else {
            let known = DomainOrder.allCases.map(\.rawValue).joined(separator: ", ")
            throw APIError(400, "sort", "sort: accepted: \(known)")
        }
        let found = try await read(call) { try $0.domains.top(limit, by: order) }
        // Every node of a sharded run has the same overrides, which may name other accounts' hosts.
        let isRepeated = call.isFromPeer && shards?.has(run: call.place["id"] ?? "") == true
        return try .json(
            Domains(
                domains: order.first(limit, of: found),
                overrides: isRepeated || call.caller.accounts.isBound
                    ? nil : manager.orders.all.mapValues(FrontierRoutes.ShownOrder.init)))
    }

    private func queue(_ call: APICall) async throws -> APIResponse {
        var query = QueueQuery()
        query.isDeferred = try call.flag("deferred")
        query.limit = try call.limit()
        query.domain = try call.domain()
        if let cursor = call.query["cursor"], !query.resume(after: cursor) {
            throw APIError(404, "cursor", "cursor: accepted: the `next` value of the previous page")
        }
        let found = try await read(call) { [query] in try $0.queue.urls(query) }
        let page = Array(found.sorted { $0.position < $1.position }.prefix(query.limit))
        return try .json(Page(urls: page, next: page.count == query.limit ? page.last?.position : nil))
    }

    /// Reads this node's part of the run. A large run takes seconds, so `body` runs on `BlockingPool.disk`.
    private func read<Value: Sendable>(
        _ call: APICall, _ body: @escaping @Sendable (StoredRun) throws -> [Value]
    )
        async throws -> [Value]
    {
        let id = call.place["id"] ?? ""
        @Sendable func blocking(_ run: StoredRun) async throws -> [Value] {
            try await BlockingPool.disk.run { try body(run) }
        }
        if let shards, shards.has(run: id) { return try await shards.reading(id, blocking) }
        guard try await manager.record(id) != nil else { throw NodeError.noRun(id) }
        return try await node.reading(id, blocking) ?? []
    }

    /// Sorts and trims the concatenated responses of a cluster's nodes.
    static func trim(_ merged: inout [String: APIValue], for call: APICall) throws(APIError) {
        if case .array(let urls)? = merged["urls"] {
            let limit = try call.limit()
            let page = urls.sorted { $0["position"]?.string ?? "" < $1["position"]?.string ?? "" }.prefix(
                limit)
            (merged["urls"], merged["next"]) = (
                .array(Array(page)), page.count == limit ? page.last?["position"] : nil
            )
        }
        guard case .array(let domains)? = merged["domains"] else { return }
        func rank(_ domain: APIValue) -> Double {
            if case .number(let value)? = domain[call.query["sort"] ?? "pages"] { value } else { 0 }
        }
        merged["domains"] = .array(Array(domains.sorted { rank($0) > rank($1) }.prefix(try call.limit())))
    }
}

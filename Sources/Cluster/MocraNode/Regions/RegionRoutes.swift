import HTTPTypes
import MocraEngine

/// The region directory, and the health and totals of all regions.
struct RegionRoutes: RouteGroup {
    private struct Listing: Encodable {
        var name: String
        var api: [String]
    }

    private struct Federation: Encodable {
        var regions: [RegionSummary]
        /// The total usage of the regions that have reported theirs.
        var totals: Usage
        var unreachable: [String]
    }

    private static let noRegion = (409, "node.region is not set.")
    private static let listing: APISchema = .object([.init("name", .string), .init("api", .array(.string))])
    private static let federation: APISchema = .object([
        .init("regions", .array(RegionSummary.schema)), .init("totals", Usage.schema),
        .init("unreachable", .array(.string)),
    ])

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/regions", access: .read, scope: .node,
                text: "Get the health and totals of every region in the directory.", others: [Self.noRegion],
                answers: (200, Self.federation),
                handle: { _ in try await node.answers.answer("regions") { try .json(try await allRegions()) }
                }),
            // Needs no key, so that no region holds a key to another's data. It reveals what /metrics does.
            APIRoute(
                method: .get, pattern: RegionClient.path, access: .everybody, scope: .shared,
                text: "Get this region's health and totals.", others: [Self.noRegion],
                answers: (200, RegionSummary.schema),
                handle: { _ in
                    try await node.answers.answer("region") {
                        var summary = try await ownRegion()
                        if !manager.setup.configuration.telemetry.metricsEnabled { summary.totals = nil }
                        return try .json(summary)
                    }
                }),
            APIRoute(
                method: .get, pattern: "/regions/directory", access: .read, scope: .shared,
                text: "List the API addresses of each region.",
                answers: (200, .object([.init("regions", .array(Self.listing))])),
                handle: { _ in
                    let regions = manager.setup.regions?.regions ?? []
                    return try .json(["regions": regions.map { Listing(name: $0.name, api: $0.addresses) }])
                }),
        ]
    }

    private func ownRegion() async throws -> RegionSummary {
        guard let region = manager.setup.configuration.node.region else {
            throw APIError(409, "not_configured", "this node has no region", hint: "set node.region")
        }
        let members = cluster?.report.summary.nodes
        return RegionSummary(
            region: region, status: health.report().status, nodes: members?.count ?? 1,
            liveNodes: members?.count(where: \.live) ?? 1,
            totals: Usage(await node.runIndex.usage(in: .all).values))
    }

    private func allRegions() async throws -> Federation {
        let own = try await ownRegion()
        let others = (manager.setup.regions?.regions ?? []).filter { $0.name != own.region }
        let regions = await withTaskGroup(of: RegionSummary.self) { group in
            for region in others { group.addTask { await RegionClient(region: region).summary() } }
            var found = [own]
            for await summary in group { found.append(summary) }
            return found.sorted { $0.region < $1.region }
        }
        var totals = Usage()
        for usage in regions.compactMap(\.totals) { totals.add(usage) }
        return Federation(
            regions: regions, totals: totals,
            unreachable: regions.filter { $0.status == RegionSummary.unreachable }.map(\.region))
    }
}

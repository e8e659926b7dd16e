import HTTPTypes
import MocraEngine

/// All routes of a node. The server and the OpenAPI document are both made from it.
struct RouteTable: Sendable {
    private let node: NodeContext

    init(_ node: NodeContext) { self.node = node }

    /// The routes as they respond for this node alone. Other cluster members call these.
    var local: [APIRoute] {
        var groups: [any RouteGroup] = [
            HealthRoutes(node: node), MetricsRoutes(node: node), RunRoutes(node: node),
            ModuleRoutes(node: node), DeadLetterRoutes(node: node), ControlRoutes(node: node),
            SuspensionRoutes(node: node), FrontierRoutes(node: node), SettingsRoutes(node: node),
            DebugRoutes(node: node), ClusterRoutes(node: node), ShardRoutes(node: node),
            CacheRoutes(node: node), ObservationRoutes(node: node), AccountRoutes(node: node),
            RegionRoutes(node: node), IdentityRoutes(node: node), RetryRoutes(node: node),
            ItemRoutes(node: node), DomainRoutes(node: node),
            StreamRoutes(node: node), ExportRoutes(node: node),
        ]
        if node.manager.setup.configuration.api.scrape { groups.append(ScrapeRoutes(node: node)) }
        if node.manager.setup.configuration.jobs.isEnabled {
            groups += [JobRoutes(node: node), PassRoutes(node: node)]
        }
        return groups.flatMap { $0.routes } + DashboardPage.routes
    }

    /// The routes that clients call.
    var all: [APIRoute] {
        let widened = node.cluster.map { local.map(ClusterWideRoutes($0, node).widen) } ?? local
        let routes = widened.map(AccountGuard(node: node).protect).map(RunSelector(node: node).resolving)
        let description = APIDescription.json(routes + [descriptionRoute([])])
        return routes + [descriptionRoute(description)]
    }

    /// The routes of `telemetry.metrics_bind`.
    var probes: [APIRoute] {
        HealthRoutes(node: node).routes + MetricsRoutes(node: node).routes.filter { $0.pattern == "/metrics" }
    }

    private func descriptionRoute(_ description: [UInt8]) -> APIRoute {
        APIRoute(
            method: .get, pattern: "/openapi.json", access: .everybody, scope: .shared,
            text: "Get this OpenAPI document.", handle: { _ in APIResponse(content: .bytes(description)) })
    }
}

import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath

/// Lists modules and their schedules, and triggers schedules.
struct ModuleRoutes: RouteGroup {
    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/modules", access: .read, scope: .accounts, text: "List modules.",
                answers: (200, .object([.init("modules", .array(Self.module))])), handle: modules),
            APIRoute(
                method: .get, pattern: "/schedules", access: .read, scope: .node,
                text: "List cron schedules.",
                answers: (200, .object([.init("schedules", .array(Self.schedule))])),
                handle: { _ in try .json(["schedules": shownSchedules]) }),
            APIRoute(
                method: .post, pattern: "/schedules/{id}/fire", access: .write, scope: .node,
                text: "Trigger a schedule now.",
                others: [(404, "Schedule not found."), (409, "The previous run is still active.")],
                answers: (200, .done), handle: fire),
        ]
    }

    private static let module: APISchema = .object([
        .init("name", .string), .init("version", .integer(nil)), .init("paused", .boolean),
        .init("active_runs", .integer(nil)), .init("cron", .string, isRequired: false),
        .init("next", .string, isRequired: false), .init("graph", .string),
    ])
    private static let schedule: APISchema = .object([
        .init("id", .string), .init("cron", .string), .init("next", .string, isRequired: false),
        .init("running", .integer(nil)),
    ])

    private struct ShownModule: Encodable {
        var name: String
        var version: Int
        var paused: Bool
        var activeRuns: Int
        var cron: String?
        var next: String?
        var graph: String
    }

    private struct ShownSchedule: Encodable {
        var id: String
        var cron: String
        var next: String?
        var running: Int
    }

    private var shownSchedules: [ShownSchedule] {
        if let cluster {
            return cluster.schedules.all.map {
                ShownSchedule(
                    id: $0.module, cron: $0.state.cron, next: $0.next?.description, running: $0.isBusy ? 1 : 0
                )
            }
        }
        return (node.schedules?.status ?? []).map { status in
            ShownSchedule(
                id: status.name, cron: "\(status.cron)", next: status.next?.description,
                running: status.running.count)
        }
    }

    private func modules(_ call: APICall) async throws -> APIResponse {
        let (table, schedules) = (await manager.table, shownSchedules)
        let accounts = call.caller.accounts
        let own = accounts.isBound ? await node.runIndex.unfinishedRuns(in: accounts) : nil
        let modules = manager.setup.modules.map { module in
            let activeRuns: Int =
                if let own {
                    own.count { $0.modules.contains(module.name) }
                } else if let cluster {
                    cluster.control.unfinishedRuns(of: module.name)
                } else {
                    table.runs.values.count { !$0.state.isOver && $0.modules.contains(module.name) }
                }
            return ShownModule(
                name: module.name, version: module.version,
                paused: table.paused.contains(.node) || table.paused.contains(.module(module.name)),
                activeRuns: activeRuns, cron: module.cron,
                next: schedules.first { $0.id == module.name }?.next, graph: module.graph)
        }
        return try .json(["modules": modules])
    }

    private func fire(_ call: APICall) async throws -> APIResponse {
        let id = call.place["id"] ?? ""
        guard shownSchedules.contains(where: { $0.id == id }) else {
            throw APIError(404, "no_schedule", "unknown schedule \(id.debugDescription)")
        }
        guard try await cluster?.schedules.fireNow(id) ?? node.schedules?.fire(id) ?? false else {
            throw APIError(409, "running", "the previous run is still active")
        }
        return .done
    }
}

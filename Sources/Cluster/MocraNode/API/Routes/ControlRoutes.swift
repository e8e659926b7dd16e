import HTTPTypes
import MocraEngine
import MocraFastPath

/// Pauses, readiness overrides, fallback gates and configuration reloads.
struct ControlRoutes: RouteGroup {
    let node: NodeContext

    private static let scope: APISchema = .object([.init("scope", .pattern("^(node|namespace|module:.+)$"))])
    private static let paused: APISchema = .object([.init("paused", .array(.string))])

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/control/pause", access: .write, scope: .node,
                text: "Pause the node, the namespace or module:NAME. The pause persists across restarts.",
                body: Self.scope, others: [(404, "Module not found.")], answers: (200, Self.paused),
                handle: { try await setPaused($0, true) }),
            APIRoute(
                method: .post, pattern: "/control/resume", access: .write, scope: .node,
                text: "Resume a paused scope.",
                body: Self.scope, others: [(404, "Module not found.")], answers: (200, Self.paused),
                handle: { try await setPaused($0, false) }),
            APIRoute(
                method: .get, pattern: "/status/readiness", access: .read, scope: .node,
                text: "List readiness checks and the modules whose new runs depend on each.",
                answers: (200, Self.components),
                handle: { _ in try .json(["components": await health.components()]) }),
            APIRoute(
                method: .put, pattern: "/control/readiness/{component}", access: .write, scope: .node,
                text: "Override the readiness of a check or of module:NAME. `auto` clears the override.",
                body: .object([
                    .init("state", .choice(["ready", "not_ready", "auto"])),
                    .init("ttl_secs", .integer(1...31_536_000), isRequired: false),
                    .init("reason", .text(APIBody.textMax), isRequired: false),
                ]), others: [(404, "Check not found.")], answers: (200, Self.components),
                handle: overrule),
            APIRoute(
                method: .get, pattern: "/control/fallback-gates/{module}", access: .read, scope: .node,
                text: "Count the failed step inputs whose previous page was refetched, by run and step.",
                others: [(404, "Module not found.")], answers: (200, Self.gates),
                handle: { try await fallbackGates($0, resets: false) }),
            APIRoute(
                method: .put, pattern: "/control/fallback-gates/{module}", access: .write, scope: .node,
                text: "Reset one run's fallback gates.",
                body: .object([.init("run", .text(APIBody.textMax))]),
                others: [(404, "Module or run not found.")],
                answers: (200, Self.gates),
                handle: { call in
                    guard let run = try call.body?.text("run") else {
                        throw APIError(400, "field", "run is required", hint: "DELETE resets all runs")
                    }
                    return try await fallbackGates(call, resets: true, run: run)
                }),
            APIRoute(
                method: .delete, pattern: "/control/fallback-gates/{module}", access: .write, scope: .node,
                text: "Reset fallback gates in all runs to allow another refetch. Returns the reset counts.",
                others: [(404, "Module not found.")], answers: (200, Self.gates),
                handle: { try await fallbackGates($0, resets: true) }),
            APIRoute(
                method: .post, pattern: "/control/reload", access: .write, scope: .node,
                text: "Reload the configuration, like SIGHUP.",
                others: [(409, "The configuration is invalid or cannot be reloaded. Nothing changed.")],
                answers: (
                    200,
                    .object([.init("applied", .array(.string)), .init("needs_restart", .array(.string))])
                ), handle: reload),
        ]
    }

    private static let components: APISchema = .object([
        .init(
            "components",
            .map(
                .object([
                    .init("status", .string), .init("error", .string, isRequired: false),
                    .init("gates", .array(.string)),
                    .init(
                        "override",
                        .object([
                            .init("state", .string), .init("reason", .string),
                            .init("secs_left", .integer(nil), isRequired: false),
                        ]), isRequired: false),
                ])))
    ])

    private func overrule(_ call: APICall) async throws -> APIResponse {
        let name = call.place["component"] ?? ""
        let known = ["disk"] + manager.setup.modules.map { "module:" + $0.name }
        guard known.contains(name) else {
            throw APIError(
                404, "no_component", "unknown check \(name.prefix(200).debugDescription)",
                hint: "accepted: \(known.joined(separator: ", "))")
        }
        let state = try call.body?.text("state") ?? ""
        guard ["ready", "not_ready", "auto"].contains(state) else {
            throw APIError(400, "state", "state: accepted: ready, not_ready, auto")
        }
        let seconds = try call.body?.number("ttl_secs", 1...31_536_000)
        let reason = try call.body?.text("reason") ?? ""
        let now = WallClockInstant.now()
        try manager.gates.set(
            name,
            state == "auto"
                ? nil
                : NodeGates.Word(
                    isReady: state == "ready", reason: reason.isEmpty ? "no reason was given" : reason,
                    untilMs: seconds.map { now.milliseconds + Int64($0) * 1_000 }))
        health.changed()
        let isWell = state == "ready" && name.hasPrefix("module:")
        await manager.reconsider(wellAgain: isWell ? String(name.dropFirst("module:".count)) : nil)
        return try .json(["components": await health.components()])
    }

    private static let gates: APISchema = .object([.init("runs", .map(.map(.integer(nil))))])

    private func fallbackGates(_ call: APICall, resets: Bool, run only: String? = nil) async throws
        -> APIResponse
    {
        let module = call.place["module"] ?? ""
        guard manager.setup.modules.contains(where: { $0.name == module }) else {
            throw NodeError.noModule(module, nearest: nil)
        }
        var runs: [String: [String: Int]] = [:]
        let records = try await manager.allRuns(RunQuery(id: only, module: module))
        if let only, records.isEmpty { throw NodeError.noRun(only) }
        for id in records.filter({ $0.starts > 0 }).map(\.id) {
            var used: [String: Int]?
            if let engine = await manager.engine(of: id) {
                used = try await engine.fallbackGates(of: module, resets: resets)
            } else if resets {
                used = try await manager.withDirectory(of: id, goesOn: false) { directory in
                    let run: StoredRun
                    do throws(StoreError) {
                        run = try StoredRun(changing: directory, in: manager.runtime.store)
                    } catch {
                        // A run that never started has no store.
                        if case .foreign = error { return (nil, hasMore: false) }
                        throw error
                    }
                    do {
                        let used = try await run.fallbackGates(of: module, resets: true)
                        await run.close()
                        return (used, hasMore: false)
                    } catch {
                        await run.close()
                        throw error
                    }
                }
            } else {
                used = try await node.reading(id) { run in
                    try await run.fallbackGates(of: module, resets: false)
                }
            }
            if let used, !used.isEmpty { runs[id] = used }
        }
        return try .json(["runs": runs])
    }

    private func reload(_ call: APICall) async throws -> APIResponse {
        do {
            let result = try await node.reload()
            return try .json(["applied": result.applied, "needs_restart": result.needsRestart])
        } catch let error as FileFaults {
            throw APIError(409, "configuration", error.description)
        } catch let error as NodeError {
            throw APIError(409, "configuration", error.description)
        }
    }

    private func setPaused(_ call: APICall, _ isPaused: Bool) async throws -> APIResponse {
        let text = try call.body?.text("scope") ?? ""
        guard let scope = PauseScope(text) else {
            throw APIError(
                400, "scope", "scope: accepted: node, namespace, or module:NAME",
                hint: "{\"scope\": \"node\"}")
        }
        let modules = cluster?.control.moduleNames ?? manager.setup.modules.map(\.name)
        if case .module(let name) = scope, !modules.contains(name) {
            throw NodeError.noModule(name, nearest: EditDistance.nearest(to: name, among: modules))
        }
        if let cluster, text != "node" {
            try await cluster.control.setPaused(text, isPaused)
        } else {
            try await manager.setPaused(scope, isPaused)
        }
        health.changed()
        return try .json(["paused": await node.pausedScopes()])
    }

}

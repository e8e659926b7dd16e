// Pauses, and what waits for a person, by the API.

import HTTPTypes
import MocraEngine
import MocraFastPath

extension NodeRoutes {
    private struct ShownSuspension: Encodable {
        /// The run's identifier, a dot, and the number within it.
        var id: String
        var run: String
        var module: String
        var node: String
        var reason: String
        var facts: [String: String]
        var page: String?
        var since: String
        var until: String?
        var escalated: Bool

        init(_ suspension: Suspension, run: String) {
            id = "\(run).\(suspension.id)"
            self.run = run
            module = suspension.module
            node = suspension.node
            reason = suspension.approval.reason
            facts = suspension.approval.facts
            page = suspension.page?.href
            since = suspension.since.description
            until = suspension.until?.description
            escalated = suspension.isEscalated
        }
    }

    private static let scope: APISchema = .object([.init("scope", .pattern("^(node|namespace|module:.+)$"))])
    private static let paused: APISchema = .object([.init("paused", .array(.string))])
    private static let suspension: APISchema = .object([
        .init("id", .string), .init("run", .string), .init("module", .string), .init("node", .string),
        .init("reason", .string), .init("facts", .map(.string)), .init("page", .string, isRequired: false),
        .init("since", .string), .init("until", .string, isRequired: false), .init("escalated", .boolean),
    ])

    var controlRoutes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/control/pause", access: .write,
                text: "Pause the node, the namespace or module:NAME. The pause persists across restarts.",
                body: Self.scope, others: [(404, "Module not found.")], answers: (200, Self.paused),
                handle: { try await setPaused($0, true) }),
            APIRoute(
                method: .post, pattern: "/control/resume", access: .write, text: "Resume a paused scope.",
                body: Self.scope, others: [(404, "Module not found.")], answers: (200, Self.paused),
                handle: { try await setPaused($0, false) }),
            APIRoute(
                method: .get, pattern: "/status/readiness", access: .read,
                text: "List readiness checks and the modules whose new runs depend on each.",
                answers: (200, Self.components),
                handle: { _ in try .json(["components": await health.components()]) }),
            APIRoute(
                method: .put, pattern: "/control/readiness/{component}", access: .write,
                text: "Override the readiness of a check or of module:NAME. `auto` clears the override.",
                body: .object([
                    .init("state", .choice(["ready", "not_ready", "auto"])),
                    .init("ttl_secs", .integer(1...31_536_000), isRequired: false),
                    .init("reason", .text(APIBody.textMax), isRequired: false),
                ]), others: [(404, "Check not found.")], answers: (200, Self.components),
                handle: overrule),
            APIRoute(
                method: .get, pattern: "/control/fallback-gates/{module}", access: .read,
                text: "Count the failed step inputs whose previous page was refetched, by run and step.",
                others: [(404, "Module not found.")], answers: (200, Self.gates),
                handle: { try await fallbackGates($0, resets: false) }),
            APIRoute(
                method: .put, pattern: "/control/fallback-gates/{module}", access: .write,
                text: "Reset one run's fallback gates.",
                body: .object([.init("run", .text(APIBody.textMax))]),
                others: [(404, "Module or run not found.")],
                answers: (200, Self.gates),
                handle: { call in
                    guard let run = try call.body?.text("run") else {
                        throw APIFault(400, "field", "run is required", hint: "DELETE resets all runs")
                    }
                    return try await fallbackGates(call, resets: true, run: run)
                }),
            APIRoute(
                method: .delete, pattern: "/control/fallback-gates/{module}", access: .write,
                text: "Reset fallback gates in all runs to allow another refetch. Returns the reset counts.",
                others: [(404, "Module not found.")], answers: (200, Self.gates),
                handle: { try await fallbackGates($0, resets: true) }),
            APIRoute(
                method: .post, pattern: "/control/reload", access: .write,
                text: "Reload the configuration, like SIGHUP.",
                others: [(409, "The configuration is invalid or cannot be reloaded. Nothing changed.")],
                answers: (
                    200,
                    .object([.init("applied", .array(.string)), .init("needs_restart", .array(.string))])
                ), handle: reload),
            APIRoute(
                method: .get, pattern: "/suspensions", access: .read, text: "List inputs awaiting approval.",
                answers: (200, .object([.init("suspensions", .array(Self.suspension))])),
                handle: { _ in try .json(["suspensions": try await suspensions()]) }),
            APIRoute(
                method: .post, pattern: "/suspensions/{id}/resume", access: .write,
                text: "Approve, reject or escalate a suspended input. Approval or rejection resumes its run.",
                body: .object([.init("decision", .choice(Decision.allCases.map(\.rawValue)))]),
                others: [(404, "Run not found."), (409, "The input is no longer suspended.")],
                answers: (200, Self.done), handle: decide),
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

    private func overrule(_ call: APICall) async throws -> APIAnswer {
        let name = call.place["component"] ?? ""
        let known = ["disk"] + office.setup.modules.map { "module:" + $0.name }
        guard known.contains(name) else {
            throw APIFault(
                404, "no_component", "unknown check \(name.prefix(200).debugDescription)",
                hint: "accepted: \(known.joined(separator: ", "))")
        }
        let state = try call.body?.text("state") ?? ""
        guard ["ready", "not_ready", "auto"].contains(state) else {
            throw APIFault(400, "state", "state: accepted: ready, not_ready, auto")
        }
        let seconds = try call.body?.number("ttl_secs", 1...31_536_000)
        let reason = try call.body?.text("reason") ?? ""
        let now = WallClockInstant.now()
        try office.gates.set(
            name,
            state == "auto"
                ? nil
                : NodeGates.Word(
                    isReady: state == "ready", reason: reason.isEmpty ? "no reason was given" : reason,
                    untilMs: seconds.map { now.milliseconds + Int64($0) * 1_000 }))
        health.changed()
        let isWell = state == "ready" && name.hasPrefix("module:")
        await office.reconsider(wellAgain: isWell ? String(name.dropFirst("module:".count)) : nil)
        return try .json(["components": await health.components()])
    }

    private static let gates: APISchema = .object([.init("runs", .map(.map(.integer(nil))))])

    private func fallbackGates(_ call: APICall, resets: Bool, run only: String? = nil) async throws
        -> APIAnswer
    {
        let module = call.place["module"] ?? ""
        guard office.setup.modules.contains(where: { $0.name == module }) else {
            throw NodeError.noModule(module, nearest: nil)
        }
        var runs: [String: [String: Int]] = [:]
        let records = await office.table.runs.values.filter {
            $0.modules.contains(module) && only ?? $0.id == $0.id
        }
        if let only, records.isEmpty { throw NodeError.noRun(only) }
        for id in records.filter({ $0.starts > 0 }).map(\.id) {
            var used: [String: Int]?
            if let engine = await office.engine(of: id) {
                used = try await engine.fallbackGates(of: module, resets: resets)
            } else if resets {
                used = try await office.withDirectory(of: id, goesOn: false) { directory in
                    let run: KeptRun
                    do throws(StoreError) {
                        run = try KeptRun(changing: directory, in: office.runtime.store)
                    } catch {
                        // One that never began has none.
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
                used = try await reading(id) { run in
                    try await run.fallbackGates(of: module, resets: false)
                }
            }
            if let used, !used.isEmpty { runs[id] = used }
        }
        return try .json(["runs": runs])
    }

    private func reload(_ call: APICall) async throws -> APIAnswer {
        do {
            let result = try await reloadsNode()
            return try .json(["applied": result.applied, "needs_restart": result.needsRestart])
        } catch let error as FileFaults {
            throw APIFault(409, "configuration", error.description)
        } catch let error as NodeError {
            throw APIFault(409, "configuration", error.description)
        }
    }

    private func setPaused(_ call: APICall, _ isPaused: Bool) async throws -> APIAnswer {
        let text = try call.body?.text("scope") ?? ""
        guard let scope = PauseScope(text) else {
            throw APIFault(
                400, "scope", "scope: accepted: node, namespace, or module:NAME",
                hint: "{\"scope\": \"node\"}")
        }
        let modules = cluster?.control.moduleNames ?? office.setup.modules.map(\.name)
        if case .module(let name) = scope, !modules.contains(name) {
            throw NodeError.noModule(name, nearest: EditDistance.nearest(to: name, among: modules))
        }
        if let cluster, text != "node" {
            try await cluster.control.setPaused(text, isPaused)
        } else {
            try await office.setPaused(scope, isPaused)
        }
        health.changed()
        return try .json(["paused": await pausedScopes()])
    }

    func pausedScopes() async -> [String] {
        Set(await office.ownPauses.map(\.description)).union(cluster?.control.pausedScopes ?? []).sorted()
    }

    private func suspensions() async throws -> [ShownSuspension] {
        var all: [ShownSuspension] = []
        let records = await office.table.runs.values.filter { $0.state == .running || $0.state == .suspended }
        for record in records.sorted(by: { $0.id < $1.id }) {
            let found: [Suspension]
            if let engine = await office.engine(of: record.id) {
                found = await engine.suspensions()
            } else {
                found =
                    try await reading(record.id) { try $0.suspensions() }
                    ?? []
            }
            all += found.map { ShownSuspension($0, run: record.id) }
        }
        for record in await shards?.records ?? [] where record.state == .running || record.state == .suspended
        {
            let found = try await shards?.home(of: record.id)?.reading(record.id) { try $0.suspensions() }
            all += (found ?? []).map { ShownSuspension($0, run: record.id) }
        }
        return all
    }

    private static let notSuspended: APIFault = APIFault(409, "gone", "the input is no longer suspended")

    private func decide(_ call: APICall) async throws -> APIAnswer {
        let parts = (call.place["id"] ?? "").split(separator: ".")
        guard parts.count == 2, let number = Int(parts[1]) else {
            throw APIFault(
                404, "no_suspension", "suspension not found", hint: "list suspensions with GET /suspensions")
        }
        let run = String(parts[0])
        guard let text = try call.body?.text("decision"), let decision = Decision(rawValue: text) else {
            throw APIFault(400, "decision", "decision: accepted: approve, reject, escalate")
        }
        if let shards, shards.has(run: run) {
            guard try await shards.decide(number, decision, in: run) else { throw Self.notSuspended }
            return Self.doneAnswer
        }
        if let engine = await office.engine(of: run), await engine.decide(number, decision) {
            return Self.doneAnswer
        }
        let isFound = try await office.withDirectory(of: run, goesOn: true) { directory in
            let run = try KeptRun(changing: directory, in: office.runtime.store)
            do {
                let found = try await !run.decide([number], decision).isEmpty
                await run.close()
                return (found, hasMore: found && decision != .escalate)
            } catch {
                await run.close()
                throw error
            }
        }
        guard isFound else { throw Self.notSuspended }
        return Self.doneAnswer
    }
}

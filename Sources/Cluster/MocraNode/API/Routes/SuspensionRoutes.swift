import HTTPTypes
import MocraEngine
import MocraFastPath

/// Lists and decides the inputs that wait for approval.
struct SuspensionRoutes: RouteGroup {
    let node: NodeContext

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

    private static let suspension: APISchema = .object([
        .init("id", .string), .init("run", .string), .init("module", .string), .init("node", .string),
        .init("reason", .string), .init("facts", .map(.string)), .init("page", .string, isRequired: false),
        .init("since", .string), .init("until", .string, isRequired: false), .init("escalated", .boolean),
    ])

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/suspensions", access: .read, scope: .accounts,
                text: "List inputs awaiting approval.",
                answers: (200, .object([.init("suspensions", .array(Self.suspension))])),
                handle: { try .json(["suspensions": try await suspensions(of: $0.caller.accounts)]) }),
            APIRoute(
                method: .post, pattern: "/suspensions/{id}/resume", access: .write, scope: .run,
                text: "Approve, reject or escalate a suspended input. Approval or rejection resumes its run.",
                body: .object([.init("decision", .choice(Decision.allCases.map(\.rawValue)))]),
                others: [(404, "Run not found."), (409, "The input is no longer suspended.")],
                answers: (200, .done), handle: decide),
        ]
    }

    private func suspensions(of accounts: AccountScope) async throws -> [ShownSuspension] {
        func isListed(_ record: RunRecord) -> Bool {
            (record.state == .running || record.state == .suspended) && accounts.includes(record.account)
        }
        var all: [ShownSuspension] = []
        let records = await manager.table.runs.values.filter(isListed)
        for record in records.sorted(by: { $0.id < $1.id }) {
            let found: [Suspension]
            if let engine = await manager.engine(of: record.id) {
                found = await engine.suspensions()
            } else {
                found =
                    try await node.reading(record.id) { try $0.suspensions() }
                    ?? []
            }
            all += found.map { ShownSuspension($0, run: record.id) }
        }
        for record in await shards?.records ?? [] where isListed(record) {
            let found = try await shards?.home(of: record.id)?.reading(record.id) { try $0.suspensions() }
            all += (found ?? []).map { ShownSuspension($0, run: record.id) }
        }
        return all
    }

    private static let notSuspended: APIError = APIError(409, "gone", "the input is no longer suspended")

    private func decide(_ call: APICall) async throws -> APIResponse {
        let parts = (call.place["id"] ?? "").split(separator: ".")
        guard parts.count == 2, let number = Int(parts[1]) else {
            throw APIError(
                404, "no_suspension", "suspension not found", hint: "list suspensions with GET /suspensions")
        }
        let run = String(parts[0])
        guard let text = try call.body?.text("decision"), let decision = Decision(rawValue: text) else {
            throw APIError(400, "decision", "decision: accepted: approve, reject, escalate")
        }
        if let shards, shards.has(run: run) {
            guard try await shards.decide(number, decision, in: run) else { throw Self.notSuspended }
            return .done
        }
        if let engine = await manager.engine(of: run), await engine.decide(number, decision) {
            return .done
        }
        let isFound = try await manager.withDirectory(of: run, goesOn: true) { directory in
            let run = try StoredRun(changing: directory, in: manager.runtime.store)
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
        return .done
    }
}

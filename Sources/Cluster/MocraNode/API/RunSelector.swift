import HTTPTypes
import MocraEngine
import MocraFastPath

/// Lets a route's `{id}` be a run's name or the start of its id, among the runs that the key may see.
struct RunSelector: Sendable {
    let node: NodeContext

    func resolving(_ route: APIRoute) -> APIRoute {
        // What cannot be undone needs the whole id.
        guard route.scope == .run, route.method != .delete, !route.pattern.hasSuffix("/cancel"),
            route.pattern.hasPrefix("/runs/{id}") || route.pattern.hasPrefix("/jobs/{id}")
        else { return route }
        var resolving = route
        if !route.others.contains(where: { $0.0 == 409 }) {
            resolving.others.append((409, "The name or the start of an id matches several runs."))
        }
        resolving.handle = { given in
            var call = given
            if let text = call.place["id"], UUIDv7(text) == nil {
                call.place["id"] = try await id(of: text, in: call.caller.accounts)
            }
            return try await route.handle(call)
        }
        return resolving
    }

    private func id(of text: String, in accounts: AccountScope) async throws -> String {
        // Without a quorum, the replica's runs are the best that is known.
        _ = await node.cluster?.control.refresh()
        let ids = try await node.runIndex.ids(selectedBy: text, in: accounts).sorted(by: >)
        guard ids.count > 1 else { return ids.first ?? text }
        throw APIError(
            409, "ambiguous", "several runs match, such as \(ids[0]) and \(ids[1])",
            hint: "give the whole id, which GET /runs lists")
    }
}

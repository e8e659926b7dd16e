import HTTPTypes
import MocraEngine

/// Reports the usage of accounts, and erases their data.
struct AccountRoutes: RouteGroup {
    private struct Account: Encodable {
        var account: String
        var usage: Usage
    }

    private static let account: APISchema = .object([.init("account", .string), .init("usage", Usage.schema)])

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/accounts", access: .read, scope: .accounts,
                text: "List the accounts that have runs, with the totals of their retained runs.",
                answers: (200, .object([.init("accounts", .array(Self.account))])), handle: list),
            APIRoute(
                method: .get, pattern: "/accounts/{account}", access: .read, scope: .accounts,
                text: "Get the totals of an account's retained runs.", answers: (200, Self.account),
                handle: one),
            APIRoute(
                method: .get, pattern: "/metrics/accounts", access: .read, scope: .accounts,
                text: "Get Prometheus metrics by account.", others: [MetricsRoutes.disabled],
                type: MetricsRoutes.mediaType, handle: metrics),
            APIRoute(
                method: .delete, pattern: AccountEraser.pattern, access: .write, scope: .node,
                text: "Cancel an account's runs, and erase them with its dead letters and cache entries.",
                others: [(503, "Some data could not be erased yet. Repeat the request.")],
                answers: (200, AccountEraser.Result.schema),
                handle: { call in
                    let eraser = AccountEraser(node: node, account: call.place["account"] ?? "")
                    return try await eraser.erase(call)
                }),
        ]
    }

    private func list(_ call: APICall) async throws -> APIResponse {
        let usage = await node.runIndex.usage(in: call.caller.accounts)
        let accounts = usage.map { Account(account: $0.key, usage: $0.value) }
        return try .json(["accounts": accounts.sorted { $0.account < $1.account }])
    }

    /// Unlike `/metrics`, it needs a key, because it names accounts.
    private func metrics(_ call: APICall) async throws -> APIResponse {
        try MetricsRoutes(node: node).requireMetrics()
        let scope = call.caller.accounts
        let runs = await node.runIndex.unfinishedRuns(in: scope)
        return .text(pulse.last.accounts.text(for: scope, runs), type: MetricsRoutes.mediaType)
    }

    private func one(_ call: APICall) async throws -> APIResponse {
        let name = try call.caller.accounts.resolve(call.place["account"]) ?? ""
        let usage = await node.runIndex.usage(in: AccountScope(names: [name]))
        return try .json(Account(account: name, usage: Usage(usage.values)))
    }
}

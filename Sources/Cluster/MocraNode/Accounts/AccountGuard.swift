import MocraCluster
import MocraEngine

/// Checks a bound key before a route's handler runs. `APIAdmission` has refused the node-wide routes already.
struct AccountGuard: Sendable {
    let node: NodeContext

    func protect(_ route: APIRoute) -> APIRoute {
        guard route.scope == .accounts || route.scope == .run else { return route }
        var protected = route
        protected.handle = { call in
            if call.caller.accounts.isBound {
                // An older member would ignore the key's accounts in a forwarded request.
                try node.cluster?.control.client.checkVersion()
                if route.scope == .run { try await checkRun(call) }
            }
            return try await route.handle(call)
        }
        return protected
    }

    /// Throws `noRun` unless the run belongs to one of the key's accounts, so that another account's run
    /// looks like one that does not exist.
    private func checkRun(_ call: APICall) async throws {
        let id = try call.runID()
        var account = await node.runIndex.account(of: id)
        if account == nil, let control = node.cluster?.control {
            guard await control.refresh() else {
                throw ClusterError.unavailable("the cluster has no leader, or this node cannot reach it")
            }
            account = await node.runIndex.account(of: id)
        }
        guard let account, call.caller.accounts.includes(account) else { throw NodeError.noRun(id) }
    }
}

extension APICall {
    /// The run that a route with the scope `run` is about. A suspension's id starts with its run's.
    func runID() throws(APIError) -> String {
        if let id = place["id"] { return String(id.prefix { $0 != "." }) }
        return try body?.text("run") ?? ""
    }
}

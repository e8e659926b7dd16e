// Routes of parts that this node does not have: an answer that says so, where programs ask for them.

import HTTPTypes
import MocraEngine

extension NodeRoutes {
    private static let absent: [(HTTPRequest.Method, String, String)] = [
        (.get, "/cluster/nodes", "this node is not part of a cluster"),
        (.get, "/cluster/leader", "this node is not part of a cluster"),
        (.post, "/cluster/members", "this node is not part of a cluster"),
        (.delete, "/cluster/members/{id}", "this node is not part of a cluster"),
        (.post, "/cluster/transfer-leadership", "this node is not part of a cluster"),
        (.get, "/observability/cluster", "this node is not part of a cluster"),
    ]

    var absentRoutes: [APIRoute] {
        Self.absent.map { method, pattern, reason in
            APIRoute(
                method: method, pattern: pattern, access: method == .get ? .read : .write,
                text: "Not configured: \(reason).", others: [(409, "Clustering is not configured.")],
                answers: (200, .object([])),
                handle: { _ in throw APIFault(409, "not_configured", reason) })
        }
    }
}

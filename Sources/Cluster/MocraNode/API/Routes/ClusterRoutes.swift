import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Cluster status and membership.
struct ClusterRoutes: RouteGroup {
    let node: NodeContext

    private struct Leader: Encodable {
        var id: String
        var name: String
        var address: String
        var term: UInt64
    }

    private struct Ping: Encodable {
        var name: String
        var reachable: Bool
        var roundTripMs: Double?
    }

    static let summary: APISchema = .object([
        .init("cluster_id", .string, isRequired: false), .init("generation", .integer(nil)),
        .init("node", .string), .init("role", .string), .init("term", .integer(nil)),
        .init("commit_index", .integer(nil)), .init("applied_index", .integer(nil)),
        .init("leader", .string, isRequired: false), .init("voters_wanted", .integer(nil)),
        .init("warnings", .array(.string)), .init("shards", .integer(nil), isRequired: false),
        .init("handovers", .integer(nil), isRequired: false), .init("command_version", .integer(nil)),
        .init(
            "nodes",
            .array(
                .object([
                    .init("id", .string), .init("name", .string), .init("address", .string),
                    .init("role", .choice(["leader", "voter", "learner"])), .init("healthy", .boolean),
                    .init("last_contact_ms", .integer(nil), isRequired: false),
                    .init("match_index", .integer(nil), isRequired: false), .init("live", .boolean),
                    .init("runs", .integer(nil)), .init("modules", .map(.integer(nil))),
                    .init("shards", .integer(nil), isRequired: false),
                    .init("command_version", .integer(nil), isRequired: false),
                    .init("fault", .choice(["broker", "disk", "network"]), isRequired: false),
                ]))),
    ])
    private static let leader: APISchema = .object([
        .init("id", .string), .init("name", .string), .init("address", .string), .init("term", .integer(nil)),
    ])
    private static let ping: APISchema = .object([
        .init("name", .string), .init("reachable", .boolean),
        .init("round_trip_ms", .number, isRequired: false),
    ])
    private static let address: APISchema = .object([.init("address", .text(APIBody.textMax))])

    var routes: [APIRoute] {
        ["/cluster/nodes", "/observability/cluster"].map { pattern in
            clusterRoute(.get, pattern, "List the members of the cluster.", answers: Self.summary) {
                cluster, _ in
                var summary = cluster.report.summary
                summary.warnings += node.certificate?.expiryWarnings ?? []
                return try .json(summary)
            }
        } + [
            clusterRoute(.get, "/cluster/leader", "Get the Raft leader.", answers: Self.leader) {
                cluster, _ in
                let status = cluster.raft.status
                guard let leader = status.members.first(where: { $0.id == status.leader }) else {
                    throw ClusterError.unavailable("the cluster has no leader, or this node cannot reach it")
                }
                return try .json(
                    Leader(id: "\(leader.id)", name: leader.name, address: leader.address, term: status.term))
            },
            clusterRoute(
                .get, "/cluster/ping", "Measure the round trip from this node to the other members.",
                answers: .object([.init("nodes", .array(Self.ping))]), handle: Self.ping),
        ] + membershipRoutes
    }

    private var membershipRoutes: [APIRoute] {
        [
            clusterRoute(.post, "/cluster/init", "Found a cluster with this node as its first member.") {
                cluster, _ in
                try await cluster.raft.found()
                return .done
            },
            clusterRoute(.post, "/cluster/join", "Join the cluster of the given peer.", body: Self.address) {
                try await $0.raft.join(try Self.address($1))
                return .done
            },
            clusterRoute(.post, "/cluster/members", "Add the node at a Raft address.", body: Self.address) {
                try await $0.raft.addMember(address: try Self.address($1))
                return .done
            },
            clusterRoute(
                .delete, "/cluster/members/{id}",
                "Remove a member, by name or id. A reachable one first hands its shards over."
            ) {
                try await MemberRemoval(node: node).remove(
                    try Self.member($1.place["id"] ?? "", of: $0), from: $0)
                return .done
            },
            clusterRoute(
                .post, "/cluster/transfer-leadership", "Transfer leadership to `to`, or to any other voter.",
                body: .object([.init("to", .text(APIBody.textMax), isRequired: false)])
            ) { cluster, call in
                let target = try call.body?.text("to").map { try Self.member($0, of: cluster) }
                try await cluster.raft.transferLeadership(to: target)
                return .done
            },
        ]
    }

    private static func address(_ call: APICall) throws(APIError) -> String {
        guard let address = try call.body?.text("address") else {
            throw APIError(
                400, "field", "address is required", hint: "the node's raft.advertise, as HOST:PORT")
        }
        return address
    }

    private static func member(_ text: String, of cluster: ClusterMember) throws(APIError) -> MemberID {
        let members = cluster.raft.status.members
        guard
            let member = members.first(where: { $0.name == text })
                ?? members.first(where: { "\($0.id)" == text })
        else {
            throw APIError(
                404, "no_member", "unknown member \(text.prefix(100).debugDescription)",
                hint: "members: \(members.map(\.name).sorted().joined(separator: ", "))")
        }
        return member.id
    }

    @Sendable private static func ping(_ cluster: ClusterMember, _ call: APICall) async throws -> APIResponse
    {
        var pings: [Ping] = []
        for member in cluster.raft.status.members.sorted(by: { $0.name < $1.name }) {
            let start = LoopInstant.now()
            for reply in try await cluster.peers.ask(.get, "/live", call, of: [member.id], timeoutMs: 1_000) {
                let elapsedMs = Double((LoopInstant.now().nanoseconds - start.nanoseconds) / 1_000) / 1_000
                let isReachable = reply.answer != nil
                pings.append(
                    Ping(name: reply.node, reachable: isReachable, roundTripMs: isReachable ? elapsedMs : nil)
                )
            }
        }
        return try .json(["nodes": pings])
    }
}

extension RouteGroup {
    /// A route that responds with 409 on a standalone node.
    func clusterRoute(
        _ method: HTTPRequest.Method, _ pattern: String, _ text: String, body: APISchema? = nil,
        answers: APISchema = .done,
        handle: @escaping @Sendable (ClusterMember, APICall) async throws -> APIResponse
    ) -> APIRoute {
        APIRoute(
            method: method, pattern: pattern, access: method == .get ? .read : .write, scope: .node,
            text: text, body: body,
            others: [
                (404, "Member or shard not found."),
                (409, "Clustering is not configured, or the change was refused."),
                (503, "The cluster has no quorum."),
            ], answers: (200, answers),
            handle: { call in
                guard let cluster else {
                    throw APIError(
                        409, "not_configured", "this node is not part of a cluster",
                        hint: "add [raft] to its configuration")
                }
                do {
                    return try await handle(cluster, call)
                } catch ClusterError.configuration(let reason) {
                    throw APIError(409, "refused", reason)
                }
            })
    }
}

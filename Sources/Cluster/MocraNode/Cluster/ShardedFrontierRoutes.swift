import Foundation
import MocraCluster
import MocraEngine

/// Combines the nodes' responses to the frontier routes, in a cluster with shards.
struct ShardedFrontierRoutes: Sendable {
    private struct Hosts: Codable {
        var hosts: [FrontierRoutes.FrontierHost]
        var unavailable: [String]?
    }

    let cluster: ClusterMember
    let node: NodeContext
    let route: APIRoute

    @Sendable func list(_ call: APICall) async throws -> APIResponse {
        let query = try FrontierRoutes.hostQuery(call)
        let (answers, missing) = try await askAll(call)
        let all = try answers.flatMap { try Self.decode(Hosts.self, $0).hosts }
        // Every node lists a host that has an override.
        let distinct = Dictionary(all.map { ($0.host, $0) }) { $0.runs.count >= $1.runs.count ? $0 : $1 }
        return try .json(
            Hosts(
                hosts: FrontierRoutes.first(of: Array(distinct.values), query),
                unavailable: missing.isEmpty ? nil : missing))
    }

    @Sendable func host(_ call: APICall) async throws -> APIResponse {
        let (answers, missing) = try await askAll(call)
        let hosts = try answers.map { try Self.decode(FrontierRoutes.FrontierHost.self, $0) }
        if let active = hosts.first(where: { !$0.runs.isEmpty }) { return try .json(active) }
        guard missing.isEmpty else { throw ClusterWideRoutes.unreachable(missing) }
        return try await route.handle(call)
    }

    /// Each node takes the URLs of its own shards.
    func add(_ call: APICall) async throws -> APIResponse {
        var total = try Self.decode(FrontierRoutes.ShownAddition.self, await route.handle(call))
        for reply in try await cluster.peers.ask(route.method, route.pattern, call) {
            guard let answer = reply.answer, answer.status < 500 else { continue }
            guard answer.status == 200 else { return answer }
            let part = try Self.decode(FrontierRoutes.ShownAddition.self, answer)
            total.queued += part.queued
            total.known += part.known
            total.refused += part.refused
        }
        let missing =
            try (call.body?.texts("urls").count ?? 0) - total.queued - total.known - total.refused.count
        guard missing <= 0 else {
            throw APIError(
                503, "node_unavailable", "\(missing) of the URLs belong to shards that are unavailable",
                hint: "repeat the request", retryAfterS: 10)
        }
        return try .json(total)
    }

    /// Returns the successful responses, and the nodes and shards that are missing from them.
    private func askAll(_ call: APICall) async throws -> (answers: [APIResponse], missing: [String]) {
        let wide = ClusterWideRoutes(cluster, node)
        let own = ClusterPeers.Reply(
            node: node.manager.setup.nodeID, answer: await wide.ownAnswer(route, call))
        let replies = [own] + (try await cluster.peers.ask(route.method, route.pattern, call))
        return (
            replies.compactMap(\.answer).filter { $0.status == 200 },
            replies.filter { $0.answer?.status ?? 503 >= 500 }.map(\.node) + (await wide.unavailableShards())
        )
    }

    private static func decode<Value: Decodable>(_ type: Value.Type, _ answer: APIResponse) throws -> Value {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(type, from: Data(answer.bytes))
    }
}

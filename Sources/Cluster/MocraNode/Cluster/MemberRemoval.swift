import HTTPTypes
import MocraCluster
import MocraEngine
import MocraRaft

/// Removes a member from the cluster. A reachable one first hands its shards over, as it does when it stops.
/// The next owners would otherwise count its output as lost.
struct MemberRemoval: Sendable {
    private static let pattern: String = "/cluster/retire"
    /// Longer than `ShardHost.handOver` takes at most.
    private static let timeoutMs: Int = 40_000

    let node: NodeContext

    /// The route by which another member asks this one. Clients cannot call it.
    var peerRoute: APIRoute {
        APIRoute(
            method: .post, pattern: Self.pattern, access: .write, scope: .node,
            text: "Hand this node's shards over, or take work again."
        ) { call in
            await setRetiring(try call.flag("retiring"))
            return .done
        }
    }

    func remove(_ member: MemberID, from cluster: ClusterMember) async throws {
        try await ask(member, toRetire: true, cluster)
        do {
            try await cluster.raft.removeMember(member)
        } catch {
            try await ask(member, toRetire: false, cluster)
            throw error
        }
    }

    /// A member that does not respond is lost, or of an earlier release.
    private func ask(_ member: MemberID, toRetire isRetiring: Bool, _ cluster: ClusterMember) async throws {
        guard member != cluster.raft.status.memberID else { return await setRetiring(isRetiring) }
        let call = APICall(query: ["retiring": "\(isRetiring)"], caller: APICaller(name: "cluster"))
        _ = try await cluster.peers.ask(.post, Self.pattern, call, of: [member], timeoutMs: Self.timeoutMs)
    }

    private func setRetiring(_ isRetiring: Bool) async {
        node.health.retire(forMs: isRetiring ? 2 * Self.timeoutMs : 0)
        if isRetiring { await node.cluster?.shards?.handOver() }
    }
}

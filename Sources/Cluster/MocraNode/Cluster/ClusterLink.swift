import Logging
import MocraCluster
import MocraEngine

/// This node's Raft member with its replica of the control state. It exists before the rest of the node,
/// which needs it for the shared cache.
struct ClusterLink: Sendable {
    let client: ControlClient
    /// Yields when the control state or a local run has changed. Changes are coalesced.
    let changes: AsyncStream<Void>
    let wake: @Sendable () -> Void

    /// Opens the Raft log. Nil without `[raft]`.
    ///
    /// - Parameter onFailure: Called if the member cannot continue, for example on a full disk.
    init?(
        name: String, _ setup: NodeSetup, _ log: Logger,
        onFailure: @escaping @Sendable (NodeError) -> Void
    ) throws(NodeError) {
        let raft = setup.configuration.raft
        let directory = raft.dataDirectory ?? setup.configuration.node.dataDirectory + "/raft"
        guard var options = RaftOptions(raft, clusterName: name, nodeName: setup.nodeID, directory: directory)
        else {
            try Self.refuseMember(in: directory)
            return nil
        }
        options.region = setup.configuration.node.region ?? ""
        let (stream, continuation) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        changes = stream
        wake = { continuation.yield() }
        let replica = ControlReplica(onChange: wake)
        do throws(ClusterError) {
            let node = try RaftNode(options, state: replica, log: log) { onFailure(NodeError($0)) }
            client = ControlClient(node, replica)
        } catch {
            throw NodeError(error)
        }
    }

    /// A member that ran standalone would execute runs that the cluster also gives to other nodes.
    private static func refuseMember(in directory: String) throws(NodeError) {
        do {
            guard try RaftDirectory.inspectIfJoined(directory) != nil else { return }
        } catch {
            throw NodeError(error)
        }
        throw .configuration(
            "\(directory) belongs to a cluster member, but Raft is not configured: restore [raft], or remove"
                + " the node from its cluster and delete that directory to run it standalone")
    }

    /// Nil if the cache's backend is local.
    func replicatedCache(_ configuration: CacheConfiguration) -> SharedCache? {
        configuration.backend == .raftRocksDB ? SharedCache(client, configuration) : nil
    }

    func close() async { await client.raft.stop() }
}

extension NodeError {
    init(_ error: ClusterError) {
        switch error {
        case .unavailable(let reason): self = .clusterUnavailable(reason)
        case .refused(let reason): self = .state(reason)
        case .configuration(let reason): self = .configuration(reason)
        case .storage(let reason): self = .store(.io(path: "raft", reason: reason))
        }
    }
}

package import MocraEngine

/// The settings of a `RaftNode`, which mirror the `[raft]` section.
package struct RaftOptions: Sendable {
    package var clusterName: String
    package var nodeName: String
    /// The HOST:PORT to listen on.
    package var address: String
    package var directory: String
    /// The HOST:PORT at which other nodes reach this one, if it is not `address`.
    package var advertise: String?
    /// Addresses to join through. The list may include this node.
    package var peers: [String] = []
    package var heartbeatMs = 100
    package var electionTimeoutMs = 1_000
    /// The number of entries between snapshots.
    package var snapshotInterval = 10_000
    package var votersWanted = 3
    package var tlsCert: String?
    package var tlsKey: String?
    package var tlsCA: String?
    package var allowsPlaintext = false
    /// `node.region`; empty if it is not set.
    package var region = ""

    package init(clusterName: String, nodeName: String, address: String, directory: String) {
        self.clusterName = clusterName
        self.nodeName = nodeName
        self.address = address
        self.directory = directory
    }

    /// Nil unless `[raft]` is enabled.
    package init?(_ raft: RaftConfiguration, clusterName: String, nodeName: String, directory: String) {
        guard raft.isEnabled, let address = raft.address else { return nil }
        self.init(clusterName: clusterName, nodeName: nodeName, address: address, directory: directory)
        (advertise, peers) = (raft.advertise, raft.peers)
        (heartbeatMs, electionTimeoutMs) = (raft.heartbeatMs, raft.electionTimeoutMs)
        (snapshotInterval, votersWanted) = (raft.snapshotInterval, raft.voters)
        tlsCert = raft.tlsCert
        tlsKey = raft.tlsKey
        tlsCA = raft.tlsCA
        allowsPlaintext = raft.allowsPlaintext
    }

    var advertised: String { advertise ?? address }

    /// How long a proposal or read waits for a quorum. It spans one election.
    var requestTimeoutMs: Int { electionTimeoutMs * 5 / 2 }

    func validate() throws(ClusterError) {
        guard heartbeatMs > 0, electionTimeoutMs > heartbeatMs else {
            throw .configuration("raft.election_timeout_ms must be greater than raft.heartbeat_interval_ms")
        }
        guard snapshotInterval > 0, votersWanted > 0 else {
            throw .configuration("raft.snapshot_interval and raft.voters must be at least 1")
        }
        guard [clusterName, nodeName].allSatisfy({ 1...255 ~= $0.utf8.count }) else {
            throw .configuration("name and crawler.node_id must have 1 to 255 bytes")
        }
        _ = try PeerAddress(address, key: "raft.addr")
        for peer in peers { _ = try PeerAddress(peer, key: "raft.peers") }
        guard try !PeerAddress(advertised, key: "raft.advertise").isWildcard else {
            throw .configuration(
                "other nodes cannot connect to the wildcard address \(advertised): set raft.advertise to this"
                    + " node's host name or IP address, with the port")
        }
    }
}

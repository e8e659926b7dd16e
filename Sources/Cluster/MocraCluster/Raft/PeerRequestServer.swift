import MocraEngine
import MocraRaft

/// Answers the requests of other nodes. Confined to the Raft thread.
final class PeerRequestServer: @unchecked Sendable {
    private static let tasksMax = 1_024

    private let shared: RaftShared
    private let membership: MembershipClient
    private var snapshots = SnapshotReceiver()
    private var taskCount = 0

    init(_ shared: RaftShared, membership: MembershipClient) {
        self.shared = shared
        self.membership = membership
    }

    func tick(nowMs: Int64) { snapshots.expire(nowMs: nowMs) }

    func serve(
        _ request: PeerRequest, on connection: PeerConnection, _ driver: RaftDriver,
        reply: @escaping PeerConnection.Completion
    ) throws(ClusterError) {
        guard let peer = connection.peer else { return }
        let node = "node \"\(membership.options.nodeName)\""
        switch (request, connection.member) {
        case (.probe, _):
            try driver.checkUnjoined()
            guard driver.foundingAttempts == 0 else { throw .refused("\(node) is founding one") }
            reply(.done)
        case (.invite, nil) where peer.member != nil:
            try spawn(reply) { [membership] () throws(ClusterError) in
                try await membership.join(peer.address)
                return .done
            }
        case (.invite, .some):
            // The handshake has shown that both nodes are members of one cluster.
            reply(.done)
        case (.join(let id, let name, let address), _) where connection.lane == .single:
            guard name == peer.nodeName, 1...255 ~= name.utf8.count else {
                throw .refused("a node may join only under its own name")
            }
            _ = try PeerAddress(address, key: "raft.advertise")
            try spawn(reply) { [membership] () throws(ClusterError) in
                .admitted(try await membership.admit(id, name: name, address: address))
            }
        case (.join, .some), (.remove, .some), (.transfer, .some):
            reply(driver.decide(request))
        case (.call(let payload), .some):
            guard let handler = shared.callHandler.callback else {
                throw .unavailable("\(node) is not ready for calls")
            }
            try spawn(reply) { () throws(ClusterError) in
                let response = await handler(payload)
                guard response.count <= PeerFrame.payloadBytesMax else {
                    throw .refused("the response of \(node) exceeds 16 MiB")
                }
                return .data(response)
            }
        case (.snapshot(let chunk), let leader?):
            let replica = try driver.member()
            if let data = try snapshots.add(chunk, nowMs: RaftClock.nowMs) {
                driver.requestAdvance()
                replica.receiveSnapshot(data, chunk.metadata, term: chunk.term, from: leader)
            }
            reply(.done)
        case (_, nil):
            throw .refused("only members of the cluster may make this request")
        }
    }

    private func spawn(
        _ reply: @escaping PeerConnection.Completion,
        _ work: @escaping @Sendable () async throws(ClusterError) -> PeerResponse
    ) throws(ClusterError) {
        guard taskCount < Self.tasksMax else {
            throw .unavailable("the node has too many requests in flight")
        }
        taskCount += 1
        Task {
            let response: PeerResponse
            do throws(ClusterError) {
                response = try await work()
            } catch {
                response = PeerResponse(error)
            }
            shared.inbox.post(
                .run { [self] _ in
                    taskCount -= 1
                    reply(response)
                })
        }
    }
}

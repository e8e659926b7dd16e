import Logging
import MocraEngine
import NIOCore
import Synchronization

/// The checked settings and the resources of a node, which never change after `RaftNode.init`.
struct RaftSetup: Sendable {
    let options: RaftOptions
    let listenAddress: SocketAddress
    let tls: PeerTLS?
    let log: RaftStore
    let state: any ReplicatedState
    let logger: Logger
    let onFailure: @Sendable (ClusterError) -> Void

    /// Resolves the listen address, and refuses to expose an unauthenticated port by accident.
    static func listenAddress(_ options: RaftOptions, usesTLS: Bool) throws(ClusterError) -> SocketAddress {
        let parsed = try PeerAddress(options.address, key: "raft.addr")
        guard let address = try? SocketAddress.makeAddressResolvingHost(parsed.host, port: parsed.port) else {
            throw .configuration("raft.addr: the host name \(parsed.host) does not resolve")
        }
        guard usesTLS || address.isLoopback || options.allowsPlaintext else {
            throw .configuration(
                "raft.addr \(options.address) is not a loopback address, and without TLS anyone who reaches"
                    + " it can take over: set raft.tls_cert, raft.tls_key and raft.tls_ca (see `mocra"
                    + " cluster certs`), or set raft.allow_plaintext = true on a trusted network")
        }
        return address
    }
}

/// What the Raft thread shares with other threads.
final class RaftShared: Sendable {
    typealias CallHandler = @Sendable ([UInt8]) async -> [UInt8]

    let inbox = RaftInbox()
    let callHandler = CallbackSlot<CallHandler>()
    private let latestStatus = Mutex(RaftStatus())

    var status: RaftStatus {
        get { latestStatus.withLock { $0 } }
        set { latestStatus.withLock { $0 = newValue } }
    }
}

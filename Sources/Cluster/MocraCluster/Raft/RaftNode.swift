package import Logging
package import MocraEngine
package import MocraRaft
import NIOCore
import NIOPosix
import Synchronization

/// One member of a Raft group, with its log in RocksDB and its peers on TCP.
///
/// Isolation: every method may be called from any task. The node runs on one thread of its own.
package final class RaftNode: Sendable {
    /// Starts a span with the given name, and returns the function that ends it. Nil if it is not sampled.
    package typealias SpanStart = @Sendable (String) -> (@Sendable (_ hasFailed: Bool) -> Void)?

    private struct Running {
        let group: MultiThreadedEventLoopGroup
        let driver: RaftDriver
        var joiners: [Task<Void, Never>] = []
    }

    private enum Phase {
        case loaded(RaftStore.Contents?)
        case started(Task<Result<Running, ClusterError>, Never>)
        case stopped(Task<Void, Never>)
    }

    private let setup: RaftSetup
    private let shared = RaftShared()
    private let membership: MembershipClient
    private let phase: Mutex<Phase>
    /// Set to trace proposals and reads.
    package let tracer = CallbackSlot<SpanStart>()

    /// Checks the settings, and opens and verifies the log. `state` is not touched before `start`.
    ///
    /// - Parameter onFailure: Called once, on the Raft thread, if the member stops because it cannot write
    ///   its log or apply an entry. The owner must still call `stop`.
    package init(
        _ options: RaftOptions, state: any ReplicatedState, log: Logger,
        onFailure: @escaping @Sendable (ClusterError) -> Void
    ) throws(ClusterError) {
        let (tls, address) = try Self.resolve(options)
        let (raftLog, contents) = try RaftDirectory.open(options)
        setup = RaftSetup(
            options: options, listenAddress: address, tls: tls, log: raftLog, state: state, logger: log,
            onFailure: onFailure)
        membership = MembershipClient(inbox: shared.inbox, options: options)
        phase = Mutex(.loaded(contents))
    }

    /// Checks the settings and the certificates as `init` does, without opening the log or a socket.
    ///
    /// - Returns: Warnings about certificates that expire soon.
    package static func check(_ options: RaftOptions) throws(ClusterError) -> [String] {
        try resolve(options).tls?.expiryWarnings ?? []
    }

    private static func resolve(_ options: RaftOptions) throws(ClusterError)
        -> (tls: PeerTLS?, address: SocketAddress)
    {
        try options.validate()
        let tls = try PeerTLS(options)
        return (tls, try RaftSetup.listenAddress(options, usesTLS: tls != nil))
    }

    package var certificateExpiries: [CertificateExpiry] { setup.tls?.expiries ?? [] }

    // MARK: Life cycle

    /// Replays the committed log and listens. A new node without peers founds a cluster. A new node with
    /// peers keeps trying to join in the background.
    package func start() async throws(ClusterError) {
        let starting = phase.withLock { phase -> Task<Result<Running, ClusterError>, Never>? in
            guard case .loaded(let contents) = phase else { return nil }
            let task = Task { await launch(contents) }
            phase = .started(task)
            return task
        }
        guard let starting else { throw .refused("the Raft node was already started") }
        _ = try await starting.value.get()
    }

    /// Fails pending requests and closes the log. A leader first hands over, unless `handingOver` is false:
    /// its peers then see what they would after a crash.
    package func stop(handingOver: Bool = true) async {
        let stopping = phase.withLock { phase -> Task<Void, Never> in
            if case .stopped(let task) = phase { return task }
            let task = Task { [phase] in
                if case .started(let starting) = phase, case .success(let running) = await starting.value {
                    // Without a successor, the others hold an ordinary election.
                    if handingOver { try? await membership.handOver() }
                    await shutDown(running)
                }
                setup.log.close()
                shared.callHandler.callback = nil
            }
            phase = .stopped(task)
            return task
        }
        await stopping.value
    }

    private func launch(_ contents: RaftStore.Contents?) async -> Result<Running, ClusterError> {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let driver = RaftDriver(setup, shared: shared, membership: membership, loop: loop)
        var running = Running(group: group, driver: driver)
        do {
            try await shared.inbox.open(on: loop) { driver.drainInbox() }
            try await loop.submit { try driver.start(contents) }.get()
            try await driver.transport.listen(on: setup.listenAddress).get()
            if contents == nil, setup.options.peers.isEmpty { try await membership.found() }
        } catch {
            await shutDown(running)
            setup.log.close()
            let address = setup.options.address
            return .failure(
                error as? ClusterError ?? .configuration("cannot listen on raft.addr \(address): \(error)"))
        }
        if contents == nil {
            running.joiners = Set(setup.options.peers).subtracting([setup.options.advertised]).map { peer in
                Task { [membership] in await membership.keepJoining(through: peer) }
            }
        }
        return .success(running)
    }

    private func shutDown(_ running: Running) async {
        for joiner in running.joiners { joiner.cancel() }
        // Neither call can fail while the group is running, and only this method shuts it down.
        try? await running.driver.transport.loop.flatSubmit {
            running.driver.stop()
            return running.driver.transport.lookupsFinished()
        }.get()
        try? await running.group.shutdownGracefully()
    }

    // MARK: Reading and writing

    package var status: RaftStatus { shared.status }

    /// Replicates a command of up to 16 MiB, and returns its result once this node has applied it.
    ///
    /// Errors: `unavailable` after 2.5 election timeouts. The command may still be applied, at most once.
    package func propose(_ command: [UInt8]) async throws(ClusterError) -> [UInt8] {
        try Self.checkSize(of: command)
        var hasFailed = true
        let endSpan = tracer.callback?("raft.propose")
        defer { endSpan?(hasFailed) }
        let result: [UInt8] = try await shared.inbox.submit { .propose(command, $0) }
        hasFailed = false
        return result
    }

    /// Returns once the local state reflects every write that completed before the call.
    package func readBarrier() async throws(ClusterError) {
        var hasFailed = true
        let endSpan = tracer.callback?("raft.read")
        defer { endSpan?(hasFailed) }
        try await shared.inbox.submit { .read($0) }
        hasFailed = false
    }

    // MARK: Membership

    /// Founds a cluster, unless this node or a reachable peer belongs to one.
    package func found() async throws(ClusterError) { try await membership.found() }

    /// Joins the cluster of the member at `address`.
    package func join(_ address: String) async throws(ClusterError) { try await membership.join(address) }

    /// Makes the unjoined node at `address` join this cluster.
    package func addMember(address: String) async throws(ClusterError) {
        try await membership.invite(address)
    }

    package func removeMember(_ id: MemberID) async throws(ClusterError) { try await membership.remove(id) }

    /// Moves the leadership to a voter. With nil, the leader picks its most up-to-date follower.
    package func transferLeadership(to id: MemberID?) async throws(ClusterError) {
        try await membership.transferLeadership(to: id)
    }

    // MARK: Calls

    /// Runs a member's `onCall` handler. The payload and the response may each have up to 16 MiB.
    package func call(_ member: MemberID, _ payload: [UInt8], timeoutMs: Int) async throws(ClusterError)
        -> [UInt8]
    {
        try Self.checkSize(of: payload)
        if member == status.memberID, let handler = shared.callHandler.callback {
            return await handler(payload)
        }
        let response = try await shared.inbox.request { driver, completion in
            driver.request(
                .call(payload), to: member, lane: .bulk, timeoutMs: timeoutMs, completion: completion)
        }
        guard case .data(let data) = response else {
            throw .refused("member \(member) sent an invalid response")
        }
        return data
    }

    package func onCall(_ handler: @escaping @Sendable ([UInt8]) async -> [UInt8]) {
        shared.callHandler.callback = handler
    }

    private static func checkSize(of payload: [UInt8]) throws(ClusterError) {
        guard payload.count <= PeerFrame.payloadBytesMax else {
            throw .refused("the request has \(payload.count) bytes, which exceeds the limit of 16 MiB")
        }
    }
}

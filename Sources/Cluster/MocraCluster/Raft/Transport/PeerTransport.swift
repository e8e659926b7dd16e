import Glibc
import Logging
import MocraRaft
import NIOCore
import NIOPosix

/// What the transport needs from the node above it. All calls are on the Raft event loop.
protocol PeerTransportDelegate: AnyObject {
    var handshake: HandshakeMachine { get }
    func receive(_ body: Message.Body, term: UInt64, from member: MemberID)
    func receive(
        _ request: PeerRequest, on connection: PeerConnection, reply: @escaping PeerConnection.Completion)
    func retire(_ reason: String)
}

/// The listener and the connections of one node. Either end may open a connection, and both send on it.
///
/// Confined to the Raft event loop.
final class PeerTransport: @unchecked Sendable {
    private static let connectionsMax = 1_024
    private static let connectTimeout = TimeAmount.seconds(4)
    private static let problemsMax = 32
    private static let problemLifetimeMs: Int64 = 30_000

    let loop: any EventLoop
    let options: RaftOptions
    let tls: PeerTLS?
    weak var delegate: (any PeerTransportDelegate)?

    private let log: Logger
    private var listener: (any Channel)?
    private var isClosed = false
    private var connections: [ObjectIdentifier: PeerConnection] = [:]
    /// Established connections to members, the newest last.
    private var links: [PeerConnection] = []
    private var outbound: [PeerConnection.Target: PeerConnection] = [:]
    /// Connection attempts that involve a DNS lookup.
    private var lookups: [ObjectIdentifier: EventLoopFuture<any Channel>] = [:]
    private var redialAtMs: [PeerConnection.Target: Int64] = [:]
    private var contactMs: [MemberID: Int64] = [:]
    /// Recent refusals, each logged once.
    private var problems: [String: (lastMs: Int64, isOutbound: Bool)] = [:]

    init(_ options: RaftOptions, tls: PeerTLS?, loop: any EventLoop, log: Logger) {
        self.options = options
        self.tls = tls
        self.loop = loop
        self.log = log
    }

    func listen(on address: SocketAddress) -> EventLoopFuture<Void> {
        ServerBootstrap(group: loop)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.writeBufferWaterMark, value: Self.waterMark)
            .childChannelInitializer { [self] channel in
                guard !isClosed, connections.count < Self.connectionsMax else { return channel.close() }
                add(target: nil).attach(to: channel)
                return channel.eventLoop.makeSucceededVoidFuture()
            }
            .bind(to: address).map { [self] in listener = $0 }
    }

    func close() {
        isClosed = true
        listener?.close(promise: nil)
        listener = nil
        for connection in connections.values { connection.close(.unavailable("the node is stopping")) }
    }

    /// The loop must run until this completes, because the resolver's thread reports back to it.
    func lookupsFinished() -> EventLoopFuture<Void> {
        EventLoopFuture.andAllComplete(Array(lookups.values), on: loop)
    }

    // MARK: Sending

    /// Queues a message for the next `flush`. Returns false if it was dropped.
    func send(_ message: Message) -> Bool {
        guard let link = link(to: message.to, .raft), link.hasCapacity else { return false }
        link.send(.message(term: message.term, message.body))
        return true
    }

    func flush() {
        for link in links { link.flush() }
    }

    func request(
        _ request: PeerRequest, to target: PeerConnection.Target, timeoutMs: Int,
        completion: @escaping PeerConnection.Completion
    ) {
        guard !isClosed else { return completion(.unavailable("the node is stopping")) }
        if let existing = target.member.flatMap({ link(to: $0, target.lane) }) ?? outbound[target] {
            return existing.request(request, timeoutMs: timeoutMs, completion: completion)
        }
        let connection = add(target: target)
        connection.request(request, timeoutMs: timeoutMs, completion: completion)
        dial(connection, target)
    }

    /// Opens a Raft connection unless there is one, or an attempt has just failed.
    func connect(to address: String, member: MemberID?) {
        let target = PeerConnection.Target(address: address, lane: .raft, member: member)
        guard !isClosed, outbound[target] == nil, redialAtMs[target] == nil,
            member.flatMap({ link(to: $0, .raft) }) == nil
        else { return }
        dial(add(target: target), target)
    }

    private func add(target: PeerConnection.Target?) -> PeerConnection {
        let connection = PeerConnection(self, target: target)
        connections[ObjectIdentifier(connection)] = connection
        if let target, target.lane != .single { outbound[target] = connection }
        return connection
    }

    /// Resolves the host name at every attempt, since a restarted peer may have a new IP address.
    private func dial(_ connection: PeerConnection, _ target: PeerConnection.Target) {
        let address: PeerAddress
        do throws(ClusterError) {
            address = try PeerAddress(target.address, key: "address")
        } catch {
            return connection.close(.refused(error.description))
        }
        let bootstrap = ClientBootstrap(group: loop)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.writeBufferWaterMark, value: Self.waterMark)
            .connectTimeout(Self.connectTimeout)
        let attempt: EventLoopFuture<any Channel>
        if let literal = try? SocketAddress(ipAddress: address.host, port: address.port) {
            attempt = bootstrap.connect(to: literal)
        } else {
            attempt = bootstrap.connect(host: address.host, port: address.port)
            lookups[ObjectIdentifier(connection)] = attempt
        }
        attempt.whenComplete { [self] result in
            lookups[ObjectIdentifier(connection)] = nil
            switch result {
            case .success(let channel): connection.attach(to: channel)
            case .failure(let error):
                connection.close(.unavailable("cannot connect to \(target.address): \(Self.cause(error))"))
            }
        }
    }

    static func cause(_ error: any Error) -> String {
        if let failure = error as? IOError { return unsafe String(cString: strerror(failure.errnoCode)) }
        guard let failure = error as? NIOConnectionError else { return "\(error)" }
        return failure.connectionErrors.first.map { cause($0.error) } ?? "the host name does not resolve"
    }

    private static var waterMark: ChannelOptions.Types.WriteBufferWaterMark {
        .init(low: PeerConnection.backlogBytesMax / 2, high: PeerConnection.backlogBytesMax)
    }

    // MARK: Peers

    func link(to member: MemberID, _ lane: PeerHello.Lane) -> PeerConnection? {
        links.last { $0.member == member && $0.lane == lane }
    }

    /// The time since the last frame from a member.
    func silenceMs(of member: MemberID, nowMs: Int64) -> Int? {
        contactMs[member].map { Int(max(0, nowMs - $0)) }
    }

    func isHealthy(_ member: MemberID, nowMs: Int64) -> Bool {
        link(to: member, .raft) != nil
            && silenceMs(of: member, nowMs: nowMs) ?? .max <= 2 * options.electionTimeoutMs
    }

    /// Why recent connections from this node were refused.
    var warnings: [String] { problems.filter(\.value.isOutbound).keys.sorted() }

    /// Sends keepalives, and ends connections that are dead or whose peer is no longer welcome.
    func tick(elapsedMs: Int, nowMs: Int64) {
        for connection in connections.values { connection.tick(elapsedMs: elapsedMs) }
        redialAtMs = redialAtMs.filter { $0.value > nowMs }
        problems = problems.filter { nowMs - $0.value.lastMs < Self.problemLifetimeMs }
        guard let handshake = delegate?.handshake else { return }
        for link in links {
            guard let peer = link.peer, case .refuse(let refusal) = handshake.verdict(on: peer) else {
                continue
            }
            // The delay lets a removed leader hand over, and lets pending responses arrive.
            link.unwelcomeMs += elapsedMs
            guard link.unwelcomeMs > options.electionTimeoutMs else { continue }
            link.refuse(refusal)
            if let member = link.member { contactMs[member] = nil }
        }
    }

    // MARK: Events of connections

    func hello(_ lane: PeerHello.Lane) -> PeerHello {
        guard var hello = delegate?.handshake.own else {
            preconditionFailure("a connection outlived its node")
        }
        hello.lane = lane
        return hello
    }

    func refusal(of peer: PeerHello) -> PeerRefusal? {
        switch delegate?.handshake.verdict(on: peer) ?? .accept {
        case .refuse(let refusal):
            return refusal
        case .superseded(let reason):
            delegate?.retire(reason)
            return PeerRefusal(reason: reason)
        case .accept:
            guard let id = peer.member?.id, let other = link(to: id, .raft)?.peer,
                other.incarnation != peer.incarnation, other.address != peer.address,
                isHealthy(id, nowMs: RaftClock.nowMs)
            else { return nil }
            return PeerRefusal(reason: HandshakeMachine.clone(peer, of: other))
        }
    }

    func didEstablish(_ connection: PeerConnection) {
        guard connection.lane != .single else { return }
        // Connections to the peer's previous process are dead, even if no reset has arrived.
        for link in links
        where link.member == connection.member && link.peer?.incarnation != connection.peer?.incarnation {
            link.close(.unavailable("the node at \(link.remoteAddress) restarted"))
        }
        links.append(connection)
    }

    func didHear(from connection: PeerConnection) {
        if let member = connection.member, connection.lane == .raft { contactMs[member] = RaftClock.nowMs }
    }

    func didEnd(_ connection: PeerConnection) {
        links.removeAll { $0 === connection }
        guard let target = connection.target, outbound.removeValue(forKey: target) != nil else { return }
        redialAtMs[target] = RaftClock.nowMs + Int64(options.electionTimeoutMs / 4)
    }

    func didClose(_ connection: PeerConnection) { connections[ObjectIdentifier(connection)] = nil }

    func report(_ problem: String, of connection: PeerConnection) {
        if problems[problem] == nil {
            guard problems.count < Self.problemsMax else { return }
            log.warning("Raft connection refused", metadata: ["reason": "\(problem)"])
        }
        let isOutbound = connection.target?.lane == .raft || problems[problem]?.isOutbound == true
        problems[problem] = (RaftClock.nowMs, isOutbound)
    }
}

/// Monotonic time, which steps of the wall clock do not affect.
enum RaftClock {
    static var nowUs: Int64 { Int64(NIODeadline.now().uptimeNanoseconds / 1_000) }
    static var nowMs: Int64 { nowUs / 1_000 }
}

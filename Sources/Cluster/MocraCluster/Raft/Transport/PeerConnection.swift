import MocraRaft
import NIOCore

/// One TCP connection to another node: its handshake, frames, keepalives and pending requests.
///
/// Confined to the Raft event loop.
final class PeerConnection: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias Completion = @Sendable (PeerResponse) -> Void

    /// What an outbound connection is meant to reach.
    struct Target: Hashable {
        var address: String
        var lane: PeerHello.Lane
        var member: MemberID?
    }

    private enum State { case handshaking, established, ended }

    /// Unsent bytes beyond which messages are dropped and requests fail.
    static let backlogBytesMax = 32 << 20
    private static let handshakeTimeoutMs = 10_000
    /// How long a refused peer has to read the reason before the socket closes.
    private static let lingerMs = 500

    /// Nil for an inbound connection.
    let target: Target?
    private(set) var peer: PeerHello?
    /// The peer's id if both nodes were members of one cluster at the handshake.
    private(set) var member: MemberID?
    /// How long the handshake rules have refused this established peer. `PeerTransport.tick` updates it.
    var unwelcomeMs = 0

    private let transport: PeerTransport
    private var state = State.handshaking
    private var channel: (any Channel)?
    private var reader = PeerFrameReader()
    private var output = RaftEncoder()
    private var requests: [UInt64: (timer: Scheduled<Void>, completion: Completion)] = [:]
    private var lastRequestID: UInt64 = 0
    // These add up ticks instead of clock time, so that a pause of this process does not time out its peers.
    private var silentMs = 0
    private var idleMs = 0

    init(_ transport: PeerTransport, target: Target?) {
        self.transport = transport
        self.target = target
    }

    var lane: PeerHello.Lane { target?.lane ?? peer?.lane ?? .single }
    var remoteAddress: String { target?.address ?? channel?.remoteAddress?.ipAddress ?? "unknown" }
    var hasCapacity: Bool { channel?.isWritable != false && output.bytes.count < Self.backlogBytesMax }

    /// Takes over a connected channel.
    func attach(to channel: any Channel) {
        guard state == .handshaking else { return channel.close(promise: nil) }
        self.channel = channel
        do {
            let pipeline = channel.pipeline.syncOperations
            if let tls = transport.tls { try pipeline.addHandler(tls.handler(isClient: target != nil)) }
            try pipeline.addHandler(self)
        } catch {
            return close(.unavailable("the connection to \(remoteAddress) failed: \(error)"))
        }
        if target != nil { writeNow(.hello(transport.hello(lane))) }
    }

    // MARK: Sending

    /// Queues a frame for the next `flush`.
    func send(_ frame: PeerFrame) {
        if state != .ended { frame.encode(to: &output) }
    }

    func flush() {
        guard state == .established, !output.bytes.isEmpty, let channel else { return }
        let buffer = channel.allocator.buffer(bytes: output.bytes)
        output.bytes.removeAll(keepingCapacity: output.bytes.capacity <= 1 << 20)
        idleMs = 0
        channel.writeAndFlush(buffer, promise: nil)
    }

    func request(_ request: PeerRequest, timeoutMs: Int, completion: @escaping Completion) {
        guard state != .ended, hasCapacity else {
            return completion(.unavailable("the node at \(remoteAddress) is not accepting data"))
        }
        lastRequestID += 1
        let id = lastRequestID
        let timer = transport.loop.scheduleTask(in: .milliseconds(Int64(timeoutMs))) { [self] in
            complete(id, .unavailable("the node at \(remoteAddress) did not respond in \(timeoutMs) ms"))
        }
        requests[id] = (timer, completion)
        send(.request(id: id, request))
        flush()
    }

    private func complete(_ id: UInt64, _ response: PeerResponse) {
        guard let request = requests.removeValue(forKey: id) else { return }
        request.timer.cancel()
        request.completion(response)
        if lane == .single { close(response) }
    }

    private func writeNow(_ frame: PeerFrame) {
        var encoder = RaftEncoder()
        frame.encode(to: &encoder)
        channel?.writeAndFlush(ByteBuffer(bytes: encoder.bytes), promise: nil)
    }

    // MARK: Receiving

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard state != .ended else { return }
        if state == .established { silentMs = 0 }
        unsafe unwrapInboundIn(data).withUnsafeReadableBytes { unsafe reader.append($0) }
        do throws(RaftDecodingError) {
            while state != .ended, let frame = try reader.next() { try receive(frame) }
        } catch {
            refuse(
                PeerRefusal(
                    reason: "invalid Raft frame from \(remoteAddress) (\(error)): check that the address is a"
                        + " raft.addr, and that all nodes or none use TLS"))
        }
    }

    private func receive(_ frame: PeerFrame) throws(RaftDecodingError) {
        switch (state, frame) {
        case (.handshaking, .hello(let hello)):
            receive(hello)
        case (_, .refusal(let refusal)):
            if refusal.isRemoval, member != nil { transport.delegate?.retire(refusal.reason) }
            transport.report(refusal.reason, of: self)
            close(.refused(refusal.reason))
        case (.established, .keepalive):
            transport.didHear(from: self)
        case (.established, .message(let term, let body)):
            guard let member else { throw .init("a Raft message from a node that is not a member") }
            transport.didHear(from: self)
            transport.delegate?.receive(body, term: term, from: member)
        case (.established, .request(let id, let request)):
            transport.delegate?.receive(request, on: self) { [self] response in
                send(.response(id: id, response))
                flush()
            }
        case (.established, .response(let id, let response)):
            complete(id, response)
        case (.handshaking, _), (.established, .hello), (.ended, _):
            throw .init("a frame is out of order")
        }
    }

    private func receive(_ hello: PeerHello) {
        guard let channel else { return }
        guard transport.tls == nil || PeerTLS.peer(of: channel, isNamed: hello.nodeName) else {
            return refuse(
                PeerRefusal(reason: "the certificate of node \"\(hello.nodeName)\" is for another name"))
        }
        peer = hello
        let own = transport.hello(lane)
        if target == nil { writeNow(.hello(own)) }
        guard hello.incarnation != own.incarnation else {
            return linger(.unavailable("\(remoteAddress) is this node's own address"))
        }
        // A hello without a cluster name is from a `PeerPing`, which needs only our hello.
        guard !hello.clusterName.isEmpty else { return linger(.unavailable("\(remoteAddress) only pinged")) }
        if let refusal = transport.refusal(of: hello) { return refuse(refusal) }
        if own.member != nil { member = hello.member?.id }
        guard lane == .single || member != nil, target?.member ?? member == member else {
            return linger(.unavailable("the node at \(remoteAddress) is not the expected member"))
        }
        if member != nil { reader.frameBytesMax = PeerFrame.bytesMax }
        state = .established
        silentMs = 0
        transport.didEstablish(self)
        send(.keepalive)
        flush()
    }

    // MARK: Ending

    func tick(elapsedMs: Int) {
        silentMs += elapsedMs
        idleMs += elapsedMs
        let timeoutMs = transport.options.electionTimeoutMs
        let limitMs =
            switch state {
            case .handshaking: Self.handshakeTimeoutMs
            case .established: 3 * max(timeoutMs, peer?.electionTimeoutMs ?? 0)
            case .ended: Self.lingerMs
            }
        if silentMs > limitMs {
            close(.unavailable("the node at \(remoteAddress) stopped responding"))
        } else if state == .established, idleMs >= timeoutMs / 4, hasCapacity {
            send(.keepalive)
            flush()
        }
    }

    func refuse(_ refusal: PeerRefusal) {
        transport.report(refusal.reason, of: self)
        writeNow(.refusal(refusal))
        linger(.refused(refusal.reason))
    }

    /// Fails the pending requests with `outcome` and closes the socket.
    func close(_ outcome: PeerResponse) {
        linger(outcome)
        transport.didClose(self)
        let channel = channel
        self.channel = nil
        channel?.close(promise: nil)
    }

    /// Stops using the connection, but leaves the socket open: closing it could reset it before the peer has
    /// read the last frame.
    private func linger(_ outcome: PeerResponse) {
        guard state != .ended else { return }
        state = .ended
        silentMs = 0
        transport.didEnd(self)
        for id in Array(requests.keys) { complete(id, outcome) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        close(.unavailable("the node at \(remoteAddress) closed the connection"))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard state == .handshaking, let failure = error as? TLSError else {
            return close(.unavailable("the connection to \(remoteAddress) failed: \(error)"))
        }
        let reason =
            "the TLS handshake with \(remoteAddress) failed: check that all nodes use TLS and that"
            + " raft.tls_ca signed their certificates (\(failure))"
        // Port scans and TCP health checks hang up without a handshake.
        if target != nil || failure != .closedDuringHandshake { transport.report(reason, of: self) }
        close(.refused(reason))
    }
}

import NIOCore
import NIOPosix

/// Checks Raft addresses from outside a cluster: it connects, exchanges hellos and hangs up. Its hello has no
/// cluster name, so no node takes it for a member.
package struct PeerPing: Sendable {
    package struct Reply: Sendable {
        package let nodeName: String
        package let clusterName: String
        package let isMember: Bool
        /// From the established TCP connection to the peer's hello, including any TLS handshake.
        package let roundTripMs: Double
    }

    private static let timeout = TimeAmount.seconds(4)

    private let tls: PeerTLS?
    private let nodeName: String

    /// - Parameter options: A node's settings, for its certificate. Nil connects without TLS.
    package init(as options: RaftOptions?) throws(ClusterError) {
        tls = if let options { try PeerTLS(options) } else { nil }
        nodeName = options?.nodeName ?? "ping"
    }

    /// Errors: `configuration` if the text is not HOST:PORT, and `unavailable` with the reason otherwise.
    package func ping(_ text: String) async throws(ClusterError) -> Reply {
        let address = try PeerAddress(text, key: "--peers")
        let hello = PeerHello(
            lane: .single, clusterName: "", nodeName: nodeName, address: "",
            incarnation: .random(in: 0...UInt64.max), electionTimeoutMs: 0, hasPeers: false, member: nil)
        let reply = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connectTimeout(Self.timeout).connect(host: address.host, port: address.port)
            .flatMap { [tls] channel in PingHandler.exchange(hello, on: channel, tls, within: Self.timeout) }
        do {
            return try await reply.get()
        } catch {
            throw error as? ClusterError ?? .unavailable("cannot connect: \(PeerTransport.cause(error))")
        }
    }
}

/// Waits for the peer's hello.
private final class PingHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let reply: EventLoopPromise<PeerPing.Reply>
    private let usesTLS: Bool
    private let startedUs = RaftClock.nowUs
    private var reader = PeerFrameReader()

    private init(_ reply: EventLoopPromise<PeerPing.Reply>, usesTLS: Bool) {
        (self.reply, self.usesTLS) = (reply, usesTLS)
    }

    /// Call it on the channel's event loop. The first outcome counts, and closes the channel.
    static func exchange(
        _ hello: PeerHello, on channel: any Channel, _ tls: PeerTLS?, within limit: TimeAmount
    )
        -> EventLoopFuture<PeerPing.Reply>
    {
        let reply = channel.eventLoop.makePromise(of: PeerPing.Reply.self)
        let timer = channel.eventLoop.scheduleTask(in: limit) {
            reply.fail(ClusterError.unavailable("it accepts connections, but does not respond"))
        }
        do {
            let pipeline = channel.pipeline.syncOperations
            if let tls { try pipeline.addHandler(tls.handler(isClient: true)) }
            try pipeline.addHandler(PingHandler(reply, usesTLS: tls != nil))
            var encoder = RaftEncoder()
            PeerFrame.hello(hello).encode(to: &encoder)
            channel.writeAndFlush(ByteBuffer(bytes: encoder.bytes), promise: nil)
        } catch {
            reply.fail(error)
        }
        return reply.futureResult.always { _ in
            timer.cancel()
            channel.close(promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unsafe unwrapInboundIn(data).withUnsafeReadableBytes { unsafe reader.append($0) }
        let frame: PeerFrame?
        do throws(RaftDecodingError) {
            frame = try reader.next()
        } catch {
            return fail("the response is not from a Raft port")
        }
        guard let frame else { return }
        if case .refusal(let refusal) = frame { return fail(refusal.reason) }
        guard case .hello(let peer) = frame else { return fail("the response is not from a Raft port") }
        guard !usesTLS || PeerTLS.peer(of: context.channel, isNamed: peer.nodeName) else {
            return fail("the certificate of node \"\(peer.nodeName)\" is for another name")
        }
        reply.succeed(
            PeerPing.Reply(
                nodeName: peer.nodeName, clusterName: peer.clusterName, isMember: peer.member != nil,
                roundTripMs: Double(RaftClock.nowUs - startedUs) / 1_000))
    }

    func channelInactive(context: ChannelHandlerContext) { fail("it closed the connection") }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        fail("the \(error is TLSError ? "TLS handshake" : "connection") failed: \(error)")
    }

    private func fail(_ reason: String) {
        let hint = usesTLS ? "" : "; if the node uses TLS, pass a member's file as --config"
        reply.fail(ClusterError.unavailable(reason + hint))
    }
}

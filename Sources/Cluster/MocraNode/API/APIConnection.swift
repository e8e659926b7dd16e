import HummingbirdCore
import Logging
import MocraCluster
import NIOCore
import NIOHTTP1

/// Hummingbird's HTTP/1 channel with an `APIConnection` behind its parser.
struct APIChannel: ServerChildChannel {
    let base: HTTP1Channel
    let server: APIServer
    let connections: APIConnections
    let certificate: APICertificate?

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        channel.eventLoop.makeCompletedFuture {
            if let certificate { try channel.pipeline.syncOperations.addHandler(certificate.makeHandler()) }
        }.flatMap {
            base.setup(channel: channel, logger: logger)
        }.flatMapThrowing { value in
            let pipeline = channel.pipeline.syncOperations
            let parser = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
            try pipeline.addHandler(APIConnection(channel, server, connections), position: .after(parser))
            return value
        }
    }

    @concurrent func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await withTaskExecutorPreference(APIThread.shared) { await base.handle(value: value, logger: logger) }
    }
}

/// The open connections of a listener.
///
/// Guard of `@unchecked Sendable`: used only on the listener's single event loop.
final class APIConnections: @unchecked Sendable {
    private let max: Int
    private var all: [ObjectIdentifier: APIConnection] = [:]

    /// - Parameter max: The listener's connection limit.
    init(max: Int) { self.max = max }

    /// Near the limit, closes the longest-idle connections, so that silent clients cannot lock out probes and
    /// operators. It closes an eighth of the limit at once, so that sorting is rare.
    fileprivate func add(_ connection: APIConnection) {
        if all.count >= max - max / 8 {
            let idle = all.values.filter { $0.unanswered == 0 }.sorted { $0.usedAt < $1.usedAt }
            for old in idle.prefix(max / 8) {
                remove(old)
                old.drop()
            }
        }
        all[ObjectIdentifier(connection)] = connection
    }

    fileprivate func remove(_ connection: APIConnection) { all[ObjectIdentifier(connection)] = nil }
}

/// Responds to rate-limited requests on the event loop. Passing one to a task and back costs two thread
/// wake-ups, and a flood of those would take CPU from the crawl.
private final class APIConnection: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private let channel: any Channel
    private let address: String
    private let server: APIServer
    private let connections: APIConnections
    /// Requests that were passed to the server, and whose responses are not complete.
    private(set) var unanswered = 0
    private(set) var usedAt = NIODeadline.now()
    /// Whether the rest of the current request is discarded.
    private var isRefused = false
    /// Whether the connection closes after the response to the latest request.
    private var isLast = false

    init(_ channel: any Channel, _ server: APIServer, _ connections: APIConnections) {
        self.channel = channel
        address = channel.callerAddress
        self.server = server
        self.connections = connections
    }

    /// Closes the socket itself: TLS would wait for a peer that reads nothing.
    func drop() {
        server.meter.enforced(.connections)
        let tls = try? channel.pipeline.syncOperations.context(handlerType: TLSHandler.self)
        if let tls { tls.close(promise: nil) } else { channel.close(promise: nil) }
    }

    func handlerAdded(context: ChannelHandlerContext) {
        connections.add(self)
        server.disconnects.opened(channel)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        connections.remove(self)
        server.disconnects.closed(channel)
    }

    /// Reports a client's half-close as a disconnect, because Hummingbird keeps such a connection open.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent { server.disconnects.closed(channel) }
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        // Hummingbird's idle timer does not report that it has closed a connection.
        if unanswered == 0, .now() - usedAt >= .seconds(APIListener.idleS - 1) {
            server.meter.enforced(.idleTimeout)
        }
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if case .headerOverflow? = error as? HTTPParserError { server.meter.enforced(.headerSize) }
        context.fireErrorCaught(error)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .head(var head) = Self.unwrapInboundIn(data) else {
            if !isRefused { context.fireChannelRead(data) }
            return
        }
        // Discards a request that follows the connection's last one. It would get no response, so counting it
        // in `unanswered` would keep the connection from ever being idle.
        if isLast {
            isRefused = true
            return
        }
        // Later handlers do not see the HTTP version, and recognize only this header (RFC 9112 §9.3).
        isLast = head.version != .http1_1 || !head.isKeepAlive
        if isLast { head.headers.replaceOrAdd(name: "connection", value: "close") }
        // Responses must stay in request order, and only the normal path applies backpressure to a client
        // that does not read. That path also has the idle timer, which needs to see some traffic.
        let mayAnswer = !isLast && unanswered == 0 && channel.isWritable && .now() - usedAt < .seconds(30)
        guard mayAnswer, let refusal = server.refusal(of: head, from: address) else {
            isRefused = false
            unanswered += 1
            return context.fireChannelRead(Self.wrapInboundOut(.head(head)))
        }
        isRefused = true
        context.write(Self.wrapOutboundOut(.head(refusal.head)), promise: nil)
        context.write(Self.wrapOutboundOut(.body(.byteBuffer(refusal.body))), promise: nil)
        context.writeAndFlush(Self.wrapOutboundOut(.end(nil)), promise: nil)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .end = Self.unwrapOutboundIn(data) {
            // An unparsable request also gets a response, but was never counted.
            unanswered = max(0, unanswered - 1)
            usedAt = .now()
        }
        context.write(data, promise: promise)
    }
}

extension Channel {
    /// The address that requests without a valid key are charged to.
    var callerAddress: String { remoteAddress?.ipAddress ?? "local" }
}

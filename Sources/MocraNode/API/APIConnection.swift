// What happens to a caller's connection on the socket's own thread, before any task hears of it: floods are
// refused, and idle connections make room. Must not know routes.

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
        await base.handle(value: value, logger: logger)
    }
}

/// The open connections of a listener.
///
/// Guard of `@unchecked Sendable`: used on the listener's one event loop alone.
final class APIConnections: @unchecked Sendable {
    private let max: Int
    private var all: [ObjectIdentifier: APIConnection] = [:]

    /// - Parameter max: At so many the listener accepts no more.
    init(max: Int) { self.max = max }

    /// Near the limit those go that have been idle longest: else whoever opens connections and says nothing
    /// locks out probes and operators. An eighth at a time, so that sorting is rare.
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

/// Answers requests over their rate itself. Handing one to a task and its answer back costs two wake-ups of
/// threads, which a flood would take from the crawl.
private final class APIConnection: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private let channel: any Channel
    private let address: String
    private let server: APIServer
    private let connections: APIConnections
    /// Requests that were handed on, and whose answers have not ended.
    private(set) var unanswered = 0
    private(set) var usedAt = NIODeadline.now()
    /// The request that is being read is not handed on.
    private var isRefused = false
    /// The connection ends with the answer to the request that was handed on last.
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

    /// Hummingbird keeps a connection open when its client has closed it.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent { server.disconnects.closed(channel) }
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        // Hummingbird's idle timer tells nobody that it has closed a connection.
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
        // Nobody would answer it, so the connection would never count as idle.
        if isLast {
            isRefused = true
            return
        }
        // What follows does not know the version, and only this spelling (RFC 9112 §9.3).
        isLast = head.version != .http1_1 || !head.isKeepAlive
        if isLast { head.headers.replaceOrAdd(name: "connection", value: "close") }
        // Answers keep the order of their requests, and only the long way slows down who reads none. It
        // also has the idle timer, which has to hear of the connection now and then.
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
            // What could not be parsed is answered too.
            unanswered = max(0, unanswered - 1)
            usedAt = .now()
        }
        context.write(data, promise: promise)
    }
}

extension Channel {
    /// Whom requests without a key count against.
    var callerAddress: String { remoteAddress?.ipAddress ?? "local" }
}

#if Portable
internal import NIOCore
internal import NIOHTTP2

/// Notes which streams an HTTP/2 server has left unprocessed when it ended a connection (RFC 9113 §6.8).
///
/// SwiftNIO reports them as cancelled, like streams that the server has begun to process. A POST could then
/// not be sent again, and nginx ends each connection after 1,000 requests.
final class GoAwayHandler: ChannelDuplexHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundIn = HTTP2Frame

    /// Reports such a stream as refused.
    private final class StreamHandler: ChannelInboundHandler {
        typealias InboundIn = Any

        private let connection: GoAwayHandler

        init(_ connection: GoAwayHandler) { self.connection = connection }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            guard let closed = error as? NIOHTTP2Errors.StreamClosed,
                closed.streamID > connection.lastProcessed
            else { return context.fireErrorCaught(error) }
            context.fireErrorCaught(
                NIOHTTP2Errors.streamClosed(streamID: closed.streamID, errorCode: .refusedStream))
        }
    }

    private static let lingering: TimeAmount = .seconds(5)

    private var lastProcessed: HTTP2StreamID = .maxID
    private var hasUploaded: Bool = false

    static func add(toConnection channel: any Channel) throws {
        let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
        try pipeline.addHandler(
            GoAwayHandler(), position: .after(pipeline.handler(type: NIOHTTP2Handler.self)))
    }

    static func add(toStream channel: any Channel) throws {
        guard let connection = try? channel.parent?.pipeline.syncOperations.handler(type: GoAwayHandler.self)
        else { return }
        try channel.pipeline.syncOperations.addHandler(StreamHandler(connection), position: .first)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if case .goAway(let last, _, _) = Self.unwrapInboundIn(data).payload { lastProcessed = last }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .data(let content) = Self.unwrapOutboundIn(data).payload, content.data.readableBytes > 0 {
            hasUploaded = true
        }
        context.write(data, promise: promise)
    }

    /// After a GOAWAY, AsyncHTTPClient closes the connection as soon as its last stream ends. A server that
    /// has responded early would lose the end of the upload, so it gets time to read that and close first.
    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard hasUploaded, lastProcessed != .maxID else { return context.close(mode: mode, promise: promise) }
        let timer: Scheduled<Void> = context.eventLoop.assumeIsolated().scheduleTask(in: Self.lingering) {
            context.close(mode: mode, promise: nil)
        }
        context.channel.closeFuture.whenComplete { _ in
            timer.cancel()
            promise?.succeed()
        }
    }
}
#endif

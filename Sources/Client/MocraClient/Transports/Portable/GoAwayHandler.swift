#if Portable
internal import NIOCore
internal import NIOHTTP2

/// Notes which streams an HTTP/2 server has left unprocessed when it ended a connection (RFC 9113 §6.8).
///
/// SwiftNIO reports them as cancelled, like streams that the server has begun to process. A POST could then
/// not be sent again, and nginx ends each connection after 1,000 requests.
final class GoAwayHandler: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame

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

    private var lastProcessed: HTTP2StreamID = .maxID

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
}
#endif

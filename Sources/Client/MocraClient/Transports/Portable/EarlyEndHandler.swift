#if Portable
internal import NIOCore
internal import NIOHTTP1

/// Holds back the end of a successful response until the request has been written in full.
///
/// AsyncHTTPClient 1.37 reports nothing about an upload once its response has ended. Over HTTP/2 it also
/// drops the rest, and traps at the stream's next event. nginx answers that early for `return 200`.
final class EarlyEndHandler: ChannelDuplexHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundIn = HTTPClientRequestPart

    private enum Upload { case sending, flushing, written, failed }

    private var isSuccess: Bool = false
    private var upload: Upload = .sending
    private var heldEnd: NIOAny?

    /// Adds one behind the handler that decodes the channel's responses.
    static func add(to channel: any Channel, after decoder: (some ChannelHandler).Type) throws {
        let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
        try pipeline.addHandler(EarlyEndHandler(), position: .after(pipeline.handler(type: decoder)))
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch Self.unwrapInboundIn(data) {
        case .head(let head): isSuccess = head.status.code < 300
        case .end where isSuccess && upload != .written:
            heldEnd = data
            return
        case .body, .end: break
        }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard case .end = Self.unwrapOutboundIn(data) else {
            upload = .sending
            return context.write(data, promise: promise)
        }
        let written: EventLoopPromise<Void> = promise ?? context.eventLoop.makePromise()
        upload = .flushing
        written.futureResult.assumeIsolated().whenComplete { result in
            if case .success = result { self.upload = .written } else { self.upload = .failed }
            // AsyncHTTPClient may be in the middle of this write.
            if self.heldEnd != nil { context.eventLoop.assumeIsolated().execute { self.passEnd(context) } }
        }
        context.write(data, promise: written)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if upload == .flushing { upload = .failed }
        passEnd(context)
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        // Its last frame closes an HTTP/2 stream before the write is reported. A failure is reported earlier.
        if upload == .flushing { upload = .written }
        passEnd(context)
        context.fireChannelInactive()
    }

    private func passEnd(_ context: ChannelHandlerContext) {
        if upload == .written, let end = heldEnd.take() { context.fireChannelRead(end) }
    }
}
#endif
